//! The `deny` commands (reference/takedowns.md).

use crate::{
    failure::Failure,
    parse::{parse_cid, parse_path},
    session::Session,
    text::Text,
};
use clap::Subcommand;
use cluster_client::{Cid, api_types::Takedown};
use std::io::{self, Write};

#[derive(Debug, Subcommand)]
pub(crate) enum DenyCommand {
    /// Stop serving a CID, and refuse uploads and pins of it. Its pins stay
    Add {
        /// The content. Of a path or a gateway's link, the CID that it leads to is denied
        #[arg(value_name = "CID|Path")]
        path: String,
        /// Why, for "deny ls" and the audit log
        #[arg(long, value_name = "text", default_value = "", hide_default_value = true)]
        reason: String,
    },
    /// List what is denied
    Ls,
    /// Serve a CID again
    Rm {
        /// The content
        #[arg(value_name = "CID|Path")]
        path: String,
    },
}

pub(super) async fn deny(session: &mut Session, command: DenyCommand) -> Result<(), Failure> {
    match command {
        DenyCommand::Add { path, reason } => {
            let made = session.client.deny(&resolve(session, &path).await?, &reason).await?;
            session.output.object(&made)?;
            made.warnings.iter().for_each(|warning| session.output.note(&format!("warning: {warning}")));
            session.output.note(
                &"The content stays stored: `pin rm --force` removes a pin, and `deny rm` serves it again. A changed file or site has another CID: to stop its owner, use `tenant suspend`.",
            );
            Ok(())
        }
        DenyCommand::Ls => session.print_all(session.client.denied().await?).await,
        DenyCommand::Rm { path } => Ok(session.client.allow(&resolve(session, &path).await?).await?),
    }
}

async fn resolve(session: &Session, text: &str) -> Result<Cid, Failure> {
    // A notice names a page of a site by its domain.
    let of_site =
        || parse_path(&format!("/ipns/{}", text.split_once("://")?.1.split(['?', '#']).next()?)).ok();
    let path = parse_path(text).or_else(|error| of_site().ok_or(error))?;
    match path.as_cid() {
        Some(cid) => Ok(cid),
        None => parse_cid(&session.client.resolve(&path).await?.cid),
    }
}

impl Text for Takedown {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let by = if self.by.is_empty() { String::new() } else { format!(" | By: {}", self.by) };
        writeln!(out, "{} | {}{by} | Reason: {:?}", self.cid, self.time.date_and_time(), self.reason)
    }
}
