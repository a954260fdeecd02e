//! `pin edit`.

use super::selection::{FILTERS, SelectionArgs};
use crate::{
    batch,
    failure::Failure,
    parse::{parse_cid, parse_duration},
    pin_options::{PolicyArg, expire_at, lifetime, parse_peers},
    session::Session,
    settle::{WaitArgs, WaitOptions},
};
use clap::Args;
use cluster_client::{
    Client, TrackerStatus,
    api_types::{PinEdit, Timestamp, core::policy::POLICY_KEY},
};

const NOT_OWN: &str =
    "it is no pin of yours. For those of tenants and names, use `tenant edit` and `name edit`";

/// Flags of `pin edit`.
#[derive(Debug, Args)]
pub(crate) struct PinEditArgs {
    /// The pin
    #[arg(value_name = "CID", required_unless_present = FILTERS)]
    target: Option<String>,
    /// Set both replication factors; -1 means every peer, and 0 the peer's default
    #[arg(short = 'r', long, value_name = "count", conflicts_with_all = ["replication_min", "replication_max"])]
    replication: Option<i32>,
    /// How many peers must hold the pin at least
    #[arg(long, visible_alias = "rmin", value_name = "count")]
    replication_min: Option<i32>,
    /// How many peers should hold the pin at most
    #[arg(long, visible_alias = "rmax", value_name = "count")]
    replication_max: Option<i32>,
    /// With a new factor: comma-separated list of peers, by ID or name, that are preferred as further holders
    #[arg(long, visible_alias = "allocs", value_name = "peers")]
    allocations: Option<String>,
    /// Name of the pin; "" removes it
    #[arg(short = 'n', long, value_name = "text", conflicts_with = FILTERS)]
    name: Option<String>,
    /// Unpin after this duration, such as 1h30m; "never" removes the expiry
    #[arg(long, value_name = "duration|never")]
    expire_in: Option<String>,
    /// Set a key of the metadata; may be repeated
    #[arg(long, value_name = "key=value")]
    metadata: Vec<String>,
    /// Remove a key of the metadata; may be repeated
    #[arg(long, value_name = "key")]
    remove_metadata: Vec<String>,
    #[command(flatten)]
    policy: PolicyArg,
    #[command(flatten)]
    wait: WaitArgs,
    #[command(flatten)]
    selection: SelectionArgs,
}

pub(super) async fn edit(session: &mut Session, args: PinEditArgs) -> Result<(), Failure> {
    let Some(target) = &args.target else { return edit_selected(session, &args).await };
    args.selection.check_unused()?;
    let cid = parse_cid(target)?;
    let waiting = WaitOptions::parse(&args.wait, TrackerStatus::Pinned)?;
    let pin = session.client.edit_pin(&cid, &edit_options(&session.client, &args).await?).await?;
    waiting.finish(session, &pin).await
}

async fn edit_selected(session: &mut Session, args: &PinEditArgs) -> Result<(), Failure> {
    let edit = edit_options(&session.client, args).await?;
    let action = |pins| format!("edit {pins}, and {}", describe(args));
    let Some(cids) = args.selection.confirm(session, action).await? else { return Ok(()) };
    batch::for_each(session, "edited", &cids, async |client, cid| {
        // Editing the pin of a tenant, a name or MFS would add the operator's claim, which keeps the content after they let go.
        match client.own_pin(cid).await {
            Err(error) if error.code() == 404 => Err(Failure::client("editing", NOT_OWN)),
            own => {
                own?;
                Ok(client.edit_pin(cid, &edit).await.map(drop)?)
            }
        }
    })
    .await
}

/// Describes the changes, because `--metadata` is easily taken for the filter that it is in `pin ls`.
fn describe(args: &PinEditArgs) -> String {
    let factors = [
        ("replication", args.replication),
        ("replication-min", args.replication_min),
        ("replication-max", args.replication_max),
    ];
    let factors = factors.into_iter().filter_map(|(name, factor)| Some(format!("set {name} {}", factor?)));
    let changes = factors
        .chain(args.allocations.iter().map(|peers| format!("prefer {peers}")))
        .chain(args.policy.name.iter().map(|name| format!("set policy {name}")))
        .chain(args.expire_in.iter().map(|duration| format!("set expire-in {duration}")))
        .chain(args.metadata.iter().map(|pair| format!("set metadata {pair}")))
        .chain(args.remove_metadata.iter().map(|key| format!("remove metadata {key}")));
    Vec::from_iter(changes).join(", ")
}

async fn edit_options(client: &Client, args: &PinEditArgs) -> Result<PinEdit, Failure> {
    let mut edit = PinEdit::default();
    edit.name.clone_from(&args.name);
    edit.replication_factor_min = args.replication.or(args.replication_min);
    edit.replication_factor_max = args.replication.or(args.replication_max);
    edit.user_allocations = parse_peers(client, args.allocations.as_deref().unwrap_or_default()).await?;
    edit.expire_at = match args.expire_in.as_deref() {
        None => None,
        Some("never") => Some(Timestamp::ZERO),
        // One user means "never" by it, and another "now".
        Some(text) if parse_duration("parsing expire-in", text)?.is_zero() => {
            return Err(Failure::client("parsing expire-in", "give a duration above zero, or \"never\""));
        }
        Some(text) => Some(expire_at(text)?),
    };
    edit.expire_in = args.expire_in.as_deref().and_then(lifetime);
    if args.remove_metadata.iter().any(|key| key == POLICY_KEY) {
        return Err(Failure::client("", "a pin keeps its policy unless you name another: use --policy none"));
    }
    edit.metadata.extend(args.remove_metadata.iter().map(|key| (key.clone(), None)));
    let metadata = args.policy.with_metadata(client, &args.metadata).await?;
    edit.metadata.extend(metadata.into_iter().flatten().map(|(key, value)| (key, Some(value))));
    if edit == PinEdit::default() {
        return Err(Failure::client("", "nothing to change: give a flag such as --name or --replication"));
    }
    Ok(edit)
}
