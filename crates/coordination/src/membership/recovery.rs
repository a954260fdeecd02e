//! The job of a peer with a new store: it waits for the state of the cluster, and then tracks the content that the IPFS
//! daemon already has. Every writer also records who shares its state (ADR 0034).

mod meeting;
mod untracked_pins;

use super::inventory::{Inventory, LOST_STATE_REMEDY, LocalStates};
use crate::{SyncStatus, roster::inventory_query::InventoryQuery, sync::status::Changes};
use cluster_core::{
    Backoff, UnixMillis,
    pinset::{
        counters::Counters,
        store_origin::{self, StoreOrigin},
    },
    ports::{BoxFuture, cluster_api::ApiError},
};
use cluster_runtime::{now, round};
use futures_util::future::join;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::time::{Instant, sleep};

const RETRIES: Backoff = Backoff { first: Duration::from_millis(200), max: Duration::from_secs(10) };

/// How long a peer that knows of others may take to reach one, before it reports its state as lost.
const TIME_TO_CONNECT: Duration = Duration::from_secs(30);

/// Watches over the origin of the store.
pub struct Recovery {
    inventory: Arc<Inventory>,
    sync_status: Arc<SyncStatus>,
    has_lost_state: AtomicBool,
}

impl Recovery {
    pub(crate) fn new(inventory: Arc<Inventory>, sync_status: Arc<SyncStatus>) -> Self {
        Self { inventory, sync_status, has_lost_state: AtomicBool::new(false) }
    }

    /// Returns whether this peer has lost its state, and has found no peer to get it from.
    pub(crate) fn has_lost_state(&self) -> bool {
        self.has_lost_state.load(Relaxed)
    }

    /// Runs the job.
    pub fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            match (self.inventory.roster.is_follower, self.has_node()) {
                (true, true) => self.track_daemon_pins().await,
                // The pins in a volunteer's Kubo may be the volunteer's own.
                (true, false) => {}
                (false, _) => _ = join(self.recover(), self.meet_writers()).await,
            }
        })
    }

    async fn recover(&self) {
        let began = Instant::now();
        if !self.has_node() {
            until_done(|| self.find_predecessor()).await;
        }
        join(until_done(|| self.establish(began)), self.track_daemon_pins()).await;
    }

    fn has_node(&self) -> bool {
        self.inventory.ipfs.kept_blocks().is_some_and(|kept| kept.roots().is_some())
    }

    /// A store in a new folder replaces another after all, if its Kubo has served a peer that is gone. Returns whether that
    /// is decided.
    async fn find_predecessor(&self) -> Result<bool, ApiError> {
        let Inventory { roster, pinset, .. } = &*self.inventory;
        let (origin, created) = pinset.view(store_origin::read).await?;
        if origin != StoreOrigin::First || now().since(created) >= self.sync_status.config.patience {
            return Ok(true);
        }
        let Some(daemon) = roster.last_ping(&roster.local).ipfs_id else {
            return Ok(false);
        };
        let writers = roster.some_writers();
        let mut has_answer = false;
        for writer in writers {
            let answer = InventoryQuery::HadOtherPeer(daemon.to_string()).put(roster, writer).await?;
            has_answer |= answer.is_some();
            if answer == Some(true) {
                pinset
                    .read(move |store| Ok(store_origin::begin(store, StoreOrigin::Replacement, created)?))
                    .await?;
                break;
            }
        }
        Ok(has_answer)
    }

    /// Returns whether the origin of the store is final.
    async fn establish(&self, began: Instant) -> Result<bool, ApiError> {
        let pinset = &self.inventory.pinset;
        let next = match pinset.view(store_origin::read).await? {
            (origin, _) if origin.is_final() => {
                self.has_lost_state.store(false, Relaxed);
                return Ok(true);
            }
            (StoreOrigin::Replacement, created) if self.inventory.has_old_content(created).await? => {
                StoreOrigin::Lost
            }
            (StoreOrigin::Replacement, _) => StoreOrigin::WithoutContent,
            (origin, created) => match Box::pin(self.sync(created)).await? {
                Synced::As(next) => next,
                Synced::NotYet => return Ok(false),
                Synced::NoSource if origin == StoreOrigin::WithoutContent => {
                    return Ok(self.sync_status.has_waited_enough(began));
                }
                Synced::NoSource => {
                    let is_alone =
                        !self.sync_status.config.joins && self.sync_status.writers().await.is_empty();
                    if (is_alone || began.elapsed() >= TIME_TO_CONNECT)
                        && !self.has_lost_state.swap(true, Relaxed)
                    {
                        tracing::error!(target: "cluster", "this peer has lost its state, and writes no backup: {LOST_STATE_REMEDY}");
                    }
                    return Ok(false);
                }
            },
        };
        pinset.read(move |store| Ok(store_origin::set(store, next)?)).await?;
        if self.has_lost_state.swap(false, Relaxed) {
            tracing::info!(target: "cluster", "this peer has got its state back from another peer");
        }
        Ok(next.is_final())
    }

    /// Gets the state from before `created`.
    async fn sync(&self, created: UnixMillis) -> Result<Synced, ApiError> {
        let Inventory { roster, pinset, .. } = &*self.inventory;
        let sync_status = &self.sync_status;
        let mut writers = sync_status.writers().await;
        writers.retain(|_, is_present| *is_present);
        if writers.is_empty() {
            return Ok(Synced::NoSource);
        }
        let states = LocalStates::of_writers(sync_status).await;
        let mut sources = states.covering(&roster.local, created);
        // A Go peer cannot be asked, so only its pins show that it has a state. A visitor such as `doctor` sends no ping.
        if pinset.view(Counters::load).await?.pins() > 0 {
            sources.extend(
                writers.into_keys().filter(|peer| roster.is_foreign(peer) && roster.state(peer).is_running()),
            );
        }
        let Some(source) = sources.into_iter().min_by_key(|source| states.descends_from_none(source)) else {
            return Ok(Synced::NoSource);
        };
        let has_arrived = sync_status.catch_up(Changes::Sent).await.is_ok()
            && sync_status.get_changes(source, Changes::Sent).await?;
        // A copy of a state proves no more than the state itself.
        let origin =
            if states.descends_from_none(&source) { StoreOrigin::Resynced } else { StoreOrigin::Established };
        Ok(if has_arrived { Synced::As(origin) } else { Synced::NotYet })
    }
}

/// How far a new store has got the earlier state.
enum Synced {
    /// It has arrived, and gives the store this origin.
    As(StoreOrigin),
    NotYet,
    /// No running writer has it.
    NoSource,
}

/// Repeats `attempt` until it returns true.
async fn until_done<F: Future<Output = Result<bool, ApiError>>>(attempt: impl Fn() -> F) {
    let mut delay = RETRIES.first;
    while !round(Box::pin(attempt())).await.unwrap_or_else(log_failure) {
        sleep(delay).await;
        delay = RETRIES.longer(delay);
    }
}

/// Other jobs report a daemon that is down, or a failing store.
fn log_failure(error: ApiError) -> bool {
    tracing::debug!(target: "cluster", %error, "cannot compare the new store with the IPFS daemon; trying again");
    false
}
