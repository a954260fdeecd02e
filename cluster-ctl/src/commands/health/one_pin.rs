//! `health content CID` (reference/copies.md#is-the-content-safe).

use crate::{
    activity::name_in,
    failure::Failure,
    parse::parse_cid,
    session::Session,
    shards,
    text::{Text, amount},
};
use cluster_client::{
    Client, Scope, TrackerStatus,
    api_types::{CidText, Pin, ShardSummary, VerbosePinInfo, core::policy::POLICY_KEY},
};
use futures_util::TryStreamExt;
use serde::Serialize;
use std::{
    collections::BTreeSet,
    future::ready,
    io::{self, Write},
};

#[derive(Serialize)]
struct PinHealth {
    cid: CidText,
    safe: bool,
    /// For a sharded root, those of its weakest shard.
    copies: u64,
    minimum: u64,
    against_policy: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    shards: Option<ShardSummary>,
    /// One for each holder that lacks its copy.
    problems: Vec<String>,
}

pub(super) async fn judge(session: &mut Session, cid: &str) -> Result<(), Failure> {
    let cid = parse_cid(cid)?;
    let pin = session.client.allocation(&cid).await?;
    let VerbosePinInfo { info, shards, .. } =
        session.client.status_with_activity(&cid, Scope::Cluster).await?;
    let holders = info.allocations.as_deref().unwrap_or_default();
    let mut daemons = BTreeSet::new();
    let mut problems = Vec::new();
    for (peer, on) in info.peers() {
        let is_holder = holders.is_empty() || holders.contains(peer);
        if (is_holder && on.status == TrackerStatus::Pinned) || on.has_complete_surplus() {
            // Peers that share an IPFS daemon have one copy.
            daemons.insert(on.ipfs_peer_id.as_ref().unwrap_or(peer));
        } else if is_holder && on.status != TrackerStatus::Remote {
            problems.push(format!(
                "{}: {}",
                name_in(&info, peer),
                if on.error.is_empty() { on.status.name() } else { &on.error }
            ));
        }
    }
    let in_shards = |shards: &ShardSummary| if shards.splitting { 0 } else { shards.fewest_copies };
    let copies = shards.as_ref().map_or(daemons.len() as u64, |it| in_shards(it).max(it.whole_copies));
    let minimum = u64::try_from(pin.options.replication_factor_min).unwrap_or(1).max(1);
    let against_policy = breaks_its_policy(&session.client, &pin).await?;
    let safe = copies >= minimum && !against_policy;
    session.output.object(&PinHealth {
        cid: pin.cid,
        safe,
        copies,
        minimum,
        against_policy,
        shards,
        problems,
    })?;
    if safe { Ok(()) } else { Err(Failure::NotSafe) }
}

async fn breaks_its_policy(client: &Client, pin: &Pin) -> Result<bool, Failure> {
    if !pin.options.metadata.as_ref().is_some_and(|metadata| metadata.contains_key(POLICY_KEY)) {
        return Ok(false);
    }
    match client.counted_pins("against_policy").await {
        // A tenant may not ask.
        Err(error) if error.code() == 403 => Ok(false),
        listed => Ok(listed?.try_any(|found| ready(found.pin.cid == pin.cid)).await?),
    }
}

impl Text for PinHealth {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let verdict = if self.safe { "SAFE" } else { "NOT SAFE" };
        let copies = amount(self.copies, ("living copy", "living copies"));
        let is_of_shard = |shards: &ShardSummary| !shards.splitting && shards.fewest_copies == self.copies;
        let of = if self.shards.as_ref().is_some_and(is_of_shard) { " of its weakest shard" } else { "" };
        writeln!(out, "{verdict}: {} has {copies}{of}, and its minimum is {}", self.cid, self.minimum)?;
        if self.against_policy {
            writeln!(out, "  > it is placed against its policy")?;
        }
        let mut lines = self.shards.iter().map(shards::summary).chain(self.problems.iter().cloned());
        lines.try_for_each(|line| writeln!(out, "  > {line}"))
    }
}
