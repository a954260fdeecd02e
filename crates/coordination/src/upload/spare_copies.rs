//! Lets the receivers of an upload collect a copy that no pin will claim, because the root has kept its holders or its shards.
//! They would wait an hour for a pin (reference/behaviour.md#if-pinned-content-is-added-again).

use super::UploadService;
use crate::delivery::spare_copies::{SpareCopies, release};
use cluster_core::{Cid, PeerId, PinKey};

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
            let others = receivers.into_iter().filter(is_spare).collect();
            SpareCopies::new(&self.roster, &self.pinset, root, others).release_beside_holders();
        }
    }
}
