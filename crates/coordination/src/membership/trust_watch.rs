//! Finds out whether the other members trust this peer. Those that do not would ignore the pins submitted through it.

use crate::{NOT_ACCEPTED, Tables, roster::Roster};
use cluster_core::{Cid, PeerId, PinKey, ports::rpc::CallError};
use cluster_runtime::round;
use futures_util::future::join_all;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::timeout;

/// Maximum number of trust probes sent to an unresponsive member. The count resets if the member leaves and rejoins.
const ATTEMPTS: u32 = 5;

/// The longest interval while this peer refuses changes.
const INTERVAL_WHILE_REFUSING: Duration = Duration::from_millis(500);

/// Checks that trust is mutual, with an RPC that a peer accepts only from those that it trusts.
pub struct TrustWatch {
    pub(crate) roster: Arc<Roster>,
    pub(crate) tables: Arc<Tables>,
}

/// What a probe has shown: whether the member trusts this peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Answer {
    Trusts,
    Refuses,
    /// The member could not be called.
    Unreachable,
}

impl TrustWatch {
    /// Runs the job, with a round in each `interval` and after each change of the tables.
    pub async fn run(self: Arc<Self>, interval: Duration) {
        let trust = &self.tables.trust;
        let mut new_rows = self.roster.new_rows.subscribe();
        let mut probes = Probes::default();
        let mut acceptor = None;
        let mut logged = BTreeSet::new();
        loop {
            for peer in trust.beyond_configuration().into_iter().filter(|peer| logged.insert(*peer)) {
                tracing::info!(
                    target: "cluster", %peer,
                    "this peer is trusted although trusted_peers does not name it: {}. `cluster-ctl peers rm --forget` ends that",
                    trust.standing(&peer)
                );
            }
            round(async {
                self.check_acceptance(&mut acceptor).await;
                self.probe_members(&mut probes).await;
            })
            .await;
            let is_accepted = trust.is_accepted() == Some(true);
            _ = timeout(
                if is_accepted { interval } else { interval.min(INTERVAL_WHILE_REFUSING) },
                new_rows.changed(),
            )
            .await;
        }
    }

    /// In a restricted cluster, one writer that trusts this peer is enough: the others take its changes through that one.
    async fn check_acceptance(&self, acceptor: &mut Option<PeerId>) {
        let roster = &self.roster;
        let trust = &self.tables.trust;
        if roster.is_raft || !trust.is_restricted() {
            return;
        }
        let mut writers = roster.reachable();
        writers.retain(|peer| *peer != roster.local && roster.is_writer(peer));
        if let Some(last) = acceptor.filter(|last| writers.contains(last))
            && self.probe(last).await == Answer::Trusts
        {
            return;
        }
        let answers = join_all(writers.iter().map(|writer| self.probe(*writer))).await;
        *acceptor = answers.iter().position(|answer| *answer == Answer::Trusts).map(|place| writers[place]);
        // The writers that refused a restored peer may be gone for good, and it must be able to remove them.
        let is_accepted = acceptor.is_some() || (writers.is_empty() && trust.is_invited());
        if is_accepted || answers.contains(&Answer::Refuses) {
            let before = trust.is_accepted();
            trust.set_accepted(is_accepted);
            self.tables.save_trust().await;
            if trust.is_accepted() == Some(false) && before != Some(false) {
                tracing::warn!(target: "cluster", "refusing changes: {NOT_ACCEPTED}");
            }
        }
    }

    async fn probe_members(&self, probes: &mut Probes) {
        let roster = &self.roster;
        let members = self.roster.running();
        probes.retain(&members);
        for peer in members.into_iter().filter(|peer| *peer != roster.local && roster.is_trusted(peer)) {
            if probes.is_due(&peer) && probes.note(peer, self.probe(peer).await) {
                tracing::warn!(
                    target: "cluster", %peer,
                    "a trusted member does not trust this peer, so it ignores local pins and unpins. On the \
                     remote member, add the local peer's ID to the setting consensus.crdt.trusted_peers. If that is \"*\", \
                     `cluster-ctl peers ls --all` there says what to do"
                );
            }
        }
        roster.distrusting.lock().clone_from(&probes.warned);
    }

    async fn probe(&self, peer: PeerId) -> Answer {
        match self.roster.calls(peer).status(PinKey::from_cid(&empty_cid())).await {
            Err(CallError::Refused { .. }) => Answer::Refuses,
            // `Failed` means that the method ran, so the call passed the member's trust check.
            Ok(_) | Err(CallError::Failed { .. }) => Answer::Trusts,
            Err(_) => Answer::Unreachable,
        }
    }
}

/// Returns the CID of empty content, used as a dummy argument for the probe's status call.
fn empty_cid() -> Cid {
    const RAW: u64 = 0x55;
    Cid::new_v1(RAW, *Cid::default().hash())
}

/// The probe state of each member. `answered` also includes members that failed to answer [`ATTEMPTS`] probes.
#[derive(Debug, Default)]
struct Probes {
    answered: BTreeSet<PeerId>,
    attempts: BTreeMap<PeerId, u32>,
    warned: BTreeSet<PeerId>,
}

impl Probes {
    /// Forgets peers that are no longer members. One that comes back is probed again, because its configuration may
    /// have changed.
    fn retain(&mut self, members: &[PeerId]) {
        self.answered.retain(|peer| members.contains(peer));
        self.attempts.retain(|peer, _| members.contains(peer));
        self.warned.retain(|peer| members.contains(peer));
    }

    fn is_due(&self, peer: &PeerId) -> bool {
        !self.answered.contains(peer)
    }

    /// Records the result of probing `peer`, and returns whether a warning should be logged.
    fn note(&mut self, peer: PeerId, answer: Answer) -> bool {
        let attempts = self.attempts.entry(peer).or_default();
        *attempts += u32::from(answer == Answer::Unreachable);
        // One that refuses is asked again, because it may take this peer for a stranger only for a while.
        if answer == Answer::Trusts || (answer == Answer::Unreachable && *attempts >= ATTEMPTS) {
            self.attempts.remove(&peer);
            self.warned.remove(&peer);
            self.answered.insert(peer);
        }
        answer == Answer::Refuses && self.warned.insert(peer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_is_probed_until_it_trusts_and_again_when_it_comes_back() {
        let mut probes = Probes::default();
        let peer = PeerId::random();
        assert!(probes.is_due(&peer));
        assert!(!probes.note(peer, Answer::Unreachable) && probes.is_due(&peer));
        assert!(probes.note(peer, Answer::Refuses) && probes.is_due(&peer));
        assert!(!probes.note(peer, Answer::Refuses), "it has warned already");
        assert!(!probes.note(peer, Answer::Trusts) && probes.warned.is_empty());
        probes.retain(&[]);
        assert!(probes.is_due(&peer));
        assert!(!probes.note(peer, Answer::Trusts) && !probes.is_due(&peer));
        let silent = PeerId::random();
        for _ in 0..ATTEMPTS {
            assert!(probes.is_due(&silent));
            assert!(!probes.note(silent, Answer::Unreachable));
        }
        assert!(!probes.is_due(&silent));
    }

    #[test]
    fn the_empty_cid_is_well_formed() {
        assert_eq!(empty_cid().to_string(), "bafkqaaa");
    }
}
