//! The tracker: it makes this peer's IPFS daemon hold the pins that are allocated to this peer. It decides which
//! requests to make, when, and how many at once.
//!
//! Each pin's state is a row in the `tracker` tree ([`TrackerRow`](crate::pinset::TrackerRow)), which only the pinset
//! writer modifies. A pin goes through this cycle:
//!
//! 1. The writer commits a row in a queued state and sends a *signal*. The tracker puts the pin's key into the *lane*
//!    of that state, which is a queue.
//! 2. When a request may start, the tracker takes a key out of a lane, reads its row again, and starts a [`Job`]: to
//!    pin, to unpin, or to check whether the pin is still there. The worker in `cluster-coordination` calls the IPFS daemon.
//! 3. The job ends. The tracker turns its result into a *transition* ([`TrackerInput`](crate::pinset::TrackerInput))
//!    and hands it to the writer. Until the writer's next signal for the pin, the pin is *settling*: no other job
//!    starts for it.
//! 4. The writer changes the row, if it still has the *revision* that the job was started for. If the pin changed
//!    meanwhile, its row has a new revision, and the result is dropped.
//!
//! After a failure the new row says when to try again; the tracker looks for such rows every second.
//!
//! A copy that is no longer allocated here, or whose pin was replaced, is *kept*. Only the release rule (`releases`) queues
//! it to be unpinned.
//!
//! In memory, the tracker keeps only the running jobs and the next keys of each lane. After a restart, or when signals
//! were lost, it finds everything that it needs in the rows.

mod catching_up;
mod config;
mod confirmations;
mod engine;
mod fetch_meter;
mod in_flight;
mod job;
mod lanes;
mod listing;
mod messages;
mod releases;
mod retries;
mod shares;

pub use config::TrackerConfig;
pub use confirmations::{Confirmations, confirmable};
pub use engine::Tracker;
pub use fetch_meter::FetchMeter;
pub use in_flight::{InFlight, InFlightPin};
pub use job::{Action, Job, JobResult};
pub use messages::{TrackerCommand, TrackerEvent};
pub use releases::Questions;
