//! The core logic of a cluster peer: pin types, the pinset and its single writer, and the monitor, tracker and
//! planner state machines. Also defines the *ports*, the traits through which the crates call each other.
//!
//! Nothing here performs I/O: there is no clock, thread, socket or file. Callers pass time and random numbers as
//! arguments. The state machines read the store through a port, and return what the caller must do.

pub mod access;
pub mod backoff;
pub mod backup;
pub mod byte_size;
pub mod claims;
pub mod clocks;
pub mod closest;
pub mod cluster_settings;
pub mod direct_host;
pub mod disk;
pub mod error_chain;
pub mod error_kind;
pub mod follower_share;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
pub mod garbage;
pub mod gathering;
pub mod go_duration;
mod go_version;
pub mod inventory;
pub mod invitation;
pub mod keyring;
pub mod metric;
pub mod monitor;
pub mod named;
pub mod naming;
pub mod pasted;
pub mod peer_state;
pub mod pin;
pub mod pinset;
pub mod placement;
pub mod planner;
pub mod policy;
pub mod ports;
pub mod rate_limit;
pub mod release;
pub mod secret;
pub mod shards;
pub mod shown_blocks;
pub mod status;
pub mod tables;
pub mod takedown;
pub mod tenant;
pub mod text;
pub mod time;
pub mod touch;
pub mod tracker;
pub mod trust;

pub use backoff::Backoff;
pub use cid::Cid;
pub use direct_host::is_reached_directly;
pub use error_chain::ErrorChain;
pub use error_kind::ErrorKind;
pub use libp2p_identity::{Keypair, PeerId};
pub use metric::Metric;
pub use multiaddr::Multiaddr;
pub use named::Named;
pub use pin::{
    Metadata, NotACid, Pin, PinDecodeError, PinDepth, PinKey, PinKind, PinKindFilter, PinMode, PinOptions,
    ReplicationFactors, ReplicationPolicy, parse_cid, with_cid_text,
};
pub use secret::ClusterSecret;
pub use status::{StatusFilter, TrackerStatus};
pub use time::{UnixMillis, UnixSeconds};
