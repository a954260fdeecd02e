//! The `deny` commands (reference/takedowns.md).

use super::pin::pin_list::{self, Entry};
use crate::{
    batch,
    failure::Failure,
    link::mentions_cid,
    parse::{parse_cid, parse_path},
    session::Session,
    table::Row,
    text::Text,
};
use clap::Subcommand;
use cluster_client::{Cid, Client, api_types::Takedown};
use std::{
    cell::RefCell,
    collections::BTreeSet,
    io::{self, Write},
    path::{Path, PathBuf},
};

#[derive(Debug, Subcommand)]
pub(crate) enum DenyCommand {
    /// Stop serving a CID, and refuse uploads and pins of it. Its pins stay
    #[command(after_help = "deny add --reason \"notice 17\" $CID\n\
        deny add --reason phishing --from reported.csv")]
    Add {
        /// The content. Of a path or a gateway's link, the CID that it leads to is denied
        #[arg(value_name = "CID|Path", required_unless_present = "from", conflicts_with = "from")]
        path: Option<String>,
        /// Deny everything in a list, in any format that "pin add --from" reads; - for standard input
        #[arg(long, value_name = "file")]
        from: Option<PathBuf>,
        /// Why, for "deny ls" and the audit log
        #[arg(long, value_name = "text", default_value = "", hide_default_value = true)]
        reason: String,
        /// With --from: print the CIDs that would be denied, and change nothing
        #[arg(long, requires = "from", conflicts_with = "path")]
        dry_run: bool,
    },
    /// List what is denied
    #[command(after_help = "deny ls")]
    Ls,
    /// Serve a CID again
    #[command(after_help = "deny rm $CID")]
    Rm {
        /// The content
        #[arg(value_name = "CID|Path")]
        path: String,
    },
}

pub(super) async fn deny(session: &mut Session, command: DenyCommand) -> Result<(), Failure> {
    match command {
        DenyCommand::Add { from: Some(from), reason, dry_run, .. } => {
            deny_listed(session, &from, &reason, dry_run).await
        }
        DenyCommand::Add { path, reason, from: None, .. } => {
            let cid = resolve(&session.client, &path.unwrap_or_default()).await?;
            let made = session.client.deny(&cid, &reason).await?;
            session.output.object(&made)?;
            made.warnings.iter().for_each(|warning| session.output.note(&format!("warning: {warning}")));
            session.output.note(
                &"The content stays stored: `pin rm --force` removes a pin, and `deny rm` serves it again. A changed file or site has another CID: to stop its owner, use `tenant suspend`.",
            );
            Ok(())
        }
        DenyCommand::Ls => session.print_all(session.client.denied().await?).await,
        DenyCommand::Rm { path } => Ok(session.client.allow(&resolve(&session.client, &path).await?).await?),
    }
}

async fn deny_listed(session: &mut Session, from: &Path, reason: &str, dry_run: bool) -> Result<(), Failure> {
    let reading =
        |error: io::Error| Failure::client("reading the list", format!("{}: {error}", from.display()));
    let mut targets = BTreeSet::new();
    // A notice names sites by their links, which need not have a CID.
    let is_entry = |line: &str| mentions_cid(line) || (line.contains("://") && !line.trim().contains(' '));
    for entry in pin_list::open_with(from, is_entry).map_err(reading)? {
        match entry.map_err(reading)? {
            Entry::Note(note) => session.output.note(&format!("{}: {note}", from.display())),
            Entry::Pin(listed) => _ = targets.insert(listed.change.cid.to_string()),
        }
    }
    if dry_run {
        for target in &targets {
            match resolve(&session.client, target).await {
                Ok(cid) => session.output.object(&cid.to_string())?,
                Err(error) => session.output.note(&format!("{target}: {error}")),
            }
        }
        return Ok(());
    }
    let warnings = RefCell::new(BTreeSet::new());
    let outcome = batch::for_each(session, "denied", &Vec::from_iter(targets), async |client, target| {
        let made = client.deny(&resolve(client, target).await?, reason).await?;
        warnings.borrow_mut().extend(made.warnings);
        Ok(())
    })
    .await;
    warnings.take().iter().for_each(|warning| session.output.note(&format!("warning: {warning}")));
    outcome
}

async fn resolve(client: &Client, text: &str) -> Result<Cid, Failure> {
    // A notice names a page of a site by its domain.
    let of_site =
        || parse_path(&format!("/ipns/{}", text.split_once("://")?.1.split(['?', '#']).next()?)).ok();
    let path = parse_path(text).or_else(|error| of_site().ok_or(error))?;
    match path.as_cid() {
        Some(cid) => Ok(cid),
        None => parse_cid(&client.resolve(&path).await?.cid),
    }
}

impl Text for Takedown {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let by = if self.by.is_empty() { String::new() } else { format!(" | By: {}", self.by) };
        writeln!(out, "{} | {}{by} | Reason: {:?}", self.cid, self.time.date_and_time(), self.reason)
    }

    fn rows(&self) -> Vec<Row> {
        vec![
            Row::default()
                .identifier("CID", &self.cid)
                .text("REASON", &self.reason)
                .time("DENIED", self.time)
                .text("BY", &self.by),
        ]
    }
}
