//! Keeps a peer from making a new store or node below an empty mount point, where a later mount would hide it, and get its
//! files on top of the old ones (reference/disks.md#a-disk-that-is-late).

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
    /// A copy of the record, which stays when the peer is to go on without the disk.
    last_mount: PathBuf,
    /// The folder that the peer then uses. It is relative to `base`, where no mount can cover it.
    substitute: &'static str,
    /// What the folder has once it is in use.
    entry: &'static str,
}

impl Folder {
    fn of_store(base: &Path, config: &Config) -> Self {
        Self {
            base: base.to_owned(),
            setting: config.datastore.folder.clone(),
            record: base.join("mounted-store"),
            last_mount: base.join("last-mount-of-store"),
            substitute: "store-without-disk",
            entry: "CURRENT",
        }
    }

    fn of_node(base: &Path, config: &Config) -> Option<Self> {
        Some(Self {
            base: base.to_owned(),
            setting: config.embedded.as_ref()?.folder.clone(),
            record: base.join("mounted-folder"),
            last_mount: base.join("last-mount-of-folder"),
            substitute: "blocks-without-disk",
            entry: "packs",
        })
    }

    fn is_in_use(&self, folder: &Path) -> bool {
        self.base.join(folder).join(self.entry).exists()
    }

    /// Returns whether `record` names this folder on a mount that it is not on now.
    fn has_left_mount_of(&self, record: &Path) -> bool {
        let Ok(recorded) = fs::read_to_string(record) else { return false };
        let is_same_setting = recorded.lines().next() == self.setting.to_str();
        is_same_setting && Some(recorded) != self.present_record()
    }

    /// Returns what the record would have now.
    fn present_record(&self) -> Option<String> {
        let own = mount_point(&self.base.join(&self.setting))
            .filter(|own| own.parent().is_some() && Some(own) != mount_point(&self.base).as_ref())?;
        Some(format!("{}\n{}\n", self.setting.display(), own.display()))
    }

    fn check(&self) -> Result<(), NotMounted> {
        let folder = self.base.join(&self.setting);
        // What is older than the record was left below the mount point by an earlier release.
        let changed = |path: &Path| path.metadata().ok().map(|found| (found.ctime(), found.ctime_nsec()));
        let was_moved_here = changed(&folder.join(self.entry)) > changed(&self.record);
        if self.has_left_mount_of(&self.record) && !was_moved_here {
            return Err(NotMounted { folder, record: self.record.clone() });
        }
        Ok(())
    }

    /// Returns the folder to use in place of the configured one, if the peer goes on without the disk or has done so.
    fn needed_substitute(&self) -> Option<PathBuf> {
        let substitute = PathBuf::from(self.substitute);
        // The base folder is asked first, because the disk may hang.
        let has_given_up_disk = self.last_mount.exists() && !self.record.exists();
        let is_needed = self.setting != substitute
            && (has_given_up_disk || self.is_in_use(&substitute))
            && self.check().is_ok()
            && !self.is_in_use(&self.setting)
            && (self.has_left_mount_of(&self.last_mount) || self.is_in_use(&substitute));
        if !is_needed {
            return None;
        }
        tracing::warn!(
            target: "service",
            "using {} until the disk of {} is back. If it is gone for good, stop the peer and move the first folder to the second",
            self.base.join(&substitute).display(), self.base.join(&self.setting).display()
        );
        Some(substitute)
    }

    async fn wait(&self, limit: Duration) {
        if self.setting == Path::new(self.substitute) {
            return;
        }
        if let Err(missing) = self.check() {
            tracing::warn!(target: "service", "waiting: {missing}");
            // Earlier releases kept no copy.
            _ = fs::copy(&self.record, &self.last_mount);
        }
        let began = Instant::now();
        while self.check().is_err() && began.elapsed() < limit {
            sleep(POLL_INTERVAL).await;
        }
        // Errors are ignored: a peer whose own disk is full must start all the same.
        let is_in_use = self.is_in_use(&self.setting);
        if !is_in_use && self.has_left_mount_of(&self.last_mount) {
            _ = fs::remove_file(&self.record);
            return;
        }
        for record in [&self.record, &self.last_mount] {
            match self.present_record() {
                None => _ = fs::remove_file(record),
                Some(text) if fs::read_to_string(record).is_ok_and(|recorded| recorded == text) => {}
                Some(text) => _ = cluster_runtime::replace_file(record, 0o600, text.as_bytes()),
            }
        }
        if is_in_use {
            self.put_substitute_aside();
        }
    }

    /// Renames the substitute once the disk is back. It would be out of date when the disk is next missing, and a substitute
    /// node would keep the other disks for itself.
    fn put_substitute_aside(&self) {
        let Ok(substitute) = self.base.join(self.substitute).canonicalize() else { return };
        if self.base.join(&self.setting).canonicalize().is_ok_and(|folder| folder == substitute) {
            return;
        }
        let mut places = (1..=u32::MAX).map(|number| self.base.join(format!("{}.{number}", self.substitute)));
        if let Some(place) = places.find(|place| !place.exists())
            && fs::rename(&substitute, &place).is_ok()
        {
            tracing::warn!(
                target: "service",
                "the disk is back. What this peer has stored without it is no longer used, and is kept in {}", place.display()
            );
        }
    }
}

/// Returns the topmost folder of the file system that has `path`, or that would get it.
fn mount_point(path: &Path) -> Option<PathBuf> {
    let existing = std::path::absolute(path).ok()?.ancestors().find_map(|path| path.canonicalize().ok())?;
    let device = |path: &Path| path.metadata().ok().map(|found| found.dev());
    existing.ancestors().take_while(|above| device(above) == device(&existing)).last().map(Path::to_owned)
}

/// Waits for the disk of the store, and for at most the grace period for that of the node. The store has no limit: without it,
/// the peer has lost its state. Then calls [`use_substitutes`].
pub async fn await_mounts(Prepared { base, config, .. }: &mut Prepared) {
    Folder::of_store(base, config).wait(Duration::MAX).await;
    if let Some(folder) = Folder::of_node(base, config) {
        folder.wait(config.grace_period()).await;
    }
    use_substitutes(base, config);
}

/// Changes `config` to name a folder in `base` for each one whose disk the peer goes without.
pub fn use_substitutes(base: &Path, config: &mut Config) {
    if let Some(substitute) = Folder::of_store(base, config).needed_substitute() {
        config.datastore.folder = substitute;
    }
    let substitute = Folder::of_node(base, config).and_then(|folder| folder.needed_substitute());
    if let (Some(substitute), Some(node)) = (substitute, &mut config.embedded) {
        let own_disks = node.disks.iter_mut().filter(|disk| disk.folder == node.folder);
        own_disks.for_each(|disk| disk.folder.clone_from(&substitute));
        node.folder = substitute;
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
