//! Reads identities created by Go IPFS Cluster 0.10 or older, which stored them in `service.json`
//! (reference/configuration.md#identityjson).

use super::{Identity, IdentityError, parse_id};
use crate::SecretText;
use cluster_core::text;
use serde::Deserialize;
use std::{fs, path::Path};
use zeroize::Zeroizing;

#[derive(Deserialize)]
struct OldConfiguration {
    cluster: OldCluster,
}

#[derive(Deserialize)]
struct OldCluster {
    id: String,
    private_key: SecretText,
}

/// Returns the identity derived from the private key in a `service.json`, and the file's `id` field. Returns `None` if
/// the file has no identity or cannot be parsed. Unrelated errors are reported later, when the configuration is loaded.
pub(super) fn read(path: &Path) -> Result<Option<(Identity, String)>, IdentityError> {
    let Ok(bytes) = fs::read(path).map(Zeroizing::new) else { return Ok(None) };
    let Ok(text) = text::decode(&bytes).map(Zeroizing::new) else {
        return Ok(None);
    };
    let Ok(OldConfiguration { cluster }) = serde_json::from_str(&text) else { return Ok(None) };
    let identity =
        Identity::from_private_key(cluster.private_key.expose()).map_err(|e| e.at(path.display()))?;
    let id = parse_id(&cluster.id).map_err(|e| e.at(path.display()))?;
    let identity = identity.matching(id).map_err(|e| e.at(path.display()))?;
    Ok(Some((identity, cluster.id)))
}
