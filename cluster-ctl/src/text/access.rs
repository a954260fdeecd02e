//! Text output for tokens, invitations, the audit log and removed pins.

use super::Text;
use cluster_client::api_types::{AuditEntry, Invitation, RemovedPin, Token, TokenInfo};
use std::io::{self, Write};

/// Keeps a name from moving the cursor, or from passing for a line of its own.
fn plain(name: &str) -> String {
    name.replace(char::is_control, "\u{fffd}")
}

impl Text for Token {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "{}", self.token)
    }
}

impl Text for Invitation {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "{}", self.word)
    }
}

impl Text for TokenInfo {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let end = match (self.expires.is_zero(), self.expired) {
            (true, _) => "Expires: never".to_owned(),
            (false, false) => format!("Expires: {}", self.expires.date_and_time()),
            (false, true) => format!("EXPIRED: {}", self.expires.date_and_time()),
        };
        writeln!(
            out,
            "{} | {} | Created: {} | {end}",
            self.name,
            self.scopes.join(","),
            self.created.date_and_time()
        )
    }
}

impl Text for AuditEntry {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let by = match (self.by.as_str(), self.token) {
            ("", _) => "(no login)".to_owned(),
            (name, true) => format!("token {name}"),
            (name, false) => format!("user {name}"),
        };
        let pin = if self.cid.is_empty() {
            String::new()
        } else {
            format!(" {} | {} | {}", self.cid, self.name, self.detail)
        };
        let (time, Self { action, peername, peer, .. }) = (self.time.date_and_time(), self);
        writeln!(out, "{}", plain(&format!("{time} | {by} | {action}{pin} | via {peername} ({peer})")))
    }
}

impl Text for RemovedPin {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let (removed, until) = (self.removed_at.date_and_time(), self.restorable_until.date_and_time());
        let (cid, name) = (&self.pin.cid, plain(&self.pin.options.name));
        writeln!(out, "{cid} | {name} | Removed: {removed} | Can be restored until: {until}")
    }
}
