//! Waits at the start for the file systems of the store and of the node's own folder (reference/disks.md#a-disk-that-is-late).
//! Otherwise a new one would be made below the empty mount point, and the mount would then hide it.

use cluster_config::Prepared;
use std::{fs, os::unix::fs::MetadataExt, path::Path, time::Duration};
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(crate) async fn await_mounts(prepared: &Prepared) {
    await_mount(prepared, &prepared.config.datastore.folder, "mounted-store", "CURRENT").await;
    if let Some(embedded) = &prepared.config.embedded {
        await_mount(prepared, &embedded.folder, "mounted-folder", "packs").await;
    }
}

/// The file `record` in the peer's folder has the `setting`, if that was on a mount of its own at the last start. A folder
/// with the `entry` has been moved off that mount.
async fn await_mount(Prepared { base, config, .. }: &Prepared, setting: &Path, record: &str, entry: &str) {
    let (folder, record) = (base.join(setting), base.join(record));
    let setting = setting.as_os_str().as_encoded_bytes();
    let device = |path: &Path| path.ancestors().find_map(|path| Some(path.metadata().ok()?.dev()));
    let is_mounted = || ![device(base), device("/".as_ref())].contains(&device(&folder));
    let was_mounted = || fs::read(&record).is_ok_and(|recorded| recorded == setting);
    let is_late = || was_mounted() && !is_mounted() && !folder.join(entry).exists();
    if is_late() {
        tracing::warn!(
            target: "service", folder = %folder.display(),
            "the disk of this folder is not mounted; waiting for it for repin_grace_period. To start without it, delete {}",
            record.display()
        );
    }
    let began = Instant::now();
    while is_late() && began.elapsed() < config.cluster.repin_grace_period {
        sleep(POLL_INTERVAL).await;
    }
    // A peer whose own disk is full must start all the same.
    if !is_mounted() {
        _ = fs::remove_file(&record);
    } else if !was_mounted() {
        _ = cluster_runtime::replace_file(&record, 0o600, setting);
    }
}
