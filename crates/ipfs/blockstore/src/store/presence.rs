//! Checks that the files behind the index are still there. The index is open, and would go on answering without them
//! (reference/embedded-node.md#when-files-vanish).

use super::{BlockStore, Result, open, pack_file};
use cluster_core::ports::ipfs_connector::{IpfsError, IpfsPin};
use cluster_unixfs::cid_format::lengthen;

impl BlockStore {
    /// Fails if the node's folder was deleted or unmounted.
    pub(crate) fn check_folder(&self) -> Result<()> {
        match [&self.folder, &self.config.folder.join(open::INDEX)].into_iter().find(|path| !path.is_dir()) {
            None => Ok(()),
            Some(path) => Err(IpfsError::Storage {
                cause: format!(
                    "the folder {} is gone. Mount its disk again, or restart the peer, which then fetches what it lacks",
                    path.display()
                ),
            }),
        }
    }

    /// Returns those of `pins` whose root can be read, and whose blocks are in packs that have their full length.
    pub(crate) fn held(&self, pins: Vec<IpfsPin>) -> Result<Vec<IpfsPin>> {
        self.check_folder()?;
        self.look_for_short_packs()?;
        let mut held = Vec::new();
        for pin in pins {
            if self.pin_status(&pin.cid)? == pin.status && self.get(&lengthen(&pin.cid))?.is_some() {
                held.push(pin);
            }
        }
        // Until the upkeep has counted, a pin that has lost a block still passes for whole.
        if self.due.has_suspects() || self.needs_recount()? {
            let cause = "it is finding out which pins have lost blocks".to_owned();
            return Err(IpfsError::Storage { cause });
        }
        Ok(held)
    }

    /// Has the upkeep verify the packs that have vanished or become shorter since the last look.
    pub(super) fn look_for_short_packs(&self) -> Result<()> {
        // The folder is listed without the lock, as it may have many thousands of packs.
        let lengths = pack_file::list(&self.folder)?;
        let (mut packs, mut known) = (self.packs()?, self.due.short_packs.lock());
        let listed = |number: &u64| lengths.get(number).copied().unwrap_or(0);
        let short = packs.all().iter().filter(|(number, pack)| listed(number) < pack.bytes);
        for (number, bytes) in Vec::from_iter(short.map(|(number, pack)| (*number, pack.bytes))) {
            let length = pack_file::path(&self.folder, number).metadata().map_or(0, |file| file.len());
            if length < bytes && known.insert(number, length) != Some(length) {
                // Blocks that are appended to a deleted file would be lost too.
                packs.seal(number);
                self.due.on_suspect(number);
            }
        }
        Ok(())
    }
}
