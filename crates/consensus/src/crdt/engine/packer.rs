//! When to pack pending operations into a delta.

use super::{Batching, EngineConfig};
use crate::crdt::{CrdtInput, Packing};
use cluster_core::{
    UnixMillis,
    pinset::counters::{Counter, Counters},
    ports::datastore::{Snapshot, StoreError},
};
use std::time::Duration;

/// Decides when to pack: by the number of pending operations, their age and the rate that slow peers allow.
#[derive(Debug)]
pub(super) struct Packer {
    batching: Option<Batching>,
    stall_timeout: Duration,
    /// Number of pending operations.
    waiting: u64,
    /// Whether the pending operations wait until this peer has fetched the DAG for the first time.
    held: bool,
    /// When the oldest pending operation started waiting; `None` if nothing is pending.
    first: Option<UnixMillis>,
    /// Whether a `Pack` or `WalkStalled` input was sent to the pinset's writer and is not committed yet.
    in_flight: bool,
    /// Whether some operations did not fit into the last delta and must be packed without further delay.
    overdue: bool,
    /// Until this time, slow peers are busy with the last delta, so no new one is written.
    capped_until: Option<UnixMillis>,
    /// An input for the writer that the next [`Packer::turn`] returns first.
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

    /// Handles a committed batch. `packed` says whether the batch held a delta of this peer, and `waiting` how many
    /// operations are still pending. `least` is the time that slow peers need before the next delta; `None` when no
    /// slow peer is connected.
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

    /// Returns the inputs for the writer that are due now.
    pub(super) fn turn(&mut self, last_progress: UnixMillis, now: UnixMillis) -> Vec<CrdtInput> {
        let mut inputs: Vec<CrdtInput> = self.next_input.take().into_iter().collect();
        if self.deadline(last_progress).is_none_or(|at| at > now) {
            return inputs;
        }
        if self.first.is_some() {
            self.in_flight = true;
            inputs.push(if self.held { CrdtInput::WalkStalled } else { CrdtInput::Pack });
        } else {
            // The slow peers have had enough time for the last delta, and nothing is pending. So the next operation may
            // be packed at once.
            inputs.push(CrdtInput::SetPacking(Packing::Immediate));
        }
        self.capped_until = None;
        inputs
    }
}
