//! Lets an upload of pinned content repair all its copies (reference/copies.md#adding-content-again). The receivers have
//! replaced their damaged blocks while they stored it, and can supply the other holders.

use super::UploadService;
use crate::roster::inventory_query::{InventoryQuery, Root};
use cluster_core::{Cid, PeerId, PinKey, ports::cluster_api::ApiError};
use futures_util::future::join_all;

impl UploadService {
    /// Does nothing unless `root` is pinned, and waits for no peer. `unchecked_beside` has the receivers if the client has
    /// sent all blocks. Otherwise each holder has checked what was offered, and the rest is left to the scrub.
    pub(super) async fn repair_copies(
        &self,
        root: &Cid,
        unchecked_beside: Option<Vec<PeerId>>,
    ) -> Result<(), ApiError> {
        let Some((pin, _)) = self.pinset.pin_of(PinKey::from_cid(root)).await? else { return Ok(()) };
        let roster = self.roster.clone();
        let mut holders = roster.running_holders(&pin);
        holders.retain(|peer| !roster.is_foreign(peer) && !roster.is_volunteer(peer));
        cluster_runtime::spawn(async move {
            let (roster, pin, receivers) = (&roster, &pin, &unchecked_beside);
            let tell = |peer: PeerId| async move {
                // A copy that is known to be damaged need not wait for its next attempt.
                _ = roster.calls(peer).recover(pin.key()).await;
                if receivers.as_ref().is_some_and(|receivers| !receivers.contains(&peer)) {
                    _ = InventoryQuery::Read(vec![(Root::of(pin), 0)]).put::<Vec<bool>>(roster, peer).await;
                }
            };
            join_all(holders.into_iter().map(tell)).await;
        });
        Ok(())
    }
}
