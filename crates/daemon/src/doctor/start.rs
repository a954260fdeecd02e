//! Checks of what a start needs: the files that it reads, the folders that it writes, and stores that open.

use super::Report;
use crate::{
    daemon::{CERTIFICATES_FOLDER, DHT_FOLDER, DaemonError, Inputs, KEYS_FOLDER, RECORDS_FOLDER},
    init::join,
};
use cluster_api_server::BindError;
use cluster_config::Config;
use cluster_core::PeerId;
use cluster_kubo_rpc::StartProxyError;
use rustix::fs::{Access, access};
use std::{io, os::unix::fs::MetadataExt, path::Path};
use walkdir::WalkDir;

impl Report {
    pub(super) fn check_start(&mut self, base: &Path, config: &Config, id: PeerId) {
        let remedy = "correct it: the peer cannot start like this";
        match Inputs::read(base, config, id, &[]) {
            Ok(inputs) => {
                for warning in inputs.denylists.warnings() {
                    self.found("denylist", warning, "correct the list, or move it out of the folder");
                }
            }
            Err(errors) => {
                let running = self.running;
                for error in errors.iter().filter(|error| !(running && is_taken(error))) {
                    self.found("start", error, remedy);
                }
            }
        }
        if let Err(error) = join::address(base) {
            self.found("start", error, remedy);
        }
        if !self.running && self.check_folders(base, config) {
            for cause in cluster_admin::try_stores(base, config, id) {
                self.found("store", cause, remedy);
            }
        }
    }

    /// Returns whether the peer may write to all its folders.
    fn check_folders(&mut self, base: &Path, config: &Config) -> bool {
        let owner = base.metadata().map_or(0, |folder| folder.uid());
        let names = [
            "cluster.lock",
            "audit",
            "kept-blocks",
            RECORDS_FOLDER,
            KEYS_FOLDER,
            DHT_FOLDER,
            CERTIFICATES_FOLDER,
        ]
        .map(Path::new);
        let node = config.embedded.iter().map(|node| &*node.folder);
        let stores = Vec::from_iter(node.chain([&*config.datastore.folder]).map(|folder| base.join(folder)));
        let mut faults = Vec::from_iter(fault(base, owner).map(|cause| (base.to_owned(), cause)));
        for root in stores.iter().cloned().chain(names.map(|name| base.join(name))) {
            // What is missing is made in the nearest folder that exists.
            let nearest = root.ancestors().find(|path| path.symlink_metadata().is_ok()).unwrap_or(base);
            if stores.contains(&root) && !nearest.is_dir() {
                faults.push((nearest.to_owned(), "it is no folder, or a link that leads nowhere".to_owned()));
            } else if nearest != base {
                let walk = WalkDir::new(nearest).max_depth(if nearest == root { usize::MAX } else { 0 });
                let mut paths = walk.into_iter().flatten().map(walkdir::DirEntry::into_path);
                faults.extend(paths.find_map(|path| fault(&path, owner).map(|cause| (path, cause))));
            }
        }
        for (path, cause) in &faults {
            self.found(
                "not-writable",
                format!("the peer cannot write to {}: {cause}", path.display()),
                "give it to the peer's user with chown -R and chmod -R u+rwX, and see that its disk is mounted for writing",
            );
        }
        faults.is_empty()
    }
}

/// Returns why the peer, which runs as `owner`, could not change `path`.
fn fault(path: &Path, owner: u32) -> Option<String> {
    let found = path.metadata().ok()?;
    let (search, bits) = if found.is_dir() { (Access::EXEC_OK, 0o7) } else { (Access::empty(), 0o6) };
    if let Err(error) = access(path, Access::READ_OK | Access::WRITE_OK | search) {
        return Some(io::Error::from(error).kind().to_string());
    }
    // Root may write anything. A command run with sudo leaves files that the peer's user may not.
    let is_granted = |shift: u32| (found.mode() >> shift) & bits == bits;
    let may_write = if found.uid() == owner { is_granted(6) } else { is_granted(3) || is_granted(0) };
    let is_asked_by_root = rustix::process::geteuid().is_root() && owner != 0;
    (is_asked_by_root && !may_write).then(|| {
        format!(
            "it belongs to user {} with mode {:04o}, and the peer's folder to user {owner}",
            found.uid(),
            found.mode() & 0o777
        )
    })
}

/// A running peer has its own sockets.
fn is_taken(error: &DaemonError) -> bool {
    use DaemonError::{Bind, BindGateway, BindPinning, BindProxy};
    matches!(error, Bind(error) | BindPinning(error) | BindGateway(error) | BindProxy(StartProxyError::Bind(error))
        if matches!(error, BindError::Taken { .. }))
}
