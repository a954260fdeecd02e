//! Waits at the start for the file system of the node's own folder (reference/disks.md#a-disk-that-is-late). Otherwise a new node
//! would be made below the empty mount point, and the mount would then put other packs under its index.

use cluster_config::Prepared;
use std::{fs, os::unix::fs::MetadataExt, path::Path, time::Duration};
use tokio::time::{Instant, sleep};

/// A file in the peer's folder. It has the setting `folder`, if that was on a mount of its own at the last start.
const NAME: &str = "mounted-folder";

const POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(crate) async fn await_node_folder(Prepared { base, config, .. }: &Prepared) {
    let Some(embedded) = &config.embedded else { return };
    let (folder, record) = (base.join(&embedded.folder), base.join(NAME));
    let setting = embedded.folder.as_os_str().as_encoded_bytes();
    let device = |path: &Path| path.ancestors().find_map(|path| Some(path.metadata().ok()?.dev()));
    let is_mounted = || ![device(base), device("/".as_ref())].contains(&device(&folder));
    let was_mounted = || fs::read(&record).is_ok_and(|recorded| recorded == setting);
    let is_late = || was_mounted() && !is_mounted() && !folder.join("packs").exists();
    if is_late() {
        tracing::warn!(
            target: "node", folder = %folder.display(),
            "the disk of the node's folder is not mounted; waiting for it for repin_grace_period. To start without it, delete {}",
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
