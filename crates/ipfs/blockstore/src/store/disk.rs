//! One folder for packs: its I/O queue, and whether it is in service (`docs/internals/adr/0033-keep-index-of-failed-disks.md`).
//!
//! A thread that is stuck in the kernel cannot be stopped. So each disk has threads of its own, and callers stop waiting for them.

use super::{PACKS_FOLDER, disk_marker, prefetch::Prefetch};
use crate::{NodeConfig, NodeDisk};
use parking_lot::Mutex;
use rustix::{fs::StatVfsMountFlags, io::Errno};
use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, ErrorKind},
    os::unix::fs::MetadataExt,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::SeqCst},
        mpsc::{self, RecvTimeoutError},
    },
    time::{Duration, Instant},
};
use tokio::{
    runtime::{Builder, Runtime},
    sync::{Notify, Semaphore, watch},
};

/// The ID of the node's own folder.
pub(super) const HOME: u64 = 0;

/// Time limits are counted in ticks, so that a process that was frozen does not blame its disks.
pub(super) const TICK: Duration = Duration::from_secs(1);

const READERS: usize = 4;

/// Far more than there are callers: a reader on one of these threads may wait for work that needs another.
const MAX_THREADS: usize = 512;

/// A bad region costs its blocks. Errors in so many packs, with no good read between them, cost the disk.
const MAX_FAILING_PACKS: usize = 8;

/// The longest backoff, in ticks, before a disk that keeps failing is tried again.
const MAX_BACKOFF: u64 = 600;

/// For how many ticks a disk gets no blocks after a failed write.
const WRITE_BACKOFF: u64 = 60;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Io {
    /// Of the pack with this number.
    Read(u64),
    /// May take three times as long, because a sync also waits for what other programs have written.
    Write,
    /// Reads metadata or what is known to be damaged, which says little about the disk's latency and health.
    Lookup,
}

/// What the disks of a node share.
#[derive(Default)]
pub(crate) struct Shared {
    /// How often a disk has left service.
    pub(super) outages: AtomicU64,
    /// How many commits have removed blocks from the index, or were undone.
    pub(super) removals: AtomicU64,
    /// For how many seconds a disk that has left service is awaited.
    pub(crate) grace_period: AtomicU64,
    /// Wakes the upkeep.
    pub(crate) has_work: Notify,
    /// The disks whose blocks have changed since they were stamped.
    pub(super) unstamped: Mutex<BTreeSet<u64>>,
    /// Wakes the job that stamps them.
    pub(crate) needs_stamps: Notify,
    /// The folders of the disks that are drained.
    pub(super) drained: Mutex<BTreeSet<PathBuf>>,
    /// The free bytes of each file system, by its device.
    pub(super) available: Mutex<BTreeMap<u64, u64>>,
}

impl Shared {
    /// Has the disk with this ID stamped soon.
    pub(super) fn on_changed(&self, disk: u64) {
        if self.unstamped.lock().insert(disk) {
            self.needs_stamps.notify_one();
        }
    }
}

pub(crate) struct Disk {
    pub(super) config: NodeDisk,
    pub(super) packs: PathBuf,
    pub(super) state: Mutex<State>,

    pub(crate) readers: Arc<Semaphore>,
    pub(crate) hangs: watch::Sender<bool>,
    /// `None` for the node's own folder. It has the index, so nothing could go on without it.
    pub(crate) threads: Option<Runtime>,
    timeout: u64,
    shared: Arc<Shared>,
}

#[derive(Default)]
pub(super) struct State {
    /// Which disk is in service here.
    pub(super) id: Option<u64>,
    /// Why none is.
    pub(super) fault: String,
    /// Whether the index knows all its packs.
    pub(super) is_synced: bool,
    /// Whether it is out of service, but has a marker again.
    pub(super) has_returned: bool,
    /// The last failed write, and the tick at which it is forgotten.
    pub(super) write_error: Option<(String, u64)>,
    pub(super) quota: Option<Quota>,
    pub(super) device: u64,
    pub(super) size: u64,
    pub(super) errors: u64,
    /// A moving average over reads and writes.
    pub(super) latency: Duration,
    pub(super) prefetch: Arc<Prefetch>,
    failing_packs: BTreeSet<u64>,
    ticks: u64,
    /// For each running operation, the tick at which it hangs.
    deadlines: Vec<u64>,
    is_probed: bool,
    backoff: u64,
    retry_at: u64,
    /// The tick at which its grace period began.
    left_at: u64,
}

/// A limit that only a failed write has shown.
pub(super) struct Quota {
    /// The bytes of the disk's packs; `None` until the failed write is undone.
    pub(super) bytes: Option<u64>,
    pub(super) cause: String,
    pub(super) probed: Instant,
}

impl Drop for Disk {
    fn drop(&mut self) {
        self.threads.take().into_iter().for_each(Runtime::shutdown_background);
    }
}

/// Returns whether an error is about the process or the space, and not about the disk's health.
pub(super) fn is_shortage(error: &io::Error) -> bool {
    matches!(
        Errno::from_io_error(error),
        Some(Errno::MFILE | Errno::NFILE | Errno::NOMEM | Errno::NOSPC | Errno::DQUOT)
    )
}

