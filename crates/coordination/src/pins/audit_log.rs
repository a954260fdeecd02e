//! The files in which a peer notes who has changed what through it (reference/access.md#the-audit-log).

use cluster_core::{
    Cid, Pin,
    access::Caller,
    ports::{
        audit_api::{AuditEntry, AuditQuery},
        files_api::FilesRequest,
    },
};
use cluster_runtime::{PRIVATE, blocking, make_private_folder, now, spawn, sync_parent};
use futures_util::future::join;
use parking_lot::Mutex;
use std::{
    cmp::Reverse,
    fs::{self, File},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::SeqCst},
    },
    time::Duration,
};

/// Each of the two logs has this many files. When the newest is full, the oldest is deleted.
const FILES: usize = 16;

/// Longer names of pins and paths of requests are cut, so that a few requests cannot push all others out.
const MAX_TEXT: usize = 256;

/// A tenant can have a token with the same name as one of the operator.
const BY_OPERATOR: &str = "by the operator";
/// How long the lines for pins are gathered. A write waits while the store syncs on the same file system, and no answer should.
const GATHER: Duration = Duration::from_millis(5);

/// If the disk falls behind by this many bytes, callers wait for it.
const MAX_WAITING: usize = 1 << 20;

/// Changes of pins have files of their own, so that an import of millions does not push out who has made a token.
pub(crate) struct AuditLog {
    pins: Arc<Rotated>,
    other: Arc<Rotated>,
}

impl AuditLog {
    pub(crate) fn new(folder: &Path) -> Self {
        Self {
            pins: Arc::new(Rotated::new(folder, "pins", 8 << 20)),
            other: Arc::new(Rotated::new(folder, "cluster", 256 << 10)),
        }
    }

    pub(crate) fn record_pin(&self, by: &Caller, action: &str, pin: &Pin) {
        let mut detail = pin.options.replication.to_string();
        if let Some(at) = pin.options.expire_at {
            detail += &format!(", expires in {}s", at.0.saturating_sub(now().seconds().0));
        }
        if by.acts_for.is_some() {
            detail += &format!(", {BY_OPERATOR}");
        }
        let cid = pin.cid.to_string();
        let name = cut(&pin.options.name);
        self.pins.append_soon(&AuditEntry { cid, name, detail, ..entry(by, action) });
        // A new pin is a record of itself, and a second sync would slow each one.
        if action == "unpin" {
            self.pins.require_sync();
        }
    }

    pub(crate) fn record_files(&self, FilesRequest { by, action, paths }: &FilesRequest, root: &Cid) {
        self.pins.append_soon(&AuditEntry { cid: root.to_string(), name: cut(paths), ..entry(by, action) });
        if action.ends_with("rm") {
            self.pins.require_sync();
        }
    }

    /// Without a reason, the takedown was undone.
    pub(crate) fn record_takedown(&self, by: &Caller, cid: String, reason: Option<String>) {
        let action = if reason.is_some() { "deny" } else { "allow" };
        self.other.append(&AuditEntry { cid, detail: cut(&reason.unwrap_or_default()), ..entry(by, action) });
    }

    pub(crate) fn record_request(&self, by: &Caller, request: &str) {
        self.other.append(&entry(by, request));
    }

    /// Waits until the removals and the other changes that were recorded so far are on disk.
    pub(crate) async fn sync(&self) {
        join(self.pins.until_synced(), self.other.until_synced()).await;
    }

    /// Returns the entries that `query` asks for, newest first. Blocks.
    pub(crate) fn read(&self, query: &AuditQuery) -> io::Result<Vec<AuditEntry>> {
        let mut entries = [self.pins.read(query)?, self.other.read(query)?].concat();
        entries.sort_by_key(|entry| Reverse(entry.time));
        entries.truncate(query.limit);
        Ok(entries)
    }
}

fn entry(by: &Caller, action: &str) -> AuditEntry {
    let name = by.name.as_deref().unwrap_or_default().to_owned();
    let tenant =
        by.tenant.as_ref().or(by.acts_for.as_ref()).map(|id| id.as_str().to_owned()).unwrap_or_default();
    AuditEntry {
        time: now().0,
        by: name,
        token: by.is_token,
        tenant,
        action: cut(action),
        detail: if by.acts_for.is_some() { BY_OPERATOR.to_owned() } else { String::new() },
        ..AuditEntry::default()
    }
}

fn cut(text: &str) -> String {
    text[..text.floor_char_boundary(MAX_TEXT)].to_owned()
}

