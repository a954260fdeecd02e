//! Makes a pin by updating an existing pin of similar content (Kubo's `pin/update`).

use super::Kubo;
use crate::{
    answer::PinUpdateAnswer,
    rpc::{Deadline, MAX_BODY},
};
use cid::Cid;
use cluster_core::{
    PinDepth,
    ports::ipfs_connector::{IpfsError, IpfsPinRequest, IpfsPinStatus},
};

/// Timeout for `pin/update`, as a multiple of `pin_timeout`. The call reports no progress, so a slow update looks like
/// a stuck one. Timing out is cheap: the fallback `pin/add` reuses the blocks already fetched.
const TIMEOUTS: u32 = 5;

/// The result of trying to pin a CID with `pin/update`.
pub(super) enum Updated {
    Yes,
    /// No update was tried: there is no recursive pin to update, or the new pin is direct.
    NothingToStartFrom,
    /// The update failed or its response was lost. The caller should fall back to `pin/add` unless the pin now exists.
    Failed,
}

impl Kubo {
    /// Tries to pin `request.cid` with `pin/update`, starting from `request.update_from`. The old CID stays pinned.
    pub(super) async fn update_pin(&self, request: &IpfsPinRequest) -> Updated {
        let Some(from) = request.update_from.filter(|_| request.depth != PinDepth::DIRECT) else {
            return Updated::NothingToStartFrom;
        };
        if self.would_inherit_other_name(from).await {
            return Updated::NothingToStartFrom;
        }
        let updated = match self
            .query_pin_status(from, PinDepth::RECURSIVE, Deadline::within(self.request_timeout))
            .await
        {
            Ok(IpfsPinStatus::Recursive) => self.request_pin_update(from, request.cid).await,
            Ok(_) => return Updated::NothingToStartFrom,
            Err(error) => Err(error),
        };
        match updated {
            Ok(()) => Updated::Yes,
            Err(error) => {
                tracing::info!(
                    target: "ipfshttp", %from, to = %request.cid, %error,
                    "`pin update` failed on the IPFS daemon; falling back to `pin add`"
                );
                Updated::Failed
            }
        }
    }

    async fn request_pin_update(&self, from: Cid, to: Cid) -> Result<(), IpfsError> {
        let path = format!("pin/update?arg={from}&arg={to}&unpin=false&fast-provide-wait=false");
        let deadline = Deadline::within(self.pin_timeout.saturating_mul(TIMEOUTS));
        let answer: PinUpdateAnswer = self.read_object(&path, deadline, MAX_BODY).await?;
        let ours = |text: &String| text.parse().is_ok_and(|pin: Cid| pin.hash() == to.hash());
        if answer.pins.iter().any(ours) {
            Ok(())
        } else {
            Err(self.rpc.bad_answer(&path, "it says that something else is pinned"))
        }
    }
}
