//! The bitswap protocol versions and the message features that each supports.

use libp2p::StreamProtocol;

/// The Bitswap protocol IDs, in order of preference (internals/wire-protocol.md#protocols).
pub const IDS: [&str; 4] =
    ["/ipfs/bitswap/1.2.0", "/ipfs/bitswap/1.1.0", "/ipfs/bitswap/1.0.0", "/ipfs/bitswap"];

/// The supported Bitswap protocols, in order of preference.
pub static PROTOCOLS: [StreamProtocol; 4] = [
    StreamProtocol::new(IDS[0]),
    StreamProtocol::new(IDS[1]),
    StreamProtocol::new(IDS[2]),
    StreamProtocol::new(IDS[3]),
];

/// A Bitswap protocol version. It affects only encoding; the decoder accepts the fields of all versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    /// Bitswap 1.0: blocks are sent without a CID prefix, and WANT_HAVE is not supported.
    Oldest,
    /// Bitswap 1.1: blocks carry a CID prefix (version, codec and hash type), but WANT_HAVE is not supported.
    Old,
    /// Bitswap 1.2: blocks carry a CID prefix, and WANT_HAVE is supported.
    Current,
}

impl Dialect {
    /// Returns the dialect of a negotiated protocol.
    pub(super) fn of(protocol: &StreamProtocol) -> Self {
        match PROTOCOLS.iter().position(|known| known == protocol) {
            Some(0) => Self::Current,
            Some(1) => Self::Old,
            _ => Self::Oldest,
        }
    }
}
