//! Where packets get through while single links are broken: directly, through a relay, or only by gossip.

use super::model::{Machine, World};
use cluster_core::peer_state::{Connectivity, Path};
use std::{sync::Arc, time::Duration};

/// How long the real swarm takes to notice a broken link, and to replace it by a relay.
const UNRESPONSIVE_AFTER: Duration = Duration::from_secs(3);
const RELAYED_AFTER: Duration = Duration::from_secs(6);

impl World {
    fn broken_for(&self, one: &Machine, other: &Machine) -> Option<Duration> {
        let broken = self.broken.lock();
        let directions = [(one.number, other.number), (other.number, one.number)];
        directions.iter().filter_map(|direction| Some(broken.get(direction)?.elapsed())).max()
    }

    /// Finds a writer that has working links to both machines.
    pub(super) fn writer_between(&self, one: &Machine, other: &Machine) -> Option<Arc<Machine>> {
        let works = |between: &Machine, end| {
            self.is_connected(between, end) && self.broken_for(between, end).is_none()
        };
        self.members()
            .into_iter()
            .find(|between| !between.is_follower && works(between, one) && works(between, other))
    }

    fn relay(&self, one: &Machine, other: &Machine) -> Option<Path> {
        (self.setup.has_relays && self.broken_for(one, other)? >= RELAYED_AFTER).then_some(())?;
        Some(Path::Relayed(self.writer_between(one, other)?.id))
    }

    /// Returns whether a message arrives. Its reply may not.
    pub(super) fn delivers(&self, from: &Machine, to: &Machine) -> bool {
        let is_broken = self.broken.lock().contains_key(&(from.number, to.number));
        self.is_connected(from, to) && (!is_broken || self.relay(from, to).is_some())
    }

    /// Returns whether requests and replies arrive.
    pub(super) fn can_call(&self, one: &Machine, other: &Machine) -> bool {
        self.is_connected(one, other)
            && (self.broken_for(one, other).is_none() || self.relay(one, other).is_some())
    }

    /// Returns whether gossip arrives, which any other peer passes on.
    pub(super) fn gossips(&self, from: &Machine, to: &Machine) -> bool {
        let passes_on = |between: &Arc<Machine>| self.delivers(from, between) && self.delivers(between, to);
        self.delivers(from, to) || (self.is_connected(from, to) && self.all().iter().any(passes_on))
    }

    pub(super) fn connectivity(&self, one: &Machine, other: &Machine) -> Connectivity {
        let overdue = self.broken_for(one, other).and_then(|time| time.checked_sub(UNRESPONSIVE_AFTER));
        match self.relay(one, other).or(overdue.is_none().then_some(Path::Direct)) {
            _ if !self.is_connected(one, other) => Connectivity::default(),
            Some(path) => Connectivity::working(path),
            None => Connectivity { link: None, unresponsive_for: overdue },
        }
    }
}
