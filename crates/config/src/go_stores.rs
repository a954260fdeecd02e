//! Go IPFS Cluster's datastores, one of which is configured in a `service.json`. We read only the `folder` setting, in
//! order to detect state left by a Go peer.

/// Names of Go IPFS Cluster's datastores, starting with its default. Each name is also that datastore's default folder.
pub const GO_STORES: [&str; 4] = ["pebble", "badger3", "badger", "leveldb"];

/// Returns the name of the Go datastore for a section path such as `datastore.pebble`.
pub(crate) fn with_section(path: &str) -> Option<&'static str> {
    let name = path.strip_prefix("datastore.")?;
    GO_STORES.into_iter().find(|store| *store == name)
}
