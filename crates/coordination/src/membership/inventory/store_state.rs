//! Decides whether a peer has lost its state, and whether another one still has it (ADR 0034).

use super::Inventory;
use cluster_core::{
    UnixMillis,
    pinset::{
        counters::Counters,
        removed,
        store_origin::{self, StoreOrigin},
    },
    ports::cluster_api::ApiError,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::time::timeout;

/// Shorter than the time that a peer has to answer, so that a Kubo that hangs does not silence its peer.
pub(super) const KUBO_LIMIT: Duration = Duration::from_secs(3);

/// Stores that were replaced within this time may have been lost together.
const SAME_INCIDENT: Duration = Duration::from_hours(24);

/// What the operator can do about a lost state.
pub const LOST_STATE_REMEDY: &str = "stop the peer and run `cluster-service state restore` with a backup, or run `state cleanup` and start it with \
    --bootstrap and a peer that has the state. If the pinset is right as it is, stop the peer and run `cluster-service ipfs trust-pinset`";

/// What a store says about the state of the cluster. Times are in milliseconds since 1970. The default is an established
/// store, which is right for the releases that do not send this.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct StoreState {
    /// When the store was created, if it lacks the state that the content of the IPFS daemon belongs to.
    lost_at: Option<u64>,
    /// The store has the state of the peers that lost theirs after this time.
    covers_since: u64,
    /// Whether the content may just as well be that of a Kubo that was in use before the cluster.
    may_be_new_cluster: bool,
}

impl StoreState {
    pub(super) fn lost_at(&self) -> Option<UnixMillis> {
        self.lost_at.map(UnixMillis)
    }

    pub(super) fn covers(&self, loss: UnixMillis) -> bool {
        self.covers_since < loss.0
    }

    /// Describes the loss and its remedy for the peer `name`.
    pub(super) fn describe_loss(&self, name: &str) -> String {
        if self.may_be_new_cluster {
            format!(
                "the pinset is empty, but the Kubo of {name} has pins. In a new cluster, this ends with the first pin. Otherwise {LOST_STATE_REMEDY}"
            )
        } else {
            format!(
                "{name} has lost its state: its store is newer than its content. To get it back, {LOST_STATE_REMEDY}"
            )
        }
    }
}

impl Inventory {
    pub(super) async fn store_state(&self) -> Result<StoreState, ApiError> {
        let read = self.pinset.view(|view| {
            let is_used =
                Counters::load(view)?.pins() > 0 || !removed::cursor().next_page_of(view, 1)?.is_empty();
            Ok((store_origin::read(view)?, is_used))
        });
        let ((origin, created), is_used) = read.await?;
        let has_strays = async || timeout(KUBO_LIMIT, self.has_strays()).await.ok()?.ok();
        let (is_lost, covers_since) = match origin {
            StoreOrigin::Established => (false, 0),
            StoreOrigin::First if is_used => (false, created.0),
            StoreOrigin::First => (has_strays().await == Some(true), u64::MAX),
            StoreOrigin::WithoutContent => (false, created.plus(SAME_INCIDENT).0),
            StoreOrigin::Replacement => (has_strays().await != Some(false), u64::MAX),
            StoreOrigin::Lost => (true, u64::MAX),
        };
        Ok(StoreState {
            lost_at: is_lost.then_some(created.0),
            covers_since,
            may_be_new_cluster: origin == StoreOrigin::First,
        })
    }

    pub(crate) async fn has_strays(&self) -> Result<bool, ApiError> {
        Ok(self.strays(1).await?.count > 0)
    }
}
