//! Keeps a collection from taking the last copy of a pin (reference/copies.md#the-release-rule). Unpinned blocks can be that
//! copy: after a release, or as a part of another pin that was removed.

use super::{Inventory, LOOKS_AT_ONCE, Root};
use crate::pinset_reader::pages::PINS_PER_CALL;
use cluster_core::{
    PeerId, Pin,
    pinset::{
        TrackedState, TrackerInput, TrackerOutcome, holder_sets::HolderSet, mutation::peer_prefix, read,
    },
    ports::{cluster_api::ApiError, ipfs_connector::IpfsPinRequest, restore_api::Presence},
};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{collections::BTreeSet, sync::Arc};

impl Inventory {
    /// Makes a surplus copy of each pin whose blocks are all here, if none of its holders responds.
    pub(crate) async fn keep_last_copies(&self) -> Result<(), ApiError> {
        // A follower keeps only its share.
        if self.roster.is_follower {
            return Ok(());
        }
        let responding = self.roster.reachable();
        let are_absent = |holders: &[PeerId]| !holders.iter().any(|peer| responding.contains(peer));
        let sets = self.pinset.view(HolderSet::load_all).await?;
        let absent = sets.iter().filter(|(set, _)| are_absent(&set.peers));
        for holder in BTreeSet::from_iter(absent.filter_map(|(set, _)| set.peers.first().copied())) {
            let mut after = None;
            loop {
                let keys = self.pinset.indexed(peer_prefix(&holder), after, PINS_PER_CALL).await?;
                after = keys.last().cloned();
                if after.is_none() {
                    break;
                }
                let tracked = self.pinset.view(|view| read::tracked_pins(view, keys)).await?.into_iter();
                let remote =
                    tracked.filter(|it| it.row.state == TrackedState::Remote).filter_map(|it| it.pin);
                let pins = Vec::from_iter(remote.filter(|pin| are_absent(&pin.allocations)));
                let kept = stream::iter(pins).map(|pin| self.keep_if_whole(pin));
                kept.buffer_unordered(LOOKS_AT_ONCE).try_collect::<()>().await?;
            }
        }
        Ok(())
    }

    async fn keep_if_whole(&self, pin: Pin) -> Result<(), ApiError> {
        // The row comes first, so that the tracker will unpin the copy.
        if self.presence_of(Root::of(&pin)).await? == Presence::Whole
            && self.tracker.transition(TrackerInput::Found { key: pin.key() }).await
                == TrackerOutcome::Applied
        {
            let (cid, depth, holders) = (pin.cid, pin.depth, Default::default());
            let request = IpfsPinRequest { cid, depth, origins: Vec::new(), update_from: None, holders };
            self.ipfs.pin(request, Arc::new(drop)).await?;
        }
        Ok(())
    }
}
