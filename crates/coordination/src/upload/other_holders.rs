//! Lets an upload of pinned content repair all its copies (reference/copies.md#adding-content-again). The receivers have
//! replaced their damaged blocks while they stored it, and can supply the other holders.

use super::UploadService;
use crate::{
    delivery::spare_copies::{PAUSES, QUESTIONS, ask_to_read},
    roster::{Roster, inventory_query::Root},
};
use cluster_core::{Cid, PeerId, PinKey, ports::cluster_api::ApiError};
use futures_util::future::join_all;
use std::sync::{Arc, Weak};
use tokio::time::{Instant, sleep};

impl UploadService {
    /// Returns whether `root` is pinned, does nothing otherwise, and waits for no peer. `unchecked_beside` has the receivers if the
    /// client has sent all blocks. Otherwise each holder has checked what was offered, and the rest is left to the scrub.
    pub(super) async fn repair_copies(
        &self,
        root: &Cid,
        unchecked_beside: Option<Vec<PeerId>>,
    ) -> Result<bool, ApiError> {
        let Some((pin, _)) = self.pinset.pin_of(PinKey::from_cid(root)).await? else { return Ok(false) };
        let mut holders = self.roster.running_holders(&pin);
        holders.retain(|peer| !self.roster.is_foreign(peer) && !self.roster.is_volunteer(peer));
        // Weak, so that a peer that stops during the pauses can close its stores.
        let roster = Arc::downgrade(&self.roster);
        cluster_runtime::spawn(async move {
            let roster = &roster;
            let pin = &pin;
            let receivers = &unchecked_beside;
            let tell = |peer: PeerId| async move {
                // A copy that is known to be damaged need not wait for its next attempt.
                if let Some(roster) = roster.upgrade() {
                    _ = roster.calls(peer).recover(pin.key()).await;
                }
                if receivers.as_ref().is_some_and(|receivers| !receivers.contains(&peer)) {
                    have_read(roster, peer, Root::of(pin)).await;
                }
            };
            join_all(holders.into_iter().map(tell)).await;
        });
        Ok(true)
    }
}

/// Asks more than once, because the upload's pin changes the holder's row, which ends a reading without a result.
async fn have_read(roster: &Weak<Roster>, holder: PeerId, root: Root) {
    let began = Instant::now();
    for question in 1..=QUESTIONS {
        sleep(PAUSES.after(question)).await;
        let Some(roster) = roster.upgrade() else { return };
        if ask_to_read(&roster, holder, root, began).await != Some(false) {
            return;
        }
    }
}
