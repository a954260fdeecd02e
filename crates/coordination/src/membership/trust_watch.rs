//! Detects members that do not trust this peer, and would therefore ignore pins submitted through it.

use crate::MetricsBoard;
use cluster_core::{
    Cid, PeerId, PinKey,
    ports::{PeerSet, Rpc, rpc::CallError},
    trust::TrustSet,
};
use cluster_runtime::round;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// Maximum number of trust probes sent to an unresponsive member. The count resets if the member leaves and rejoins.
const ATTEMPTS: u32 = 5;

/// Checks that trust is mutual. When a peer that we trust joins the cluster, we probe it once with an RPC that it
/// accepts only from peers it trusts.
pub struct TrustWatch {
    /// This peer.
    pub local: PeerId,
    /// Whom this peer trusts.
    pub trust: Arc<TrustSet>,
    /// Provides the list of cluster members.
    pub metrics: MetricsBoard,
    /// Makes the calls to the members.
    pub rpc: Arc<dyn Rpc>,
    /// Interval between checks for new members.
    pub interval: Duration,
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
    /// Runs the job.
    pub async fn run(self) {
        let mut probes = Probes::default();
        loop {
            round(self.probe_members(&mut probes)).await;
            tokio::time::sleep(self.interval).await;
        }
    }

    async fn probe_members(&self, probes: &mut Probes) {
        let members = self.metrics.members();
        probes.retain(&members);
        for peer in members.into_iter().filter(|peer| *peer != self.local && self.trust.is_trusted(peer)) {
            if probes.is_due(&peer) && probes.note(peer, self.probe(peer).await) {
                tracing::warn!(
                    target: "cluster", %peer,
                    "a trusted member does not trust this peer, so it ignores local pins and unpins. On the \
                     remote member, add the local peer's ID to the setting consensus.crdt.trusted_peers"
                );
            }
        }
    }

    async fn probe(&self, peer: PeerId) -> Answer {
        match self.rpc.peer(peer).status(PinKey::from_cid(&empty_cid())).await {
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
        *attempts += 1;
        if answer != Answer::Unreachable || *attempts >= ATTEMPTS {
            self.attempts.remove(&peer);
            self.answered.insert(peer);
        }
        answer == Answer::Refuses && self.warned.insert(peer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_is_probed_until_it_answers_and_again_when_it_comes_back() {
        let (mut probes, peer) = (Probes::default(), PeerId::random());
        assert!(probes.is_due(&peer));
        assert!(!probes.note(peer, Answer::Unreachable) && probes.is_due(&peer));
        assert!(probes.note(peer, Answer::Refuses) && !probes.is_due(&peer));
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
