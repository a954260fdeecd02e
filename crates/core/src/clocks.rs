//! Judges this peer's wall clock by those of the other writers, so that one wrong clock ends nothing
//! (reference/behaviour.md#clocks).
//!
//! All clocks are kept as offsets from this peer's steady clock. So they run on between two readings, and a jump of this
//! peer's wall clock shows at once.

mod agreed_time;

pub use agreed_time::{AgreedTime, expiry_time, removal_time};

use crate::{PeerId, UnixMillis};
use std::time::Duration;

/// Clocks that differ by no more than this agree.
pub const TOLERANCE: Duration = Duration::from_mins(5);

/// A wall clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Clock {
    /// How far it is ahead of the steady clock at most, in milliseconds.
    offset: i128,
    /// By how much less it may be ahead.
    uncertainty: Duration,
}

impl Clock {
    /// Makes the clock that showed `time` when the steady clock showed `steady`.
    pub fn new(time: UnixMillis, steady: UnixMillis) -> Self {
        Self { offset: i128::from(time.0) - i128::from(steady.0), uncertainty: Duration::ZERO }
    }

    /// Says that the clock may have shown up to `uncertainty` less.
    #[must_use]
    pub fn or_earlier_by(self, uncertainty: Duration) -> Self {
        Self { uncertainty, ..self }
    }

    /// Returns what it shows when the steady clock shows `steady`.
    pub fn time(self, steady: UnixMillis) -> UnixMillis {
        UnixMillis(u64::try_from((i128::from(steady.0) + self.offset).max(0)).unwrap_or(u64::MAX))
    }

    /// Returns whether it is surely more than [`TOLERANCE`] ahead of `other`.
    pub fn is_ahead_of(self, other: Self) -> bool {
        self.offset - other.offset > (self.uncertainty + TOLERANCE).as_millis().cast_signed()
    }

    /// Returns the clock that shows the least time that this one may.
    fn at_least(self) -> Self {
        Self { offset: self.offset - self.uncertainty.as_millis().cast_signed(), uncertainty: Duration::ZERO }
    }

    fn agrees_with(self, other: Self) -> bool {
        !self.is_ahead_of(other) && !other.is_ahead_of(self)
    }
}

/// What the other clocks say of this peer's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Standing {
    /// Nothing is known yet.
    #[default]
    Unknown,
    /// Most clocks agree with it, or nothing speaks against it.
    Confirmed,
    /// Most clocks agree with this other one.
    Outvoted(Clock),
    /// No time has a majority.
    Disputed,
    /// No other writer is heard, and it is ahead of the time that is known to have passed.
    Unwitnessed,
}

/// The clock from which the lifetime of a new pin counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Dating {
    /// Nothing speaks against this peer's clock.
    #[default]
    OwnClock,
    /// This peer's clock is wrong.
    Substitute(Clock),
    /// No other writer has ever confirmed this peer's clock, and this one is later. Either may be right.
    Later(Clock),
    /// This peer's clock has gone back while it was off, and nobody tells it for how long that was.
    Impossible,
}

/// The result of a comparison of the clocks.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ClockVerdict {
    /// How this peer's clock stands.
    pub standing: Standing,
    /// The time by which this peer ends things.
    pub agreed: AgreedTime,
    /// The clock of the majority, or else the earliest; `None` if no other writer is heard.
    pub reference: Option<Clock>,
    /// The latest of the other writers' clocks that no majority speaks against.
    pub latest: Option<Clock>,
    /// How this peer dates new expiries.
    pub dating: Dating,
    /// The writers that disagree with the majority, or without one with this peer.
    pub dissenters: Vec<(PeerId, Clock)>,
}

/// What a peer knows of the other writers.
#[derive(Debug, Clone, Copy)]
pub struct Witnesses<'a> {
    /// The clocks of those that it has heard lately.
    pub clocks: &'a [(PeerId, Clock)],
    /// Whether it is sure that there are none.
    pub is_only_writer: bool,
    /// Whether it has stopped waiting for those that are silent.
    pub has_waited: bool,
}

