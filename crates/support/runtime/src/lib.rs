//! Runtime support for the synchronous state machines in `core`: the pinset's writer thread, background tasks and
//! clocks.

mod bandwidth;
mod batches;
mod chance;
mod clock;
mod edited_file;
mod feed;
mod job_figures;
mod new_file;
mod old_copy;
mod owner;
mod peer_names;
mod pinset;
mod printing;
mod replaced_output;
#[cfg(unix)]
mod sealed_queue;
#[cfg(feature = "simulation")]
pub mod simulation;
mod sorter;
mod spawn;
mod spawned;
mod standby;
#[cfg(unix)]
mod stop_signal;
mod tasks;
mod tls;
pub mod toml_text;
mod traces;
mod tracker_port;
mod worker_thread;

pub use bandwidth::{BandwidthCap, RecentBytes};
pub use batches::Batches;
pub use chance::{is_simulated, random};
pub use clock::{now, since_1970, steady_now, until};
pub use edited_file::EditedFile;
pub use feed::{Feed, FeedSender, News, feed};
pub use job_figures::JobFigures;
pub use new_file::{
    NewFile, PRIVATE, READABLE, keep_folder_private, make_private_folder, replace_file, sync_parent,
    temporary,
};
pub use old_copy::{PEER_FILES, keep_copy, keep_copy_if_changed, prune_copies, replace_keeping_copy};
pub use owner::write_as_owner_of;
pub use peer_names::{note_peer_name, peer_name};
pub use pinset::{Effects, Group, GroupFailed, Pinset, start_pinset};
pub use printing::print;
pub use replaced_output::{OldFile, has_content, make_way_for_output};
#[cfg(unix)]
pub use sealed_queue::SealedQueue;
pub use sorter::{KeyedRow, SortKey, SortedRows, Sorter};
pub use spawn::{block_on, blocking, blocking_with_waits, spawn, with_blocking_threads};
pub use spawned::{Spawned, TaskGone};
pub use standby::start_standby_thread;
#[cfg(unix)]
pub use stop_signal::StopSignal;
pub use tasks::{OnEnd, Tasks, delay_after, round};
pub use tls::{choose_tls_cryptography, tls_cryptography};
pub use traces::{begin_traces, collects_traces};
pub use tracker_port::TrackerPort;
pub use worker_thread::WorkerThread;

/// What this program calls itself towards other hosts. Many web servers refuse a request without a name.
pub const USER_AGENT: &str = concat!("cluster-service/", env!("CARGO_PKG_VERSION"));