/// Lines of JSON in a few files of limited size.
struct Rotated {
    folder: PathBuf,
    name: &'static str,
    file_size: u64,
    waiting: Mutex<Vec<u8>>,
    state: Mutex<Writing>,
    /// How many lines must survive a power cut, and how many of those a sync has covered.
    required: AtomicU64,
    synced: AtomicU64,
    /// Callers queue here, so that one sync serves all that have come during the last.
    syncing: tokio::sync::Mutex<()>,
}

/// Writes the waiting lines when it is dropped, so also when the runtime stops first.
struct Flush(Arc<Rotated>);

impl Drop for Flush {
    fn drop(&mut self) {
        self.0.flush();
    }
}

#[derive(Default)]
struct Writing {
    /// The newest file, and its length.
    open: Option<(File, u64)>,
    has_failed: bool,
}

impl Rotated {
    fn new(folder: &Path, name: &'static str, file_size: u64) -> Self {
        Self {
            folder: folder.to_owned(),
            name,
            file_size,
            waiting: Mutex::default(),
            state: Mutex::default(),
            required: AtomicU64::new(0),
            synced: AtomicU64::new(0),
            syncing: tokio::sync::Mutex::new(()),
        }
    }

    fn path(&self, age: usize) -> PathBuf {
        self.folder.join(format!("{}-{age}.jsonl", self.name))
    }

    /// The line is in the page cache when this returns, and on disk after [`Self::until_synced`].
    fn append(&self, entry: &AuditEntry) {
        self.queue(entry);
        self.flush();
        self.require_sync();
    }

    /// Makes [`Self::until_synced`] wait for the lines so far.
    fn require_sync(&self) {
        self.required.fetch_add(1, SeqCst);
    }

    async fn until_synced(self: &Arc<Self>) {
        let required = self.required.load(SeqCst);
        let is_synced = || self.synced.load(SeqCst) >= required;
        if is_synced() {
            return;
        }
        let _turn = self.syncing.lock().await;
        if !is_synced() {
            let log = self.clone();
            _ = blocking(move || log.sync()).await;
        }
    }

    /// Blocks, but holds no lock that a new line needs.
    fn sync(&self) {
        let required = self.required.load(SeqCst);
        self.flush();
        // A file that is no longer the newest was synced when it became full.
        let newest = self.state.lock().open.as_ref().map(|(file, _)| file.try_clone());
        if let Some(Err(error)) = newest.map(|file| file?.sync_data()) {
            let folder = self.folder.display();
            tracing::error!(target: "cluster", %folder, %error, "cannot sync the audit log; changes go on without it");
        }
        self.synced.fetch_max(required, SeqCst);
    }

    fn append_soon(self: &Arc<Self>, entry: &AuditEntry) {
        match self.queue(entry) {
            0 => {
                let flush = Flush(self.clone());
                spawn(async move {
                    tokio::time::sleep(GATHER).await;
                    blocking(move || drop(flush)).await
                });
            }
            MAX_WAITING.. => self.flush(),
            _ => {}
        }
    }

    /// Returns how many bytes were waiting before.
    fn queue(&self, entry: &AuditEntry) -> usize {
        let mut waiting = self.waiting.lock();
        let before = waiting.len();
        // Strings and numbers cannot fail to be written to memory.
        _ = serde_json::to_writer(&mut *waiting, entry);
        waiting.push(b'\n');
        before
    }

    fn flush(&self) {
        let mut state = self.state.lock();
        let lines = std::mem::take(&mut *self.waiting.lock());
        if lines.is_empty() {
            return;
        }
        let written = self.write(&mut state.open, &lines);
        if let (Err(error), false) = (&written, state.has_failed) {
            let folder = self.folder.display();
            tracing::error!(target: "cluster", %folder, %error, "cannot write the audit log; changes go on without it");
        }
        state.has_failed = written.is_err();
    }

    fn write(&self, open: &mut Option<(File, u64)>, lines: &[u8]) -> io::Result<()> {
        let (mut file, length) = match open.take() {
            Some(open) => open,
            None => {
                make_private_folder(&self.folder)?;
                let mut file = File::options().create(true).append(true).mode(PRIVATE).open(self.path(0))?;
                // A full disk or a power cut may have left half a line.
                file.write_all(b"\n")?;
                sync_parent(&self.path(0))?;
                let length = file.metadata()?.len();
                (file, length)
            }
        };
        file.write_all(lines)?;
        if length < self.file_size {
            *open = Some((file, length + lines.len() as u64));
            return Ok(());
        }
        file.sync_data()?;
        let mut older = (0..FILES - 1).rev().filter(|age| self.path(*age).exists());
        older.try_for_each(|age| fs::rename(self.path(age), self.path(age + 1)))
    }

