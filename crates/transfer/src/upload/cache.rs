//! Remembers the CIDs of files, so that the next upload of the same sources reads only those that have changed
//! (reference/cluster-ctl.md#the-cache).
//!
//! The file is a log. Each record has a checksum and is true by itself, so a crash, damage or a second process can only
//! lose records. Nothing here is synced, and no failure is reported: without a cache, all files are read.

mod device;

use self::device::Device;
use super::Source;
use crate::platform;
use cluster_client::AddOptions;
use cluster_unixfs::{Link, LongCid};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use std::{
    collections::{BTreeMap, HashMap},
    fs::{self, File, Metadata, OpenOptions},
    io::{self, BufReader, BufWriter, Read, Write},
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};
use walkdir::DirEntry;

/// A part of each file's name. Raise it if the records or the CIDs of an import change.
const FORMAT: u32 = 2;

/// A cache that no upload has used for this long is deleted.
const MAX_IDLE: Duration = Duration::from_hours(90 * 24);

/// New records are appended when they have this many bytes, or those of a file this large has been read.
const APPEND_AT: usize = 64 << 10;
const LARGE_FILE: u64 = 16 << 20;

/// A hash of the import options, a file's path in the upload, and its inode, size, mtime and ctime.
pub(super) type Key = [u8; 16];

/// The key of the record that names the root of the files before it.
const ROOT: Key = [0; 16];

/// The default has no entries, and takes none.
#[derive(Default)]
pub(super) struct Cache {
    /// Has seen the import options.
    hasher: Option<Sha256>,
    path: Option<PathBuf>,
    state: Mutex<State>,
    devices: Mutex<HashMap<u64, Device>>,
}

#[derive(Default)]
struct State {
    /// A hash table would need twice the memory, and more while it grows.
    files: BTreeMap<Key, Entry>,
    links: Links,
    /// The root of the last upload that has succeeded.
    root: Option<LongCid>,
    unwritten: Vec<u8>,
}

struct Entry {
    /// Its place in [`Links`].
    link: u32,
    is_below_root: bool,
    /// Whether the sources still have the file.
    is_current: bool,
}

/// The cumulative size, the length of the CID and the CID of each file. A million files take 43 MB.
#[derive(Default)]
struct Links(Vec<Vec<u8>>);

/// The size of each part of [`Links`]. One growing buffer would take three times the memory.
const SEGMENT: usize = 1 << 20;

impl Links {
    fn push(&mut self, size: u64, cid: &[u8]) -> Option<u32> {
        let link = [&size.to_be_bytes()[..], &[cid.len() as u8], cid].concat();
        if self.0.last().is_none_or(|last| last.len() + link.len() > SEGMENT) {
            self.0.push(Vec::with_capacity(SEGMENT));
        }
        let before = (self.0.len() - 1) * SEGMENT;
        let last = self.0.last_mut()?;
        let place = u32::try_from(before + last.len()).ok()?;
        last.extend(link);
        Some(place)
    }

    fn get(&self, entry: &Entry) -> (u64, &[u8]) {
        let place = entry.link as usize;
        let (size, rest) =
            self.0[place / SEGMENT][place % SEGMENT..].split_first_chunk().unwrap_or((&[0; 8], &[0]));
        (u64::from_be_bytes(*size), &rest[1..=rest[0].into()])
    }

    fn link(&self, entry: &Entry) -> Option<Link> {
        let (cumulative_size, cid) = self.get(entry);
        Some(Link { cid: LongCid::try_from(cid).ok()?, cumulative_size })
    }
}

impl Cache {
    /// Opens the cache of these sources and options in `folder`. Without a folder, it lasts for this upload.
    pub(super) fn open(folder: Option<PathBuf>, sources: &[Source], options: &AddOptions) -> Self {
        let import = (FORMAT, options.format, &options.import, options.preserve_mode, options.preserve_mtime);
        let hasher = Sha256::new_with_prefix(format!("{import:?}"));
        let mut name = hasher.clone();
        for source in sources {
            if let Source::Disk { path, .. } = source {
                name.update(path.canonicalize().unwrap_or_default().as_os_str().as_encoded_bytes());
                name.update([0]);
            }
        }
        let path =
            folder.map(|folder| folder.join(format!("{:032x}", u128::from_be_bytes(first_bytes(name)))));
        let state = path.as_deref().and_then(|path| File::open(path).ok()).map(load).unwrap_or_default();
        Self { hasher: Some(hasher), path, state: Mutex::new(state), devices: Mutex::default() }
    }

    fn key(&self, name: &[u8], found: &Metadata) -> Option<Key> {
        let mut hasher = self.hasher.clone()?;
        let stamp = platform::change_stamp(found)?;
        stamp.iter().for_each(|number| hasher.update(number.to_be_bytes()));
        Some(first_bytes(hasher.chain_update(name)))
    }

    fn with_entry<T>(
        &self,
        name: &[u8],
        file: &DirEntry,
        visit: impl FnOnce(&Links, &Entry, u64) -> Option<T>,
    ) -> Option<T> {
        if !file.file_type().is_file() || self.state.lock().files.is_empty() {
            return None;
        }
        let found = file.path().symlink_metadata().ok()?;
        let key = self.key(name, &found)?;
        let State { files, links, .. } = &mut *self.state.lock();
        let entry = files.get_mut(&key)?;
        entry.is_current = true;
        visit(links, entry, found.len())
    }

    /// Returns the size of a file, if it is cached.
    pub(super) fn note_if_current(&self, name: &[u8], file: &DirEntry) -> Option<u64> {
        self.with_entry(name, file, |_, _, size| Some(size))
    }

