//! Knows whether this peer has the changes that the others have acknowledged
//! (reference/copies.md#a-peer-that-may-be-behind). Whatever destroys content or gives a verdict asks here first.

mod clocks;
mod known_policies;
mod lost_blocks;
mod member_releases;
mod stopped_writers;
mod watcher;

use crate::{
    Informers, SyncConfig, Tables,
    pinset_reader::PinsetReader,
    roster::{
        Exclusion, Roster,
        inventory_query::InventoryQuery,
        peer_query::{PeerQuery, is_unknown},
    },
};
use cluster_core::{
    PeerId, UnixMillis, go_duration,
    keyring::Keyring,
    ports::{Consensus, ConsistencyApi, Network, rpc::CallError},
    shards,
    touch::Touch,
};
use cluster_runtime::steady_now;
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::{
    sync::watch,
    time::{Instant, sleep_until, timeout},
};

/// How long a verdict waits for a peer that is just catching up, or for Raft's leader.
const MOMENT: Duration = Duration::from_secs(3);

/// A writer that takes longer to hand over its changes counts as silent.
const ANSWER_LIMIT: Duration = Duration::from_secs(6);

/// How long a collection of garbage waits before it fails.
const COLLECTION_WAITS: Duration = Duration::from_secs(10);

/// The time that the tracker gets to pin again what has just come back into the pinset.
const PINNING_AGAIN: Duration = Duration::from_secs(1);

/// How many peers are asked at once.
const ASKED_AT_ONCE: usize = 32;

const RECEIVING: &str = "this peer is still receiving the pinset: `cluster-ctl history` shows the progress";

/// This peer's contact with the other writers.
pub struct SyncStatus {
    pub(crate) config: SyncConfig,
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) consensus: Arc<dyn Consensus>,
    pub(crate) network: Arc<dyn Network>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) informers: Informers,
    /// This peer's secrets.
    pub keyring: Option<Arc<Keyring>>,
    pub(crate) state: State,
}

/// What the job has found out.
pub(crate) struct State {
    touch: Mutex<Touch>,
    has_joined: AtomicBool,
    /// The writers that others were waiting for when this peer was behind. It may never have met them.
    heard_of: Mutex<BTreeSet<PeerId>>,
    farewells: Mutex<stopped_writers::Farewells>,
    in_touch: watch::Sender<bool>,
    /// When `in_touch` last became true.
    since: Mutex<Instant>,
    started: Instant,
    may_listen: watch::Sender<bool>,
}

impl State {
    pub(crate) fn new(config: &SyncConfig) -> Self {
        Self {
            touch: Mutex::new(Touch::new(steady_now(), config.patience)),
            has_joined: AtomicBool::new(false),
            heard_of: Mutex::default(),
            farewells: Mutex::default(),
            in_touch: watch::Sender::new(false),
            since: Mutex::new(Instant::now()),
            started: Instant::now(),
            may_listen: watch::Sender::new(false),
        }
    }
}

/// Whether the changes that a writer holds back for `batching` are wanted too.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Changes {
    Sent,
    All,
}

impl SyncStatus {
    /// Says whether this peer may unpin, release copies and collect garbage.
    pub fn in_touch(&self) -> watch::Receiver<bool> {
        self.state.in_touch.subscribe()
    }

    /// Says whether this peer has had the chance to learn whom it must no longer trust.
    pub fn may_listen(&self) -> watch::Receiver<bool> {
        self.state.may_listen.subscribe()
    }

    /// Lists the other writers if this peer is in contact with none of them.
    pub async fn writers_if_none_is_present(&self) -> Vec<PeerId> {
        let writers = self.writers().await;
        let is_heard = |writer: &PeerId| self.roster.state(writer).is_running();
        if writers.keys().any(is_heard) { Vec::new() } else { writers.into_keys().collect() }
    }

    /// Returns whether `writer` answers this peer under its own identity.
    pub async fn is_answered_by(&self, writer: PeerId) -> bool {
        self.roster.settings_of(writer).await.is_some()
    }

    /// Notes what a visit to a writer has shown. That cannot come as a row, since nobody talks to an excluded peer.
    pub fn note_exclusion(&self, exclusion: Option<Exclusion>) {
        let before = std::mem::replace(&mut *self.roster.told_exclusion.lock(), exclusion);
        if let (None, Some(exclusion)) = (before, exclusion) {
            tracing::warn!(target: "cluster", "{}", exclusion.text());
        }
    }

