//! Content that this peer does not give to strangers (reference/names.md#denylists).

mod file;
mod folders;
mod rules;

pub use folders::{DenylistError, DenylistFolders};

use crate::IpnsName;
use cid::CidGeneric;
use cluster_core::takedown::Takedowns;
use cluster_unixfs::LongCid;
use parking_lot::RwLock;
use rules::{Root, Rules};
use std::sync::Arc;

/// The rules of all denylists. Clones share them, and see them change. The default denies nothing.
#[derive(Clone, Default)]
pub struct Denylist(Arc<RwLock<Vec<Arc<Rules>>>>, Takedowns);

impl Denylist {
    /// Makes a denylist that never changes from the text of a file. Lines that are no rules are left out.
    pub fn of(text: &str) -> Self {
        let rules = file::read(text.as_bytes()).map(|(rules, _)| Arc::new(rules));
        Self(Arc::new(RwLock::new(rules.into_iter().collect())), Takedowns::default())
    }

    /// Returns the part that the cluster shares. No file can lift it.
    pub fn takedowns(&self) -> &Takedowns {
        &self.1
    }

    /// Returns whether `cid` is an empty file, folder or document. So much content has those that no rule may deny them.
    pub fn is_exempt(cid: &LongCid) -> bool {
        rules::EMPTY
            .iter()
            .any(|empty| empty.parse::<LongCid>().is_ok_and(|empty| empty.hash() == cid.hash()))
    }

    /// Returns whether a block must be neither sent nor announced. The CID's version and codec do not matter.
    pub fn denies_block<const S: usize>(&self, cid: &CidGeneric<S>) -> bool {
        self.denies_path(cid, b"")
    }

    /// Returns whether `/ipfs/<root>/<path>` is denied. `path` is not percent-encoded, and has no slash at its ends.
    pub fn denies_path<const S: usize>(&self, root: &CidGeneric<S>, path: &[u8]) -> bool {
        self.1.has(root)
            || (!self.0.read().is_empty()
                && self.denies(&Root::Block(root.hash().to_bytes()), root.codec(), path))
    }

    /// As [`Denylist::denies_path`], for `/ipns/<name>/<path>`.
    pub fn denies_name(&self, name: &IpnsName, path: &[u8]) -> bool {
        self.denies(&Root::Name(name.clone()), 0, path)
    }

    /// The last file that has a matching rule decides.
    fn denies(&self, root: &Root, codec: u64, path: &[u8]) -> bool {
        self.0.read().iter().rev().find_map(|rules| rules.denies(root, codec, path)) == Some(true)
    }
}

impl std::fmt::Debug for Denylist {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Denylist").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
