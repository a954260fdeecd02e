//! The `audit` command (reference/access.md#the-audit-log).

use crate::{
    failure::{Failure, eprint_line},
    session::Session,
    table::Row,
    text::Text,
};
use clap::Args;
use cluster_client::{AuditFilter, api_types::AuditEntry};
use std::io::{self, Write};

/// Flags of `audit`.
#[derive(Debug, Args)]
pub(crate) struct AuditArgs {
    /// Only changes of this pin
    #[arg(long, value_name = "CID")]
    cid: Option<String>,
    /// Only changes by the user or token with this name, or of pins with this name
    #[arg(long, value_name = "name")]
    name: Option<String>,
    /// Only changes since then: an age such as 10m or 2d, or a time such as 2026-01-31T12:00:00Z
    #[arg(long, value_name = "age|time")]
    since: Option<String>,
    /// Only changes until then
    #[arg(long, value_name = "age|time")]
    until: Option<String>,
    /// How many of the newest changes to show, up to 1000
    #[arg(long, value_name = "count", default_value_t = 100)]
    limit: usize,
}

pub(super) async fn audit(session: &mut Session, args: AuditArgs) -> Result<(), Failure> {
    let [cid, name, since, until] =
        [args.cid, args.name, args.since, args.until].map(Option::unwrap_or_default);
    let trail =
        session.client.audit(&AuditFilter { cid, name, since, until, limit: Some(args.limit) }).await?;
    trail.entries.iter().rev().try_for_each(|entry| session.output.object(entry))?;
    session.output.flush()?;
    if trail.entries.len() == args.limit {
        eprint_line(&format!(
            "these are the newest {}: use --limit or --until for older changes",
            args.limit
        ));
    }
    for peer in &trail.missing {
        eprint_line(&format!(
            "changes through {peer} are missing: it does not answer, or keeps no audit log"
        ));
    }
    Ok(())
}

impl Text for AuditEntry {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let by = author(self);
        let pin = if self.cid.is_empty() {
            String::new()
        } else {
            format!(" {} | {} | {}", self.cid, self.name, self.detail)
        };
        let time = self.time.date_and_time();
        let Self { action, peername, peer, .. } = self;
        writeln!(out, "{time} | {by} | {action}{pin} | via {peername} ({peer})")
    }

    fn rows(&self) -> Vec<Row> {
        // An action other than on a pin is a method and a path, which may have a CID.
        let (action, path) = self
            .action
            .split_once(" /")
            .map_or((&*self.action, None), |(method, path)| (method, Some(format!("/{path}"))));
        vec![
            Row::default()
                .time("TIME", self.time)
                .whole("ACTION", action)
                .text("BY", author(self))
                .text("NAME", &self.name)
                .text("VIA", &self.peername)
                .identifier("SUBJECT", path.as_deref().unwrap_or(&self.cid))
                .text("DETAIL", &self.detail),
        ]
    }
}

fn author(entry: &AuditEntry) -> String {
    let by = match (entry.by.as_str(), entry.token) {
        ("", _) => "(no login)".to_owned(),
        (name, true) => format!("token {name}"),
        (name, false) => format!("user {name}"),
    };
    match (entry.tenant.as_str(), entry.token) {
        ("", _) => by,
        (tenant, true) => format!("{by} of {tenant}"),
        (tenant, false) => format!("the operator, for {tenant}"),
    }
}