    fn read(&self, query: &AuditQuery) -> io::Result<Vec<AuditEntry>> {
        self.flush();
        // Under the lock, no file is renamed.
        let files = {
            let _state = self.state.lock();
            Vec::from_iter((0..FILES).map(|age| File::open(self.path(age))))
        };
        // Searching a line for this is much cheaper than parsing it.
        let wanted = query.cid.as_ref().or(query.name.as_ref()).or(query.tenant.as_ref());
        let wanted = wanted.and_then(|text| serde_json::to_string(text).ok()).unwrap_or_default();
        let mut found = Vec::new();
        for file in files {
            let mut bytes = Vec::new();
            match file {
                _ if found.len() >= query.limit => break,
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                file => io::Read::read_to_end(&mut file?, &mut bytes)?,
            };
            let text = String::from_utf8_lossy(&bytes);
            let lines = text.lines().rev().filter(|line| line.contains(&wanted));
            let entries = lines.filter_map(|line| serde_json::from_str(line).ok());
            found.extend(entries.filter(|entry| matches(query, entry)).take(query.limit - found.len()));
        }
        Ok(found)
    }
}

fn matches(query: &AuditQuery, entry: &AuditEntry) -> bool {
    query.cid.as_ref().is_none_or(|cid| *cid == entry.cid)
        && query.name.as_ref().is_none_or(|name| *name == entry.by || *name == entry.name)
        && query.tenant.as_ref().is_none_or(|tenant| *tenant == entry.tenant)
        && (query.since.unwrap_or(0)..=query.until.unwrap_or(u64::MAX)).contains(&entry.time)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_waiting_line_is_written_by_itself_before_a_reading_and_at_the_stop() {
        let folder = tempfile::tempdir().unwrap();
        let log = Arc::new(Rotated::new(folder.path(), "pins", 1000));
        let lines = || fs::read_to_string(log.path(0)).unwrap_or_default().matches("time").count();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        runtime.block_on(async {
            log.append_soon(&AuditEntry::default());
            assert_eq!(lines(), 0);
            let written = async {
                while lines() == 0 {
                    tokio::time::sleep(GATHER).await;
                }
            };
            tokio::time::timeout(Duration::from_mins(1), written).await.unwrap();
            log.append_soon(&AuditEntry::default());
            assert_eq!(log.read(&AuditQuery { limit: 9, ..AuditQuery::default() }).unwrap().len(), 2);
            log.append_soon(&AuditEntry::default());
        });
        drop(runtime);
        assert_eq!(lines(), 3);
    }

    #[tokio::test]
    async fn unpins_and_other_changes_are_synced_but_pins_are_not() {
        let folder = tempfile::tempdir().unwrap();
        let log = AuditLog::new(folder.path());
        let by = Caller::default();
        let pin = Pin::new("bafkqaaa".parse().unwrap());
        let synced = || [&log.pins, &log.other].map(|files| files.synced.load(SeqCst));
        log.record_pin(&by, "pin", &pin);
        log.sync().await;
        assert_eq!(synced(), [0, 0]);

        log.record_pin(&by, "unpin", &pin);
        log.record_pin(&by, "unpin", &pin);
        log.record_request(&by, "DELETE /tokens/a");
        log.sync().await;
        assert_eq!(synced(), [2, 1]);
        assert_eq!(fs::read_to_string(log.pins.path(0)).unwrap().matches("unpin").count(), 2);
    }

    #[test]
    fn the_files_stay_small_and_keep_the_newest_entries_across_a_torn_line() {
        let folder = tempfile::tempdir().unwrap();
        let write = |times: std::ops::Range<u64>| {
            let log = Rotated::new(folder.path(), "pins", 1000);
            times.for_each(|time| log.append(&AuditEntry { time, ..AuditEntry::default() }));
            log
        };
        let newest = write(0..500).path(0);
        File::options().create(true).append(true).open(newest).unwrap().write_all(b"{\"time\":\xff").unwrap();
        let query = AuditQuery { until: Some(500), limit: 20, ..AuditQuery::default() };
        let times = Vec::from_iter(write(500..502).read(&query).unwrap().iter().map(|entry| entry.time));
        assert_eq!(times, Vec::from_iter((481..=500).rev()));
        let bytes: u64 =
            fs::read_dir(folder.path()).unwrap().map(|file| file.unwrap().metadata().unwrap().len()).sum();
        assert!(bytes < 1200 * FILES as u64, "{bytes}");
    }
}
