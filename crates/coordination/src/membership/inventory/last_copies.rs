//! Keeps a collection from taking the last copy of a pin (reference/copies.md#the-release-rule). Unpinned blocks can be that
//! copy: after a release, or as a part of another pin that was removed.
//!
//! Only two kinds of pins are looked at: those whose holders are all absent, and those that a holder lists as incomplete.

use super::{Inventory, LOOKS_AT_ONCE, Root};
use crate::{CopyConfirmer, Witnesses, pinset_reader::pages::PINS_PER_CALL};
use cluster_core::{
    PeerId, Pin, PinKey, StatusFilter, TrackerStatus,
    peer_state::IpfsHealth,
    pinset::{
        TrackedState, TrackerInput, TrackerOutcome,
        counters::{Counter, Counters},
        holder_sets::HolderSet,
        mutation::peer_prefix,
        read,
    },
    ports::{
        BoxFuture, LastCopies, cluster_api::ApiError, ipfs_connector::IpfsPinRequest, restore_api::Presence,
    },
    tracker::Questions,
};
use cluster_unixfs::cid_format::lengthen;
use futures_util::{StreamExt, TryStreamExt, future::join_all, stream};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::timeout;

/// An upload to a full node waits for the answers, so a holder that takes longer counts as absent.
const ANSWER_LIMIT: Duration = Duration::from_secs(3);

/// The statuses of a holder that lacks its copy.
const INCOMPLETE: [TrackerStatus; 4] = [
    TrackerStatus::PinQueued,
    TrackerStatus::Pinning,
    TrackerStatus::PinError,
    TrackerStatus::UnexpectedlyUnpinned,
];

type Pins = BTreeMap<PinKey, Pin>;

/// Answers the question that comes before every garbage collection.
pub(crate) struct LastCopyFinder {
    pub(crate) inventory: Arc<Inventory>,
    pub(crate) confirmer: CopyConfirmer,
}

impl LastCopies for LastCopyFinder {
    fn find(&self) -> BoxFuture<'_, Result<Vec<Pin>, ApiError>> {
        Box::pin(self.last_copies())
    }
}

impl LastCopyFinder {
    /// Makes surplus copies of the last copies in Kubo. The embedded node does so in each of its collections.
    pub(crate) async fn pin_in_kubo(&self) -> Result<(), ApiError> {
        let is_node = self.inventory.ipfs.kept_blocks().is_some_and(|kept| kept.roots().is_some());
        if is_node {
            return Ok(());
        }
        let pinned = stream::iter(self.find().await?).map(|pin| self.pin_if_whole(pin));
        pinned.buffer_unordered(LOOKS_AT_ONCE).try_collect().await
    }

    /// Kubo cannot pin a part.
    async fn pin_if_whole(&self, pin: Pin) -> Result<(), ApiError> {
        let inventory = &self.inventory;
        // The row comes first, so that the tracker will unpin the copy.
        if inventory.presence_of(Root::of(&pin)).await? == Presence::Whole
            && inventory.tracker.transition(TrackerInput::Found { key: pin.key() }).await
                == TrackerOutcome::Applied
        {
            let request = IpfsPinRequest {
                cid: pin.cid,
                depth: pin.depth,
                origins: Vec::new(),
                update_from: None,
                holders: Default::default(),
            };
            inventory.ipfs.pin(request, Arc::new(drop)).await?;
        }
        Ok(())
    }

