//! Who the peers of the cluster are, what each may do, and how to call them. Its modules hold the metrics and
//! queries through which peers learn about each other.

mod clocks;
pub(crate) mod duplicate_id;
mod exclusion;
mod growth;
pub(crate) mod informers;
pub(crate) mod inventory_query;
pub(crate) mod ipfs_watch;
pub(crate) mod metrics_board;
pub(crate) mod peer_query;
pub(crate) mod peer_states;
pub(crate) mod ping_value;
mod placing;
mod policy_checks;
mod releases;
pub(crate) mod routes;
mod shut_out;
pub(crate) mod storage_budget;
pub(crate) mod topic_rpc;
pub(crate) mod upload_query;

pub use exclusion::Exclusion;

use crate::{MetricsBoard, PeerConfig, PeerDeps, PeerStates, PingValue, PlaceOn};
use cluster_core::{
    PeerId, Pin, ReplicationFactors,
    access::Grant,
    claims::Owner,
    clocks::ClockVerdict,
    cluster_settings::ClusterSettings,
    metric::TAG_PREFIX,
    peer_state::{PeerState, Ping},
    policy::Policies,
    ports::{
        Consensus, Network, PeerCalls, Rpc, cluster_api::ApiError, consensus::RaftRole, rpc::CallError,
        swarm::KnownPeer,
    },
    tables::{Collaborative, Drains, Follows, Retired, Rows, Tenants, Tokens},
    tenant::Tenant,
    trust::TrustSet,
};
use cluster_fetch::ContentHosts;
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::{Arc, Weak, atomic::AtomicBool},
    time::Duration,
};
use tokio::{
    sync::{Notify, watch},
    time::Instant,
};

/// Why a peer of a restricted cluster refuses changes.
pub const NOT_ACCEPTED: &str = "no other writer is known to trust this peer, so the cluster would ignore its changes. Join with the \
                                token of `cluster-ctl peers invite`, or list it in trusted_peers on the others, in place of any \"*\"";

/// For this long after the start, a change waits until this peer knows whether it is trusted.
const FIRST_CONTACT: Duration = Duration::from_secs(5);

/// This peer's view of the cluster's peers, itself included.
pub(crate) struct Roster {
    pub(crate) local: PeerId,
    pub(crate) is_follower: bool,
    pub(crate) place_on: PlaceOn,
    allocate_by: Vec<String>,
    /// The keys of the tags at its beginning. A later tag spreads nothing: the metric before it has put each peer into a group of its own.
    spread_keys: Arc<[String]>,
    /// Whether the consensus is Raft, which keeps a list of members.
    pub(crate) is_raft: bool,
    pub(crate) takedowns: cluster_core::takedown::Takedowns,
    consensus: Arc<dyn Consensus>,
    trust: Arc<TrustSet>,
    network: Arc<dyn Network>,
    metrics: MetricsBoard,
    rpc: Arc<dyn Rpc>,
    known: Mutex<Known>,
    /// What is set for all peers.
    pub(crate) settings: watch::Sender<ClusterSettings>,
    /// The default replication and the grace period of this peer's configuration.
    pub(crate) own_settings: (ReplicationFactors, Duration),
    pub(crate) removals: Removals,
    /// The latest comparison of the writers' clocks.
    pub(crate) clocks: Mutex<ClockVerdict>,
    /// Whether all members of Raft have been heard to run this release, also before this peer's start. Always so without Raft.
    pub(crate) were_members_current: AtomicBool,
    /// See [`SyncStatus::note_exclusion`](crate::SyncStatus::note_exclusion).
    pub(crate) told_exclusion: Mutex<Option<Exclusion>>,
    /// The running members that have refused the last call of [`TrustWatch`](crate::TrustWatch).
    pub(crate) distrusting: Mutex<BTreeSet<PeerId>>,
    /// For each writer that was last reached through a relay, that relay.
    last_relays: Mutex<BTreeMap<PeerId, PeerId>>,
    /// Wakes the planner.
    pub(crate) rows_changed: Notify,
    /// Wakes the jobs about trust and secrets.
    pub(crate) new_rows: watch::Sender<()>,
    started: Instant,
    states: PeerStates,
    /// Answers this peer's calls to itself. It is weak, because whatever answers them holds the roster.
    own_calls: Weak<dyn PeerCalls>,
}

/// The rows of the tables, and what requests need of them at once.
#[derive(Default)]
struct Known {
    rows: Arc<Rows>,
    leaving: Vec<PeerId>,
    is_collaborative: bool,
    policies: Arc<Policies>,
    /// By hash: the name of a token, what it allows, and the peer that made it.
    tokens: HashMap<[u8; 32], (String, Grant, PeerId)>,
}

