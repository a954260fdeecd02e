//! Finds the settings of a Kubo that somebody has changed.

use cluster_config::EmbeddedConfig;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// What `ipfs init` writes, apart from empty values and "auto".
const DEFAULTS: [(&str, &[&str]); 8] = [
    (
        "false",
        &[
            "Datastore.HashOnRead",
            "Experimental",
            "Gateway.NoDNSLink",
            "Gateway.NoFetch",
            "Mounts",
            "Pubsub.DisableSigning",
            "Swarm.DisableBandwidthMetrics",
            "Swarm.DisableNatPortMap",
        ],
    ),
    ("true", &["Discovery.MDNS.Enabled"]),
    ("0", &["Datastore.BloomFilterSize", "Experimental"]),
    ("90", &["Datastore.StorageGCWatermark"]),
    ("128", &["Ipns.ResolveCacheSize"]),
    ("1h 10GB", &["Datastore.GCPeriod", "Datastore.StorageMax"]),
    ("/ipfs /ipns /mfs", &["Mounts"]),
    ("/ip4/127.0.0.1/tcp/5001 /ip4/127.0.0.1/tcp/8080", &["Addresses.API", "Addresses.Gateway"]),
];

/// The key of ours that comes closest to each of these.
const COUNTERPARTS: [(&str, &str); 15] = [
    ("API.Authorizations", "api.ipfsproxy.basic_auth_credentials"),
    ("API.HTTPHeaders", "api.ipfsproxy.cors_allowed_origins"),
    ("Addresses.API", "api.ipfsproxy.listen_multiaddress"),
    ("Addresses.Announce", "ipfs_connector.embedded.public_announce_multiaddress"),
    ("Addresses.AppendAnnounce", "ipfs_connector.embedded.public_announce_multiaddress"),
    ("Addresses.Gateway", "api.gateway.listen_multiaddress"),
    ("Addresses.Swarm", "ipfs_connector.embedded.public_listen_multiaddress"),
    ("Bootstrap", "ipfs_connector.embedded.public_bootstrap"),
    ("Datastore.StorageMax", "ipfs_connector.embedded.storage_max"),
    ("Gateway.NoDNSLink", "api.gateway.websites"),
    ("Gateway.NoFetch", "api.gateway.fetch_from_strangers"),
    ("Gateway.PublicGateways", "api.gateway.subdomain_hosts"),
    ("Routing.DelegatedRouters", "ipfs_connector.embedded.public_routers"),
    ("Swarm.ConnMgr", "ipfs_connector.embedded.public_max_connections"),
    ("Swarm.DisableNatPortMap", "cluster.enable_port_mapping"),
];

/// Where Kubo had `Import.UnixFSHAMTDirectorySizeThreshold` at first. It still reads it there.
const OLD_THRESHOLD: &str = "UnixFSShardingSizeThreshold";

fn text_of(value: &Value) -> Option<String> {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    (!["null", "", "auto", "default"].contains(&text.as_str())).then_some(text)
}

/// Returns the settings that decide CIDs.
pub(super) fn import(config: &Value) -> BTreeMap<String, String> {
    let old = |key: &str| text_of(&config["Internal"][OLD_THRESHOLD]).filter(|_| key.ends_with("Threshold"));
    let setting = |key: &str| Some((key.to_owned(), text_of(&config["Import"][key]).or_else(|| old(key))?));
    EmbeddedConfig::IMPORT_KEYS.into_iter().filter_map(setting).collect()
}

/// Names all other changed settings. It shows no values, since some are secrets.
pub(super) fn left_behind(config: &Value) -> Vec<String> {
    let mut changed = BTreeSet::new();
    find_changed(&[], config, &mut changed);
    let with_counterpart = COUNTERPARTS.iter().filter(|(name, _)| changed.remove(*name));
    let mut lines =
        Vec::from_iter(with_counterpart.map(|(name, ours)| format!("the setting {name}: see {ours}")));
    lines.extend(
        (!changed.is_empty())
            .then(|| format!("settings without a counterpart: {}", Vec::from_iter(changed).join(", "))),
    );
    lines
}

fn find_changed(path: &[&str], value: &Value, changed: &mut BTreeSet<String>) {
    match (path, value) {
        (["Identity"] | ["Datastore", "Spec"] | ["Internal", OLD_THRESHOLD], _) => {}
        (["Import", key], _) if EmbeddedConfig::IMPORT_KEYS.contains(key) => {}
        (["Addresses", "Swarm"], Value::String(address))
            if matches!(Vec::from_iter(address.split('/'))[..], [_, _, "0.0.0.0" | "::", _, "4001", ..]) => {}
        (_, Value::Object(fields)) => {
            fields.iter().for_each(|(key, value)| find_changed(&[path, &[key]].concat(), value, changed))
        }
        (_, Value::Array(items)) => items.iter().for_each(|item| find_changed(path, item, changed)),
        _ => {
            let name = path.join(".");
            let Some(text) = text_of(value) else { return };
            let is_default = DEFAULTS.iter().any(|(values, names)| {
                values.split(' ').any(|it| it == text) && names.iter().any(|it| name.starts_with(it))
            });
            changed.extend((!is_default).then(|| path[..path.len().min(2)].join(".")));
        }
    }
}
