//! Checks of the other peers: visits each one that this peer knows of, and compares clocks and settings.

use super::{
    Report,
    routes::{circuit, follow_routes, port_to_open},
};
use crate::{
    daemon::settings::shared,
    init::join,
    visiting::{VisitError, visit},
};
use cluster_config::Config;
use cluster_coordination::{LOST_STATE_REMEDY, PeerQuery, PeerSettings};
use cluster_core::{Multiaddr, PeerId, go_duration, peer_state::Reachability, text::plain};
use cluster_runtime::now;
use futures_util::{StreamExt, future::join_all, stream};
use multiaddr::Protocol;
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
    time::Duration,
};

const VISITS_AT_ONCE: usize = 16;

/// How many of the peers that have answered are tried as relays to the others.
const MAX_RELAYS: usize = 4;

/// Beyond this, metrics expire early or late, and so do pins and tokens.
const CLOCKS_APART: Duration = Duration::from_secs(5);

impl Report {
    pub(super) async fn check_peers(
        &mut self,
        base: &Path,
        config: &Config,
        own: PeerId,
        command_line: &str,
    ) {
        let relays = Mutex::new(Vec::new());
        let ask = async |(peer, addresses): (PeerId, Vec<Multiaddr>)| {
            let answer = async {
                let (calls, address) = visit(config.cluster.secret.as_ref(), peer, &addresses).await?;
                if !address.iter().any(|part| part == Protocol::P2pCircuit) {
                    relays.lock().push(circuit(peer, &address));
                }
                let asked = now().0;
                // Go peers have no answer.
                let settings = PeerQuery::Settings.ask::<PeerSettings>(own, &*calls).await.ok();
                Ok(settings.map(|settings| {
                    (settings.time.abs_diff(settings.time.clamp(asked, now().0.max(asked))), settings)
                }))
            };
            (peer, port_to_open(config, &addresses), answer.await)
        };
        let mut known = known_peers(base, config, command_line);
        let own_answers = self.ask_self(config, own, known.remove(&own).unwrap_or_default()).await;
        if own_answers.iter().any(|answer| answer.has_lost_state) {
            self.found(
                "state-lost",
                "this peer has lost its state: its store is newer than its content",
                LOST_STATE_REMEDY,
            );
        }
        if own_answers.iter().any(|answer| answer.store_failing) {
            self.found(
                "store",
                "the store refuses writes, so this peer takes no changes; its log has the cause",
                "free space on the store's disk, or raise its quota",
            );
        }
        if let Some(outage) = own_answers.iter().find_map(|answer| answer.raft_outage.as_ref()) {
            self.found(
                "raft",
                outage,
                "start the members that are off; `cluster-ctl health network` shows those that are cut off",
            );
        }
        if let Some(writers) = own_answers.iter().find_map(|answer| answer.too_old_writers.as_ref()) {
            self.found(
                "release",
                writers,
                "upgrade all peers to 0.6.0 first, or remove those with `cluster-ctl peers rm --forget`",
            );
        }
        let is_doubled = BTreeSet::from_iter(own_answers.iter().map(|answer| answer.process)).len()
            > usize::from(self.running);
        let mut duplicate_ids = BTreeSet::from_iter(
            own_answers
                .iter()
                .flat_map(|answer| answer.duplicate_ids.clone())
                .chain(is_doubled.then(|| own.to_string())),
        );
        if let Some(PeerSettings { collaborative: true, trusted: Some(trusted), .. }) = own_answers.first() {
            // Volunteers come and go, and their settings are their own.
            known.retain(|peer, _| trusted.contains(&peer.to_string()));
        }
        let routes =
            if self.running { follow_routes(config, own, &mut known).await } else { BTreeMap::new() };
        let mut ours = shared(config);
        let mut silent = 0;
        let name = |peer: PeerId| match routes.get(&peer) {
            Some((name, _)) if !name.is_empty() => format!("{name:?} ({peer})"),
            _ => peer.to_string(),
        };
        let trusted = own_answers.first().and_then(|answer| answer.trusted.as_ref());
        let is_follower = |peer: PeerId| trusted.is_some_and(|trusted| !trusted.contains(&peer.to_string()));
        let mut others = Vec::new();
        let answers: Vec<_> = stream::iter(known).map(ask).buffered(VISITS_AT_ONCE).collect().await;
        // A peer that was off during `cluster-ctl config set` follows when it is back.
        let mut reached = answers.iter().filter_map(|(.., answer)| Some(&answer.as_ref().ok()?.as_ref()?.1));
        if let Some(other) = reached.find(|other| other.is_replication_shared).filter(|_| !self.running) {
            ours.replication = other.replication;
        }
        // A peer that is stopped, or has just started, has no routes to follow.
        let circuits = Vec::from_iter(relays.lock().iter().take(MAX_RELAYS).cloned());
        let or_relayed = async |(peer, open_port, answer): (_, _, Result<_, _>)| {
            let has_no_route =
                routes.get(&peer).is_none_or(|(_, route)| route.state == Reachability::Unknown);
            match answer {
                Err(VisitError::Unreachable(_)) if has_no_route => {
                    (peer, open_port, ask((peer, circuits.clone())).await.2.or(answer))
                }
                _ => (peer, open_port, answer),
            }
        };
        let mut answers = stream::iter(answers).map(or_relayed).buffered(VISITS_AT_ONCE);
        while let Some((peer, open_port, mut answer)) = answers.next().await {
            if let Some((_, route)) = routes.get(&peer).filter(|(_, route)| route.state.is_reachable()) {
                answer = answer.or(Ok(None));
                self.notes.extend(route.relay.map(|relay| {
                    let [peer, relay] = [peer, relay].map(name);
                    format!("the peer {peer} is reached through the relay {relay}. For a direct connection, {open_port}")
                }));
            }
            *(if answer.is_ok() { &mut self.peers_reached } else { &mut silent }) += 1;
            match answer {
                Ok(None) => {}
                Ok(Some((apart, theirs))) => {
                    self.compare(own, &ours, (peer, &theirs), Duration::from_millis(apart));
                    duplicate_ids.extend(theirs.duplicate_ids.iter().cloned());
                    others.push(theirs);
                }
                Err(VisitError::OtherSecret(_)) if is_follower(peer) => {
                    self.notes.push(format!(
                        "the follower {} has another secret, and needs a new invitation",
                        name(peer)
                    ));
                }
                Err(error @ VisitError::OtherSecret(_)) => self.found(
                    "secret",
                    format!("the peer {peer}: {error}"),
                    "give all peers the same cluster.secret, and see whether CLUSTER_SECRET overrides it. After a rotation, \
                     `cluster-ctl secret export` has the right one",
                ),
                // `health content` tells whether pins need it.
                Err(_) if is_follower(peer) => {
                    self.notes.push(format!("the follower {} is off, or cannot be reached", name(peer)));
                }
                // A visitor has an identity of its own, and so is no recipient of the new secret.
                Err(error @ VisitError::NotAdmitted(_)) if !self.running && !ours.follower => self.notes.push(format!(
                    "the peer {}: {error}. Unless this peer was removed, it fetches the new one when it starts",
                    name(peer)
                )),
                Err(error)
                    if routes
                        .get(&peer)
                        .is_some_and(|(_, route)| route.state == Reachability::Unreachable) =>
                {
                    self.found(
                        "unreachable",
                        format!("the last ping of the peer {} is still valid, but {error}", name(peer)),
                        format!("if it is running, {open_port}"),
                    )
                }
                Err(error @ VisitError::NotAdmitted(_)) => self.found(
                    "secret",
                    format!("the peer {}: {error}", name(peer)),
                    "ask for a new invitation, unless `cluster-ctl secret status` there lists this peer",
                ),
                Err(error @ VisitError::Unreachable(_)) => self.found(
                    "unreachable",
                    format!("the peer {}: {error}", name(peer)),
                    format!(
                        "start it, or {open_port}. If it is gone for good: `cluster-ctl peers rm --forget`"
                    ),
                ),
            }
        }
        self.compare_passwords(config, &ours, &others);
        let has_followers = own_answers.iter().chain(&others).any(|peer| peer.follower || peer.followers > 0);
        let trusts_all =
            |peer: &&PeerSettings| !peer.follower && peer.trusted.is_none() && peer.cluster_name.is_some();
        if let Some(peer) = own_answers.iter().chain(&others).find(trusts_all).filter(|_| has_followers) {
            self.found("trust", format!("the cluster has followers, but the peer {:?} trusts everybody: whoever has a follower's configuration can unpin everything", peer.peername), "run `cluster-ctl followers open`, or list your own peers in consensus.crdt.trusted_peers");
        }
        for duplicate in duplicate_ids {
            self.found(
                "identity",
                format!("two peers have the identity {duplicate}, as after cloning a machine or a folder"),
                "stop the copy, and give it a new identity (`init` in a new folder)",
            );
        }
        let min = ours.replication.0;
        let peers = self.peers_reached + silent + 1;
        if !ours.follower && usize::try_from(min).is_ok_and(|min| min > peers) {
            self.found(
                "factors",
                format!("the replication factor cannot be met: each pin needs {min} peers, and this peer knows of {peers}"),
                "add peers with `cluster-ctl peers invite`, or lower replication_factor_min with `cluster-ctl config set`",
            );
        }
    }

