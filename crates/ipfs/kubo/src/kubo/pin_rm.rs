//! Removing a pin.

use super::Kubo;
use super::block_get::is_denial;
use crate::{answer::PinRmAnswer, lanes::Lane, rpc::Deadline};
use cid::Cid;
use cluster_core::PinDepth;
use cluster_core::ports::ipfs_connector::{IpfsError, IpfsPinStatus};
use cluster_core::takedown::double_hash;
use cluster_unixfs::cid_format::lengthen;
use std::{fs::File, io::Write, path::PathBuf, time::Duration};

/// Substring of Kubo's `pin/rm` error message for a CID that is not pinned.
const NOT_PINNED: &str = "not pinned or pinned indirectly";

/// Kubo usually reads a new rule within this time. If not, the tracker retries.
const RULE_DELAY: Duration = Duration::from_millis(100);

impl Kubo {
    pub(super) async fn remove_pin(&self, cid: Cid) -> Result<(), IpfsError> {
        if self.unpin_disable {
            return Err(IpfsError::UnpinDisabled);
        }
        let depth = self.depth_to_give_up(cid).await;
        let mut removed = self.unpin_own(cid).await;
        // Kubo does not even unpin a denied CID. So its takedown is lifted, and the peer restores that within a second.
        if is_denial(&removed)
            && let Some(file) = self.takedowns.clone()
        {
            let rule = format!("!//{}\n", double_hash(&lengthen(&cid)));
            _ = cluster_runtime::blocking(move || {
                File::options().append(true).open(file)?.write_all(rule.as_bytes())
            })
            .await;
            tokio::time::sleep(RULE_DELAY).await;
            removed = self.unpin_own(cid).await;
        }
        removed?;
        self.note_given_up(cid, depth).await;
        Ok(())
    }

    /// A pin that was never finished has no status, and counts as recursive.
    async fn depth_to_give_up(&self, cid: Cid) -> PinDepth {
        if self.given_up.is_none() {
            return PinDepth::RECURSIVE;
        }
        let status =
            self.query_pin_status(cid, PinDepth::DIRECT, Deadline::within(self.request_timeout)).await;
        status.map_or(PinDepth::RECURSIVE, IpfsPinStatus::depth)
    }

    /// Names the denylist that the peer keeps for this daemon, so that a pin which was taken down can be removed.
    #[must_use]
    pub fn with_takedowns(self, file: PathBuf) -> Self {
        Self { takedowns: Some(file), ..self }
    }

    /// Removes a pin even if `unpin_disable` is set. Needed for the temporary pins that protect uploaded blocks.
    pub(super) async fn unpin_own(&self, cid: Cid) -> Result<(), IpfsError> {
        let path = format!("pin/rm?arg={cid}");
        let deadline = Deadline::within(self.unpin_timeout);
        match self.object::<PinRmAnswer>(Lane::Unpin, &path, deadline).await {
            Ok(_) => Ok(()),
            Err(IpfsError::Api { message, .. }) if message.contains(NOT_PINNED) => Ok(()),
            Err(error) => Err(error),
        }
    }
}
