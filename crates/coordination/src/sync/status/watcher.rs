//! The job that reaches the writers that come, and notices when this peer is cut off.

use super::{ASKED_AT_ONCE, Changes, SyncStatus};
use cluster_core::{PeerId, tables::SecretRotation};
use cluster_runtime::{random, round, steady_now};
use futures_util::future::{join_all, join3, join4};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::{Instant, sleep};

const DELAY: Duration = Duration::from_secs(1);
const PAUSE_WHILE_BEHIND: Duration = Duration::from_millis(200);

/// After the first connection, the other writers get this long to tell of a removal before anybody's heads count.
const HEAD_START: Duration = Duration::from_secs(2);

/// Since when this peer has had a connection, and with whom it has compared its tables since.
type Arrival = Option<(Instant, BTreeSet<PeerId>)>;

impl SyncStatus {
    /// Runs the job.
    pub async fn watch(self: Arc<Self>) {
        let watching = async {
            let mut arrival = None;
            loop {
                round(self.look(&mut arrival)).await;
                let is_settled = *self.state.in_touch.borrow() && *self.state.may_listen.borrow();
                sleep(if is_settled { DELAY } else { PAUSE_WHILE_BEHIND }).await;
            }
        };
        let contact = join4(
            watching,
            self.keep_writers_connected(),
            self.note_deliveries(),
            self.give_up_lost_blocks(),
        );
        join3(Box::pin(self.compare_clocks()), contact, Box::pin(self.watch_member_releases())).await;
    }

    /// A follower connects only on demand: a thousand of them would keep the writers busy with heartbeats.
    async fn keep_writers_connected(&self) {
        let roster = &self.roster;
        if roster.is_follower {
            return;
        }
        loop {
            // A writer stays in the list when its ping expires on a silent connection.
            let connected = roster.connections().into_iter().filter(|peer| roster.is_rust_peer(peer));
            let mut peers = BTreeSet::from_iter(connected.chain(roster.running()));
            let is_listed = roster.listed();
            peers.retain(|peer| *peer != roster.local && is_listed(peer) && roster.is_writer(peer));
            self.network.keep_connected(Vec::from_iter(peers));
            sleep(DELAY).await;
        }
    }

    /// Notes which writers are present now, and returns them as [`Self::writers`] does.
    pub(super) async fn observe(&self) -> BTreeMap<PeerId, bool> {
        let writers = self.writers().await;
        let has_new = self.state.touch.lock().observe(steady_now(), &writers);
        self.publish();
        self.note_contact(&writers);
        self.check_farewells(&writers);
        if has_new {
            // After a crash, this peer must know whom to wait for, and who is no stranger.
            self.network.save_addresses().await;
            self.tables.save_trust().await;
        }
        self.roster.note_relays(writers.keys().copied());
        writers
    }

    /// With Raft, a member catches up before it admits a new peer.
    fn note_contact(&self, writers: &BTreeMap<PeerId, bool>) {
        if self.roster.is_raft {
            return;
        }
        let rotation = self.roster.rows().get::<SecretRotation>(&());
        let uses_old_secret = self
            .keyring
            .as_ref()
            .zip(rotation)
            .is_some_and(|(keyring, newest)| keyring.lags_behind(&newest) || keyring.missing().is_some());
        let is_in_touch = self.state.touch.lock().is_sure(steady_now()) && !uses_old_secret;
        self.tables
            .trust
            .note_met(writers.iter().filter(|(_, is_present)| **is_present).map(|(writer, _)| *writer));
        // The rows that have brought this peer back in touch may be newer than `writers`.
        let still_counts = |peer: &PeerId| self.roster.is_writer(peer) && !self.roster.is_shut_out(peer);
        self.tables
            .trust
            .note_contact(is_in_touch, Vec::from_iter(writers.keys().copied().filter(still_counts)));
    }

    async fn look(&self, arrival: &mut Arrival) {
        let writers = self.observe().await;
        let touch = &self.state.touch;
        let (mut come, is_behind) = {
            let touch = touch.lock();
            (touch.to_reach(steady_now()), touch.is_behind(steady_now()))
        };
        match self.consensus.history() {
            None if (is_behind || !come.is_empty())
                && self.pinset.is_readable()
                && self.ask_leader().await.is_ok() =>
            {
                let mut touch = touch.lock();
                writers.keys().for_each(|writer| touch.on_asked(steady_now(), writer, true));
                touch.on_whole(steady_now());
            }
            None => {}
            Some(history) => {
                // In a large cluster, a peer that is in touch must not dial everybody.
                come.retain(|writer| is_behind || self.network.is_rust_peer(writer).is_some());
                come.sort_by_cached_key(|_| random());
                come.truncate(ASKED_AT_ONCE);
                if is_behind {
                    // One that was behind when it was reached, and is no longer, is asked again.
                    let reached =
                        writers.iter().filter(|(writer, is_present)| **is_present && !come.contains(writer));
                    let in_touch =
                        reached.map(|(writer, _)| *writer).filter(|writer| self.says_it_is_in_touch(writer));
                    come.extend(in_touch.min_by_key(|_| random()));
                }
                let compared = self.tables.exchange_with(come).await;
                if self.decide_listening(arrival, &writers, &compared) {
                    self.tables.fetch_sharded_roots(&compared).await;
                    join_all(compared.into_iter().map(|writer| self.get_changes(writer, Changes::Sent)))
                        .await;
                    let knows_writers = !writers.is_empty() || !self.is_joining();
                    if is_behind && knows_writers && history.is_whole().await.unwrap_or(false) {
                        // The changes may name writers that this peer did not know of.
                        self.observe().await;
                        touch.lock().on_whole(steady_now());
                    }
                }
            }
        }
        self.publish();
        self.rule_out_missed_rotation(&writers).await;
        self.note_contact(&writers);
    }

