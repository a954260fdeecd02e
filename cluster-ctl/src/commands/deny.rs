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
use cluster_client::{Cid, Client, IpfsPath, api_types::Takedown};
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
    let is_entry = |line: &str| mentions_cid(line) || site_in(line).is_some();
    for entry in pin_list::open_with(from, is_entry).map_err(reading)? {
        match entry.map_err(reading)? {
            Entry::Note(note) => session.output.note(&format!("{}: {note}", from.display())),
            Entry::Pin(listed) => _ = targets.insert(listed.change.cid.to_string()),
        }
    }
    if dry_run {
        let mut failed = 0;
        for target in &targets {
            match resolve(&session.client, target).await {
                Ok(cid) if cid.to_string() == *target => session.output.object(target)?,
                Ok(cid) => session.output.object(&format!("{cid} {target}"))?,
                Err(error) => {
                    failed += 1;
                    session.output.note(&format!("{target}: {error}"));
                }
            }
        }
        return batch::outcome(failed, targets.len());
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

/// A notice names a site by a link or a domain, which need not have a CID, and may have other columns beside it.
fn site_in(line: &str) -> Option<IpfsPath> {
    let words = || line.split(|letter: char| letter.is_whitespace() || ",;|\"<>".contains(letter));
    let is_domain = |word: &&str| {
        let ending = word.split('/').next().and_then(|host| host.rsplit_once('.')).map(|(_, ending)| ending);
        ending.is_some_and(|ending| ending.len() > 1 && ending.bytes().all(|byte| byte.is_ascii_alphabetic()))
    };
    let linked = words().find_map(|word| word.split_once("://")).map(|(_, site)| site);
    let site = linked.or_else(|| words().find(|word| !word.is_empty()).filter(is_domain))?;
    parse_path(&format!("/ipns/{}", site.split(['?', '#']).next()?)).ok()
}

async fn resolve(client: &Client, text: &str) -> Result<Cid, Failure> {
    let path = parse_path(text).or_else(|error| site_in(text).ok_or(error))?;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_site_is_found_among_other_columns() {
        let site = |line| site_in(line).map(|path| path.as_str().to_owned());
        for line in
            ["https://bad.example/a?b", "17,\"https://bad.example/a\",phishing", "bad.example/a phishing"]
        {
            assert_eq!(site(line).as_deref(), Some("/ipns/bad.example/a"), "{line}");
        }
        for title in ["url,reason", "Reported by abuse.example", "1. Phishing", "v1.2"] {
            assert_eq!(site(title), None, "{title}");
        }
    }
}
