//! `totals` (reference/policies.md#bytes).

use crate::{
    failure::Failure,
    session::Session,
    text::{Text, amount},
};
use cluster_client::api_types::{ByteTotals, Size, Totals};
use indicatif::HumanDuration;
use serde::Serialize;
use std::{
    io::{self, Write},
    time::Duration,
};

#[derive(Serialize)]
struct PinsAndBytes {
    #[serde(flatten)]
    pins: Totals,
    #[serde(skip_serializing_if = "Option::is_none")]
    bytes: Option<ByteTotals>,
}

pub(super) async fn totals(Session { client, output }: &mut Session) -> Result<(), Failure> {
    let pins = client.totals().await?;
    output.progress().set_message("asking the peers for their bytes");
    let bytes = client.byte_totals().await;
    // A tenant may not ask.
    if let Some(error) = bytes.as_ref().err().filter(|error| error.code() != 403) {
        output.note(&format!("the bytes cannot be counted: {error}"));
    }
    Ok(output.object(&PinsAndBytes { pins, bytes: bytes.ok() })?)
}

impl Text for PinsAndBytes {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        self.pins.write_text(out)?;
        self.bytes.iter().try_for_each(|bytes| bytes.write_text(out))
    }
}

impl Text for Totals {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "pins: {}", self.pins)?;
        let with_shards = if self.types.contains_key("meta-pin") { " (whole pins and shards)" } else { "" };
        for (title, unit, totals) in [
            ("types", "", &self.types),
            ("statuses on this peer", with_shards, &self.statuses),
            ("allocations", with_shards, &self.allocations),
        ] {
            if totals.is_empty() {
                continue;
            }
            writeln!(out, "{title}{unit}:")?;
            for (name, total) in totals {
                writeln!(out, "  > {name:<52} : {total}")?;
            }
        }
        Ok(())
    }
}

/// Returns a function that formats sizes, all in the unit that suits `largest`, so that they can be compared at a glance.
fn in_unit_of(largest: u64) -> impl Fn(u64) -> String {
    let power = largest.max(1).ilog(1024);
    let unit = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"].get(power as usize).unwrap_or(&"");
    let decimals = if power == 0 { 0 } else { 2 };
    move |bytes| format!("{:.decimals$} {unit}", bytes as f64 / 1024u64.pow(power) as f64)
}

impl Text for ByteTotals {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let shown = in_unit_of(self.stored);
        let both = |logical, stored| {
            let overhead = (logical > 0).then(|| format!(" ({:.2} times)", stored as f64 / logical as f64));
            format!("{} logical, {} stored{}", shown(logical), shown(stored), overhead.unwrap_or_default())
        };
        writeln!(out, "bytes: {}", both(self.logical, self.stored))?;
        for (title, sizes) in [("sites", &self.sites), ("policies", &self.policies)] {
            if !sizes.is_empty() {
                writeln!(out, "{title}:")?;
            }
            for (name, Size { logical, stored, .. }) in sizes {
                writeln!(out, "  > {name:<20} : {}", both(*logical, *stored))?;
            }
        }
        let window = HumanDuration(Duration::from_secs(self.growth_seconds));
        let outlook = match (self.growth_per_day, self.days_until_full) {
            (None, _) => "the growth is not known yet".to_owned(),
            (Some(_), None) => format!("no growth in the last {window}"),
            (Some(growth), Some(days)) => format!(
                "full in {} at {} a day, the rate of the last {window}",
                amount(days, ("day", "days")),
                shown(growth.unsigned_abs())
            ),
        };
        writeln!(out, "free: {}, {outlook}", shown(self.free))?;
        self.gaps.iter().try_for_each(|gap| writeln!(out, "not counted: {gap}"))
    }
}
