//! Writes the access log to a dedicated file (reference/configuration.md#apirestapi). If the file is renamed, for
//! example by logrotate, a new file is created at the configured path.
//!
//! `tracing-appender` would go on writing into the renamed file: see the test
//! `lines_are_appended_and_the_file_is_reopened_after_a_rename`.

use crate::api_name::{self, ApiName};
use parking_lot::{Condvar, Mutex};
use std::{
    fs::{self, File, OpenOptions},
    io::{self, Write},
    mem,
    os::unix::fs::{MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
    sync::Arc,
    thread::{self, JoinHandle},
    time::Duration,
};

/// How long to buffer lines, so that they can be batched into one write.
const WAIT: Duration = Duration::from_millis(25);

/// How many bytes of lines may wait to be written. If the disk is too slow, further lines are dropped and counted, so
/// that requests never wait for the log.
const MAX_WAITING_BYTES: usize = 4 << 20;

/// An access log file. Buffered lines are flushed on drop.
#[derive(Debug)]
pub(crate) struct AccessLogFile {
    shared: Arc<Shared>,
    writer: Option<JoinHandle<()>>,
}

#[derive(Debug, Default)]
struct Shared {
    waiting: Mutex<Waiting>,
    more: Condvar,
}

#[derive(Debug, Default)]
struct Waiting {
    lines: Vec<u8>,
    /// Number of dropped lines.
    lost: u64,
    ended: bool,
}

impl AccessLogFile {
    /// Opens the file, readable by everyone (mode 0644), and starts the thread that writes to it.
    ///
    /// # Errors
    /// When the file cannot be opened or the thread cannot be spawned.
    pub(crate) fn open(name: ApiName, path: PathBuf) -> io::Result<Self> {
        let file = open(&path)?;
        let shared = Arc::<Shared>::default();
        let writer = Writer { name, shared: shared.clone(), path, file, failed: false };
        let writer = thread::Builder::new().name("access log".to_owned()).spawn(move || writer.run())?;
        Ok(Self { shared, writer: Some(writer) })
    }

    /// Adds a line, given without its line ending.
    pub(crate) fn push(&self, line: &str) {
        let mut waiting = self.shared.waiting.lock();
        if waiting.lines.len() + line.len() >= MAX_WAITING_BYTES {
            waiting.lost += 1;
            return;
        }
        let was_empty = waiting.lines.is_empty();
        waiting.lines.extend_from_slice(line.as_bytes());
        waiting.lines.push(b'\n');
        drop(waiting);
        if was_empty {
            self.shared.more.notify_one();
        }
    }
}

impl Drop for AccessLogFile {
    fn drop(&mut self) {
        self.shared.waiting.lock().ended = true;
        self.shared.more.notify_one();
        if let Some(writer) = self.writer.take() {
            // Ignore a panic in the writer thread, since the log is being closed anyway.
            let _ = writer.join();
        }
    }
}

struct Writer {
    name: ApiName,
    shared: Arc<Shared>,
    path: PathBuf,
    file: File,
    /// Whether the last write failed. A warning is logged only for the first of several failures.
    failed: bool,
}

impl Writer {
    fn run(mut self) {
        loop {
            let mut waiting = self.shared.waiting.lock();
            self.shared.more.wait_while(&mut waiting, |waiting| waiting.lines.is_empty() && !waiting.ended);
            let ended = waiting.ended;
            drop(waiting);
            if !ended {
                thread::sleep(WAIT);
            }
            let mut waiting = self.shared.waiting.lock();
            let lines = mem::take(&mut waiting.lines);
            let lost = mem::take(&mut waiting.lost);
            drop(waiting);
            self.write(&lines, lost);
            if ended {
                return;
            }
        }
    }

    fn write(&mut self, lines: &[u8], lost: u64) {
        let written = self.reopen_if_renamed().and_then(|()| self.file.write_all(lines));
        let path = self.path.display();
        if let Err(error) = &written
            && !self.failed
        {
            api_name::log!(self.name, warn, %path, %error, "cannot write to the access log, its lines are lost");
        }
        self.failed = written.is_err();
        if lost > 0 {
            api_name::log!(self.name, warn, %path, lines = lost, "the disk is too slow for the access log, lines were dropped");
        }
    }

    /// Reopens the log file if it has been renamed, replaced or deleted.
    fn reopen_if_renamed(&mut self) -> io::Result<()> {
        let same = |a: &fs::Metadata, b: &fs::Metadata| (a.dev(), a.ino()) == (b.dev(), b.ino());
        match fs::metadata(&self.path) {
            Ok(named) if same(&named, &self.file.metadata()?) => {}
            _ => self.file = open(&self.path)?,
        }
        Ok(())
    }
}

fn open(path: &Path) -> io::Result<File> {
    OpenOptions::new().create(true).append(true).mode(0o644).open(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{os::unix::fs::PermissionsExt, time::Instant};

    fn until(path: &Path, text: &str) {
        let started = Instant::now();
        while fs::read_to_string(path).unwrap_or_default() != text {
            assert!(started.elapsed() < Duration::from_secs(60), "{:?}", fs::read_to_string(path));
            thread::sleep(Duration::from_millis(2));
        }
    }

    #[test]
    fn lines_are_appended_and_the_file_is_reopened_after_a_rename() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        let moved = folder.path().join("log.1");
        fs::write(&path, "before\n").unwrap();
        let log = AccessLogFile::open(ApiName::Rest, path.clone()).unwrap();
        log.push("one");
        log.push("two");
        until(&path, "before\none\ntwo\n");
        fs::rename(&path, &moved).unwrap();
        log.push("three");
        until(&path, "three\n");
        assert_eq!(fs::read_to_string(&moved).unwrap(), "before\none\ntwo\n");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o133, 0);
        fs::remove_file(&path).unwrap();
        log.push("four");
        drop(log);
        assert_eq!(fs::read_to_string(&path).unwrap(), "four\n");
    }

    #[test]
    fn a_full_disk_does_not_block_requests() {
        let log = AccessLogFile::open(ApiName::Rest, PathBuf::from("/dev/full")).unwrap();
        let line = "x".repeat(1 << 20);
        for _ in 0..50 {
            log.push(&line);
            assert!(log.shared.waiting.lock().lines.len() <= MAX_WAITING_BYTES);
        }
        drop(log);
    }
}
