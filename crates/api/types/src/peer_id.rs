//! Parsing of peer IDs that users typed.

use cluster_core::{Cid, PeerId};

/// The `libp2p-key` multicodec, used for peer IDs in CID form.
const LIBP2P_KEY: u64 = 0x72;

/// The text is not a peer ID.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("\"{text}\" is not a peer ID; a peer ID looks like \"12D3KooW…\" or \"Qm…\"")]
pub struct NotAPeerId {
    text: String,
}

/// Parses a peer ID in either of its forms: a multihash in base58, or a CID with the codec `libp2p-key`.
///
/// # Errors
/// When the text has neither form.
pub fn parse_peer_id(text: &str) -> Result<PeerId, NotAPeerId> {
    text.parse()
        .ok()
        .or_else(|| {
            let cid: Cid = text.parse().ok().filter(|cid: &Cid| cid.codec() == LIBP2P_KEY)?;
            PeerId::from_multihash(*cid.hash()).ok()
        })
        .ok_or_else(|| NotAPeerId { text: text.to_owned() })
}
