//! What an upload reports while it runs.

use crate::transfer::{Events, Throttle};
use cluster_client::{ClientError, api_types::AddedOutput};
use parking_lot::Mutex;
use std::{path::PathBuf, sync::Arc};

/// What an upload reports while it runs.
#[derive(Debug)]
#[non_exhaustive]
pub enum UploadEvent {
    /// All sources are checked before anything is sent.
    Checking,
    /// A source is a symbolic link. Only the link is added, and not what it leads to.
    LinkNotFollowed {
        /// The source.
        path: PathBuf,
        /// What it leads to.
        target: PathBuf,
    },
    /// Hidden entries are left out.
    HiddenLeftOut(LeftOut),
    /// This stream is empty, and is added as an empty file. `None` is standard input.
    EmptyStream(Option<PathBuf>),
    /// An attempt begins. A later one reports the entries of the earlier ones again.
    AttemptBegan(UploadProgress),
    /// More bytes are sent or left out.
    Progress(UploadProgress),
    /// All is read and sent. The upload now waits for the copies.
    AllSent(UploadProgress),
    /// A file or folder has its CID. The root comes last. A publication reports none.
    Added(AddedOutput),
    /// An attempt has broken off. The next begins after a pause.
    Interrupted {
        /// Why it has broken off.
        error: ClientError,
        /// How far it had got.
        progress: UploadProgress,
    },
    /// Blocks that were left out are gone from the cluster, so all files are read again.
    ReadingAgain,
    /// The cluster has no room for all of the content, so the upload counts how much of it is new.
    CountingNew,
}

/// The hidden entries that an upload leaves out.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct LeftOut {
    /// How many there are.
    pub count: u64,
    /// Examples, each with another name.
    pub named: Vec<PathBuf>,
}

/// The bytes of an upload.
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct UploadProgress {
    /// The size of the content. It is not known for a pipe or a URL.
    pub total: Option<u64>,
    /// Whether this attempt leaves out what the cluster has.
    pub is_incremental: bool,
    /// What this attempt has sent or left out. An incremental one counts whole blocks, so this ends a little above `total`.
    pub handled: u64,
    /// What all attempts have sent.
    pub sent: u64,
}

/// Counts the bytes of an upload, and reports them.
#[derive(Clone)]
pub(super) struct Meter {
    events: Events<UploadEvent>,
    counts: Arc<Mutex<Counts>>,
}

#[derive(Default)]
struct Counts {
    progress: UploadProgress,
    throttle: Throttle,
}

impl Meter {
    pub(super) fn new(events: Events<UploadEvent>) -> Self {
        Self { events, counts: Arc::default() }
    }

    pub(super) fn progress(&self) -> UploadProgress {
        self.counts.lock().progress
    }

    pub(super) fn begin_attempt(&self, total: Option<u64>, is_incremental: bool) {
        let progress = &mut self.counts.lock().progress;
        *progress = UploadProgress { total, is_incremental, handled: 0, sent: progress.sent };
        self.events.send(UploadEvent::AttemptBegan(*progress));
    }

    pub(super) fn on_sent(&self, bytes: u64) {
        self.counts.lock().progress.sent += bytes;
        self.on_handled(bytes);
    }

    pub(super) fn on_skipped(&self, bytes: u64) {
        self.on_handled(bytes);
    }

    fn on_handled(&self, bytes: u64) {
        let Counts { progress, throttle } = &mut *self.counts.lock();
        progress.handled += bytes;
        if throttle.is_due() {
            self.events.send(UploadEvent::Progress(*progress));
        }
    }

    pub(super) fn on_all_sent(&self) {
        self.events.send(UploadEvent::AllSent(self.progress()));
    }
}