/// Compares the clocks again and again, and remembers the time for when no other writer is heard.
#[derive(Debug)]
pub struct ClockJudge {
    agreed: AgreedTime,
    /// A clock that is not ahead of the true time.
    known: Option<Clock>,
    /// Whether another writer has agreed with `known`.
    was_witnessed: bool,
    /// Runs on from the last time that several writers have agreed on. Unlike `known`, it follows no single clock that is behind.
    passed: Option<Clock>,
    /// Whether `passed` is from before the start, and so late by this peer's downtime.
    lacks_downtime: bool,
}

impl ClockJudge {
    /// Begins with the time that the peer `stored` before it stopped. Nobody can tell it for how long it was off.
    pub fn new(stored: Option<AgreedTime>, steady: UnixMillis) -> Self {
        let mut agreed = stored.unwrap_or_default();
        agreed.later_clock = UnixMillis(0);
        let resume = |time: UnixMillis| (time.0 > 0).then(|| Clock::new(time, steady));
        let known = resume(agreed.time);
        let passed = resume(agreed.passed);
        Self { agreed, known, was_witnessed: false, passed, lacks_downtime: passed.is_some() }
    }

    /// Judges the wall clock of the peer `local`, which shows `now`.
    pub fn judge(
        &mut self,
        local: PeerId,
        (now, steady): (UnixMillis, UnixMillis),
        witnesses: Witnesses<'_>,
    ) -> ClockVerdict {
        let own = Clock::new(now, steady);
        if witnesses.clocks.is_empty() {
            let standing = self.judge_alone(own, steady, witnesses);
            return ClockVerdict {
                standing,
                agreed: self.agreed_time(steady),
                dating: self.dating_without_majority(own, &[]),
                ..ClockVerdict::default()
            };
        }
        let mut all = [witnesses.clocks, &[(local, own)]].concat();
        all.sort_by_key(|(_, clock)| *clock);
        let earliest = all.first().map_or(own, |(_, clock)| *clock);
        let median = all.get(all.len() / 2).map_or(own, |(_, clock)| *clock);
        let has_majority =
            |clock: &Clock| 2 * all.iter().filter(|(_, other)| clock.agrees_with(*other)).count() > all.len();
        let majority = [own, median].into_iter().find(has_majority);
        let standing = match majority {
            Some(clock) if clock.agrees_with(own) => Standing::Confirmed,
            Some(clock) => Standing::Outvoted(clock),
            None => Standing::Disputed,
        };
        let reference = majority.unwrap_or(earliest);
        self.passed = majority.or(self.passed);
        self.lacks_downtime &= majority.is_none();
        let dating = match standing {
            Standing::Outvoted(clock) => Dating::Substitute(clock),
            Standing::Disputed => self.dating_without_majority(own, witnesses.clocks),
            _ => Dating::OwnClock,
        };
        // What this peer has believed by itself counts no more than the clock that now disputes it.
        if majority.is_some() || !self.was_witnessed {
            self.known = Some(reference);
        }
        self.was_witnessed |= majority.is_some();
        self.agreed = match standing {
            Standing::Confirmed => AgreedTime::running(now),
            _ => AgreedTime::stopped(self.agreed.time.min(reference.time(steady))),
        };
        let others = witnesses.clocks.iter().map(|(_, clock)| *clock);
        let credible = others.filter(|clock| majority.is_none_or(|majority| clock.agrees_with(majority)));
        let latest = credible.map(Clock::at_least).max();
        let mut agreed = self.agreed_time(steady);
        agreed.later_clock =
            latest.filter(|clock| clock.is_ahead_of(own)).map(|clock| clock.time(steady)).unwrap_or_default();
        all.retain(|(_, clock)| !clock.agrees_with(majority.unwrap_or(own)));
        ClockVerdict { standing, agreed, reference: Some(reference), latest, dating, dissenters: all }
    }

    fn agreed_time(&self, steady: UnixMillis) -> AgreedTime {
        let mut agreed = self.agreed;
        agreed.passed = self.passed.map_or(UnixMillis(0), |clock| clock.time(steady));
        agreed
    }

