//! Finds out whether uploaded content is that of a *restricted* pin: one with a policy that rules out some peers, other
//! than the upload's `own`.

use super::UploadService;
use crate::roster::upload_query::UploadQuery;
use cluster_core::{
    Cid, PeerId, Pin, PinKey, StatusFilter,
    TrackerStatus::{ClusterError, PinError, PinQueued, Pinning, UnexpectedlyUnpinned},
    pinset::holder_sets::HolderSet,
    ports::cluster_api::ApiError,
    shards,
};
use cluster_unixfs::Block;
use futures_util::{TryStreamExt, future::join_all};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::timeout;

/// The holders are asked about so many blocks.
const SAMPLE: usize = 64;

/// The upload waits meanwhile. A holder that is slower is asked again about the next blocks.
const ANSWER_LIMIT: Duration = Duration::from_secs(2);

impl UploadService {
    /// Reads the pin of `root`, in either form, if it is restricted.
    pub(super) async fn restricted_pin(&self, root: &Cid, own: &str) -> Result<Option<Pin>, ApiError> {
        let policies = self.roster.policies();
        if policies.by_name.is_empty() {
            return Ok(None);
        }
        let key = PinKey::from_cid(root);
        let whole = self.pinset.pin_of(key.clone()).await?.map(|(pin, _)| pin);
        let sharded = self.pinset.view(move |view| shards::read::current(view, &key)).await?;
        let mut forms = whole.into_iter().chain(sharded.and_then(|record| record.to_pin()));
        Ok(forms.find(|pin| policies.restrict_beside(pin.options.policy(), own)))
    }

    /// Returns whether it is proven that no restricted pin has all of `blocks`: each such pin has a complete copy on a peer that
    /// lacks most of them. One missing block is no proof, because the peer may have lost it without noticing.
    pub(super) async fn are_in_no_restricted_pin(
        &self,
        blocks: &[Block],
        own: &str,
    ) -> Result<bool, ApiError> {
        let policies = self.roster.policies();
        let mut sets = self.pinset.view(HolderSet::load_all).await?;
        sets.retain(|(set, _)| policies.restrict_beside(&set.policy, own));
        if sets.is_empty() {
            return Ok(true);
        }
        let sample = &sample_of(blocks);
        let holders = BTreeSet::from_iter(sets.iter().flat_map(|(set, _)| set.peers.iter().copied()));
        let ask = |peer| async move {
            Some((peer, timeout(ANSWER_LIMIT, self.stored_on(peer, sample, own)).await.ok()??))
        };
        let answers = BTreeMap::from_iter(join_all(holders.into_iter().map(ask)).await.into_iter().flatten());

        let has_answered = |set: &HolderSet| set.peers.iter().any(|peer| answers.contains_key(peer));
        // All answers count together, because the shards of one root have different holders.
        let stored = (0..sample.len()).filter(|at| answers.values().any(|stored| stored[*at])).count();
        Ok(sets.iter().all(|(set, _)| has_answered(set)) && 2 * stored < sample.len())
    }

    /// Asks `peer` which of `cids` it stores; `None` unless it can speak for all its restricted pins.
    async fn stored_on(&self, peer: PeerId, cids: &[String], own: &str) -> Option<Vec<bool>> {
        let roster = &self.roster;
        let can_be_asked = roster.reachable().contains(&peer)
            && !roster.is_foreign(&peer)
            && !roster.state(&peer).is_stalled();
        if !can_be_asked || !self.has_all_restricted_pins(peer, own).await {
            return None;
        }
        let stored = UploadQuery::Stored(cids.to_vec()).ask::<Vec<bool>>(roster, peer).await.ok()?;
        (stored.len() == cids.len()).then_some(stored)
    }

    async fn has_all_restricted_pins(&self, peer: PeerId, own: &str) -> bool {
        let policies = self.roster.policies();
        let incomplete =
            StatusFilter::of(&[PinQueued, Pinning, PinError, UnexpectedlyUnpinned, ClusterError]);
        let mut pages = self.roster.calls(peer).status_all(incomplete);
        loop {
            match pages.try_next().await {
                Ok(Some(page))
                    if !page
                        .iter()
                        .any(|status| policies.restrict_beside(status.pin.options.policy(), own)) => {}
                Ok(None) => return true,
                Ok(Some(_)) | Err(_) => return false,
            }
        }
    }
}

/// Unrelated content shares a few blocks, above all that of zeros, so each counts once.
fn sample_of(blocks: &[Block]) -> Vec<String> {
    let distinct = BTreeSet::from_iter(blocks.iter().map(|block| &block.cid));
    let step = distinct.len().div_ceil(SAMPLE).max(1);
    distinct.into_iter().step_by(step).map(ToString::to_string).collect()
}
