//! Judges whether this peer may lack changes that others have acknowledged. While it may, it destroys nothing
//! (reference/copies.md#a-peer-that-may-be-behind).

use crate::{PeerId, UnixMillis};
use std::{collections::BTreeMap, time::Duration};

/// Another peer that may change the pinset.
#[derive(Debug)]
struct Writer {
    /// Since when it is connected or heard.
    present_since: Option<UnixMillis>,
    /// Since when it may have changes that this peer lacks.
    missed_since: Option<UnixMillis>,
    last_reached: Option<UnixMillis>,
    /// Whether it said that it is in touch, just before it was reached.
    vouches: bool,
}

/// Which writers this peer has *reached*: asked for their changes, and got them. All times are from a steady clock.
#[derive(Debug)]
pub struct Touch {
    /// How long anything waits for a writer.
    patience: Duration,
    behind_since: Option<UnixMillis>,
    has_met: bool,
    /// See [`Touch::is_sure`].
    is_sure: bool,
    writers: BTreeMap<PeerId, Writer>,
}

impl Touch {
    /// Begins at the start of the peer, which has then heard from nobody.
    pub fn new(now: UnixMillis, patience: Duration) -> Self {
        Self { patience, behind_since: Some(now), has_met: false, is_sure: false, writers: BTreeMap::new() }
    }

    /// Takes in all writers, each with whether it is present. Returns whether one of them is new.
    pub fn observe(&mut self, now: UnixMillis, writers: &BTreeMap<PeerId, bool>) -> bool {
        self.writers.retain(|peer, _| writers.contains_key(peer));
        let has_new = self.writers.len() < writers.len();
        for (peer, is_present) in writers {
            let new =
                Writer { present_since: None, missed_since: Some(now), last_reached: None, vouches: false };
            let writer = self.writers.entry(*peer).or_insert(new);
            writer.present_since = is_present.then(|| writer.present_since.unwrap_or(now));
            if !is_present {
                writer.missed_since.get_or_insert(now);
            }
        }
        if self.is_cut_off(now) {
            self.fall_behind(now);
        }
        has_new
    }

    /// Lists all writers.
    pub fn writers(&self) -> Vec<PeerId> {
        self.list(|_| true)
    }

    /// Lists the writers that have come, and are yet to be reached.
    pub fn to_reach(&self, now: UnixMillis) -> Vec<PeerId> {
        self.list(|writer| writer.missed_since.is_some() && self.is_recent(now, writer.present_since))
    }

    /// Notes whether this peer has got all changes of `peer` that it asked for.
    pub fn on_asked(&mut self, now: UnixMillis, peer: &PeerId, is_reached: bool) {
        let Some(writer) = self.writers.get_mut(peer) else { return };
        writer.missed_since = (!is_reached).then(|| writer.missed_since.unwrap_or(now));
        writer.last_reached = is_reached.then_some(now).or(writer.last_reached);
        self.has_met |= is_reached;
    }

    /// Notes that another peer waits for the writer `peer`. If that is news, this peer has seen only a part of its cluster.
    pub fn on_heard_of(&mut self, now: UnixMillis, peer: &PeerId) {
        if !self.writers.contains_key(peer) {
            self.fall_behind(now);
        }
    }

    fn fall_behind(&mut self, now: UnixMillis) {
        self.is_sure = false;
        if !self.is_behind(now) {
            self.behind_since = Some(now);
            self.writers.values_mut().for_each(|writer| writer.vouches = false);
        }
    }

    /// Returns whether this peer's word counts. One that is in touch only because it was alone knows nothing of a cluster.
    pub fn may_vouch(&self, now: UnixMillis) -> bool {
        !self.is_behind(now) && !self.has_met_nobody()
    }

    /// Returns whether this peer is in touch by evidence, and not because it has stopped waiting. Two peers that have missed the
    /// same change may vouch for each other after that.
    pub fn is_sure(&self, now: UnixMillis) -> bool {
        self.is_sure && self.may_vouch(now)
    }

    /// Notes that all writers that matter were reached, or one that [is sure](Touch::is_sure).
    pub fn on_sure(&mut self) {
        self.is_sure = true;
    }

    /// Notes that `peer` was in touch before this peer got its changes.
    pub fn on_vouched(&mut self, peer: &PeerId) {
        self.writers.entry(*peer).and_modify(|writer| writer.vouches = true);
    }