    /// A password guards the pinset only if every peer that may change it has one.
    fn compare_passwords(&mut self, config: &Config, ours: &PeerSettings, others: &[PeerSettings]) {
        let mut writers = [ours].into_iter().chain(others).filter(|peer| !peer.follower);
        let Some(protected) = writers.find(|peer| !peer.protected_apis.is_empty()) else { return };
        let protected = format!("the peer {:?}", protected.peername);
        if !ours.follower && ours.protected_apis.is_empty() {
            self.check_passwords(config, &protected);
        }
        for peer in others.iter().filter(|peer| !peer.follower) {
            for section in peer.open_apis.iter().map(|section| plain(section)) {
                self.found(
                    "open-api",
                    format!(
                        "{protected} has a password, but {section} of the peer {:?} has none",
                        peer.peername
                    ),
                    format!("set {section}.basic_auth_credentials on that peer"),
                );
            }
        }
    }

    /// Asks each process that runs with this peer's identity.
    async fn ask_self(
        &self,
        config: &Config,
        own: PeerId,
        mut addresses: Vec<Multiaddr>,
    ) -> Vec<PeerSettings> {
        addresses.extend(config.cluster.listen_multiaddress.iter().filter(|_| self.running).cloned());
        let ask = async |address: Multiaddr| {
            let (calls, _) = visit(config.cluster.secret.as_ref(), own, &[address]).await.ok()?;
            PeerQuery::Settings.ask::<PeerSettings>(own, &*calls).await.ok()
        };
        join_all(addresses.into_iter().map(ask)).await.into_iter().flatten().collect()
    }

