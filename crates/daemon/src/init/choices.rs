//! Parses the flag values of `init`.

use super::error::{InitError, UnknownChoice};
use cluster_config::{ConfigFormat, ConsensusKind};
use cluster_core::{Multiaddr, Named, PeerId};
use cluster_datastore::EngineKind;

pub(super) fn parse_consensus(name: &str) -> Result<ConsensusKind, InitError> {
    match name {
        "crdt" => Ok(ConsensusKind::Crdt),
        "raft" => Ok(ConsensusKind::Raft),
        other => Err(InitError::Consensus(UnknownChoice { found: other.to_owned(), known: "crdt or raft" })),
    }
}

pub(super) fn parse_format(name: &str) -> Result<ConfigFormat, InitError> {
    match name {
        "toml" => Ok(ConfigFormat::Toml),
        "json" => Ok(ConfigFormat::Json),
        other => Err(InitError::Format(UnknownChoice { found: other.to_owned(), known: "toml or json" })),
    }
}

/// Parses `fjall` or `sled`. For compatibility with existing scripts, Go IPFS Cluster's datastore names select fjall; a
/// notice for the user is then returned too.
pub(super) fn parse_datastore(name: &str) -> Result<(EngineKind, Option<String>), InitError> {
    match name {
        "fjall" => Ok((EngineKind::Fjall, None)),
        "sled" => Ok((EngineKind::Sled, None)),
        "pebble" | "badger" | "badger3" | "leveldb" => {
            let note = format!("datastore {name} is not part of this implementation: using fjall instead");
            Ok((EngineKind::Fjall, Some(note)))
        }
        other => {
            let known = "fjall or sled";
            Err(InitError::Datastore(UnknownChoice { found: other.to_owned(), known }))
        }
    }
}

/// Parses a comma-separated list of `…/p2p/<id>` or `/dnsaddr/<domain>` addresses. With Raft, domains are rejected,
/// because all initial members must start with exactly the same member list.
pub(super) fn parse_peers(list: &str, consensus: ConsensusKind) -> Result<Vec<Multiaddr>, InitError> {
    let texts = list.split(',').map(str::trim).filter(|text| !text.is_empty());
    texts
        .map(|text| {
            let found = || text.to_owned();
            let address: Multiaddr = text.parse().map_err(|_| InitError::Peer { found: found() })?;
            match Named::by(&address) {
                None => Err(InitError::Peer { found: found() }),
                Some(Named::Domain) if consensus == ConsensusKind::Raft => {
                    Err(InitError::MemberByDomain { found: found() })
                }
                Some(_) => Ok(address),
            }
        })
        .collect()
}

/// Returns the distinct peer IDs in `addresses`.
pub(super) fn peers_named(addresses: &[Multiaddr]) -> Vec<PeerId> {
    let mut peers = Vec::new();
    for address in addresses {
        if let Some(Named::Peer(peer)) = Named::by(address)
            && !peers.contains(&peer)
        {
            peers.push(peer);
        }
    }
    peers
}
