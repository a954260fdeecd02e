//! Lenient parsing of copy-pasted peer IDs.

use cluster_core::{Cid, PeerId, pasted::bare};

/// Multicodec of a libp2p key in a CID.
const LIBP2P_KEY: u64 = 0x72;

/// Parses a peer ID in base58 or CID form, ignoring surrounding quotes and commas.
pub fn peer_id(text: &str) -> Option<PeerId> {
    let text = bare(text);
    let of_cid = |cid: Cid| (cid.codec() == LIBP2P_KEY).then(|| PeerId::from_multihash(*cid.hash()).ok());
    text.parse().ok().or_else(|| Cid::try_from(text).ok().and_then(of_cid).flatten())
}
