//! The one state of each peer, judged from its pings, its connections and the calls to it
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

/// What connections and calls show of a peer.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Connectivity {
    /// The best connection, unless it has fallen silent.
    pub link: Option<Link>,
    /// For how long an answer to a call or a dial has been overdue.
    pub unresponsive_for: Option<Duration>,
}

impl Connectivity {
    /// A connection along `path` that answers.
    pub fn working(path: Path) -> Self {
        Self { link: Some(Link { path, round_trip: None }), unresponsive_for: None }
    }
}

/// The last ping of a peer.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Ping {
    /// None has come, but this peer has only just started.
    Awaited,
    /// None has come.
    #[default]
    Missing,
    /// It is valid.
    Valid {
        /// The time since it arrived.
        age: Duration,
    },
    /// It has expired.
    Expired,
}

/// What the last ping says of a peer's IPFS daemon.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum IpfsHealth {
    /// It answers, or the peer does not say.
    #[default]
    Up,
    /// It has not answered for some seconds.
    Stalled,
    /// It is down.
    Down,
}

/// Whether a peer can be called, the best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reachability {
    /// It answers on a direct connection.
    Direct,
    /// It answers through a relay.
    Relayed,
    /// No call has failed, or its first ping may be yet to come.
    Unknown,
    /// It seems to run, but calls fail, or only a limited relay leads to it.
    Unreachable,
    /// It sends no ping, and does not answer.
    Silent,
}

impl Reachability {
    /// All values.
    pub const ALL: [Self; 5] = [Self::Direct, Self::Relayed, Self::Unknown, Self::Unreachable, Self::Silent];

    /// Returns whether calls and content are known to get through.
    pub fn is_reachable(self) -> bool {
        self <= Self::Relayed
    }

    /// Returns whether they are known not to get through.
    pub fn is_cut(self) -> bool {
        self >= Self::Unreachable
    }

    /// Returns the name in JSON and in metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Direct => "direct",
            Self::Relayed => "relayed",
            Self::Unknown => "unknown",
            Self::Unreachable => "unreachable",
            Self::Silent => "silent",
        }
    }

    /// Reads a name. One of a later release counts as unknown.
    pub fn from_name(name: &str) -> Self {
        Self::ALL.into_iter().find(|state| state.name() == name).unwrap_or(Self::Unknown)
    }
}

/// What this peer has observed of another. Every decision on whether a peer is alive is a method of this type.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PeerState {
    /// Its connections, and the calls to it.
    pub connectivity: Connectivity,
    /// Its last ping.
    pub ping: Ping,
    /// Its IPFS daemon.
    pub ipfs: IpfsHealth,
}

impl PeerState {
    /// Judges whether the peer can be called.
    pub fn reachability(&self) -> Reachability {
        match (self.link().map(|link| link.path), self.ping) {
            (Some(Path::Direct), _) => Reachability::Direct,
            (Some(Path::Relayed(_)), _) => Reachability::Relayed,
            (Some(Path::Limited(_)), _) => Reachability::Unreachable,
            (None, Ping::Valid { .. }) if self.is_unresponsive() => Reachability::Unreachable,
            (None, Ping::Valid { .. } | Ping::Awaited) => Reachability::Unknown,
            (None, Ping::Missing | Ping::Expired) => Reachability::Silent,
        }
    }

    /// Returns the connection on which it answers.
    pub fn link(&self) -> Option<Link> {
        self.connectivity.link.filter(|_| !self.is_unresponsive())
    }

    /// Returns whether calls and content are known to get through.
    pub fn is_reachable(&self) -> bool {
        self.reachability().is_reachable()
    }

    /// Returns whether an answer is overdue, as when the peer is frozen.
    pub fn is_unresponsive(&self) -> bool {
        self.connectivity.unresponsive_for.is_some()
    }

    /// Returns whether its last ping is valid.
    pub fn is_heard(&self) -> bool {
        matches!(self.ping, Ping::Valid { .. })
    }

    /// Returns whether there is any sign of life. That is also so of a peer that is still joining, and of a visitor.
    pub fn is_present(&self) -> bool {
        self.is_heard() || self.link().is_some()
    }

    /// Returns whether it is present, and has said in a ping what kind of peer it is. Late pings do not make it silent.
    pub fn is_running(&self) -> bool {
        self.is_present() && matches!(self.ping, Ping::Valid { .. } | Ping::Expired)
    }

    /// Returns whether it and its IPFS daemon run. Otherwise its copies are replaced after the grace period.
    pub fn is_up(&self) -> bool {
        self.is_running() && self.ipfs != IpfsHealth::Down
    }

    /// Returns whether it or its IPFS daemon does not respond. That steers uploads away, but moves no copy.
    pub fn is_stalled(&self) -> bool {
        self.is_unresponsive() || self.ipfs != IpfsHealth::Up
    }

    /// Returns whether a ping has arrived since calls began to fail. A peer that has just died is unreachable too, until its
    /// last ping expires.
    pub fn is_partitioned(&self) -> bool {
        matches!((self.ping, self.connectivity.unresponsive_for), (Ping::Valid { age }, Some(overdue)) if age < overdue)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Reachability::{Direct, Relayed, Silent, Unknown, Unreachable};

    #[test]
    fn only_a_peer_without_pings_and_answers_is_silent() {
        let relay = PeerId::random();
        let seconds = Duration::from_secs;
        let [direct, relayed, limited] =
            [Path::Direct, Path::Relayed(relay), Path::Limited(relay)].map(Connectivity::working);
        let none = Connectivity::default();
        let failing = Connectivity { unresponsive_for: Some(seconds(5)), ..direct };
        let [fresh, old] = [1, 9].map(|age| Ping::Valid { age: seconds(age) });
        for (connectivity, ping, reachability, is_running, is_partitioned) in [
            (direct, Ping::Missing, Direct, false, false),
            (direct, Ping::Expired, Direct, true, false),
            (relayed, fresh, Relayed, true, false),
            (limited, fresh, Unreachable, true, false),
            (none, fresh, Unknown, true, false),
            (none, Ping::Missing, Silent, false, false),
            (failing, Ping::Awaited, Unknown, false, false),
            (failing, fresh, Unreachable, true, true),
            (failing, old, Unreachable, true, false),
            (failing, Ping::Expired, Silent, false, false),
        ] {
            let state = PeerState { connectivity, ping, ipfs: IpfsHealth::Up };
            let judged = (state.reachability(), state.is_running(), state.is_partitioned());
            assert_eq!(judged, (reachability, is_running, is_partitioned), "{state:?}");
            assert_eq!(Reachability::from_name(reachability.name()), reachability);
        }
    }
}