impl Roster {
    pub(crate) fn new(config: &PeerConfig, deps: &PeerDeps, own_calls: Weak<dyn PeerCalls>) -> Self {
        Self {
            local: config.id,
            is_follower: config.follower,
            place_on: config.place_on,
            allocate_by: config.allocate_by.clone(),
            spread_keys: config
                .allocate_by
                .iter()
                .map_while(|name| name.strip_prefix(TAG_PREFIX))
                .map(str::to_owned)
                .collect(),
            is_raft: deps.members.is_some(),
            takedowns: deps.names.takedowns.clone(),
            consensus: deps.consensus.clone(),
            trust: deps.trust.clone(),
            network: deps.network.clone(),
            metrics: deps.metrics.clone(),
            rpc: deps.rpc.clone(),
            known: Mutex::default(),
            settings: watch::Sender::default(),
            own_settings: (config.replication, config.planner.grace_period),
            removals: Removals::default(),
            clocks: Mutex::default(),
            were_members_current: AtomicBool::new(deps.members.is_none()),
            told_exclusion: Mutex::default(),
            distrusting: Mutex::default(),
            last_relays: Mutex::default(),
            rows_changed: Notify::new(),
            new_rows: watch::Sender::new(()),
            started: Instant::now(),
            states: PeerStates::new(deps.network.clone(), deps.metrics.clone(), config.ping_interval),
            own_calls,
        }
    }

    /// Returns a handle for calls to a peer. Calls to this peer itself do not use the network.
    pub(crate) fn calls(&self, peer: PeerId) -> Arc<dyn PeerCalls> {
        let own = if peer == self.local { self.own_calls.upgrade() } else { None };
        own.unwrap_or_else(|| self.rpc.peer(peer))
    }

    /// Returns the members. With Raft, these include peers that are down.
    pub(crate) fn members(&self) -> Vec<PeerId> {
        self.consensus.members()
    }

    /// Returns Raft's voters; none with the Merkle-CRDT.
    pub(crate) fn voters(&self) -> Vec<PeerId> {
        let members = self.consensus.raft_health().into_iter().flat_map(|health| health.members);
        members.filter(|member| member.role == RaftRole::Voter).map(|member| member.peer).collect()
    }

    pub(crate) fn state(&self, peer: &PeerId) -> PeerState {
        self.states.state(peer)
    }

    /// Lists this peer and the others that [run](PeerState::is_running), sorted.
    pub(crate) fn running(&self) -> Vec<PeerId> {
        self.states.running()
    }

    /// Lists this peer and the others that are [present](PeerState::is_present).
    pub(crate) fn present(&self) -> BTreeSet<PeerId> {
        let mut peers = BTreeSet::from_iter(self.running());
        for peer in self.connections() {
            if !peers.contains(&peer) && self.state(&peer).is_present() {
                peers.insert(peer);
            }
        }
        peers
    }

    /// Lists the [reachable](PeerState::is_reachable) peers, and then this one.
    pub(crate) fn reachable(&self) -> Vec<PeerId> {
        let others = self.connections().into_iter().filter(|peer| self.state(peer).is_reachable());
        others.chain([self.local]).collect()
    }

    /// Lists the peers at the other end of open connections, sorted. They may be dead.
    pub(crate) fn connections(&self) -> Vec<PeerId> {
        self.network.known_peers().into_iter().filter(|peer| peer.connected).map(|peer| peer.id).collect()
    }

    /// Lists the stalled members, and the writers that have fallen silent.
    pub(crate) fn not_responding(&self) -> Vec<PeerId> {
        let is_listed = |peer: &PeerId| match self.state(peer) {
            state if state.is_running() => state.is_stalled() && !self.is_volunteer(peer),
            state => state.ping == Ping::Expired && self.is_writer(peer) && self.is_admitted(peer),
        };
        self.network.known_peers().into_iter().map(|peer| peer.id).filter(is_listed).collect()
    }

    /// Returns whether the store of another peer refuses writes.
    pub(crate) fn has_failing_store(&self, peer: &PeerId) -> bool {
        *peer != self.local && self.metrics.report(peer).is_some_and(|report| report.store_failing)
    }

    /// Returns what `peer` said of itself in its last ping.
    pub(crate) fn last_ping(&self, peer: &PeerId) -> PingValue {
        self.metrics.ping_value(peer).unwrap_or_default()
    }

