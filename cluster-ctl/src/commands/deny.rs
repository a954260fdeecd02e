//! `deny add`, `deny ls` and `deny rm` (reference/takedowns.md).

use super::parse::{parse_cid, parse_path};
use crate::{cli::DenyCommand, failure::Failure, session::Session};
use cluster_client::Cid;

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
