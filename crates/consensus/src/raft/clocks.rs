//! Tracks the other members' clocks, so that this peer can detect when its own is far off.

use cluster_core::{PeerId, UnixMillis, clocks::Clock};
use parking_lot::Mutex;
use std::{collections::HashMap, sync::Arc, time::Duration};

/// How far a member's clock may run ahead of the median. Stored request results expire relative to the latest timestamp
/// in the log, so a single entry from the far future would expire them early.
pub(super) const MAX_AHEAD: Duration = Duration::from_secs(60);

/// Each member's clock, as its latest request has shown it.
#[derive(Debug, Clone, Default)]
pub(super) struct Clocks(Arc<Mutex<HashMap<PeerId, Clock>>>);

impl Clocks {
    /// Records that `peer`'s clock read `shows` when the steady clock read `steady`.
    pub(super) fn note(&self, peer: PeerId, shows: UnixMillis, steady: UnixMillis) {
        self.0.lock().insert(peer, Clock::new(shows, steady));
    }

    /// Returns the median of the members' clocks if it is more than [`MAX_AHEAD`] from `now`, and otherwise `now`. Members
    /// not heard from yet are ignored.
    pub(super) fn fair(
        &self,
        (now, steady): (UnixMillis, UnixMillis),
        members: impl FnOnce() -> Vec<PeerId>,
        local: PeerId,
    ) -> UnixMillis {
        let known = self.0.lock();
        let is_far = |time: &UnixMillis| time.since(now).max(now.since(*time)) > MAX_AHEAD;
        if !known.values().any(|clock| is_far(&clock.time(steady))) {
            return now;
        }
        let time_of =
            |peer: &PeerId| if *peer == local { Some(now) } else { Some(known.get(peer)?.time(steady)) };
        let mut times = Vec::from_iter(members().iter().filter_map(time_of));
        times.sort_unstable();
        // With an even number of clocks, use the lower median: it is safer for pins to expire late than early.
        times.get(times.len().saturating_sub(1) / 2).copied().filter(is_far).unwrap_or(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_far_ahead_of_most_is_not_believed() {
        let [local, one, two] = [(); 3].map(|()| PeerId::random());
        let members = || vec![local, one, two];
        let now = UnixMillis(1_700_000_000_000);
        let hours = |hours: u64| UnixMillis(now.0 - hours * 3_600_000);
        let clocks = Clocks::default();
        assert_eq!(clocks.fair((now, now), members, local), now, "nobody was heard of");
        clocks.note(one, hours(10), now);
        clocks.note(two, now, now);
        assert_eq!(clocks.fair((now, now), members, local), now, "the other one is wrong");
        clocks.note(two, hours(9), now);
        assert_eq!(clocks.fair((now, now), members, local), hours(9));
        clocks.note(two, UnixMillis(now.0 + 7_200_000), now);
        assert_eq!(clocks.fair((now, now), members, local), now, "this one is behind, if anything");
        clocks.note(one, UnixMillis(now.0 + 7_200_000), now);
        assert_eq!(clocks.fair((now, now), members, local).0, now.0 + 7_200_000, "this one is behind");
        assert_eq!(clocks.fair((now, now), || vec![local], local), now);
    }
}