    /// Returns the peers to query for pin statuses: the members except volunteers, or only this peer if it is a follower
    /// (reference/behaviour.md#followers).
    pub(crate) fn peers_to_call(&self) -> Vec<PeerId> {
        if self.is_follower { vec![self.local] } else { self.own_members() }
    }

    /// Returns the members without the volunteers, who may be a thousand, and whom nobody is to wait for.
    pub(crate) fn own_members(&self) -> Vec<PeerId> {
        self.members().into_iter().filter(|peer| !self.is_volunteer(peer)).collect()
    }

    /// Returns whether `peer` is known to run ipfs-cluster-rs, and so has the methods that Go peers lack.
    pub(crate) fn is_rust_peer(&self, peer: &PeerId) -> bool {
        *peer == self.local || self.network.is_rust_peer(peer) == Some(true)
    }

    /// Returns whether `peer` is known to run something else. A peer that is not connected is of neither kind.
    pub(crate) fn is_go_peer(&self, peer: &PeerId) -> bool {
        self.network.is_rust_peer(peer) == Some(false)
    }

    /// Returns whether the last ping of `peer` was that of a Go peer. Unlike [`Self::is_go_peer`], this needs no connection.
    pub(crate) fn pings_like_go(&self, peer: &PeerId) -> bool {
        self.metrics.ping_value(peer).is_some_and(|ping| ping.report.is_none())
    }

    /// Returns whether `peer` is known to have none of the calls about its history and its tables.
    pub(crate) fn is_foreign(&self, peer: &PeerId) -> bool {
        self.is_go_peer(peer) || self.pings_like_go(peer)
    }

