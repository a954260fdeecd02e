//! Lets the receivers of an upload collect a copy that no new pin will take over, because the root was pinned already, whole or
//! in shards. They would wait an hour for one (reference/behaviour.md#if-pinned-content-is-added-again).

use super::UploadService;
use crate::delivery::spare_copies::Received;

impl UploadService {
    /// Call this after an upload has met an earlier pin of its only root. `is_kept` says that this pin has prevailed.
    pub(super) async fn release_spare_copies(&self, received: Received, is_kept: bool) {
        if is_kept && self.sharding.is_only_in_shards(&received.root).await.unwrap_or(false) {
            received.release(&self.roster).await;
        } else {
            received.release_repeated(&self.roster, &self.pinset).await;
        }
    }
}
