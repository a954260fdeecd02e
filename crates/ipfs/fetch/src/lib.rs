//! Gets the blocks of a pin from other peers and from gateways (reference/embedded-node.md#how-peers-exchange-content).
//!
//! Kubo daemons exchange content among themselves. An embedded node cannot, so a peer does it for the node, and also for
//! its Kubo if the content is on a node. `fetching_connector` decides when, `missing` finds out which blocks are missing, and
//! `sources` asks for them. From a gateway, `download` gets many at once.
//! `car_pieces` looks after the pins whose blocks a user sends in CAR files.

mod car_pieces;
mod checking;
mod copying;
mod download;
mod fetching_connector;
mod missing;
mod salvaging;
mod small_pins;
mod sources;

pub use checking::{check_next, read_intact, walk_of};
pub use copying::copy_content;
pub use fetching_connector::{FetchingConnector, Strangers};
pub use missing::Unavailable;
pub use salvaging::salvage;
pub use sources::{ContentHost, ContentHosts, ContentPeers, Sources};
