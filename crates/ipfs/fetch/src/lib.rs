//! Reads content from this peer, other peers and gateways (reference/data-path.md).
//!
//! A peer has one [`ContentReader`], and whoever reads a DAG opens a [`ReadSession`] on it. [`LocalSource`] answers the
//! sessions of other peers.
//!
//! Kubo daemons exchange content among themselves. An embedded node cannot, so a peer does it for the node, and also for
//! its Kubo if the content is on a node. `fetching_connector` decides when, and `missing` reads the blocks that are not
//! stored. From a gateway, `download` gets many at once. `car_pieces` looks after the pins whose blocks come in CAR files.

mod car_pieces;
mod checking;
mod copying;
mod download;
mod fetching_connector;
mod local_source;
mod missing;
mod peers;
mod read;
mod salvaging;
mod scope;
mod small_pins;
mod volunteer_source;

pub use checking::{check_next, read_intact, walk_of};
pub use cluster_core::ports::content::{ContentSource, DagScope, Selector, SourceError};
pub use copying::copy_content;
pub use fetching_connector::{FetchingConnector, Strangers};
pub use local_source::LocalSource;
pub use missing::Unavailable;
pub use peers::{ContentHost, ContentHosts, ContentPeers, Outage, PeerDirectory};
pub use read::{
    ContentReader, Outgoing, OutsideSources, ReadAhead, ReadFailure, ReadSession, ReaderConfig,
    SourceFigures, StoreEpoch, UploadInTransit,
};
pub use salvaging::salvage;
pub use volunteer_source::VolunteerSource;
