//! Keeps a peer from making a new store or node below an empty mount point, where the mount would then hide it
//! (reference/disks.md#a-disk-that-is-late).

use cluster_config::{Config, Prepared};
use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The file system on which a folder was at the last start is not mounted.
#[derive(Debug, thiserror::Error)]
#[error("the disk of {} is not mounted. Mount it, or to go on without it, delete {}", folder.display(), record.display())]
pub struct NotMounted {
    folder: PathBuf,
    record: PathBuf,
}

/// The folder of the store or of the embedded node.
struct Folder {
    base: PathBuf,
    setting: PathBuf,
    /// Has the setting and the mount point, if the folder was on a mount of its own at the last start.
    record: PathBuf,
    /// What the folder has once it is in use.
    entry: &'static str,
}

impl Folder {
    fn of_store(base: &Path, config: &Config) -> Self {
        let setting = config.datastore.folder.clone();
        Self { base: base.to_owned(), setting, record: base.join("mounted-store"), entry: "CURRENT" }
    }

    fn of_node(base: &Path, config: &Config) -> Option<Self> {
        let setting = config.embedded.as_ref()?.folder.clone();
        Some(Self { base: base.to_owned(), setting, record: base.join("mounted-folder"), entry: "packs" })
    }

    /// Returns what the record would have now.
    fn present_record(&self) -> Option<String> {
        let own = mount_point(&self.base.join(&self.setting))
            .filter(|own| own.parent().is_some() && Some(own) != mount_point(&self.base).as_ref())?;
        Some(format!("{}\n{}\n", self.setting.display(), own.display()))
    }

    fn check(&self) -> Result<(), NotMounted> {
        let (folder, recorded) = (self.base.join(&self.setting), fs::read_to_string(&self.record).ok());
        let is_same_setting =
            recorded.as_ref().is_some_and(|text| text.lines().next() == self.setting.to_str());
        // What is older than the record was left below the mount point by a start without the disk.
        let changed = |path: &Path| path.metadata().ok().map(|found| (found.ctime(), found.ctime_nsec()));
        let was_moved_here = changed(&folder.join(self.entry)) > changed(&self.record);
        if is_same_setting && recorded != self.present_record() && !was_moved_here {
            return Err(NotMounted { folder, record: self.record.clone() });
        }
        Ok(())
    }

    async fn wait(&self, limit: Duration) {
        if let Err(missing) = self.check() {
            tracing::warn!(target: "service", "waiting: {missing}");
        }
        let began = Instant::now();
        while self.check().is_err() && began.elapsed() < limit {
            sleep(POLL_INTERVAL).await;
        }
        // Errors are ignored: a peer whose own disk is full must start all the same.
        match self.present_record() {
            None => _ = fs::remove_file(&self.record),
            Some(text) if fs::read_to_string(&self.record).is_ok_and(|recorded| recorded == text) => {}
            Some(text) => _ = cluster_runtime::replace_file(&self.record, 0o600, text.as_bytes()),
        }
    }
}

/// Returns the topmost folder of the file system that has `path`, or that would get it.
fn mount_point(path: &Path) -> Option<PathBuf> {
    let existing = std::path::absolute(path).ok()?.ancestors().find_map(|path| path.canonicalize().ok())?;
    let device = |path: &Path| path.metadata().ok().map(|found| found.dev());
    existing.ancestors().take_while(|above| device(above) == device(&existing)).last().map(Path::to_owned)
}

/// Waits for the disk of the store, and for at most the grace period for that of the node. The store has no limit: a disk that
/// is mounted over a running store would get that store's files.
pub async fn await_mounts(Prepared { base, config, .. }: &Prepared) {
    Folder::of_store(base, config).wait(Duration::MAX).await;
    if let Some(folder) = Folder::of_node(base, config) {
        folder.wait(config.grace_period()).await;
    }
}

/// Lists the folders of the peer in `base` whose disk is not mounted.
pub fn missing_mounts(base: &Path, config: &Config) -> Vec<NotMounted> {
    let folders = [Folder::of_store(base, config)].into_iter().chain(Folder::of_node(base, config));
    folders.filter_map(|folder| folder.check().err()).collect()
}

/// Fails if opening the store would make a new one below its mount point.
pub(crate) fn check_store(base: &Path, config: &Config) -> Result<(), NotMounted> {
    Folder::of_store(base, config).check()
}
