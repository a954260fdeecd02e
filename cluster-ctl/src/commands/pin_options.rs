//! Converts flags to the options of a pin.

use super::{
    parse::{parse_cid, parse_duration},
    peer_names::find_peer,
};
use crate::{
    cli::{PinAddArgs, PinEditArgs, PinUpdateArgs},
    failure::Failure,
    output::Output,
};
use cluster_client::{
    Client, PinMode,
    api_types::{PeerText, PinEdit, PinOptions, Timestamp},
};
use std::{
    collections::BTreeMap,
    time::{SystemTime, UNIX_EPOCH},
};

/// `--replication` outranks the two other flags.
pub(super) fn factors(both: i32, apart: (i32, i32)) -> (i32, i32) {
    if both == 0 { apart } else { (both, both) }
}

pub(super) async fn add_options(client: &Client, args: &PinAddArgs) -> Result<PinOptions, Failure> {
    let (min, max) = factors(args.replication, (args.replication_min, args.replication_max));
    Ok(PinOptions {
        replication_factor_min: min,
        replication_factor_max: max,
        name: args.name.clone(),
        mode: PinMode::from_name(&args.mode),
        user_allocations: parse_peers(client, &args.allocations).await?,
        expire_at: expire_at(&args.expire_in)?,
        metadata: parse_metadata(&args.metadata)?,
        ..PinOptions::default()
    })
}

pub(super) fn update_options(args: &PinUpdateArgs) -> Result<PinOptions, Failure> {
    Ok(PinOptions {
        name: args.name.clone(),
        expire_at: expire_at(&args.expire_in)?,
        pin_update: Some((&parse_cid(&args.from)?).into()),
        ..PinOptions::default()
    })
}

pub(super) async fn edit_options(client: &Client, args: &PinEditArgs) -> Result<PinEdit, Failure> {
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
    edit.metadata.extend(args.remove_metadata.iter().map(|key| (key.clone(), None)));
    edit.metadata
        .extend(parse_metadata(&args.metadata)?.into_iter().flatten().map(|(key, value)| (key, Some(value))));
    if edit == PinEdit::default() {
        return Err(Failure::client("", "nothing to change: give a flag such as --name or --replication"));
    }
    Ok(edit)
}

/// Says what the earlier pin of `cid` has lost by being replaced.
pub(super) fn report_dropped(output: &mut Output, cid: &str, dropped: &[String]) {
    if !dropped.is_empty() {
        let dropped = dropped.join(", ");
        output.note(&format!(
            "{cid} was pinned already, and has lost {dropped}. `pin edit` changes only what is given"
        ));
    }
}

async fn parse_peers(client: &Client, list: &str) -> Result<Option<Vec<PeerText>>, Failure> {
    let mut peers = Vec::new();
    for text in list.split(',').filter(|_| !list.is_empty()) {
        let peer = find_peer(client, text.trim()).await.map_err(|problem| {
            Failure::client("decoding allocations", format!("some peer IDs could not be decoded\n{problem}"))
        })?;
        peers.push(PeerText::from(&peer));
    }
    Ok((!peers.is_empty()).then_some(peers))
}

/// Parses pairs such as `key=value`.
pub(super) fn parse_metadata(pairs: &[String]) -> Result<Option<BTreeMap<String, String>>, Failure> {
    let parsed: Option<BTreeMap<String, String>> =
        pairs.iter().map(|p| p.split_once('=').map(|(k, v)| (k.to_owned(), v.to_owned()))).collect();
    let metadata = parsed
        .ok_or_else(|| Failure::client("parsing metadata", "metadata were not in the format key=value"))?;
    Ok((!metadata.is_empty()).then_some(metadata))
}

/// Converts `--expire-in` to the time at which the pin expires. Without it the pin never expires.
pub(super) fn expire_at(expire_in: &str) -> Result<Timestamp, Failure> {
    if expire_in.is_empty() {
        return Ok(Timestamp::ZERO);
    }
    let duration = parse_duration("parsing expire-in", expire_in)?;
    let at = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().saturating_add(duration);
    Ok(Timestamp::from_unix(i64::try_from(at.as_secs()).unwrap_or(i64::MAX), at.subsec_nanos()))
}
