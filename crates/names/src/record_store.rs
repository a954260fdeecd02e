//! The IPNS records that this peer was given: the newest of each name, in a file of its own.

use crate::{IpnsName, IpnsRecord};
use cluster_core::{PeerId, UnixMillis};
use cluster_runtime::{READABLE, make_private_folder, replace_file};
use parking_lot::{Mutex, RwLock};
use std::{collections::HashMap, fs, io, path::PathBuf};

/// Anybody can make keys, so their number is limited. No record is dropped for a new one, or a flood of records would
/// take the operator's sites down.
pub(crate) const MAX_RECORDS: usize = 1000;

/// Why a record is not kept.
#[derive(Debug, thiserror::Error)]
pub enum KeepError {
    /// It is not the newest.
    #[error("this peer has a record of this name that is at least as new")]
    Outdated,
    /// There is no room for another name.
    #[error("this peer keeps the records of {MAX_RECORDS} names already")]
    Full,
    /// The disk failed.
    #[error("cannot write the record: {0}")]
    Disk(#[from] io::Error),
}

/// The stored records.
#[derive(Debug, Default)]
pub struct RecordStore {
    folder: PathBuf,
    records: RwLock<HashMap<PeerId, IpnsRecord>>,
    /// Held while the disk is written, for which readers need not wait.
    writing: Mutex<()>,
}

impl RecordStore {
    /// Reads the records in `folder`, which is made with the first record. Damaged ones are logged and left out.
    ///
    /// # Errors
    /// When the folder or a file cannot be read.
    pub fn open(folder: PathBuf) -> io::Result<Self> {
        let mut records = HashMap::new();
        for entry in folder.exists().then(|| fs::read_dir(&folder)).transpose()?.into_iter().flatten() {
            let path = entry?.path();
            let Some(name) = path.file_name().and_then(|name| IpnsName::key(name.to_str()?)) else {
                continue;
            };
            // Expired records are read too, so that their files go when room is needed.
            match IpnsRecord::verify(name, &fs::read(&path)?, UnixMillis(0)) {
                Ok(record) => _ = records.insert(name, record),
                Err(error) => {
                    tracing::warn!(target: "gateway", file = %path.display(), %error, "ignoring a file")
                }
            }
        }
        Ok(Self { folder, records: RwLock::new(records), writing: Mutex::default() })
    }

    pub(crate) fn get(&self, name: &PeerId, now: UnixMillis) -> Option<IpnsRecord> {
        self.records.read().get(name).filter(|record| record.valid_until() > now).cloned()
    }

    /// Returns whether this name would leave less than half of the room to others.
    pub(crate) fn passes_half(&self, name: &PeerId, now: UnixMillis) -> bool {
        let records = self.records.read();
        let valid = records.values().filter(|record| record.valid_until() > now);
        !records.contains_key(name) && valid.count() >= MAX_RECORDS / 2
    }

    pub(crate) fn all(&self) -> Vec<IpnsRecord> {
        self.records.read().values().cloned().collect()
    }

    /// Blocks until the record is on disk.
    pub(crate) fn keep(&self, record: IpnsRecord, now: UnixMillis) -> Result<(), KeepError> {
        let (_writing, name) = (self.writing.lock(), record.name());
        match self.get(&name, now) {
            Some(kept) if kept == record => return Ok(()),
            Some(kept) if !record.is_newer_than(&kept) => return Err(KeepError::Outdated),
            _ => {}
        }
        let is_full = {
            let records = self.records.read();
            records.len() >= MAX_RECORDS && !records.contains_key(&name)
        };
        if is_full {
            let expired =
                self.records.read().values().find(|kept| kept.valid_until() <= now).map(IpnsRecord::name);
            let expired = expired.ok_or(KeepError::Full)?;
            self.records.write().remove(&expired);
            fs::remove_file(self.file(expired))?;
        }
        make_private_folder(&self.folder)?;
        replace_file(&self.file(name), READABLE, record.bytes())?;
        self.records.write().insert(name, record);
        Ok(())
    }

    fn file(&self, name: PeerId) -> PathBuf {
        self.folder.join(IpnsName::Key(name).to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use libp2p_identity::Keypair;
    use std::time::Duration;

    const NOW: UnixMillis = UnixMillis(0);

    fn record(key: &Keypair, sequence: u64) -> IpnsRecord {
        let bytes = IpnsRecord::sign(key, "/ipfs/bafkqaaa", sequence, "1970-01-01T00:00:09Z", Duration::ZERO);
        IpnsRecord::verify(key.public().to_peer_id(), &bytes, NOW).unwrap()
    }

    #[test]
    fn the_newest_record_stays_also_in_a_full_store_and_after_a_restart() {
        let base = tempfile::tempdir().unwrap();
        let open = || RecordStore::open(base.path().join("records")).unwrap();
        let [key, late] = [(); 2].map(|()| Keypair::generate_ed25519());
        let (store, name) = (open(), key.public().to_peer_id());
        store.keep(record(&key, 2), NOW).unwrap();
        store.keep(record(&key, 2), NOW).unwrap();
        fs::write(store.file(late.public().to_peer_id()), record(&key, 9).bytes()).unwrap();

        let store = open();
        assert_eq!(store.records.read().len(), 1, "a record under another name counts for nothing");
        assert!(matches!(store.keep(record(&key, 1), NOW), Err(KeepError::Outdated)));
        let filler = record(&key, 0);
        store.records.write().extend((1..MAX_RECORDS).map(|_| (PeerId::random(), filler.clone())));
        assert!(matches!(store.keep(record(&late, 1), NOW), Err(KeepError::Full)));
        store.keep(record(&key, 3), NOW).unwrap();
        assert_eq!(open().get(&name, NOW), Some(record(&key, 3)));

        let later = UnixMillis(9_000);
        assert_eq!(store.get(&name, later), None);
        store.keep(record(&late, 1), later).unwrap();
        assert!(!store.file(name).exists());
    }
}
