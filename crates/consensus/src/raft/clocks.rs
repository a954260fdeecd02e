//! Tracks the other members' clocks, so that this peer can detect when its own is far ahead.

use cluster_core::{PeerId, UnixMillis};
use parking_lot::Mutex;
use std::{collections::HashMap, sync::Arc, time::Duration};

/// How far a member's clock may run ahead of the median. Stored request results expire relative to the latest timestamp
/// in the log, so a single entry from the far future would expire them early.
pub(super) const MAX_AHEAD: Duration = Duration::from_secs(60);

/// Each member's clock offset in milliseconds (positive if ahead of this peer), measured from its latest message.
#[derive(Debug, Clone, Default)]
pub(super) struct Clocks(Arc<Mutex<HashMap<PeerId, i64>>>);

impl Clocks {
    /// Records that `peer`'s clock read `shows` when the local clock read `now`.
    pub(super) fn note(&self, peer: PeerId, shows: UnixMillis, now: UnixMillis) {
        let ahead = i64::try_from(i128::from(shows.0) - i128::from(now.0)).unwrap_or(i64::MAX);
        self.0.lock().insert(peer, ahead);
    }

    /// Returns the timestamp for a new proposal. This is `now`, unless `now` is more than [`MAX_AHEAD`] ahead of the
    /// median of the members' clocks, in which case it is the median. Members not heard from yet are ignored.
    pub(super) fn fair(
        &self,
        now: UnixMillis,
        members: impl FnOnce() -> Vec<PeerId>,
        local: PeerId,
    ) -> UnixMillis {
        let known = self.0.lock();
        let is_far_behind = |ahead: &i64| i128::from(*ahead) < -(MAX_AHEAD.as_millis() as i128);
        if !known.values().any(is_far_behind) {
            return now;
        }
        let mut ahead: Vec<i64> = members()
            .iter()
            .filter_map(|peer| if *peer == local { Some(0) } else { known.get(peer).copied() })
            .collect();
        ahead.sort_unstable();
        // With an even number of clocks, use the lower median: it is safer for pins to expire late than early.
        let middle = ahead.get(ahead.len().saturating_sub(1) / 2).copied().filter(is_far_behind);
        middle.map_or(now, |middle| UnixMillis(now.0.saturating_add_signed(middle)))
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
        assert_eq!(clocks.fair(now, members, local), now, "nobody was heard of");
        clocks.note(one, hours(10), now);
        clocks.note(two, now, now);
        assert_eq!(clocks.fair(now, members, local), now, "the other one is wrong");
        clocks.note(two, hours(9), now);
        assert_eq!(clocks.fair(now, members, local), hours(9));
        clocks.note(two, UnixMillis(now.0 + 7_200_000), now);
        assert_eq!(clocks.fair(now, members, local), now, "this one is behind, if anything");
        assert_eq!(clocks.fair(now, || vec![local], local), now);
    }
}
