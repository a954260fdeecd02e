//! Tracks which members recently sent a change or read request to the leader. Such a member cannot complete
//! the request until it learns the new commit index, so the leader sends it that index without delay.

use cluster_core::PeerId;
use parking_lot::Mutex;
use std::{collections::HashMap, sync::Arc, time::Duration};
use tokio::{sync::Notify, time::Instant};

/// After a member requests a change or read, it is assumed to be waiting for the result for this long.
const WAITING: Duration = Duration::from_secs(1);

/// When each member last requested a change or a read. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(super) struct WaitingMembers {
    requested: Arc<Mutex<HashMap<PeerId, Instant>>>,
    noted: Arc<Notify>,
}

impl WaitingMembers {
    pub(super) fn note(&self, peer: PeerId, now: Instant) {
        self.requested.lock().insert(peer, now);
        self.noted.notify_waiters();
    }

    /// Waits until `peer` may be waiting.
    pub(super) async fn until_waiting(&self, peer: PeerId) {
        loop {
            let noted = self.noted.notified();
            if self.may_wait(&peer, Instant::now()) {
                return;
            }
            noted.await;
        }
    }

    pub(super) fn may_wait(&self, peer: &PeerId, now: Instant) -> bool {
        let requested = self.requested.lock().get(peer).copied();
        requested.is_some_and(|requested| now.saturating_duration_since(requested) < WAITING)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_may_wait_for_a_while_after_its_request() {
        let members = WaitingMembers::default();
        let one = PeerId::random();
        let other = PeerId::random();
        let now = Instant::now();
        members.note(one, now);
        assert!(members.may_wait(&one, now + WAITING / 2));
        assert!(!members.may_wait(&one, now + WAITING) && !members.may_wait(&other, now));
    }
}
