//! Whether another peer can be called, judged from its pings, its connections and the calls to it
//! (reference/network.md#states-of-a-peer).

use crate::PeerId;
use std::time::Duration;

/// The way that a connection takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Path {
    /// Without a relay.
    Direct,
    /// Through this relay.
    Relayed(PeerId),
    /// Through this relay, which closes the circuit after a few bytes or minutes.
    Limited(PeerId),
}

impl Path {
    /// Returns the relay, if there is one.
    pub fn relay(self) -> Option<PeerId> {
        match self {
            Self::Direct => None,
            Self::Relayed(relay) | Self::Limited(relay) => Some(relay),
        }
    }

    /// Returns whether the path is unfit for content and for Raft's log.
    pub fn is_limited(self) -> bool {
        matches!(self, Self::Limited(_))
    }
}

/// A connection that works.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Link {
    /// Its path.
    pub path: Path,
    /// Its round-trip time, once that is measured.
    pub round_trip: Option<Duration>,
}

/// What this peer has observed of another.
#[derive(Debug, Clone, Copy, Default)]
pub struct Evidence {
    /// The path of the best connection that works.
    pub path: Option<Path>,
    /// Whether its last ping is still valid.
    pub is_heard: bool,
    /// Whether calls or dials to it have had no answer for some seconds.
    pub is_unresponsive: bool,
    /// Whether this peer has started so recently that a ping may be yet to come.
    pub is_starting: bool,
}

/// The state of another peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PeerState {
    /// It answers on a direct connection.
    Direct,
    /// It answers through a relay.
    Relayed,
    /// It seems to run, but calls fail, or only a limited relay leads to it.
    Unreachable,
    /// It may run, and no call has failed.
    Unknown,
    /// It sends no ping, and does not answer.
    Silent,
}

impl PeerState {
    /// Judges a peer.
    pub fn of(Evidence { path, is_heard, is_unresponsive, is_starting }: Evidence) -> Self {
        match path {
            _ if is_unresponsive && is_heard => Self::Unreachable,
            _ if is_unresponsive => Self::Silent,
            Some(Path::Direct) => Self::Direct,
            Some(Path::Relayed(_)) => Self::Relayed,
            Some(Path::Limited(_)) => Self::Unreachable,
            None if is_heard || is_starting => Self::Unknown,
            None => Self::Silent,
        }
    }

    /// Returns whether calls and content are known to get through.
    pub fn is_reachable(self) -> bool {
        matches!(self, Self::Direct | Self::Relayed)
    }

    /// Returns the name in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Direct => "direct",
            Self::Relayed => "relayed",
            Self::Unreachable => "unreachable",
            Self::Unknown => "unknown",
            Self::Silent => "silent",
        }
    }

    /// Reads a name. One of a later release counts as unknown.
    pub fn from_name(name: &str) -> Self {
        let known = [Self::Direct, Self::Relayed, Self::Unreachable, Self::Silent];
        known.into_iter().find(|state| state.name() == name).unwrap_or(Self::Unknown)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_heard_peer_is_never_silent_and_an_unresponsive_one_never_reachable() {
        let relay = PeerId::random();
        for path in [None, Some(Path::Direct), Some(Path::Relayed(relay)), Some(Path::Limited(relay))] {
            for bits in 0..8 {
                let [is_heard, is_unresponsive, is_starting] = [1, 2, 4].map(|bit| bits & bit != 0);
                let state = PeerState::of(Evidence { path, is_heard, is_unresponsive, is_starting });
                assert!(!is_heard || state != PeerState::Silent);
                assert_eq!(
                    state.is_reachable(),
                    !is_unresponsive && path.is_some_and(|path| !path.is_limited())
                );
                assert_eq!(PeerState::from_name(state.name()), state);
            }
        }
    }
}
