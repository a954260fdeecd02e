//! Computes the time by which the peers' TCP connections are sure to have recovered from a partition.

use std::{collections::BTreeMap, time::Instant};

/// Tracks outages of the links between peers. TCP retransmits with exponential back-off, so a connection recovers some
/// time after its link does. Its outage lasts at most twice as long as the partition.
#[derive(Debug, Default)]
pub(super) struct Links(BTreeMap<(usize, usize), Outage>);

#[derive(Debug)]
struct Outage {
    since: Instant,
    /// The latest time by which TCP will have recovered; `None` while the link is cut.
    ends: Option<Instant>,
}

impl Links {
    /// Records that all links between the two sides are cut.
    pub(super) fn cut(&mut self, is_right: &[bool], now: Instant) {
        for (one, side) in is_right.iter().enumerate() {
            for (other, _) in is_right.iter().enumerate().skip(one + 1).filter(|(_, other)| *other != side) {
                let link = self.0.entry((one, other)).or_insert(Outage { since: now, ends: Some(now) });
                // Start a new outage only if the previous one has ended; otherwise extend it.
                if link.ends.is_some_and(|ends| ends <= now) {
                    link.since = now;
                }
                link.ends = None;
            }
        }
    }

    /// Records that all links work again.
    pub(super) fn reconnect(&mut self, now: Instant) {
        for link in self.0.values_mut() {
            link.ends.get_or_insert(now + now.saturating_duration_since(link.since));
        }
    }

    /// Returns the time, possibly in the future, by which all connections among `peers` have recovered. Returns `None`
    /// if no link between them was ever cut.
    pub(super) fn connected_since(&self, peers: &[usize]) -> Option<Instant> {
        let between = self.0.iter().filter(|((one, other), _)| peers.contains(one) && peers.contains(other));
        between.filter_map(|(_, link)| link.ends).max()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn an_outage_lasts_twice_as_long_as_the_cut() {
        let mut links = Links::default();
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        assert_eq!(links.connected_since(&[0, 1, 2]), None);
        links.cut(&[false, false, true], at(10));
        links.reconnect(at(14));
        assert_eq!(links.connected_since(&[0, 1]), None);
        assert_eq!(links.connected_since(&[1, 2]), Some(at(18)));
        // Cut the link again before TCP has recovered (at 18 s). The two cuts count as a single outage.
        links.cut(&[false, false, true], at(15));
        links.reconnect(at(20));
        assert_eq!(links.connected_since(&[0, 1, 2]), Some(at(30)));
        // A cut after the outage has ended starts a new outage.
        links.cut(&[true, false, true], at(31));
        links.cut(&[false, true, true], at(31));
        links.reconnect(at(32));
        assert_eq!(links.connected_since(&[1, 2]), Some(at(33)));
        assert_eq!(links.connected_since(&[0, 2]), Some(at(33)));
    }
}