impl Disk {
    pub(super) fn new(
        config: NodeDisk,
        is_home: bool,
        node: &NodeConfig,
        shared: Arc<Shared>,
    ) -> io::Result<Arc<Self>> {
        let threads = || {
            cluster_runtime::with_blocking_threads(
                Builder::new_current_thread().thread_name("disk"),
                MAX_THREADS,
            )
            .build()
        };
        Ok(Arc::new(Self {
            packs: config.folder.join(PACKS_FOLDER),
            config,
            state: State { id: is_home.then_some(HOME), ..State::default() }.into(),

            readers: Semaphore::new(READERS).into(),
            hangs: watch::Sender::new(false),
            threads: (!is_home).then(threads).transpose()?,
            timeout: node.disk_timeout.as_secs().max(1),
            shared,
        }))
    }

    pub(super) fn id(&self) -> Option<u64> {
        self.state.lock().id
    }

    /// Returns whether it is not fully in service, but has been within the grace period. A start begins that anew.
    pub(super) fn is_in_grace_period(&self) -> bool {
        let state = self.state.lock();
        !state.is_synced
            && state.ticks - state.left_at
                < self.shared.grace_period.load(std::sync::atomic::Ordering::Relaxed)
    }

    pub(crate) fn hang_error(&self) -> io::Error {
        io::Error::new(ErrorKind::TimedOut, format!("it has not answered for {} s", self.timeout))
    }

