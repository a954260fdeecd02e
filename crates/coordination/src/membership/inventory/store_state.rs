//! Decides whether a peer has lost its state, and whether another one still has it (ADR 0034).

use super::Inventory;
use cluster_core::{
    PeerId, Pin, UnixMillis,
    pinset::{
        companions::{self, Companions},
        read, removed,
        store_origin::{self, StoreOrigin},
    },
    ports::{
        cluster_api::ApiError,
        datastore::{Cursor, Snapshot, StoreError, Tree},
    },
};
use cluster_runtime::now;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::time::timeout;

/// Shorter than the time that a peer has to answer, so that a Kubo that hangs does not silence its peer.
pub(super) const KUBO_LIMIT: Duration = Duration::from_secs(3);

/// How many pins are read to tell the age of a pinset. Their order is that of hashes, so they are a random sample.
const SAMPLE: usize = 256;

const NEVER: UnixMillis = UnixMillis(u64::MAX);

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
    /// Whether a lost store's IPFS daemon has content that the present pinset does not account for.
    has_unexplained_content: bool,
    /// The ID that the peer had before it lost its identity.
    former_id: Option<String>,
    /// The ID of the IPFS daemon; empty if it is not known.
    daemon: String,
    /// Whether the state began empty, and was never restored, imported or accepted by the operator. It may then be that of a
    /// new machine, whatever its age.
    descends_from_none: bool,
    /// Whether the store began beside an empty node, so that it cannot have made any unclaimed blocks itself.
    began_without_content: bool,
    /// Left empty unless the store descends from none.
    companions: Companions,
}

impl StoreState {
    pub(super) fn lost_at(&self) -> Option<UnixMillis> {
        self.lost_at.map(UnixMillis)
    }

    pub(super) fn descends_from_none(&self) -> bool {
        self.descends_from_none
    }

    pub(super) fn began_without_content(&self) -> bool {
        self.began_without_content
    }

    /// Returns whether the store has had a companion that is not among `running`.
    pub(super) fn misses_companion(&self, running: &[PeerId]) -> bool {
        self.companions.keys().filter_map(|peer| peer.parse().ok()).any(|peer| !running.contains(&peer))
    }

    /// Returns whether this store has the state that `peer` lacks, whose store `new` was created at `loss`.
    pub(super) fn covers(&self, peer: &PeerId, new: &Self, loss: UnixMillis) -> bool {
        let is_old_enough = self.covers_since < loss.0;
        let knows_peer = self.companions.contains_key(&peer.to_string())
            || new.former_id.as_ref().is_some_and(|id| self.companions.contains_key(id));
        let knows_daemon =
            !new.daemon.is_empty() && self.companions.values().any(|daemon| *daemon == new.daemon);
        // Age alone proves nothing: a new machine may have got a pin just before the peer started without its store.
        let may_be_stranger = self.descends_from_none && !knows_peer && !knows_daemon;
        is_old_enough && !(may_be_stranger && new.has_unexplained_content)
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

/// Returns when some of the store's pins were made, to the second. Removed ones count too.
fn pin_times(view: &dyn Snapshot) -> Result<Vec<UnixMillis>, StoreError> {
    let pins = read::decode_pins(Cursor::all(Tree::Pins).next_page_of(view, SAMPLE)?);
    let removed = removed::page(view, &mut removed::cursor(), now())?.into_iter().map(|removed| removed.pin);
    let time = |pin: Pin| pin.created_second().map_or(UnixMillis(0), |made| made.millis());
    Ok(pins.into_iter().chain(removed).map(time).collect())
}

impl Inventory {
    pub(super) async fn store_state(&self) -> Result<StoreState, ApiError> {
        let (origin, created) = self.pinset.view(store_origin::read).await?;
        let has_old_content = async || timeout(KUBO_LIMIT, self.has_old_content(created)).await.ok()?.ok();
        let (is_lost, covers_since) = match origin {
            StoreOrigin::Established | StoreOrigin::Resynced => (false, UnixMillis(0)),
            StoreOrigin::First => {
                let read = self.pinset.view(|view| {
                    Ok((pin_times(view)?, !removed::cursor().next_page_of(view, 1)?.is_empty()))
                });
                let (times, has_removals) = read.await?;
                match times.into_iter().min().or(has_removals.then_some(created)) {
                    Some(oldest) => (false, oldest.max(created)),
                    None => (has_old_content().await == Some(true), NEVER),
                }
            }
            // Older pins may have come from a follower, without the tenants and keys.
            StoreOrigin::WithoutContent => {
                let times = self.pinset.view(pin_times).await?.into_iter();
                let first_own = times.filter(|time| *time >= created.seconds().millis()).min();
                (false, first_own.map_or(NEVER, |time| time.max(created)))
            }
            StoreOrigin::Replacement => (has_old_content().await != Some(false), NEVER),
            StoreOrigin::Lost => (true, NEVER),
        };
        let descends_from_none = origin != StoreOrigin::Established;
        let companions =
            if descends_from_none { self.pinset.view(companions::read).await? } else { Companions::new() };
        Ok(StoreState {
            lost_at: is_lost.then_some(created.0),
            covers_since: covers_since.0,
            may_be_new_cluster: origin == StoreOrigin::First,
            has_unexplained_content: is_lost
                && origin != StoreOrigin::First
                && self.may_have_unexplained_content().await,
            former_id: self.pinset.view(companions::former_id).await?.map(|id| id.to_string()),
            daemon: self.as_companion(&self.roster.local).1,
            descends_from_none,
            began_without_content: matches!(origin, StoreOrigin::First | StoreOrigin::WithoutContent),
            companions,
        })
    }

    async fn may_have_unexplained_content(&self) -> bool {
        if self.ipfs.unclaimed_bytes() > 0 {
            return true;
        }
        // Half the limit, as the daemon may have been asked once already.
        let strays = timeout(KUBO_LIMIT / 2, self.strays(1)).await;
        !matches!(strays, Ok(Ok(strays)) if strays.count == 0)
    }

    /// Lists the writers that have had the state of this store, this peer among them. None has that of a store that may be lost.
    pub(crate) async fn companions(&self) -> Result<Companions, ApiError> {
        let (origin, _) = self.pinset.view(store_origin::read).await?;
        if matches!(origin, StoreOrigin::Replacement | StoreOrigin::Lost) {
            return Ok(Companions::new());
        }
        let mut all = self.pinset.view(companions::read).await?;
        all.extend([self.as_companion(&self.roster.local)]);
        Ok(all)
    }

    /// Returns the IDs of `peer` and of its IPFS daemon.
    pub(crate) fn as_companion(&self, peer: &PeerId) -> (String, String) {
        let daemon = self.roster.last_ping(peer).ipfs_id;
        (peer.to_string(), daemon.map(|id| id.to_string()).unwrap_or_default())
    }

    /// Returns whether there was content before a store that was `created` then. A follower may have given the pins back
    /// before the IPFS daemon answers, so that none of the daemon's pins is a stray.
    pub(crate) async fn has_old_content(&self, created: UnixMillis) -> Result<bool, ApiError> {
        Ok(self.strays(1).await?.count > 0
            || self.pinset.view(pin_times).await?.iter().any(|time| *time < created.seconds().millis()))
    }
}
