//! Per-component log levels.

use std::collections::BTreeMap;
use tracing_subscriber::filter::{LevelFilter, Targets};

/// The components (`tracing` targets) affected by a bare level, as in `--loglevel debug`.
const COMPONENTS: [&str; 32] = [
    "cluster",
    "restapi",
    "restapilog",
    "pinsvcapi",
    "pinsvcapilog",
    "ipfsproxy",
    "ipfsproxylog",
    "gateway",
    "ipfshttp",
    "node",
    "monitor",
    "dsstate",
    "raft",
    "crdt",
    "pintracker",
    "planner",
    "diskinfo",
    "tags",
    "apitypes",
    "config",
    "shardingdags",
    "singledags",
    "adder",
    "optracker",
    "pstoremgr",
    "allocator",
    "service",
    "swarm",
    "bitswap",
    "public",
    "https",
    "informers",
];

/// Default levels of the components that a bare level does not affect. They must be named explicitly, as in
/// `swarm2:debug`.
const EXTRAS: [(&str, LevelFilter); 10] = [
    // openraft is noisy: it logs every failed heartbeat. Our own Raft messages use the `raft` component instead.
    ("openraft", LevelFilter::ERROR),
    // gossipsub logs every message that it drops for a slow peer. Suppress those lines; we count the drops instead.
    ("libp2p_gossipsub", LevelFilter::ERROR),
    // Kademlia warns whenever this peer has no connected peers.
    ("libp2p_kad", LevelFilter::ERROR),
    ("p2p-gorpc", LevelFilter::ERROR),
    ("swarm2", LevelFilter::ERROR),
    ("libp2p-raft", LevelFilter::ERROR),
    ("raftlib", LevelFilter::ERROR),
    ("badger", LevelFilter::INFO),
    ("badger3", LevelFilter::INFO),
    ("pebble", LevelFilter::WARN),
];

/// Default log level for third-party crates that are not listed above.
const OTHERS: LevelFilter = LevelFilter::WARN;

/// The log level of each component.
#[derive(Debug, Clone, PartialEq)]
pub struct LogLevels {
    levels: BTreeMap<String, LevelFilter>,
    others: LevelFilter,
    overwritten: Vec<String>,
}

/// An error while parsing a list of log levels, such as the value of `--loglevel`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LogLevelError {
    /// An entry has more than one colon, so it is neither `level` nor `component:level`.
    #[error("log level not in expected format \"identifier:loglevel\" or \"loglevel\"")]
    Form,
    /// There is no such level.
    #[error("unknown log level {found:?}; use debug, info, warn or error")]
    Level {
        /// The unknown level.
        found: String,
    },
}

impl LogLevels {
    /// Reads a comma separated list of `level` or `component:level`.
    ///
    /// # Errors
    /// An element with two colons, or a level that does not exist.
    pub fn parse(text: &str) -> Result<Self, LogLevelError> {
        let mut plain = LevelFilter::INFO;
        let mut named = BTreeMap::new();
        let mut overwritten = Vec::new();
        for element in text.split(',').map(str::trim).filter(|element| !element.is_empty()) {
            let parts: Vec<&str> = element.split(':').collect();
            match parts[..] {
                [level] => plain = parse_level(level)?.unwrap_or(plain),
                [component, level] => {
                    if let Some(level) = parse_level(level)?
                        && named.insert(component.to_owned(), level).is_some()
                    {
                        overwritten.push(component.to_owned());
                    }
                }
                _ => return Err(LogLevelError::Form),
            }
        }
        let mut levels: BTreeMap<String, LevelFilter> =
            COMPONENTS.into_iter().map(|name| (name.to_owned(), plain)).collect();
        levels.extend(EXTRAS.map(|(name, level)| (name.to_owned(), level)));
        levels.extend(named);
        Ok(Self { levels, others: OTHERS, overwritten })
    }

    /// Sets every logger to debug.
    pub fn debug() -> Self {
        Self { levels: BTreeMap::new(), others: LevelFilter::DEBUG, overwritten: Vec::new() }
    }

    /// Returns the components whose level was given more than once. The last level wins.
    pub fn overwritten(&self) -> &[String] {
        &self.overwritten
    }

    pub(super) fn targets(&self) -> Targets {
        let levels = self.levels.iter().map(|(name, level)| (name.as_str(), *level));
        Targets::new().with_default(self.others).with_targets(levels)
    }
}

/// Parses a level, ignoring case. Go's levels above `error` map to `error`. Returns `None` (leave the level unchanged)
/// for `critical` and `notice`, which Go IPFS Cluster lists in its help but also ignores.
fn parse_level(name: &str) -> Result<Option<LevelFilter>, LogLevelError> {
    match name.to_ascii_lowercase().as_str() {
        "trace" => Ok(Some(LevelFilter::TRACE)),
        "debug" => Ok(Some(LevelFilter::DEBUG)),
        "info" => Ok(Some(LevelFilter::INFO)),
        "warn" | "warning" => Ok(Some(LevelFilter::WARN)),
        "error" | "dpanic" | "panic" | "fatal" => Ok(Some(LevelFilter::ERROR)),
        "critical" | "notice" => Ok(None),
        _ => Err(LogLevelError::Level { found: name.to_owned() }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tracing::Level;

    #[test]
    fn plain_and_named_levels_apply_to_their_components() {
        let enabled = |text: &str, target: &str, level: Level| {
            LogLevels::parse(text).unwrap().targets().would_enable(target, &level)
        };
        assert!(enabled("", "cluster", Level::INFO));
        assert!(!enabled("", "cluster", Level::DEBUG));
        assert!(enabled("debug", "service", Level::DEBUG));
        assert!(!enabled("debug", "swarm2", Level::WARN));
        assert!(enabled("info,restapi:debug", "restapi", Level::DEBUG));
        assert!(!enabled("info,restapi:debug", "restapilog", Level::DEBUG));
        assert!(enabled("ERROR,swarm2:Debug", "swarm2", Level::DEBUG));
        assert!(!enabled("ERROR,swarm2:Debug", "crdt", Level::WARN));
        assert!(!enabled("debug", "hyper", Level::INFO));
        assert!(!enabled("debug", "libp2p_gossipsub::behaviour", Level::WARN));
        assert!(enabled("critical,crdt:notice", "crdt", Level::INFO));
        assert!(LogLevels::debug().targets().would_enable("hyper", &Level::DEBUG));
        assert_eq!(LogLevels::parse("crdt:info,crdt:warn").unwrap().overwritten(), ["crdt"]);
        assert_eq!(LogLevels::parse("a:b:c"), Err(LogLevelError::Form));
        assert_eq!(LogLevels::parse("loud"), Err(LogLevelError::Level { found: "loud".to_owned() }));
    }
}