    /// A writer that stays off may have rotated the secret, however long this peer has waited. Go peers cannot.
    async fn rule_out_missed_rotation(&self, writers: &BTreeMap<PeerId, bool>) {
        let roster = &self.roster;
        let missed = {
            let touch = self.state.touch.lock();
            if roster.is_raft || touch.is_sure(steady_now()) || !touch.may_vouch(steady_now()) {
                return;
            }
            touch.missed()
        };
        let may_rotate = |writer: &&PeerId| !roster.pings_like_go(writer);
        let reached = writers.keys().filter(may_rotate).filter(|writer| !missed.contains(writer));
        let reached = BTreeSet::from_iter(reached.copied());
        let misses_nobody = !missed.iter().any(|writer| may_rotate(&writer));
        // A follower has no guarded rows, and nobody merges from it.
        let is_sure = roster.is_follower
            || self.has_sure_witness(&reached).await
            || (misses_nobody && self.are_all_writers(&reached).await);
        if is_sure {
            self.state.touch.lock().on_sure();
        }
    }

    async fn has_sure_witness(&self, reached: &BTreeSet<PeerId>) -> bool {
        let Some(witness) = reached.iter().min_by_key(|_| random()) else { return false };
        self.roster.settings_of(*witness).await.is_some_and(|theirs| theirs.is_in_touch)
    }

    /// Returns whether none of the `reached` writers misses another one. That may have joined while this peer was off.
    async fn are_all_writers(&self, reached: &BTreeSet<PeerId>) -> bool {
        let mut asked = reached.clone();
        asked.retain(|writer| !self.roster.is_foreign(writer));
        let answers = self.ask_for_settings(&asked).await;
        let mut missed = answers.values().flat_map(|theirs| self.missed_by(theirs));
        answers.len() == asked.len() && missed.all(|writer| reached.contains(&writer))
    }

    fn says_it_is_in_touch(&self, writer: &PeerId) -> bool {
        self.roster.is_foreign(writer)
            || self.roster.last_ping(writer).report.is_some_and(|report| !report.is_behind)
    }

    /// The first peer to connect may be one that was removed while this peer was away, and does not know that either.
    fn decide_listening(
        &self,
        arrival: &mut Arrival,
        writers: &BTreeMap<PeerId, bool>,
        compared: &[PeerId],
    ) -> bool {
        let is_connected = !self.roster.connections().is_empty();
        let has_learned = is_connected && {
            let (since, asked) = arrival.get_or_insert_with(|| (Instant::now(), BTreeSet::new()));
            asked.extend(compared);
            *self.state.may_listen.borrow()
                || since.elapsed() >= HEAD_START
                || writers.keys().all(|writer| asked.contains(writer))
        };
        arrival.take_if(|_| !is_connected);
        let may_listen = (has_learned || (writers.len() < 2 && !self.is_joining()))
            && !self.tables.trust.awaits_bootstrap();
        self.state.may_listen.send_if_modified(|before| std::mem::replace(before, may_listen) != may_listen);
        may_listen
    }

    fn publish(&self) {
        let is_behind = self.state.touch.lock().is_behind(steady_now()) || !self.pinset.is_readable();
        self.informers.report(|report| report.is_behind = is_behind);
        if *self.state.in_touch.borrow() == is_behind {
            tracing::debug!(target: "cluster", is_behind, "the contact with the other peers has changed");
            *self.state.since.lock() = Instant::now();
            self.state.in_touch.send_replace(!is_behind);
        }
    }

    /// Finds out which of this peer's blocks another writer has stored. Only the others are published again after a return
    /// to a snapshot.
    async fn note_deliveries(&self) {
        let Some(history) = self.consensus.history() else { return };
        loop {
            sleep(DELAY).await;
            // A silent writer may be the only one that knows this peer's life before a return to a snapshot.
            let misses_nobody = self.state.touch.lock().awaited(steady_now()).is_empty();
            if misses_nobody && history.has_undelivered().await.unwrap_or(false) {
                let mut peers = self.roster.running();
                peers.retain(|peer| {
                    self.network.is_rust_peer(peer) == Some(true) && self.roster.is_writer(peer)
                });
                peers.sort_by_cached_key(|_| random());
                peers.truncate(2);
                // If this fails, the next round tries again.
                _ = history.note_delivery(peers).await;
            }
        }
    }
}