    pub(super) fn find(&self, name: &[u8], file: &DirEntry) -> Option<Link> {
        self.with_entry(name, file, |links, entry, _| links.link(entry))
    }

    /// Returns the key of a file that was opened at `opened`, if any later change will give it another. Call this
    /// before the file is read.
    pub(super) fn key_to_store(
        &self,
        name: &[u8],
        file: &File,
        found: &Metadata,
        opened: SystemTime,
    ) -> Option<Key> {
        let key = self.key(name, found)?;
        let (device, changed) = platform::device_and_ctime(found)?;
        let mut devices = self.devices.lock();
        let device = devices.entry(device).or_insert_with(|| Device::new(platform::has_true_ctime(file)));
        device.make_next_write_visible(file, changed, opened).then_some(key)
    }

    pub(super) fn insert(&self, key: Key, link: &Link) {
        let cid = link.cid.to_bytes();
        let size = link.cumulative_size;
        let mut state = self.state.lock();
        state.unwritten.extend(record(key, size, &cid));
        let Some(link) = state.links.push(size, &cid) else { return };
        state.files.insert(key, Entry { link, is_below_root: false, is_current: true });
        if state.unwritten.len() >= APPEND_AT || size >= LARGE_FILE {
            _ = self.append(&std::mem::take(&mut state.unwritten));
        }
    }

    fn append(&self, records: &[u8]) -> io::Result<()> {
        let Some(path) = &self.path else { return Ok(()) };
        platform::create_private_folder(path.parent().unwrap_or(path))?;
        OpenOptions::new().create(true).append(true).open(path)?.write_all(records)
    }

    pub(super) fn root(&self) -> Option<LongCid> {
        self.state.lock().root
    }

    /// Lists the current files, except those below the root if that `has_root`.
    pub(super) fn unconfirmed(&self, has_root: bool) -> Vec<Key> {
        let state = self.state.lock();
        let files =
            state.files.iter().filter(|(_, entry)| entry.is_current && !(has_root && entry.is_below_root));
        files.map(|(key, _)| *key).collect()
    }

    pub(super) fn cid_of(&self, key: &Key) -> Option<LongCid> {
        let state = self.state.lock();
        Some(state.links.link(state.files.get(key)?)?.cid)
    }

    /// Has a file read again.
    pub(super) fn remove(&self, key: &Key) {
        self.state.lock().files.remove(key);
    }

    /// Has all files read again, also by the next upload.
    pub(super) fn clear(&self) {
        *self.state.lock() = State::default();
        _ = self.path.as_ref().map(fs::remove_file);
    }

    /// Returns about how many bytes need not be read.
    pub(super) fn bytes(&self) -> u64 {
        let State { files, links, .. } = &*self.state.lock();
        files.values().filter(|entry| entry.is_current).map(|entry| links.get(entry).0).sum()
    }

    /// Replaces the log by the current files and their root.
    pub(super) fn save(&self, root: &LongCid) -> io::Result<()> {
        let Some((path, folder)) = self.path.as_ref().and_then(|path| Some((path, path.parent()?))) else {
            return Ok(());
        };
        platform::create_private_folder(folder)?;
        let mut new = BufWriter::new(tempfile::NamedTempFile::new_in(folder)?);
        let State { files, links, .. } = &*self.state.lock();
        for (key, entry) in files.iter().filter(|(_, entry)| entry.is_current) {
            let (size, cid) = links.get(entry);
            new.write_all(&record(*key, size, cid))?;
        }
        new.write_all(&record(ROOT, 0, &root.to_bytes()))?;
        new.into_inner()?.persist(path)?;
        delete_idle(folder)
    }
}

fn first_bytes<const N: usize>(hasher: Sha256) -> [u8; N] {
    let hash = hasher.finalize();
    std::array::from_fn(|at| hash[at])
}

/// The length of the CID, the key, the cumulative size, the CID, and a checksum of these.
fn record(key: Key, size: u64, cid: &[u8]) -> Vec<u8> {
    let mut record = [&[cid.len() as u8][..], &key, &size.to_be_bytes(), cid].concat();
    record.extend(first_bytes::<8>(Sha256::new_with_prefix(&record)));
    record
}

/// Reads up to the first record that is damaged or cut off.
fn load(file: File) -> State {
    let mut file = BufReader::new(file);
    let mut state = State::default();
    let mut next = || {
        let mut length = [0];
        let mut key = ROOT;
        let mut size = [0; 8];
        let mut checksum = [0; 8];
        [&mut length[..], &mut key, &mut size]
            .into_iter()
            .try_for_each(|field| file.read_exact(field))
            .ok()?;
        let mut cid = vec![0; length[0].into()];
        let size = u64::from_be_bytes(size);
        file.read_exact(&mut cid).and_then(|()| file.read_exact(&mut checksum)).ok()?;
        let is_intact = record(key, size, &cid).ends_with(&checksum);
        is_intact.then_some((key, size, cid))
    };
    // A tree that is built at once has full nodes, and takes half the memory.
    let mut files = Vec::<(Key, Entry)>::new();
    while let Some((key, size, cid)) = next() {
        if key == ROOT {
            state.root = LongCid::try_from(cid).ok();
            files.iter_mut().for_each(|(_, file)| file.is_below_root = true);
        } else if let Some(link) = state.links.push(size, &cid) {
            files.push((key, Entry { link, is_below_root: false, is_current: false }));
        }
    }
    State { files: files.into_iter().collect(), ..state }
}

fn delete_idle(folder: &Path) -> io::Result<()> {
    for file in fs::read_dir(folder)? {
        let file = file?;
        if file.metadata()?.modified()?.elapsed().is_ok_and(|idle| idle > MAX_IDLE) {
            fs::remove_file(file.path())?;
        }
    }
    Ok(())
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests;
