//! When to pack pending operations into a delta.

use super::{Batching, EngineConfig};
use crate::crdt::{CrdtInput, Packing};
use cluster_core::{
    UnixMillis,
    pinset::counters::{Counter, Counters},
    ports::datastore::{Snapshot, StoreError},
};
use std::time::Duration;

/// Decides when to pack pending operations into a delta, based on their number, their age and the rate limit for slow
/// (Go) peers.
#[derive(Debug)]
pub(super) struct Packer {
    batching: Option<Batching>,
    stall_timeout: Duration,
    /// Number of pending operations.
    waiting: u64,
    /// Whether packing is on hold until the initial fetch of the DAG finishes.
    held: bool,
    /// When the oldest pending operation started waiting; `None` if nothing is pending.
    first: Option<UnixMillis>,
    /// Whether a `Pack` or `WalkStalled` input was sent to the pinset's writer and is not committed yet.
    in_flight: bool,
    /// Whether some operations did not fit into the last delta and must be packed without further delay.
    overdue: bool,
    /// The earliest time for the next delta, so that slow (Go) peers have time to merge the previous delta.
    capped_until: Option<UnixMillis>,
    /// A command for the pinset writer, queued until the next call to [`Packer::turn`].
    next_input: Option<CrdtInput>,
}

impl Packer {
    pub(super) fn new(config: &EngineConfig) -> Self {
        Self {
            batching: config.batching,
            stall_timeout: config.stall_timeout,
            waiting: 0,
            held: false,
            first: None,
            in_flight: false,
            overdue: false,
            capped_until: None,
            next_input: None,
        }
    }

    /// Reads the number of pending operations after a restart or a failed commit.
    pub(super) fn on_start(&mut self, now: UnixMillis, view: &dyn Snapshot) -> Result<(), StoreError> {
        self.in_flight = false;
        self.waiting = Counters::read(view, Counter::Pending)?;
        self.first = (self.waiting > 0).then_some(self.first.unwrap_or(now));
        Ok(())
    }

    /// Updates the packing schedule after a batch is committed. `packed` is true if this peer wrote a delta in the
    /// batch. `waiting` is the number of operations still pending. `least` is the minimum delay before the next delta,
    /// or `None` if no slow (Go) peer is connected.
    pub(super) fn on_committed(
        &mut self,
        packed: bool,
        (waiting, held): (u64, bool),
        least: Option<Duration>,
        now: UnixMillis,
    ) {
        self.overdue = packed && self.in_flight && waiting > 0;
        self.in_flight = false;
        self.waiting = waiting;
        self.held = held;
        if waiting == 0 {
            self.first = None;
        } else if packed || self.first.is_none() {
            self.first = Some(now);
        }
        if packed && let Some(interval) = least {
            if self.capped_until.is_none() && self.batching.is_none() {
                self.next_input = Some(CrdtInput::SetPacking(Packing::Deferred));
            }
            self.capped_until = Some(now.plus(interval));
        }
    }

    /// Returns the time at which [`Packer::turn`] must next be called.
    pub(super) fn deadline(&self, last_progress: UnixMillis) -> Option<UnixMillis> {
        if self.in_flight {
            return None;
        }
        let cap = self.capped_until;
        let work = match (self.first, self.batching) {
            (None, _) => return cap.filter(|_| self.batching.is_none()),
            (Some(_), _) if self.held => last_progress.plus(self.stall_timeout),
            (Some(_), Some(_)) if self.overdue => UnixMillis(0),
            (Some(_), Some(batching)) if self.waiting >= batching.max_size => UnixMillis(0),
            (Some(first), Some(batching)) => first.plus(batching.max_age),
            (Some(_), None) => UnixMillis(0),
        };
        Some(cap.map_or(work, |cap| work.max(cap)))
    }

    /// Returns the commands that should be sent to the pinset writer now.
    pub(super) fn turn(&mut self, last_progress: UnixMillis, now: UnixMillis) -> Vec<CrdtInput> {
        let mut inputs: Vec<CrdtInput> = self.next_input.take().into_iter().collect();
        if self.deadline(last_progress).is_none_or(|at| at > now) {
            return inputs;
        }
        if self.first.is_some() {
            self.in_flight = true;
            inputs.push(if self.held { CrdtInput::WalkStalled } else { CrdtInput::Pack });
        } else {
            // The rate-limit delay has passed and no operations are pending, so switch back to immediate packing.
            inputs.push(CrdtInput::SetPacking(Packing::Immediate));
        }
        self.capped_until = None;
        inputs
    }
}
