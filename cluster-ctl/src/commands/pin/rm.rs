//! `pin rm`.

use super::selection::{FILTERS, SelectionArgs, name_flags};
use crate::{
    batch,
    failure::Failure,
    parse::parse_path,
    session::Session,
    settle::{WaitArgs, WaitOptions},
};
use clap::Args;
use cluster_client::TrackerStatus;

/// Flags of `pin rm`.
#[derive(Debug, Args)]
#[command(mut_arg("where-name", |flag| flag.visible_alias("name")))]
#[command(mut_arg("where_metadata", |flag| flag.visible_alias("metadata")))]
#[command(mut_arg("where_policy", |flag| flag.visible_alias("policy")))]
#[command(mut_arg("tenant", |flag| flag.help("Select this tenant's pins. With --follow: the tenant for whom the path is followed")))]
pub(crate) struct PinRmArgs {
    /// What to unpin
    #[arg(value_name = "CID|Path", required_unless_present = FILTERS)]
    target: Option<String>,
    /// Also end the pins that tenants have of it; they see them as failed. Not with filters, because it cannot be undone
    #[arg(long, conflicts_with = FILTERS)]
    force: bool,
    /// Stop following the path /ipns/<key or domain>, and unpin its versions
    #[arg(long, conflicts_with_all = ["force", "WaitArgs", "where_metadata", "where_policy", "filter", "text", "health"], requires = "target")]
    #[arg(conflicts_with_all = name_flags())]
    follow: bool,
    #[command(flatten)]
    wait: WaitArgs,
    #[command(flatten)]
    selection: SelectionArgs,
}

pub(super) async fn rm(session: &mut Session, args: PinRmArgs) -> Result<(), Failure> {
    let Some(target) = &args.target else { return rm_selected(session, &args).await };
    let path = parse_path(target)?;
    if args.follow {
        return Ok(session.client.names(args.selection.tenant.as_deref()).unfollow(&path).await?);
    }
    args.selection.check_unused()?;
    let waiting = WaitOptions::parse(&args.wait, TrackerStatus::Unpinned)?;
    let pin = if args.force {
        let pin = session.client.unpin_by_force(&path).await?;
        session.output.note(&format!("Unless it is denied, peers serve it until they collect garbage, and it can be uploaded again. To put it on the denylist at once: cluster-ctl deny add --reason … {}", pin.cid));
        pin
    } else {
        session.client.unpin(&path).await?
    };
    waiting.finish(session, &pin).await
}

async fn rm_selected(session: &mut Session, args: &PinRmArgs) -> Result<(), Failure> {
    // `--follow` without its path must never become a selection.
    if args.follow {
        return Err(Failure::client("parsing path", "--follow needs the path that is followed"));
    }
    args.selection.check_health_is_known(&session.client).await?;
    let Some(cids) = args.selection.confirm(session, |pins| format!("unpin {pins}")).await? else {
        return Ok(());
    };
    batch::for_each(session, "unpinned", &cids, async |client, cid| {
        match client.unpin(&parse_path(&cid.to_string())?).await {
            // Somebody else has unpinned it, or it has expired.
            Err(error) if error.code() == 404 => Ok(()),
            outcome => Ok(outcome.map(drop)?),
        }
    })
    .await
}
