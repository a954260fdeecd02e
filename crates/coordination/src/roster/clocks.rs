//! What this peer has concluded from the writers' clocks (reference/behaviour.md#clocks).

use super::Roster;
use cluster_core::{
    PeerId, Pin, UnixMillis,
    clocks::{Clock, ClockVerdict, Dating, Standing},
    go_duration,
    ports::consensus::{Rejection, SubmitError},
};
use cluster_runtime::{now, steady_now};
use std::time::Duration;

/// For so long after its start, a member of Raft waits for another clock before it dates a change.
const FIRST_WITNESS: Duration = Duration::from_secs(20);

impl Roster {
    /// Lists the clocks of the other writers, without those that have been silent for `patience`.
    pub(crate) fn clocks_of_writers(&self, patience: Duration) -> Vec<(PeerId, Clock)> {
        let is_listed = self.listed();
        let mut readings = self.metrics.clock_readings();
        readings.retain(|(peer, reading)| {
            let is_recent =
                steady_now().since(reading.taken) < patience.max(reading.lifetime.unwrap_or_default());
            self.is_writer(peer)
                && is_listed(peer)
                && !self.is_forgotten(peer)
                && (is_recent || self.state(peer).is_reachable())
        });
        readings.into_iter().map(|(peer, reading)| (peer, reading.clock)).collect()
    }

    /// Returns the time by which jobs end things. It stands still while the writers do not confirm this peer's clock.
    pub(crate) fn expiry_time(&self) -> UnixMillis {
        self.clocks.lock().agreed.at(now())
    }

    /// Like [`Roster::expiry_time`], for the age of what any writer may have dated, also one whose clock is behind.
    pub(crate) fn earliest_time(&self) -> UnixMillis {
        let verdict = self.clocks.lock();
        let others = verdict.dissenters.iter().map(|(_, clock)| clock.time(steady_now()));
        others.fold(verdict.agreed.at(now()), UnixMillis::min)
    }

    /// Returns the time with which this peer dates what it does.
    pub(crate) fn dating_time(&self) -> UnixMillis {
        self.substitute_time().unwrap_or_else(now)
    }

    /// Returns the latest time that may be right. A removal that is dated too early could not be undone.
    pub(crate) fn removal_time(&self) -> UnixMillis {
        let latest = self.clocks.lock().latest;
        self.dating_time().max(latest.map(|clock| clock.time(steady_now())).unwrap_or_default())
    }

    /// Returns a better time than that of this peer's clock, if there is one.
    fn substitute_time(&self) -> Option<UnixMillis> {
        let verdict = self.clocks.lock();
        match verdict.dating {
            // One other clock that is later does not show this one to be wrong.
            Dating::OwnClock | Dating::Later(_) => None,
            Dating::Substitute(clock) => Some(clock.time(steady_now())),
            Dating::Impossible => Some(verdict.agreed.passed()),
        }
    }

    /// Returns the date of a change of the pinset; `None` if this peer's clock is to count. With Raft, claims also expire by it,
    /// so without a majority it is that of the earliest clock.
    pub(crate) async fn writers_time(&self) -> Option<UnixMillis> {
        if !self.is_raft {
            return self.substitute_time();
        }
        // Raft can elect a leader before the first ping arrives, and claims expire by the date of a change.
        let lacks_witness = || {
            let standing = self.clocks.lock().standing;
            standing == Standing::Unwitnessed && self.voters() != [self.local]
        };
        while lacks_witness() && self.started.elapsed() < FIRST_WITNESS {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        if lacks_witness() {
            return Some(self.expiry_time());
        }
        self.clocks.lock().reference.map(|clock| clock.time(steady_now()))
    }

    /// Returns whether most writers agree on another time than `peer`. They take over what it would do by the clock.
    pub(crate) fn is_outvoted(&self, peer: &PeerId) -> bool {
        let verdict = self.clocks.lock();
        verdict.standing != Standing::Disputed && verdict.dissenters.iter().any(|(other, _)| other == peer)
    }

    /// Lets the `lifetime` of a new pin begin at the others' time, if this peer's clock is known to be wrong. One that is behind
    /// would otherwise acknowledge a pin that the others remove at once.
    pub(crate) fn correct_expiry(
        &self,
        pin: &mut Pin,
        lifetime: Option<Duration>,
    ) -> Result<(), SubmitError> {
        let dating = self.clocks.lock().dating;
        let time = match dating {
            // A date that the user has given is not refused on the word of one clock.
            Dating::Later(_) if lifetime.is_none() => return Ok(()),
            Dating::Substitute(clock) | Dating::Later(clock) => clock.time(steady_now()),
            Dating::Impossible if pin.options.expire_at.is_some() => return Err(self.cannot_date()),
            Dating::Impossible | Dating::OwnClock => return Ok(()),
        };
        if let Some(lifetime) = lifetime {
            pin.options.expire_at = Some(time.plus(lifetime).seconds());
        }
        if pin.is_expired_at(time) { Err(Rejection::AlreadyExpired.into()) } else { Ok(()) }
    }

    fn cannot_date(&self) -> SubmitError {
        let cause = format!(
            "cannot tell when the pin would expire: the clock of {} has gone back, and it hears no writer with a later \
             one. Set the clock, or start another writer",
            self.name_of(&self.local)
        );
        SubmitError::Busy { cause }
    }

    /// Describes what is wrong with the clocks, for `health content`.
    pub(crate) fn clock_problems(&self) -> Vec<String> {
        let ClockVerdict { standing, reference, dissenters, agreed, .. } = self.clocks.lock().clone();
        let local = self.name_of(&self.local);
        if standing == Standing::Unwitnessed {
            return vec![format!(
                "no other writer confirms the clock of {local}, so its expiries are late by {}. Start another writer, or \
                 remove those that are gone with `cluster-ctl peers rm --forget`",
                rounded(now().since(agreed.at(now())))
            )];
        }
        let steady = steady_now();
        let describe = |(peer, clock): &(PeerId, Clock)| {
            let name = self.name_of(peer);
            match reference.filter(|_| standing != Standing::Disputed) {
                Some(majority) => format!(
                    "the clock of {name} is {} the other writers': set it. Until then, that peer expires nothing",
                    difference(clock.time(steady), majority.time(steady))
                ),
                None => format!(
                    "the clock of {name} is {} that of {local}: set the one that is wrong. Until then, nothing expires",
                    difference(clock.time(steady), now())
                ),
            }
        };
        dissenters.iter().map(describe).collect()
    }
}

fn difference(time: UnixMillis, other: UnixMillis) -> String {
    match time > other {
        true => format!("{} ahead of", rounded(time.since(other))),
        false => format!("{} behind", rounded(other.since(time))),
    }
}

/// Prints whole minutes, so that the delay of a ping does not show.
fn rounded(duration: Duration) -> String {
    go_duration::print_short(Duration::from_mins(duration.as_secs().saturating_add(30) / 60))
}
