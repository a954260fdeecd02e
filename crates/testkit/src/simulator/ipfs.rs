//! The simulated IPFS daemon of a replica. It has no content, only a list of pins.

use cluster_core::{
    Pin, PinKey, PinMode,
    ports::ipfs_connector::{IpfsPin, IpfsPinStatus},
};
use std::{collections::BTreeMap, ops::Bound};

/// A simulated IPFS daemon. Its pins survive a restart of the cluster peer.
#[derive(Debug, Default)]
pub(super) struct Ipfs {
    pinned: BTreeMap<PinKey, PinMode>,
}

impl Ipfs {
    pub(super) fn pin(&mut self, pin: &Pin) {
        self.pinned.insert(pin.key(), pin.depth.mode());
    }

    pub(super) fn unpin(&mut self, key: &PinKey) {
        self.pinned.remove(key);
    }

    pub(super) fn pinned(&self) -> &BTreeMap<PinKey, PinMode> {
        &self.pinned
    }

    /// Returns up to `limit` pins whose keys are greater than `after`.
    pub(super) fn page(&self, after: Option<&PinKey>, limit: usize) -> Vec<IpfsPin> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let pins = self.pinned.range((from, Bound::Unbounded)).take(limit);
        let pin = |(key, mode): (&PinKey, &PinMode)| IpfsPin {
            cid: key.cid(),
            status: match mode {
                PinMode::Recursive => IpfsPinStatus::Recursive,
                PinMode::Direct => IpfsPinStatus::Direct,
            },
        };
        pins.map(pin).collect()
    }
}