    async fn last_copies(&self) -> Result<Vec<Pin>, ApiError> {
        let roster = &self.inventory.roster;
        let pinset = &self.inventory.pinset;
        let remote_pins =
            pinset.view(|view| Counters::read(view, Counter::State(TrackedState::Remote))).await?;
        // A follower keeps only its share.
        if roster.is_follower || remote_pins == 0 {
            return Ok(Vec::new());
        }
        let sets = pinset.view(HolderSet::load_all).await?;
        let holders = BTreeSet::from_iter(sets.iter().flat_map(|(set, _)| set.peers.iter().copied()));
        let mut running = roster.reachable();
        running.retain(|peer| holders.contains(peer) && roster.state(peer).ipfs != IpfsHealth::Down);

        let mut doubtful = Pins::new();
        let mut answering = BTreeSet::new();
        let listings = join_all(Vec::from_iter(running.iter().map(|peer| self.incomplete_on(*peer)))).await;
        for (peer, listing) in running.into_iter().zip(listings) {
            let Some(keys) = listing else { continue };
            answering.insert(peer);
            for keys in keys.chunks(PINS_PER_CALL) {
                self.add_if_here(keys.to_vec(), None, &mut doubtful).await?;
            }
        }
        let absent = sets.iter().filter(|(set, _)| are_absent(&set.peers, &answering));
        let first_holders = BTreeSet::from_iter(absent.filter_map(|(set, _)| set.peers.first().copied()));
        for holder in first_holders {
            let mut after = None;
            loop {
                let keys = pinset.indexed(peer_prefix(&holder), after, PINS_PER_CALL).await?;
                after = keys.last().cloned();
                if after.is_none() {
                    break;
                }
                self.add_if_here(keys, Some(&answering), &mut doubtful).await?;
            }
        }
        Ok(self.unconfirmed(doubtful, &answering).await)
    }

    /// Lists the pins that `peer` should have, but lacks; `None` if it does not say.
    async fn incomplete_on(&self, peer: PeerId) -> Option<Vec<PinKey>> {
        let roster = &self.inventory.roster;
        // A Go peer would go through all its pins for this, and volunteers may be thousands.
        if peer == roster.local || roster.is_go_peer(&peer) || roster.is_volunteer(&peer) {
            return Some(Vec::new());
        }
        let pages = roster.calls(peer).status_all(StatusFilter::of(&INCOMPLETE));
        let keys = pages.map_ok(|page| Vec::from_iter(page.iter().map(|status| status.pin.key())));
        timeout(ANSWER_LIMIT, keys.try_concat()).await.ok()?.ok()
    }

    /// Adds those of `keys` to `pins` that are other peers', and whose root is here. Skips those that one of `unless_on` holds.
    async fn add_if_here(
        &self,
        keys: Vec<PinKey>,
        unless_on: Option<&BTreeSet<PeerId>>,
        pins: &mut Pins,
    ) -> Result<(), ApiError> {
        let tracked = self.inventory.pinset.view(|view| read::tracked_pins(view, keys)).await?;
        let remote = tracked.into_iter().filter(|it| it.row.state == TrackedState::Remote);
        let mut candidates = Vec::from_iter(remote.filter_map(|it| it.pin));
        candidates.retain(|pin| unless_on.is_none_or(|peers| are_absent(&pin.allocations, peers)));
        let looks = stream::iter(candidates).map(|pin| self.if_root_is_here(pin));
        let here: Vec<Option<Pin>> = looks.buffer_unordered(LOOKS_AT_ONCE).try_collect().await?;
        pins.extend(here.into_iter().flatten().map(|pin| (pin.key(), pin)));
        Ok(())
    }

    async fn if_root_is_here(&self, pin: Pin) -> Result<Option<Pin>, ApiError> {
        let is_here = self.inventory.ipfs.has_block(lengthen(&pin.cid)).await?;
        Ok(is_here.then_some(pin))
    }

    /// Returns those of `pins` that none of the `answering` holders confirms.
    async fn unconfirmed(&self, pins: Pins, answering: &BTreeSet<PeerId>) -> Vec<Pin> {
        let mut questions = Questions::new();
        for (key, pin) in &pins {
            for holder in pin.allocations.iter().filter(|holder| answering.contains(holder)) {
                questions.entry(*holder).or_default().insert(key.clone());
            }
        }
        let answers = timeout(ANSWER_LIMIT, self.confirmer.ask(questions)).await.ok().flatten();
        let has_no_copy = |pin: &Pin| answers.as_ref().is_none_or(|answers| answers.copies(pin) == 0);
        pins.into_values().filter(has_no_copy).collect()
    }
}

fn are_absent(holders: &[PeerId], answering: &BTreeSet<PeerId>) -> bool {
    !holders.iter().any(|holder| answering.contains(holder))
}
