//! An on-disk record of the *guards* pinned on the daemon: blocks that protect an upload from garbage collection (see
//! `Batch::guard`). Each guard is recorded before it is sent, so cleanup after a crash finds every guard and never
//! removes an unrelated pin.

use cid::Cid;
use cluster_core::{
    UnixMillis,
    ports::{ipfs_connector::IpfsError, kept_blocks::KeptStream},
};
use cluster_runtime::{PRIVATE, blocking, make_private_folder, sync_parent};
use cluster_unixfs::LongCid;
use parking_lot::Mutex;
use std::{
    collections::BTreeSet,
    fs::{self, File, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::UNIX_EPOCH,
};

/// Prefix of the final line in a finished upload's record file.
const ENDED: &str = "ended ";

/// A folder with one record file per upload. Each file lists the upload's guard CIDs, one per line, then an end marker.
#[derive(Debug, Clone)]
pub(crate) struct Records {
    folder: PathBuf,
    /// IDs of the uploads still in progress.
    running: Arc<Mutex<BTreeSet<String>>>,
    /// Whether the folder was found missing, and the daemon was not searched for guards since.
    was_missing: Arc<AtomicBool>,
}

impl Records {
    pub(crate) fn new(folder: PathBuf) -> Self {
        Self { folder, running: Arc::default(), was_missing: Arc::default() }
    }

    /// Returns whether the daemon may have guards whose records were deleted. A new peer cannot tell either.
    pub(super) fn may_be_incomplete(&self) -> bool {
        self.was_missing.load(Ordering::Acquire)
    }

    /// Notes that all guards have records again.
    pub(super) async fn mark_complete(&self) -> Result<(), IpfsError> {
        let folder = self.folder.clone();
        on_disk(move || make_private_folder(&folder)).await?;
        self.was_missing.store(false, Ordering::Release);
        Ok(())
    }

    /// Returns the lines of all records, among which are the CIDs of their guards.
    pub(super) async fn all_guards(&self) -> Result<BTreeSet<String>, IpfsError> {
        let folder = self.folder.clone();
        on_disk(move || {
            make_private_folder(&folder)?;
            let mut lines = BTreeSet::new();
            for entry in fs::read_dir(&folder)? {
                match fs::read_to_string(entry?.path()) {
                    // It has just been released.
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    text => lines.extend(text?.lines().map(str::to_owned)),
                }
            }
            Ok(lines)
        })
        .await
    }

    /// Registers a new upload and returns a handle to its record file. The file is only created on the first write.
    pub(super) fn begin(&self) -> Record {
        let id = format!("{:032x}", rand::random::<u128>());
        self.running.lock().insert(id.clone());
        Record { records: self.clone(), id, exists: AtomicBool::new(false) }
    }

    /// Lists the recorded uploads that are no longer in progress.
    pub(super) async fn ended(&self) -> Result<Vec<KeptStream>, IpfsError> {
        let records = self.clone();
        on_disk(move || {
            let running = records.running.lock().clone();
            let entries = match fs::read_dir(&records.folder) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    records.was_missing.store(true, Ordering::Release);
                    return Ok(Vec::new());
                }
                entries => entries?,
            };
            let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
            let names = names.collect::<io::Result<Vec<String>>>()?;
            let ended = names.into_iter().filter(|id| !running.contains(id));
            ended.map(|id| read_end(&records.folder.join(&id), id)).collect()
        })
        .await
    }

    /// Returns the CIDs of the guard blocks that protect upload `id` from garbage collection.
    pub(super) async fn guards(&self, id: &str) -> Result<Vec<Cid>, IpfsError> {
        let path = self.folder.join(id);
        on_disk(move || Ok(fs::read_to_string(path)?.lines().filter_map(|line| line.parse().ok()).collect()))
            .await
    }

    /// Deletes an upload's record file. Call this after unpinning the guard blocks that it lists.
    pub(super) async fn remove(&self, id: &str) -> Result<(), IpfsError> {
        let path = self.folder.join(id);
        on_disk(move || fs::remove_file(path)).await
    }
}

