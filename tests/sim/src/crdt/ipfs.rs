//! The simulated IPFS daemon of a replica: its pins, its content and its space. Each CID's content takes one unit of space.

use cluster_core::{
    Pin, PinKey, PinMode,
    ports::ipfs_connector::{IpfsPin, IpfsPinStatus},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
};

/// A simulated IPFS daemon. Its pins and content survive a restart of the cluster peer.
#[derive(Debug)]
pub(super) struct Ipfs {
    pinned: BTreeMap<PinKey, PinMode>,
    /// The CIDs whose whole content is here, pinned or not.
    content: BTreeSet<PinKey>,
    /// For how many CIDs there is room.
    pub(super) space: usize,
}

impl Ipfs {
    pub(super) fn new(space: usize) -> Self {
        Self { pinned: BTreeMap::new(), content: BTreeSet::new(), space }
    }

    /// Pins `pin`, unless its content would have to be fetched and `has_source` is false, or there is no room for it.
    pub(super) fn pin(&mut self, pin: &Pin, has_source: bool) -> Result<(), &'static str> {
        let key = pin.key();
        if !self.has(&key) {
            if !has_source {
                return Err("nobody has the content");
            }
            if self.content.len() >= self.space {
                self.collect();
            }
            if self.content.len() >= self.space {
                return Err("the disk is full");
            }
            self.content.insert(key.clone());
        }
        self.pinned.insert(key, pin.depth.mode());
        Ok(())
    }

    /// Unpins `key`, and returns whether it was pinned.
    pub(super) fn unpin(&mut self, key: &PinKey) -> bool {
        self.pinned.remove(key).is_some()
    }

    /// Collects garbage.
    pub(super) fn collect(&mut self) {
        self.content.retain(|key| self.pinned.contains_key(key));
    }

    pub(super) fn has(&self, key: &PinKey) -> bool {
        self.content.contains(key)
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
