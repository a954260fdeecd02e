//! The object that describes a pin in the Pinning Service API.

use crate::{created::Created, delegates::Delegates};
use cluster_api_types::pinsvc::{self, PinStatus, Status};
use cluster_core::{Pin, TrackerStatus, ports::cluster_api::PinStatusOnPeer};
use std::collections::BTreeMap;

/// Builds a pin's `PinStatus` from its per-peer statuses in `peers`.
pub(crate) fn describe(
    pin: &Pin,
    status: Status,
    peers: &[PinStatusOnPeer],
    delegates: &Delegates,
) -> PinStatus {
    let options = &pin.options;
    let texts = [("source", "IPFS cluster API"), ("warning1", "CID used for requestID. Conflicts possible")];
    let mut info: BTreeMap<String, String> =
        texts.into_iter().map(|(key, text)| (key.to_owned(), text.to_owned())).collect();
    let failures = failures(peers);
    if !failures.is_empty() {
        info.insert("status_details".to_owned(), failures);
    }
    PinStatus {
        requestid: pin.cid.to_string(),
        status,
        created: Created::of(pin).into(),
        pin: pinsvc::Pin {
            cid: (&pin.cid).into(),
            name: Some(&options.name).filter(|name| !name.is_empty()).cloned(),
            origins: (!options.origins.is_empty()).then(|| options.origins.iter().map(Into::into).collect()),
            meta: Some(&options.metadata).filter(|metadata| !metadata.is_empty()).cloned(),
        },
        delegates: delegates.of(pin),
        info,
    }
}

/// Lists the peers that failed, with their errors.
fn failures(peers: &[PinStatusOnPeer]) -> String {
    let failed = peers.iter().filter(|peer| {
        matches!(peer.status, TrackerStatus::PinError | TrackerStatus::ClusterError)
            || (peer.status == TrackerStatus::Pinning && !peer.error.is_empty())
    });
    // The name of a peer that has long been silent is not known.
    let line = |peer: &PinStatusOnPeer| match &*peer.peername {
        "" => format!("{}: {}", peer.peer, peer.error),
        name => format!("{name}: {}", peer.error),
    };
    failed.map(line).collect::<Vec<_>>().join("; ")
}
