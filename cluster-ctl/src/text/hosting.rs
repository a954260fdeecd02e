//! Text output for owners of pins, takedowns and certificates.

use super::Text;
use cluster_client::api_types::{Certificate, OwnedPin, Takedown};
use std::{
    io::{self, Write},
    time::UNIX_EPOCH,
};

impl Text for OwnedPin {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        if self.owners.is_empty() {
            return self.pin.write_text(out);
        }
        // At the end, so that scripts find the other fields where they are.
        let mut line = Vec::new();
        self.pin.write_text(&mut line)?;
        let owners =
            Vec::from_iter(self.owners.iter().map(|owner| format!("{} {:?}", owner.tenant, owner.name)));
        writeln!(out, "{} | Owners: {}", String::from_utf8_lossy(line.trim_ascii_end()), owners.join(", "))
    }
}

impl Text for Takedown {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let by = if self.by.is_empty() { String::new() } else { format!(" | By: {}", self.by) };
        writeln!(out, "{} | {}{by} | Reason: {:?}", self.cid, self.time.date_and_time(), self.reason)
    }
}

pub(crate) fn certificate_line(
    Certificate { name, expires, next_order, error, remedy, .. }: &Certificate,
) -> String {
    let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs().cast_signed();
    let state = expires.map_or("MISSING".to_owned(), |end| {
        format!(
            "{} {}",
            if end.unix_seconds() > now { "VALID until" } else { "EXPIRED at" },
            end.date_and_time()
        )
    });
    let next = next_order.map(|at| {
        format!(
            " | Next order: {}",
            if at.unix_seconds() > now { at.date_and_time() } else { "now".to_owned() }
        )
    });
    let error = (!error.is_empty()).then(|| format!(" | Failed: {error} | To do: {remedy}"));
    format!("{name} | {state}{}{}", next.unwrap_or_default(), error.unwrap_or_default())
}

impl Text for Certificate {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "{}", certificate_line(self))
    }
}
