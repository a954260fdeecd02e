//! Text output for tenants and their usage.

use super::{Text, health::si_size};
use cluster_client::api_types::{DayUsage, Tenant};
use std::io::{self, Write};

impl Text for Tenant {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let of = |limit: Option<String>| limit.map(|limit| format!(" of {limit}")).unwrap_or_default();
        let or = |limit: Option<u64>, otherwise: &str| {
            limit.map_or(otherwise.to_owned(), |limit| limit.to_string())
        };
        writeln!(
            out,
            "{} | Pins: {}{} | Size: {}{} | With copies: {} | Replication: {} | Requests a second: {}{}",
            self.name,
            self.pins,
            of(self.max_pins.map(|pins| pins.to_string())),
            si_size(self.bytes),
            of(self.max_bytes.map(si_size)),
            si_size(self.bytes_with_copies),
            or(self.replication, "default"),
            or(self.max_requests, "any"),
            if self.suspended { " | SUSPENDED" } else { "" },
        )
    }
}

impl Text for DayUsage {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let (Self { tenant, day, pins, .. }, size, all) =
            (self, si_size(self.bytes), si_size(self.bytes_with_copies));
        writeln!(out, "{tenant} | {day} | Pins: {pins} | Size: {size} | With copies: {all}")
    }
}
