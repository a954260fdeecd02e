//! A peer ID wrapped for use as openraft's node ID.

use cluster_core::PeerId;
use multihash::Multihash;

/// A peer ID, ordered by its bytes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct NodeId(PeerId);

impl NodeId {
    /// Returns the wrapped peer ID.
    pub fn peer(&self) -> PeerId {
        self.0
    }
}

impl From<PeerId> for NodeId {
    fn from(peer: PeerId) -> Self {
        Self(peer)
    }
}

/// A placeholder ID, which openraft requires. It cannot collide with a real peer ID, because it is not derived from a
/// key.
impl Default for NodeId {
    fn default() -> Self {
        let nothing = Multihash::wrap(0, &[]).map(PeerId::from_multihash);
        Self(nothing.ok().and_then(Result::ok).unwrap_or_else(PeerId::random))
    }
}

impl std::fmt::Debug for NodeId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

impl std::fmt::Display for NodeId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

/// Required by openraft's test suite, which uses integers as node IDs.
#[cfg(test)]
impl From<u64> for NodeId {
    fn from(number: u64) -> Self {
        let bytes = number.to_be_bytes();
        Self(PeerId::from_multihash(Multihash::wrap(0, &bytes).unwrap()).unwrap())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_are_ordered_as_their_bytes() {
        let mut nodes: Vec<NodeId> = (0..20).map(|_| NodeId::from(PeerId::random())).collect();
        nodes.sort();
        assert!(nodes.is_sorted_by_key(|node| node.peer().to_bytes()));
        assert_eq!(NodeId::default(), NodeId::default());
        assert!(NodeId::from(1) < NodeId::from(256));
    }
}