    /// Runs `work` on a thread of this disk, and waits until that ends or the disk hangs.
    pub(super) fn queue<T: Send + 'static>(
        self: &Arc<Self>,
        kind: Io,
        work: impl FnOnce(&Self) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let Some(threads) = &self.threads else { return self.timed(kind, || work(self)) };
        let disk = self.clone();
        let (sender, result) = mpsc::channel();
        if *self.hangs.borrow() {
            return Err(self.hang_error());
        }
        threads.spawn_blocking(move || _ = sender.send(disk.timed(kind, || work(&disk))));
        loop {
            match result.recv_timeout(TICK / 4) {
                Ok(result) => return result,
                Err(RecvTimeoutError::Timeout) if !*self.hangs.borrow() => {}
                Err(_) => return Err(self.hang_error()),
            }
        }
    }

    /// Like [`Disk::queue`], for work on the packs. It fails unless the disk is in service, and a write also if another is mounted here.
    pub(super) fn run<T: Send + 'static>(
        self: &Arc<Self>,
        kind: Io,
        work: impl FnOnce(&Self) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        self.check_in_service()?;
        self.queue(kind, move |disk| {
            if kind == Io::Write {
                disk.probe()?;
            }
            let began = Instant::now();
            let result = work(disk);
            if kind != Io::Lookup {
                disk.record(kind, began.elapsed(), result.as_ref().err());
            }
            if let Err(error) = &result {
                disk.probe_uncached()?;
                if matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) {
                    disk.on_full(error);
                }
            } else if kind == Io::Write {
                disk.probe()?;
            }
            result
        })
    }

    /// Runs `work` on the caller's thread. If it takes too long, the disk counts as hanging.
    pub(super) fn timed<T>(&self, kind: Io, work: impl FnOnce() -> T) -> T {
        let mut state = self.state.lock();
        let deadline = state.ticks + 1 + self.timeout * if kind == Io::Write { 3 } else { 1 };
        state.deadlines.push(deadline);
        let result = parking_lot::MutexGuard::unlocked(&mut state, work);
        if let Some(own) = state.deadlines.iter().position(|other| *other == deadline) {
            state.deadlines.swap_remove(own);
        }
        result
    }

    fn record(&self, kind: Io, took: Duration, error: Option<&io::Error>) {
        let mut state = self.state.lock();
        state.latency = (state.latency * 15 + took) / 16;
        let Some(error) = error else { return state.failing_packs.clear() };
        // A collection may just have deleted the pack.
        if is_shortage(error) || error.kind() == ErrorKind::NotFound {
            return;
        }
        state.errors += 1;
        if error.raw_os_error().is_none() || self.threads.is_none() {
            return;
        }
        let Io::Read(pack) = kind else {
            return state.write_error = Some((error.to_string(), state.ticks + WRITE_BACKOFF));
        };
        state.failing_packs.insert(pack);
        if state.failing_packs.len() >= MAX_FAILING_PACKS {
            drop(state);
            self.fail(error);
        }
    }

    fn check_in_service(&self) -> io::Result<u64> {
        let state = self.state.lock();
        state.id.ok_or_else(|| io::Error::other(state.fault.clone()))
    }

    /// Takes the disk out of service unless it still has its marker.
    pub(super) fn probe(&self) -> io::Result<()> {
        let id = self.check_in_service()?;
        if id == HOME {
            return Ok(());
        }
        let checked = disk_marker::read(&self.config.folder).and_then(|marker| {
            if marker.id == id {
                self.measure()
            } else {
                Err(io::Error::other("another disk is mounted there"))
            }
        });
        checked.or_else(|error| {
            if is_shortage(&error) {
                return Err(error);
            }
            self.fail(&error);
            self.check_in_service().map(drop)
        })
    }

    /// Like [`Disk::probe`], but a dead device does not pass because the kernel remembers its marker. This wakes a sleeping disk.
    pub(super) fn probe_uncached(&self) -> io::Result<()> {
        #[cfg(target_os = "linux")]
        if let Ok(marker) = std::fs::File::open(self.config.folder.join(disk_marker::NAME)) {
            _ = rustix::fs::fadvise(marker, 0, None, rustix::fs::Advice::DontNeed);
        }
        self.probe()
    }

    /// Forgets the errors and the stuck operations of the disk that was mounted here.
    pub(super) fn reset(&self) {
        let mut state = self.state.lock();
        *state = State { ticks: state.ticks, fault: std::mem::take(&mut state.fault), ..State::default() };
        self.hangs.send_replace(false);
    }

    pub(super) fn measure(&self) -> io::Result<()> {
        let found = rustix::fs::statvfs(&self.packs)?;
        let device = self.packs.metadata()?.dev();
        let mut state = self.state.lock();
        state.device = device;
        state.size = found.f_blocks.saturating_mul(found.f_frsize);
        if found.f_flag.contains(StatVfsMountFlags::RDONLY) {
            state.write_error = Some(("it is mounted read-only".to_owned(), state.ticks + 3));
        }
        self.shared.available.lock().insert(device, found.f_bavail.saturating_mul(found.f_frsize));
        Ok(())
    }

    /// Takes the disk out of service. From now on its blocks count as missing.
    pub(super) fn fail(&self, cause: &dyn std::fmt::Display) {
        self.take_out(cause, false);
    }

    /// Like [`Disk::fail`], when the node starts. A disk that is not mounted yet may only be late.
    pub(super) fn fail_at_start(&self, error: &io::Error) {
        self.take_out(error, error.kind() == io::ErrorKind::NotFound);
    }

    fn log_outage(&self, cause: &str, is_late: bool) {
        const OUTAGE: &str = "a disk is out of service; unless it is back within repin_grace_period, its pins are fetched again";
        let disk = self.config.folder.display();
        if self.shared.drained.lock().contains(&self.config.folder) {
            tracing::info!(target: "node", %disk, "a drained disk is gone, and can be taken out of the configuration");
        } else if is_late {
            tracing::warn!(target: "node", %disk, cause, "{OUTAGE}");
        } else {
            tracing::error!(target: "node", %disk, cause, "{OUTAGE}");
        }
    }

    fn take_out(&self, cause: &dyn std::fmt::Display, is_late: bool) {
        let mut state = self.state.lock();
        let cause = cause.to_string();
        if state.id.take().is_some() || state.fault != cause {
            self.log_outage(&cause, is_late);
            state.errors += 1;
            self.shared.outages.fetch_add(1, SeqCst);
        }
        let is_relapse = state.ticks < state.retry_at + MAX_BACKOFF;
        state.backoff = if is_relapse { (2 * state.backoff).clamp(1, MAX_BACKOFF) } else { 1 };
        state.retry_at = state.ticks + state.backoff;
        // Or else a disk that returns only to fail again would never be given up.
        if state.is_synced && state.backoff < MAX_BACKOFF {
            state.left_at = state.ticks;
        }
        state.fault = cause;
        state.is_synced = false;
        state.has_returned = false;
        state.failing_packs.clear();
        self.shared.has_work.notify_one();
    }

    /// Notices a hang, and starts a look at the marker. Never waits for the disk.
    pub(super) fn tick(self: &Arc<Self>) {
        let mut state = self.state.lock();
        state.ticks += 1;
        let now = state.ticks;
        state.write_error.take_if(|(_, until)| *until <= now);
        let hangs = state.deadlines.iter().any(|deadline| *deadline <= now);
        // A write that was given up on must have ended before the disk is used again.
        let is_due =
            !state.is_probed && (state.id.is_some() || (state.deadlines.is_empty() && state.retry_at <= now));
        state.is_probed |= is_due;
        drop(state);
        if hangs != *self.hangs.borrow() {
            match (hangs, &self.threads) {
                (true, Some(_)) => self.fail(&self.hang_error()),
                (true, None) => {
                    tracing::error!(target: "node", disk = %self.config.folder.display(), "the disk of the index does not answer; the node is down until it does")
                }
                (false, _) => self.shared.has_work.notify_one(),
            }
            self.hangs.send_replace(hangs);
        }
        let Some(threads) = self.threads.as_ref().filter(|_| is_due) else { return };
        let disk = self.clone();
        threads.spawn_blocking(move || {
            if disk.id().is_some() {
                _ = disk.timed(Io::Lookup, || disk.probe());
            } else if disk.timed(Io::Lookup, || disk_marker::read(&disk.config.folder)).is_ok() {
                disk.state.lock().has_returned = true;
                disk.shared.has_work.notify_one();
            }
            disk.state.lock().is_probed = false;
        });
    }
}
