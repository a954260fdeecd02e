//! Power cuts: records what a program does to a folder, rebuilds the folder as a power cut could have left it, and
//! checks that everything the program had acknowledged is still there.
//!
//! The program runs under `strace`, which logs every system call that changes the folder, with its data, and every byte
//! sent to clients, in a single ordered trace ([`Recorder`] → [`Recording`]). A [`Cut`] is a position in the trace, and
//! [`Disk`] rebuilds the folder as a power cut at that position could have left it. The program is then restarted on
//! the rebuilt folder, and [`judge`] compares its state with the [`Operation`]s that it had acknowledged before the
//! cut. [`Campaign`] does all this for any [`Workload`].
//!
//! # What survives
//! * Content and length of a file: what was written before an `fsync` or `fdatasync` *began* survives once that call
//!   has *returned*.
//! * Directory entries survive according to the [`NameModel`]: only after an `fsync` of their folder, or as on ext4.
//! * Everything else may survive or not, as the chosen [`Loss`] says. No order is assumed: a later write may survive
//!   and an earlier one not. A sector of 512 bytes is either complete or missing.
//!
//! If the program does something that cannot be recorded (writable shared mappings, `io_uring`, `RENAME_EXCHANGE`, …),
//! the check fails with an error. Before a recording is used, replaying it must reproduce the real folder byte for
//! byte.

mod arguments;
mod base;
mod builder;
mod campaign;
mod choice;
mod cut;
mod decode;
mod descriptors;
mod disk;
mod error;
mod event;
mod folder_diff;
mod judge;
mod namespace;
mod operation;
mod recorder;
mod recording;
mod selection;
mod stream_io;
mod sync_proof;
mod system_call;
#[cfg(test)]
mod tests;
mod trace_reader;
mod units;
mod verify;
mod workload;

pub use campaign::{Campaign, CampaignOptions, Summary};
pub use choice::choose_cuts;
pub use cut::{Cut, Loss, NameModel};
pub use disk::Disk;
pub use error::PowercutError;
pub use event::{Change, Event, EventKind, Inode, Position};
pub use judge::{State, Violation, judge};
pub use operation::{Answer, Effect, Operation};
pub use recorder::{Recorder, Running, is_permitted};
pub use recording::Recording;
pub use stream_io::{Direction, StreamIo};
pub use sync_proof::{SyncProof, prove_syncs};
pub use workload::Workload;
