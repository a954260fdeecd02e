//! What ties the node to the public IPFS network, without the node using a network.

use cid::Cid;
use cluster_core::{PeerId, ports::ipfs_connector::IpfsId};

/// The host through which strangers reach the node.
pub trait PublicHost: Send + Sync + 'static {
    /// Returns the ID and the addresses that the node reports as its own.
    fn id(&self) -> IpfsId;

    /// Returns the strangers that are connected.
    fn peers(&self) -> Vec<PeerId>;

    /// These blocks can be read now. May block.
    fn on_stored(&self, cids: &[Cid]);

    /// A pin is complete. May block.
    fn on_pinned(&self, root: &Cid);
}