/// The record file of an upload in progress. If it is dropped without [`Record::end`], the file's modification time
/// counts as the upload's end time.
#[derive(Debug)]
pub(super) struct Record {
    records: Records,
    id: String,
    /// Whether the file and its name are on disk.
    exists: AtomicBool,
}

impl Record {
    pub(super) fn id(&self) -> &str {
        &self.id
    }

    /// Returns whether a guard was noted.
    pub(super) fn exists(&self) -> bool {
        self.exists.load(Ordering::Acquire)
    }

    /// Appends a guard block's CID to the record file, and syncs it to disk.
    pub(super) async fn note(&self, guard: LongCid) -> Result<(), IpfsError> {
        self.append(format!("{guard}\n"), !self.exists.load(Ordering::Acquire)).await?;
        self.exists.store(true, Ordering::Release);
        Ok(())
    }

    /// Appends the end marker to the upload's record file, if the file exists.
    pub(super) async fn end(&self, time: UnixMillis, roots: &[LongCid]) -> Result<(), IpfsError> {
        if !self.exists.load(Ordering::Acquire) {
            return Ok(());
        }
        let roots = Vec::from_iter(roots.iter().map(LongCid::to_string)).join(" ");
        self.append(format!("{ENDED}{} {roots}\n", time.0), false).await
    }

    async fn append(&self, line: String, is_new: bool) -> Result<(), IpfsError> {
        let records = self.records.clone();
        let path = records.folder.join(&self.id);
        on_disk(move || {
            if is_new && !records.folder.is_dir() {
                records.was_missing.store(true, Ordering::Release);
                make_private_folder(&records.folder)?;
            }
            let mut file = open(&path, is_new)?;
            file.write_all(line.as_bytes())?;
            file.sync_data()?;
            if is_new { sync_parent(&path) } else { Ok(()) }
        })
        .await
    }
}

impl Drop for Record {
    fn drop(&mut self) {
        self.records.running.lock().remove(&self.id);
    }
}

fn open(path: &Path, is_new: bool) -> io::Result<File> {
    OpenOptions::new().append(true).create(is_new).mode(PRIVATE).open(path)
}

/// Records of 0.3.0 name the upload's last block. That may be a *notice*, whose identity CID holds the root.
fn root_in_notice(cid: &LongCid) -> Option<LongCid> {
    const IDENTITY: u64 = 0;
    const NOTICE_CODEC: u64 = 0x30_c101;
    let is_notice = cid.codec() == NOTICE_CODEC && cid.hash().code() == IDENTITY;
    is_notice.then(|| cid.hash().digest().try_into().ok())?
}

/// Reads an upload's end time from its record file, falling back to the file's modification time.
fn read_end(path: &Path, id: String) -> io::Result<KeptStream> {
    let text = fs::read_to_string(path)?;
    let end = text.lines().last().and_then(|line| line.strip_prefix(ENDED)?.split_once(' '));
    if let Some((ended, roots)) = end
        && let Ok(ended) = ended.parse()
    {
        let roots = roots.split(' ').filter_map(|cid| cid.parse().ok());
        let roots = roots.map(|cid| root_in_notice(&cid).unwrap_or(cid)).collect();
        return Ok(KeptStream { id, ended: UnixMillis(ended), roots });
    }
    let written = fs::metadata(path)?.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
    Ok(KeptStream { id, ended: UnixMillis(written.as_millis() as u64), roots: Vec::new() })
}

pub(super) async fn on_disk<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, IpfsError> {
    let failed = |cause: String| IpfsError::Record { cause };
    match blocking(work).await {
        Ok(result) => result.map_err(|error| failed(error.to_string()).unless_full(&error)),
        Err(gone) => Err(failed(gone.to_string())),
    }
}
