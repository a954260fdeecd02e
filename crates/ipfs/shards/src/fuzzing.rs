//! The fuzz target: reads manifests and shards, which any peer may send.

use crate::{List, Manifest, ManifestHead};

/// A fuzz target, with its name.
pub type Target = (&'static str, fn(&[u8]));

/// All fuzz targets in this crate.
pub const TARGETS: [Target; 1] = [("manifest", read)];

/// Takes `bytes` as a shard, and as the length of a manifest's head, that head, and its first page.
fn read(bytes: &[u8]) {
    if let Ok(list) = List::decode(bytes) {
        assert_eq!(List::decode(&list.encode().0.data), Ok(list));
    }
    let Some((head, page)) =
        bytes.split_first().and_then(|(length, rest)| rest.split_at_checked((*length).into()))
    else {
        return;
    };
    if let Ok(head) = ManifestHead::decode(head)
        && let Ok(shards) = head.decode_page(0, page)
    {
        assert!(Manifest { root: head.root, shards }.encode().is_ok());
    }
}