    /// Notes that nothing is known to be missing. That is enough once all writers are reached, or one has vouched.
    pub fn on_whole(&mut self, now: UnixMillis) {
        let is_vouched = !self.list(|writer| writer.vouches && writer.missed_since.is_none()).is_empty();
        if !self.is_cut_off(now) && (is_vouched || self.awaited(now).is_empty()) {
            self.behind_since = None;
        }
        // A word that has not helped now is too old later.
        self.writers.values_mut().for_each(|writer| writer.vouches = false);
    }

    /// Returns whether this peer is yet to hear from the others, after its start or after it was cut off.
    pub fn is_behind(&self, now: UnixMillis) -> bool {
        self.is_recent(now, self.behind_since)
    }

    /// Returns whether there are writers, and none was reached since the start. No time heals this.
    pub fn has_met_nobody(&self) -> bool {
        !self.has_met && !self.writers.is_empty()
    }

    /// Lists the writers that may have changes which this peer lacks.
    pub fn missed(&self) -> Vec<PeerId> {
        self.list(|writer| writer.missed_since.is_some())
    }

    /// Lists the writers that were reached after `time`.
    pub fn reached_since(&self, time: UnixMillis) -> Vec<PeerId> {
        self.list(|writer| writer.last_reached > Some(time))
    }

    /// Lists the missed writers that are still worth waiting for.
    pub fn awaited(&self, now: UnixMillis) -> Vec<PeerId> {
        self.list(|writer| self.is_recent(now, writer.missed_since))
    }

    /// Lists the writers that came less than `time` ago.
    pub fn come_within(&self, now: UnixMillis, time: Duration) -> Vec<PeerId> {
        self.list(|writer| writer.present_since.is_some_and(|since| now.since(since) < time))
    }

    /// Writers that were never reached do not count: the peerstore may name many that are long gone.
    fn is_cut_off(&self, now: UnixMillis) -> bool {
        let is_gone = |writer: &Writer| {
            writer.last_reached.is_some()
                && writer.present_since.is_none()
                && self.is_recent(now, writer.missed_since)
        };
        self.list(is_gone).len() > 1 + self.list(|writer| writer.present_since.is_some()).len()
    }

    fn is_recent(&self, now: UnixMillis, since: Option<UnixMillis>) -> bool {
        since.is_some_and(|since| now.since(since) < self.patience)
    }

    fn list(&self, admit: impl Fn(&Writer) -> bool) -> Vec<PeerId> {
        self.writers.iter().filter(|(_, writer)| admit(writer)).map(|(peer, _)| *peer).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PATIENCE: Duration = Duration::from_secs(600);
    const START: UnixMillis = UnixMillis(1000);

    /// Returns a peer that has two writers, and has reached the first.
    fn half_reached() -> (Touch, [PeerId; 2]) {
        let mut touch = Touch::new(START, PATIENCE);
        let peers = [PeerId::random(), PeerId::random()];
        assert!(touch.observe(START, &[(peers[0], true), (peers[1], false)].into()));
        assert!(touch.has_met_nobody() && touch.to_reach(START) == [peers[0]]);
        touch.on_asked(START, &peers[0], true);
        (touch, peers)
    }

    #[test]
    fn a_peer_that_has_just_started_too_vouches_for_nothing() {
        let (mut touch, [reached, _]) = half_reached();
        touch.on_whole(START);
        assert!(touch.is_behind(START) && !touch.is_behind(START.plus(PATIENCE)));
        touch.on_vouched(&reached);
        touch.on_whole(START);
        assert!(!touch.is_behind(START));
    }

    #[test]
    fn a_peer_that_has_waited_alone_vouches_for_nothing_and_falls_behind_when_it_hears_of_more_writers() {
        let mut touch = Touch::new(START, PATIENCE);
        let writer = PeerId::random();
        touch.observe(START, &[(writer, false)].into());
        let later = START.plus(2 * PATIENCE);
        touch.on_heard_of(later, &writer);
        assert!(!touch.is_behind(later) && !touch.may_vouch(later));
        touch.on_asked(later, &writer, true);
        assert!(touch.may_vouch(later));
        touch.on_heard_of(later, &PeerId::random());
        assert!(touch.is_behind(later));
    }

    #[test]
    fn only_the_smaller_side_of_a_partition_falls_behind() {
        let (mut touch, [one, other]) = half_reached();
        touch.on_asked(START, &other, true);
        touch.on_whole(START);
        let later = START.plus(2 * PATIENCE);
        touch.observe(later, &[(one, true), (other, false)].into());
        assert!(!touch.is_behind(later) && touch.awaited(later) == [other]);
        touch.observe(later, &[(one, false), (other, false)].into());
        touch.on_whole(later);
        assert!(touch.is_behind(later) && !touch.is_behind(later.plus(PATIENCE)));
    }
}