    /// An expiry that is too late loses nothing, so a clock that may be behind dates none.
    fn dating_without_majority(&self, own: Clock, others: &[(PeerId, Clock)]) -> Dating {
        let others = others.iter().map(|(_, clock)| *clock);
        let Some(passed) = self.passed else {
            let latest = others.max().filter(|latest| latest.is_ahead_of(own));
            return latest.map_or(Dating::OwnClock, Dating::Later);
        };
        if !passed.is_ahead_of(own) {
            return Dating::OwnClock;
        }
        // It takes no majority to tell that a clock shows a time that is over.
        match others.filter(|clock| !passed.is_ahead_of(*clock)).min() {
            Some(possible) => Dating::Substitute(possible),
            None if self.lacks_downtime => Dating::Impossible,
            None => Dating::Substitute(passed),
        }
    }

    fn judge_alone(&mut self, own: Clock, steady: UnixMillis, witnesses: Witnesses<'_>) -> Standing {
        if witnesses.is_only_writer || (self.known.is_none() && witnesses.has_waited) {
            self.known = Some(own);
            self.was_witnessed = false;
        }
        // The only writer may set its clock as it likes, but that proves nothing to a writer that joins.
        if witnesses.is_only_writer {
            self.passed = None;
        }
        match self.known {
            Some(known) if own.is_ahead_of(known) => {
                self.agreed = AgreedTime::stopped(known.time(steady));
                Standing::Unwitnessed
            }
            Some(_) => {
                self.agreed = AgreedTime::running(own.time(steady));
                Standing::Confirmed
            }
            None => Standing::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 86_400_000;
    /// The true time, which the steady clock shows too.
    const TODAY: UnixMillis = UnixMillis(20_000 * DAY);

    fn in_days(days: i64) -> UnixMillis {
        UnixMillis(TODAY.0.saturating_add_signed(days * DAY.cast_signed()))
    }

    /// Returns the time by which a peer ends things, and how many peers it names. Clocks are given as days ahead.
    fn judged(judge: &mut ClockJudge, own: i64, others: &[i64]) -> (UnixMillis, usize) {
        let verdict = verdict_of(judge, own, others);
        (verdict.agreed.at(in_days(own)), verdict.dissenters.len())
    }

    fn off_since_yesterday() -> ClockJudge {
        ClockJudge::new(Some(AgreedTime::running(in_days(-1))), TODAY)
    }

    #[test]
    fn time_goes_on_only_for_the_majority() {
        for (own, others, expected) in [
            (0, &[0, 365][..], (TODAY, 1)),
            (0, &[0, -365], (TODAY, 1)),
            (365, &[0, 0], (in_days(-1), 1)),
            (0, &[365], (in_days(-1), 1)),
            (365, &[0], (in_days(-1), 1)),
            (365, &[0, 0, 365], (in_days(-1), 2)),
        ] {
            assert_eq!(judged(&mut off_since_yesterday(), own, others), expected, "{own} beside {others:?}");
        }
    }

    #[test]
    fn silence_confirms_no_clock() {
        let mut judge = off_since_yesterday();
        assert_eq!(judged(&mut judge, 365, &[]), (in_days(-1), 0));
        judged(&mut judge, 0, &[0]);
        assert_eq!(judged(&mut judge, 365, &[]), (TODAY, 0), "it has jumped");
        judged(&mut judge, 0, &[-365]);
        assert_eq!(judged(&mut judge, 0, &[]), (TODAY, 0), "the peer that was behind is gone");
        assert_eq!(AgreedTime::running(TODAY).at(in_days(365)), TODAY, "a jump before the next comparison");
    }

    fn by_clock_ahead(days: i64) -> Dating {
        Dating::Substitute(Clock::new(in_days(days), TODAY))
    }

    fn verdict_of(judge: &mut ClockJudge, own: i64, others: &[i64]) -> ClockVerdict {
        let clock = |days: &i64| (PeerId::random(), Clock::new(in_days(*days), TODAY));
        let clocks = Vec::from_iter(others.iter().map(clock));
        let witnesses = Witnesses { clocks: &clocks, is_only_writer: false, has_waited: true };
        judge.judge(PeerId::random(), (in_days(own), TODAY), witnesses)
    }

    #[test]
    fn of_two_clocks_the_one_that_has_gone_back_dates_no_expiry() {
        for (own, other, expected) in
            [(-365, 0, by_clock_ahead(0)), (0, 365, Dating::OwnClock), (0, -365, Dating::OwnClock)]
        {
            let verdict = verdict_of(&mut off_since_yesterday(), own, &[other]);
            assert_eq!(verdict.dating, expected, "{own} beside {other}");
        }
    }

    #[test]
    fn a_peer_that_nobody_has_confirmed_dates_expiries_by_the_later_clock() {
        let later = Dating::Later(Clock::new(TODAY, TODAY));
        for is_only_writer in [true, false] {
            for (own, other, expected) in [(-365, 0, later), (0, -365, Dating::OwnClock)] {
                let mut judge = ClockJudge::new(None, TODAY);
                let alone = Witnesses { clocks: &[], is_only_writer, has_waited: true };
                judge.judge(PeerId::random(), (in_days(own), TODAY), alone);
                assert_eq!(verdict_of(&mut judge, own, &[other]).dating, expected);
            }
        }
    }

    #[test]
    fn a_later_clock_dates_removals_unless_it_is_outvoted() {
        for (own, others, expected) in [(0, &[10][..], 10), (0, &[0, 10], 0), (10, &[0, 0], 0)] {
            let latest = verdict_of(&mut off_since_yesterday(), own, others).latest;
            assert_eq!(latest.unwrap().time(TODAY), in_days(expected), "{own} beside {others:?}");
        }
    }

    #[test]
    fn a_running_peer_counts_on_when_its_clock_goes_back() {
        let mut judge = off_since_yesterday();
        verdict_of(&mut judge, 0, &[0]);
        assert_eq!(verdict_of(&mut judge, -365, &[]).dating, by_clock_ahead(0));
    }

    /// Restarts a peer with what it has `stored`.
    fn dating_after_restart(stored: &mut AgreedTime, own: i64, others: &[i64]) -> Dating {
        let verdict = verdict_of(&mut ClockJudge::new(Some(*stored), TODAY), own, others);
        if verdict.agreed.outdates(*stored) {
            *stored = verdict.agreed;
        }
        verdict.dating
    }

    #[test]
    fn a_clock_that_has_gone_back_dates_no_expiry_after_any_restart() {
        for (others, expected) in
            [(&[0][..], by_clock_ahead(0)), (&[], Dating::Impossible), (&[-100], Dating::Impossible)]
        {
            let mut stored = AgreedTime::running(in_days(-1));
            for restart in 1..=3 {
                let dating = dating_after_restart(&mut stored, -365, others);
                assert_eq!(dating, expected, "restart {restart} beside {others:?}");
            }
            assert_eq!(dating_after_restart(&mut stored, 0, others), Dating::OwnClock, "it was corrected");
        }
    }

    #[test]
    fn expiries_are_late_only_until_both_clocks_that_were_ahead_are_corrected() {
        let mut stored = AgreedTime::running(in_days(365));
        assert_eq!(dating_after_restart(&mut stored, 0, &[365]), by_clock_ahead(365));
        assert_eq!(stored.at(TODAY), TODAY, "nothing ends by the substitute");
        assert_eq!(dating_after_restart(&mut stored, 0, &[0]), Dating::OwnClock);
        assert_eq!(
            dating_after_restart(&mut stored, 0, &[]),
            Dating::OwnClock,
            "the wrong time is forgotten"
        );
    }

    #[test]
    fn the_only_writer_may_set_its_clock_back() {
        let witnesses = Witnesses { clocks: &[], is_only_writer: true, has_waited: false };
        let verdict = off_since_yesterday().judge(PeerId::random(), (in_days(-9), TODAY), witnesses);
        assert_eq!(verdict.dating, Dating::OwnClock);
        assert_eq!(verdict.agreed.at(in_days(-9)), in_days(-9));
        assert_eq!(verdict.agreed.passed, UnixMillis(0), "no other writer vouches for it");
    }

    #[test]
    fn the_only_writer_believes_its_clock() {
        let witnesses = Witnesses { clocks: &[], is_only_writer: true, has_waited: false };
        let verdict = off_since_yesterday().judge(PeerId::random(), (in_days(9), TODAY), witnesses);
        assert_eq!(verdict.agreed.at(in_days(9)), in_days(9));
    }
}
