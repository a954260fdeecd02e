//! The configuration of a follower. It is built from scratch, so that nothing of the host's own can get into it.

use crate::PeerSettings;
use cluster_core::ClusterSecret;
use multiaddr::Multiaddr;
use serde_json::json;
use zeroize::Zeroizing;

/// Returns a `service.json` for following the peers at `addresses`. It has all that Go IPFS Cluster requires.
pub fn follower_config(
    secret: Option<&ClusterSecret>,
    addresses: &[Multiaddr],
    host: &PeerSettings,
) -> Zeroizing<String> {
    let config = json!({
        "cluster": {
            "secret": secret.map(|secret| data_encoding::HEXLOWER.encode(secret.expose())).unwrap_or_default(),
            "follower_mode": true,
            // Any free port, because a machine may follow several clusters.
            "listen_multiaddress": ["/ip4/0.0.0.0/tcp/0"],
            "peer_addresses": Vec::from_iter(addresses.iter().map(Multiaddr::to_string)),
            "replication_factor_min": host.replication.0,
            "replication_factor_max": host.replication.1,
        },
        "consensus": {
            "crdt": { "cluster_name": host.cluster_name, "trusted_peers": host.trusted.clone().unwrap_or_default() },
        },
        "ipfs_connector": { "ipfshttp": { "node_multiaddress": "/ip4/127.0.0.1/tcp/5001" } },
        "informer": {
            "disk": { "metric_ttl": "30s", "metric_type": "freespace" },
            "tags": { "metric_ttl": "30s", "tags": { "group": "default" } },
        },
        "datastore": { "pebble": {} },
    });
    Zeroizing::new(format!("{config:#}\n"))
}