    /// Waits until every member of Raft has been heard since this peer's start, or would have been if it ran.
    pub(crate) async fn until_members_are_heard(&self) {
        let is_unheard = |peer: &PeerId| *peer != self.local && self.metrics.ping_value(peer).is_none();
        while self.is_raft && self.states.is_starting() && self.members().iter().any(is_unheard) {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Returns the replication factors of pins that set none.
    pub(crate) fn default_replication(&self) -> ReplicationFactors {
        self.settings.borrow().replication.unwrap_or(self.own_settings.0)
    }

    pub(crate) fn grace_period(&self) -> Duration {
        self.settings.borrow().grace_period.unwrap_or(self.own_settings.1)
    }

    pub(crate) fn rows(&self) -> Arc<Rows> {
        self.known.lock().rows.clone()
    }

    pub(crate) fn set_rows(&self, mut rows: Rows) {
        self.trust.follow(&rows);
        // The store may be older than the record of trust.
        rows.merge(&self.trust.rows());
        self.takedowns.follow(&rows);
        let settings = ClusterSettings::of(&rows);
        self.settings.send_if_modified(|known| std::mem::replace(known, settings.clone()) != settings);
        let leaving = rows.keys::<Drains>().chain(rows.keys::<Retired>()).collect();
        let tokens = rows
            .versions::<Tokens>()
            .filter_map(|(name, grant, author)| grant.map(|grant| (grant.hash, (name, grant, author))));
        let known = Known {
            policies: Policies::of(&rows).into(),
            is_collaborative: rows.has::<Collaborative>(&()),
            leaving,
            tokens: tokens.collect(),
            rows: Arc::new(rows),
        };
        *self.known.lock() = known;
        self.rows_changed.notify_one();
        self.new_rows.send_replace(());
    }

    /// Finds a token by its hash.
    pub(crate) fn token(&self, hash: &[u8; 32]) -> Option<(String, Grant, PeerId)> {
        self.known.lock().tokens.get(hash).cloned()
    }

    /// Finds a tenant whose tokens work.
    pub(crate) fn tenant(&self, name: &Owner) -> Result<Tenant, ApiError> {
        let refused = |why: &str| Err(ApiError::NotForTenant(format!("the tenant {name} {why}")));
        match self.rows().get::<Tenants>(name).filter(|tenant| tenant.removed.is_none()) {
            None => refused("does not exist"),
            Some(tenant) if tenant.is_suspended => {
                refused("is suspended: its pins stay, but its tokens are refused")
            }
            Some(tenant) => Ok(tenant),
        }
    }

    /// Lists the peers that drain or are retired. They get no new pins.
    pub(crate) fn leaving(&self) -> Vec<PeerId> {
        self.known.lock().leaving.clone()
    }

    /// Lists the peers that may be switched off at any moment: those that are leaving, or are being removed. Nothing new may
    /// come to rest on them alone.
    pub(crate) fn departing(&self) -> Vec<PeerId> {
        [self.leaving(), self.removals.peers()].concat()
    }

    pub(crate) fn is_departing(&self) -> bool {
        self.departing().contains(&self.local)
    }

    /// Returns the running peers whose copies count once the departing ones are gone.
    pub(crate) fn staying(&self) -> Vec<PeerId> {
        let mut peers = self.running();
        let departing = self.departing();
        peers.retain(|peer| !departing.contains(peer) && self.may_confirm(peer));
        peers
    }

    /// Fails if this peer may not change the pinset or the tables.
    pub(crate) fn check_may_write(&self) -> Result<(), ApiError> {
        if self.is_follower {
            return Err(ApiError::FollowerMode);
        }
        let cause = match self.exclusion() {
            Some(exclusion) => exclusion.text(),
            None if self.is_raft || self.trust.is_accepted() == Some(true) => return Ok(()),
            None => NOT_ACCEPTED,
        };
        Err(ApiError::Impossible { what: "make the change", cause: cause.to_owned() })
    }

    /// Like [`Roster::check_may_write`], but a peer that has just started first waits to learn whether it is trusted.
    pub(crate) async fn may_write(&self) -> Result<(), ApiError> {
        let is_unknown =
            || !self.is_follower && (self.trust.awaits_bootstrap() || self.trust.is_accepted().is_none());
        while is_unknown() && self.started.elapsed() < FIRST_CONTACT {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        self.check_may_write()
    }

    /// Returns whether `peer` was ever connected or heard, as far as this peer remembers.
    pub(crate) fn knows(&self, peer: &PeerId) -> bool {
        self.metrics.ping_value(peer).is_some()
            || self.network.known_peers().iter().any(|known| known.id == *peer)
    }

    /// Returns whether `peer` may make changes that this peer takes over.
    pub(crate) fn is_writer(&self, peer: &PeerId) -> bool {
        let follows = || match self.metrics.report(peer) {
            Some(report) => report.follower,
            None => self.rows().has::<Follows>(peer),
        };
        self.is_trusted(peer) && !follows()
    }

    /// Returns whether `followers open` has made the copies of followers extra.
    pub(crate) fn is_collaborative(&self) -> bool {
        !self.is_raft && self.place_on != PlaceOn::Untrusted && self.known.lock().is_collaborative
    }

    /// Returns whether the copies of `peer` are extra: it gets no allocations, and no verdict counts it.
    pub(crate) fn is_volunteer(&self, peer: &PeerId) -> bool {
        self.is_collaborative() && !self.is_writer(peer)
    }

    /// Returns whether `peer` is expected to hold each pin that is for every peer.
    pub(crate) fn holds_all(&self, peer: &PeerId) -> bool {
        !self.is_volunteer(peer) && self.share_of(peer).is_none()
    }

    /// Returns the sixteenths of the pinset that `peer` keeps, if it keeps a share.
    pub(crate) fn share_of(&self, peer: &PeerId) -> Option<u8> {
        self.metrics.report(peer)?.share
    }

    /// Picks a few running writers that a follower can ask.
    pub(crate) fn some_writers(&self) -> Vec<PeerId> {
        let mut peers = self.reachable();
        peers.retain(|peer| *peer != self.local && self.is_rust_peer(peer) && self.is_writer(peer));
        peers.sort_by_cached_key(|_| cluster_runtime::random());
        peers.truncate(3);
        peers
    }

    /// Lists the peers that are connected or have a known address, without those that only visit. The others would hear of such a
    /// visitor as a writer, and wait for it ever after.
    pub(crate) fn met(&self) -> Vec<PeerId> {
        let may_stay = |peer: &KnownPeer| {
            !peer.connected || self.is_rust_peer(&peer.id) || !self.network.addresses_of(&peer.id).is_empty()
        };
        self.network.known_peers().into_iter().filter(may_stay).map(|peer| peer.id).collect()
    }

    /// Lists the writers that this peer has any trace of, running or not. `holders` are those of the pinset.
    pub(crate) fn known_writers(&self, holders: impl IntoIterator<Item = PeerId>) -> BTreeSet<PeerId> {
        let rows = self.rows();
        let all = self
            .met()
            .into_iter()
            .chain(holders)
            .chain(self.trust.named())
            .chain(rows.trusted())
            .chain(self.running());
        all.filter(|peer| self.is_writer(peer) && !self.is_shut_out(peer)).collect()
    }

    /// Returns whether `peer` is only connected for a moment, as `doctor` and `init --join` are. Such a visitor sends no ping.
    pub(crate) fn is_visitor(&self, peer: &PeerId) -> bool {
        self.is_go_peer(peer)
            && self.metrics.ping_value(peer).is_none()
            && !self.trust.mentioned().contains(peer)
    }

    /// Lists the peers that this peer remembers as members, but not as writers.
    pub(crate) fn known_followers(&self) -> BTreeSet<PeerId> {
        let met = self.network.known_peers().into_iter().map(|peer| peer.id).chain(self.running());
        let heard = met.filter(|peer| self.metrics.ping_value(peer).is_some());
        let all = BTreeSet::from_iter(heard.chain(self.rows().keys::<Follows>()));
        all.into_iter().filter(|peer| !self.is_writer(peer) && !self.is_forgotten(peer)).collect()
    }

    /// Returns the names and the IDs of `peers`, for a message.
    pub(crate) fn names_of<'a>(&self, peers: impl IntoIterator<Item = &'a PeerId>) -> String {
        Vec::from_iter(peers.into_iter().map(|peer| self.name_of(peer))).join(", ")
    }

    /// Returns the name and the ID of `peer`, for a message.
    pub(crate) fn name_of(&self, peer: &PeerId) -> String {
        match self.last_ping(peer).peername.as_str() {
            "" => peer.to_string(),
            name => format!("{name} ({peer})"),
        }
    }

    pub(crate) fn is_trusted(&self, peer: &PeerId) -> bool {
        self.trust.is_trusted(peer)
    }

    pub(crate) fn is_forgotten(&self, peer: &PeerId) -> bool {
        self.trust.is_forgotten(peer)
    }

    /// Returns the test for whether a peer is in the list of members. Without such a list, every peer passes it.
    pub(crate) fn listed(&self) -> impl Fn(&PeerId) -> bool {
        let list = self.is_raft.then(|| self.members());
        move |peer| list.as_ref().is_none_or(|members| members.contains(peer))
    }

    /// Returns whether `peer` has not been removed.
    pub(crate) fn is_admitted(&self, peer: &PeerId) -> bool {
        !self.is_forgotten(peer) && self.listed()(peer)
    }

    /// Returns the test for whether pins may be allocated to a peer, be it full or away. A removed peer gets none, even if
    /// it broadcasts metrics.
    pub(crate) fn may_hold(&self) -> impl Fn(&PeerId) -> bool {
        let is_listed = self.listed();
        move |peer| match self.place_on {
            _ if self.is_forgotten(peer) || !is_listed(peer) || self.is_volunteer(peer) => false,
            PlaceOn::All => true,
            PlaceOn::Trusted => self.is_trusted(peer),
            PlaceOn::Untrusted => !self.is_trusted(peer),
        }
    }

    /// Returns whether a confirmation from `peer` counts. Otherwise any follower could make trusted peers drop their copies.
    pub(crate) fn may_confirm(&self, peer: &PeerId) -> bool {
        let any_may = self.is_follower || self.place_on == PlaceOn::Untrusted;
        self.is_admitted(peer) && !self.is_volunteer(peer) && (any_may || self.is_trusted(peer))
    }

    /// Lists the running peers whose word on a copy of `pin` counts.
    pub(crate) fn running_holders(&self, pin: &Pin) -> Vec<PeerId> {
        let mut peers = self.running();
        peers
            .retain(|peer| pin.allocations.contains(peer) || (pin.is_everywhere() && self.may_confirm(peer)));
        peers
    }
}

/// Makes the error with which a call between peers is answered.
pub(crate) fn call_failed(error: impl std::fmt::Display) -> CallError {
    CallError::Failed { message: error.to_string() }
}

/// A removal that is not noted again for this long has ended with the peer that ran it.
const LIFETIME: Duration = Duration::from_mins(10);

/// The running removals, each under a random number.
#[derive(Default)]
pub(crate) struct Removals(Mutex<BTreeMap<u64, (PeerId, Instant)>>);

impl Removals {
    pub(super) fn peers(&self) -> Vec<PeerId> {
        let mut all = self.0.lock();
        all.retain(|_, (_, noted)| noted.elapsed() < LIFETIME);
        all.values().map(|(peer, _)| *peer).collect()
    }

    /// Notes that a removal of `peer` runs, or with `None` that it has ended.
    pub(crate) fn note(&self, number: u64, peer: Option<PeerId>) {
        match peer {
            Some(peer) => self.0.lock().insert(number, (peer, Instant::now())),
            None => self.0.lock().remove(&number),
        };
    }
}
