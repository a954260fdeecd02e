//! Converts statuses of pins to JSON structs.

use crate::{CidText, GlobalPinInfo, PinInfoShort, TextCache, Timestamp};
use cluster_core::ports::cluster_api::{GlobalPinStatus, PinStatusOnPeer};

impl GlobalPinInfo {
    /// Converts a status to its `GET /pins` representation. Reuse `cache` across a list, to format each peer ID only
    /// once.
    pub fn from_core(status: &GlobalPinStatus, cache: &mut TextCache) -> Self {
        let pin = &status.pin;
        Self {
            cid: CidText::from(&pin.cid),
            name: pin.options.name.clone(),
            allocations: Some(cache.peers(&pin.allocations)),
            origins: Some(cache.addresses(&pin.options.origins)),
            created: Timestamp::from(status.created),
            metadata: (!pin.options.metadata.is_empty()).then(|| pin.options.metadata.clone()),
            peer_map: Some(
                status
                    .peers
                    .iter()
                    .map(|p| (cache.peer(&p.peer), PinInfoShort::from_core(p, cache)))
                    .collect(),
            ),
        }
    }

    /// Like [`GlobalPinInfo::from_core`], with the fields that a client gets only if it asks for them.
    pub fn verbose(status: &GlobalPinStatus, cache: &mut TextCache) -> Self {
        let mut info = Self::from_core(status, cache);
        for on_peer in &status.peers {
            if let Some(short) =
                info.peer_map.as_mut().and_then(|peers| peers.get_mut(&cache.peer(&on_peer.peer)))
            {
                short.size = Some(on_peer.size).filter(|size| *size > 0);
                short.verified = on_peer.verified.map(Timestamp::from);
            }
        }
        info
    }
}

impl PinInfoShort {
    /// Converts the status of a pin on one peer.
    pub fn from_core(status: &PinStatusOnPeer, cache: &mut TextCache) -> Self {
        let addresses = &status.ipfs_peer_addresses;
        Self {
            peername: status.peername.to_string(),
            ipfs_peer_id: status.ipfs_peer_id.as_ref().map(|p| cache.peer(p)),
            ipfs_peer_addresses: (!addresses.is_empty()).then(|| cache.addresses(addresses)),
            status: status.status,
            timestamp: Timestamp::from(status.timestamp),
            error: status.error.clone(),
            attempt_count: status.attempt_count,
            priority_pin: status.priority_pin,
            surplus: status.surplus.clone(),
            size: None,
            verified: None,
        }
    }
}

impl From<&GlobalPinStatus> for GlobalPinInfo {
    fn from(status: &GlobalPinStatus) -> Self {
        Self::from_core(status, &mut TextCache::default())
    }
}
