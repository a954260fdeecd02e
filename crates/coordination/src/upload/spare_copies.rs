//! Lets the receivers of an upload collect a copy that no pin will claim, because the root has kept its holders or its shards.
//! They would wait an hour for a pin (reference/behaviour.md#if-pinned-content-is-added-again).

use super::{
    UploadService,
    other_holders::{PAUSES, QUESTIONS, ask_to_read},
};
use crate::{
    pinset_reader::PinsetReader,
    roster::{Roster, inventory_query::Root},
};
use cluster_core::{Cid, PeerId, PinKey};
use futures_util::future::join_all;
use std::{
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::time::{Instant, sleep, timeout};

/// A receiver that takes longer to release an upload keeps its blocks for the usual time.
const RELEASE_LIMIT: Duration = Duration::from_secs(5);

/// A receiver that assembles its copy stores the stream, each of up to three fetches, and the whole as uploads of their own.
const MAX_UPLOADS_OF_ASSEMBLY: usize = 5;

impl UploadService {
    /// Call this after an upload has met an earlier pin of its only `root`.
    pub(super) async fn release_spare_copies(&self, root: Cid, receivers: Vec<PeerId>, is_sparse: bool) {
        if self.sharding.is_only_in_shards(&root).await.unwrap_or(false) {
            let uploads = if is_sparse { MAX_UPLOADS_OF_ASSEMBLY } else { 1 };
            for _ in 0..uploads {
                release(&self.roster, root, &receivers).await;
            }
        } else if !is_sparse && let Ok(Some((pin, _))) = self.pinset.pin_of(PinKey::from_cid(&root)).await {
            let is_spare = |peer: &PeerId| !pin.is_everywhere() && !pin.allocations.contains(peer);
            let spare = SpareCopies {
                roster: Arc::downgrade(&self.roster),
                pinset: Arc::downgrade(&self.pinset),
                root,
                receivers: receivers.into_iter().filter(is_spare).collect(),
            };
            if !spare.receivers.is_empty() {
                cluster_runtime::spawn(Box::pin(spare.release_when_unneeded()));
            }
        }
    }
}

/// Whole copies on peers that are no holders. The references are weak, so that a peer that stops can close its stores.
struct SpareCopies {
    roster: Weak<Roster>,
    pinset: Weak<PinsetReader>,
    root: Cid,
    receivers: Vec<PeerId>,
}

impl SpareCopies {
    /// A damaged holder is repaired from them. So they stay until each holder has read its copy, or the pin has ended.
    async fn release_when_unneeded(mut self) {
        let began = Instant::now();
        for question in 1..=QUESTIONS {
            sleep(PAUSES.after(question)).await;
            let Some((roster, pinset)) = self.roster.upgrade().zip(self.pinset.upgrade()) else { return };
            let Ok(stored) = pinset.pin_of(PinKey::from_cid(&self.root)).await else { continue };
            if let Some((pin, _)) = stored {
                if pin.is_everywhere() {
                    return;
                }
                self.receivers.retain(|peer| !pin.allocations.contains(peer));
                let ask = |holder: &PeerId| ask_to_read(&roster, *holder, Root::of(&pin), began);
                let answers = join_all(pin.allocations.iter().map(ask)).await;
                if answers.iter().any(|is_intact| *is_intact != Some(true)) {
                    continue;
                }
            }
            return release(&roster, self.root, &self.receivers).await;
        }
    }
}

async fn release(roster: &Roster, root: Cid, receivers: &[PeerId]) {
    let tell = async |peer: PeerId| timeout(RELEASE_LIMIT, roster.calls(peer).abandon_upload(root)).await;
    join_all(receivers.iter().copied().map(tell)).await;
}
