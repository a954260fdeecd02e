//! `pin add --follow` (reference/cluster-ctl.md#names).

use super::{parse::parse_duration, pin_options::add_options, waiting::Waiting};
use crate::{cli::PinAddArgs, failure::Failure, session::Session};
use cluster_client::{IpfsPath, NameSettings, Names, api_types::Name};
use std::time::Duration;
use tokio::time::timeout;

const WAITING: &str = "waiting for the followed version";

pub(super) async fn follow(session: &mut Session, path: &IpfsPath, args: &PinAddArgs) -> Result<(), Failure> {
    let limit = parse_duration("parsing wait-timeout", &args.wait.wait_timeout)?;
    let pin = add_options(&session.client, args).await?;
    let settings = NameSettings { keep: args.keep, every: args.every, pin, ..NameSettings::default() };
    let names = session.client.names(args.tenant.as_deref());
    session.output.progress().set_message("looking the name up");
    let mut name = names.follow(path, &settings).await?;
    if args.wait.wait {
        let limit = if limit.is_zero() { Duration::MAX } else { limit };
        let waited = timeout(limit, until_current(session, &names, path, name)).await;
        name = waited.map_err(|_| Failure::Deadline { doing: WAITING })??;
    }
    Ok(session.output.object(&name)?)
}

async fn until_current(
    session: &mut Session,
    names: &Names,
    path: &IpfsPath,
    mut name: Name,
) -> Result<Name, Failure> {
    let (mut waiting, before) = (Waiting::new(), name.versions.first().map(|current| current.time));
    // A name that changes often may be fetching its next version already.
    while let Some(found) = &name.fetching
        && name.versions.first().map(|current| current.time) == before
    {
        if !name.notes.is_empty() {
            return Err(Failure::client(
                WAITING,
                format!("{}. The name is still followed", name.notes.join("; ")),
            ));
        }
        waiting.show_and_pause(session, format!("fetching {}", found.cid), &[]).await;
        name = waiting.poll(async || names.followed(path).await).await?;
    }
    Ok(name)
}
