//! Text output for tokens, invitations, the audit log and removed pins.

use super::Text;
use cluster_client::api_types::{AuditEntry, Invitation, Presence, RemovedPin, Token, TokenInfo};
use serde::Serialize;
use std::io::{self, Write};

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
        let used = if self.last_used.is_zero() { "never".to_owned() } else { self.last_used.date_and_time() };
        let tenant =
            if self.tenant.is_empty() { String::new() } else { format!(" | Tenant: {}", self.tenant) };
        writeln!(
            out,
            "{} | {} | Created: {} | {end} | Last used: {used}{tenant}",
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
        let by = match (self.tenant.as_str(), self.token) {
            ("", _) => by,
            (tenant, true) => format!("{by} of {tenant}"),
            (tenant, false) => format!("the operator, for {tenant}"),
        };
        let pin = if self.cid.is_empty() {
            String::new()
        } else {
            format!(" {} | {} | {}", self.cid, self.name, self.detail)
        };
        let (time, Self { action, peername, peer, .. }) = (self.time.date_and_time(), self);
        writeln!(out, "{time} | {by} | {action}{pin} | via {peername} ({peer})")
    }
}

/// A removed pin, and whether its content is still there.
#[derive(Serialize)]
pub(crate) struct Restorable {
    #[serde(flatten)]
    pub(crate) removed: RemovedPin,
    pub(crate) content: Presence,
}

impl Text for Restorable {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let RemovedPin { pin, removed_at, restorable_until } = &self.removed;
        let (removed, until) = (removed_at.date_and_time(), restorable_until.date_and_time());
        let content = match self.content {
            Presence::Whole => "still there",
            Presence::Partial => "PARTLY GONE",
            Presence::Gone => "GONE",
            Presence::Unknown => "not known",
        };
        let (cid, name) = (&pin.cid, &pin.options.name);
        writeln!(
            out,
            "{cid} | {name} | Removed: {removed} | Can be restored until: {until} | Content: {content}"
        )
    }
}