    pub(crate) fn on_joined(&self) {
        self.state.has_joined.store(true, Relaxed);
    }

    /// Returns the other writers, each with whether it is [present](cluster_core::peer_state::PeerState::is_present).
    pub(crate) async fn writers(&self) -> BTreeMap<PeerId, bool> {
        let roster = &self.roster;
        let candidates: BTreeSet<PeerId> = match roster.is_raft {
            true => roster.members().into_iter().collect(),
            false => {
                let holders = self.pinset.holders().await.unwrap_or_default();
                roster
                    .met()
                    .into_iter()
                    .chain(holders)
                    .chain(roster.running())
                    .chain(self.state.heard_of.lock().clone())
                    .collect()
            }
        };
        let writers = candidates
            .into_iter()
            .filter(|peer| *peer != roster.local && roster.is_writer(peer) && !roster.is_shut_out(peer));
        writers.map(|peer| (peer, roster.state(&peer).is_present())).collect()
    }

    /// Counts the writers that only others have met among [`SyncStatus::writers`] from now on.
    pub(crate) async fn learn_of_writers(&self) {
        let named = Box::pin(self.writers_known_to_others()).await;
        self.state.heard_of.lock().extend(named);
    }

    /// Lists the writers that have come or returned after `time`, by the steady clock.
    pub(crate) fn writers_reached_since(&self, time: UnixMillis) -> Vec<PeerId> {
        self.state.touch.lock().reached_since(time)
    }

    /// Returns whether all `writers` answer.
    pub(crate) async fn is_answered_by_all(&self, writers: &BTreeSet<PeerId>) -> bool {
        self.ask_for_settings(writers).await.len() == writers.len()
    }

    /// Gets the changes of `writer`. Returns whether they have all arrived.
    pub(crate) async fn get_changes(&self, writer: PeerId, changes: Changes) -> Result<bool, CallError> {
        let mut vouches = false;
        let get = async {
            let Some(history) = self.consensus.history().filter(|_| !self.roster.is_foreign(&writer)) else {
                vouches = self.roster.state(&writer).is_running();
                return Ok(true);
            };
            // The question comes first: a writer that is in touch only after it has handed over its changes has more by then.
            if !self.state.touch.lock().may_vouch(steady_now()) {
                vouches = self.is_in_touch(writer).await?;
            }
            if changes == Changes::All
                && InventoryQuery::SendAll.put(&self.roster, writer).await? == Some(false)
            {
                return Ok(false);
            }
            match history.catch_up_with(writer).await {
                // It is a Go peer, or belongs to a cluster with another name.
                Err(CallError::Failed { .. } | CallError::Refused { .. }) => Ok(true),
                answer => answer,
            }
        };
        let late = CallError::Timeout { method: "Crdt.Reconcile", after: ANSWER_LIMIT };
        let arrived = timeout(ANSWER_LIMIT, get).await.unwrap_or(Err(late));
        let mut touch = self.state.touch.lock();
        touch.on_asked(steady_now(), &writer, arrived == Ok(true));
        if vouches {
            touch.on_vouched(&writer);
        }
        arrived
    }

    /// Asks `writer` whether it is in touch. If it is not, this peer waits for the same writers from now on. Otherwise it could
    /// reach all that it knows, and vouch for a cluster of which it has seen only a part.
    async fn is_in_touch(&self, writer: PeerId) -> Result<bool, CallError> {
        let awaited: Option<Vec<String>> =
            match PeerQuery::Awaited.ask(self.roster.local, &*self.roster.calls(writer)).await {
                Err(error) if is_unknown(&error) => None,
                answer => answer?,
            };
        let named = awaited.iter().flatten().filter_map(|peer| peer.parse::<PeerId>().ok());
        let named = named.inspect(|peer| self.tables.trust.note_named(*peer, writer));
        for peer in named.filter(|peer| *peer != self.roster.local && self.roster.is_writer(peer)) {
            self.state.heard_of.lock().insert(peer);
            self.state.touch.lock().on_heard_of(steady_now(), &peer);
        }
        Ok(awaited.is_none())
    }

    /// Lists the writers that this peer waits for; `None` if it is in touch, and vouches for that.
    pub(crate) async fn awaited(&self) -> Option<Vec<String>> {
        // The peer that asks may be the first that this one meets.
        self.observe().await;
        let now = steady_now();
        let awaited = Some(self.state.touch.lock()).filter(|touch| !touch.may_vouch(now))?.awaited(now);
        // The peer that asks would wait for the others for good, and trust them.
        let may_return = |peer: &&PeerId| !self.roster.is_visitor(peer) && !self.roster.is_shut_out(peer);
        Some(awaited.iter().filter(may_return).map(PeerId::to_string).collect())
    }

