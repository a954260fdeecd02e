//! Text output for names, their versions and their domains.

use super::{Text, health::si_size};
use cluster_client::{
    api_types::{DomainStatus, Name, NameVersion},
    go_duration,
};
use serde::Serialize;
use std::{
    io::{self, Write},
    time::Duration,
};

/// A name, of which the text has only the address.
#[derive(Serialize)]
pub(crate) struct Address<'a>(pub(crate) &'a Name);

/// A name, of which the text has only the versions.
#[derive(Serialize)]
pub(crate) struct Versions<'a>(pub(crate) &'a Name);

impl Text for Address<'_> {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        self.0.address.write_text(out)
    }
}

impl Text for Name {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let [lifetime, ttl] =
            [self.lifetime_seconds, self.ttl_seconds].map(Duration::from_secs).map(go_duration::print_short);
        let (address, times) = match self.followed {
            true => ("FOLLOWED", format!("Every: {ttl}")),
            false => (self.address.as_str(), format!("Lifetime: {lifetime} | TTL: {ttl}")),
        };
        let current = self.versions.first().map_or("No version yet".to_owned(), |current| {
            format!("Version {}: {}{}", current.version, current.cid, withdrawn(current))
        });
        let more = [
            field("Fetching", self.fetching.as_ref().map(|found| &found.cid)),
            field("Domains", Some(self.domains.join(","))),
            field("Tenant", Some(&self.tenant)),
        ];
        writeln!(
            out,
            "{} | {address} | {current} | Keep: {} | {times}{}",
            self.name,
            self.keep,
            more.concat()
        )?;
        self.notes.iter().try_for_each(|note| writeln!(out, "  > {note}"))
    }
}

impl Text for Versions<'_> {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let fetching = self.0.fetching.iter().map(|found| (found, " | FETCHING"));
        let kept = self
            .0
            .versions
            .iter()
            .enumerate()
            .map(|(at, kept)| (kept, if at == 0 { " | CURRENT" } else { "" }));
        fetching.chain(kept).try_for_each(|(it, state)| {
            let more = [
                field("Size", it.size.map(si_size)),
                field("By", Some(&it.by)),
                field("Restores", it.restores),
            ];
            let time = it.time.date_and_time();
            writeln!(out, "{} | {} | {time}{}{state}{}", it.version, it.cid, more.concat(), withdrawn(it))
        })
    }
}

impl Text for DomainStatus {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        match self.addresses.join(", ").as_str() {
            "" => writeln!(out, "{} leads nowhere yet", self.domain)?,
            all => writeln!(out, "{} leads to {all}; a peer's gateway must answer there", self.domain)?,
        }
        if self.missing.is_empty() {
            return writeln!(out, "no DNS record is missing");
        }
        writeln!(out, "missing DNS records:")?;
        self.missing.iter().try_for_each(|record| writeln!(out, "  {record}"))
    }
}

/// Formats a column that is left out if it is empty.
fn field(title: &str, value: Option<impl ToString>) -> String {
    let text = value.map(|value| value.to_string()).unwrap_or_default();
    if text.is_empty() { text } else { format!(" | {title}: {text}") }
}

fn withdrawn(version: &NameVersion) -> &'static str {
    if version.withdrawn { " | WITHDRAWN" } else { "" }
}