    fn compare(
        &mut self,
        own: PeerId,
        ours: &PeerSettings,
        (peer, theirs): (PeerId, &PeerSettings),
        apart: Duration,
    ) {
        let peer = format!("the peer {:?} ({peer})", theirs.peername);
        if apart > CLOCKS_APART {
            let apart = go_duration::print_short(Duration::from_secs(apart.as_secs()));
            self.found(
                "clock",
                format!("the clock of {peer} is {apart} off this one"),
                "run NTP on both machines",
            );
        }
        let shown = |settings: &PeerSettings| {
            let consensus = settings
                .cluster_name
                .as_ref()
                .map_or("raft".to_owned(), |name| format!("crdt with cluster_name {name:?}"));
            let (min, max) = settings.replication;
            [
                consensus,
                format!("replication_factor_min {min} and replication_factor_max {max}"),
                format!("allocate_by {:?}", settings.allocate_by),
            ]
        };
        // Followers make no pins, so only their consensus matters.
        let both_write = !ours.follower && !theirs.follower;
        for (here, there) in
            shown(ours).into_iter().zip(shown(theirs)).take(if both_write { usize::MAX } else { 1 })
        {
            if here != there {
                self.found(
                    "settings",
                    format!("{peer} has {there}, but this peer has {here}"),
                    "give both the same setting",
                );
            }
        }
        if theirs.removed.contains(&own.to_string()) {
            self.found(
                "trust",
                format!("{peer} says that this peer was removed with `peers rm --forget`"),
                "to bring it back, run `cluster-ctl peers add` on a peer of the cluster",
            );
        } else if !ours.follower
            && theirs.trusted.as_ref().is_some_and(|trusted| !trusted.contains(&own.to_string()))
        {
            self.found(
                "trust",
                format!("{peer} does not trust this peer, and ignores its pins"),
                format!("add {own} to its consensus.crdt.trusted_peers. If that is \"*\", list all writers in its place"),
            );
        }
    }
}

/// `command_line` is that of the running peer. A peer of `--bootstrap` gets into the peerstore only once it has answered.
fn known_peers(base: &Path, config: &Config, command_line: &str) -> BTreeMap<PeerId, Vec<Multiaddr>> {
    let files = [base.join(&config.cluster.peerstore_file), base.join(join::FILE)];
    let text = files.map(|path| fs::read_to_string(path).unwrap_or_default()).join("\n");
    let stored = text
        .lines()
        .chain(command_line.split(['\0', ',', '=']))
        .filter_map(|line| line.trim().parse::<Multiaddr>().ok());
    let mut known = BTreeMap::<_, Vec<_>>::new();
    for mut address in stored.chain(config.cluster.peer_addresses.iter().cloned()) {
        if let Some(Protocol::P2p(peer)) = address.pop() {
            let addresses = known.entry(peer).or_default();
            addresses.extend((!addresses.contains(&address)).then_some(address));
        }
    }
    known
}