    /// Gets the changes of all writers that answer.
    ///
    /// # Errors
    /// Why this peer's pinset may lack some.
    pub(crate) async fn catch_up(&self, changes: Changes) -> Result<(), String> {
        let Some(history) = self.consensus.history() else { return self.ask_leader().await };
        self.tables.compare().await;
        if let Some(exclusion) = self.roster.exclusion() {
            return Err(exclusion.text().to_owned());
        }
        self.until_in_touch(MOMENT).await;
        // A writer may have fallen silent since the job last looked.
        let writers = self.observe().await;
        let is_in_touch = *self.state.in_touch.borrow();
        let present = writers.iter().filter(|(_, is_present)| **is_present).map(|(writer, _)| *writer);
        let asked = Vec::from_iter(present.map(|writer| self.get_changes(writer, changes)));
        let answers: Vec<_> = stream::iter(asked).buffer_unordered(ASKED_AT_ONCE).collect().await;
        if answers.contains(&Ok(false)) || !history.is_whole().await.unwrap_or(false) {
            return Err(RECEIVING.to_owned());
        }
        // The answers may have named more writers.
        self.observe().await;
        if !is_in_touch
            || !*self.state.in_touch.borrow()
            || self.state.touch.lock().has_met_nobody()
            || (writers.is_empty() && self.is_joining())
        {
            return Err(self.why_behind());
        }
        Ok(())
    }

    async fn ask_leader(&self) -> Result<(), String> {
        match timeout(MOMENT, self.pinset.read_barrier()).await {
            Ok(Ok(())) => Ok(()),
            _ => Err("this peer does not reach a majority of Raft's voters, and may lack changes".to_owned()),
        }
    }

    /// Returns whether no writer can have a change that this peer lacks, but for those that have long been silent.
    pub(crate) async fn has_heard_all(&self) -> bool {
        // Raft checks the condition of a change against the newest pinset.
        if self.roster.is_raft {
            return true;
        }
        let has_caught_up = self.catch_up(Changes::All).await.is_ok();
        let touch = self.state.touch.lock();
        let now = steady_now();
        // A Go peer cannot be asked, and varies its interval by 30 %.
        let come = touch.come_within(now, self.config.announce_interval.mul_f32(1.3));
        has_caught_up
            && touch.awaited(now).is_empty()
            && !come.iter().any(|peer| self.roster.is_foreign(peer))
    }

    /// Returns whether what has waited for the writers `since` then is to go ahead without them.
    pub(crate) fn has_waited_enough(&self, since: Instant) -> bool {
        since.elapsed() >= self.config.patience
    }

    /// Waits until garbage may be collected.
    ///
    /// # Errors
    /// Why it may not.
    pub(crate) async fn until_garbage_is_known(&self) -> Result<(), String> {
        if !self.until_in_touch(COLLECTION_WAITS).await {
            let patience = go_duration::print_short(self.config.patience);
            return Err(format!(
                "no garbage is collected for up to {patience} (catch_up_timeout): {}",
                self.why_behind()
            ));
        }
        let since = *self.state.since.lock();
        sleep_until(since + PINNING_AGAIN).await;
        match self.pinset.view(shards::read::awaiting_its_shards).await.map_err(|error| error.to_string())? {
            Some(root) => Err(format!(
                "no garbage is collected while the shards of {root} are pinned again: try again soon"
            )),
            None => Ok(()),
        }
    }

    async fn until_in_touch(&self, limit: Duration) -> bool {
        timeout(limit, self.in_touch().wait_for(|is_so| *is_so)).await.is_ok()
    }

    pub(crate) fn is_joining(&self) -> bool {
        self.config.joins && !self.state.has_joined.load(Relaxed)
    }

    fn why_behind(&self) -> String {
        let missed = self.state.touch.lock().missed();
        let who = match &missed[..] {
            [] if self.is_joining() => return "this peer has not joined its cluster yet".to_owned(),
            [] => return RECEIVING.to_owned(),
            [one] => self.roster.name_of(one),
            [one, more @ ..] => format!("{} and {} more", self.roster.name_of(one), more.len()),
        };
        format!(
            "this peer may lack changes, as it has not heard from {who}. Start the peers that are off. One that is gone for \
             good must be removed with `cluster-ctl peers rm --forget`"
        )
    }
}
