//! Parses peer multiaddresses entered by users.

use crate::PeerText;
use cluster_core::{Multiaddr, PeerId};
use multiaddr::Protocol;
use std::str::FromStr;

/// A multiaddress that may end in `/p2p/<peer ID>`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerAddress {
    place: Multiaddr,
    peer: Option<PeerId>,
}

/// An error from parsing a peer address or checking it against the expected peer ID.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub enum PeerAddressError {
    /// The text is not a multiaddress.
    #[error("\"{text}\" is not a multiaddress such as /ip4/192.0.2.1/tcp/9096 ({cause})")]
    NotAnAddress {
        /// The text as the user wrote it.
        text: String,
        /// Why the text cannot be parsed.
        cause: String,
    },
    /// The address ends in a different peer ID than expected.
    #[error("\"{address}\" is an address of peer {found}, not of {wanted}")]
    OtherPeer {
        /// The address without the peer ID.
        address: Multiaddr,
        /// The peer ID in the address.
        found: PeerText,
        /// The expected peer ID.
        wanted: PeerText,
    },
    /// The text has only a peer ID, and no address before it.
    #[error("\"/p2p/{peer}\" has no address: put one such as /ip4/192.0.2.1/tcp/9096 in front of /p2p")]
    NoPlace {
        /// The peer ID in the text.
        peer: PeerText,
    },
}

impl FromStr for PeerAddress {
    type Err = PeerAddressError;

    fn from_str(text: &str) -> Result<Self, PeerAddressError> {
        let fail = |cause: String| PeerAddressError::NotAnAddress { text: text.to_owned(), cause };
        let mut place: Multiaddr = text.parse().map_err(|e: multiaddr::Error| fail(e.to_string()))?;
        let peer = match place.iter().last() {
            None => return Err(fail("it is empty".to_owned())),
            Some(Protocol::P2p(peer)) => {
                place.pop();
                Some(peer)
            }
            Some(_) => None,
        };
        Ok(Self { place, peer })
    }
}

impl PeerAddress {
    /// Returns the peer ID at the end of the address.
    pub fn peer(&self) -> Option<PeerId> {
        self.peer
    }

    /// Returns whether the multiaddress has a transport part, rather than being just `/p2p/<peer ID>`.
    pub fn has_place(&self) -> bool {
        !self.place.is_empty()
    }

    /// Returns the address with `/p2p/<wanted>` at its end.
    ///
    /// # Errors
    /// When it has the ID of another peer, or nothing but a peer ID.
    pub fn of(self, wanted: PeerId) -> Result<Multiaddr, PeerAddressError> {
        match self.peer {
            Some(found) if found != wanted => Err(PeerAddressError::OtherPeer {
                address: self.place,
                found: PeerText::from(&found),
                wanted: PeerText::from(&wanted),
            }),
            _ if self.place.is_empty() => Err(PeerAddressError::NoPlace { peer: PeerText::from(&wanted) }),
            _ => Ok(self.place.with(Protocol::P2p(wanted))),
        }
    }
}
