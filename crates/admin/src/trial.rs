//! Finds out whether a stopped peer could open its stores. It tries copies, because opening a store changes its files.

use crate::{BesideGo, OpenedState, content::open_index};
use cluster_config::Config;
use cluster_core::PeerId;
use std::{fs, io, os::unix::fs::PermissionsExt, path::Path};
use tempfile::TempDir;
use walkdir::WalkDir;

/// A larger store is not tried.
const LARGEST: u64 = 1 << 30;

/// Returns why the pinset's store or the embedded node of the peer in `base` would not open.
pub fn try_stores(base: &Path, config: &Config, id: PeerId) -> Vec<String> {
    let store = base.join(&config.datastore.folder);
    let of_store = copy(&store).ok().and_then(|folder| {
        let path = folder.path().join(COPY);
        let error = OpenedState::open_at(path.clone(), (base, config, id), BesideGo::Refuse).err()?;
        Some(error.to_string().replace(&*path.to_string_lossy(), &store.to_string_lossy()))
    });
    let of_node = config.embedded.as_ref().and_then(|embedded| {
        let node = base.join(&embedded.folder);
        let folder = copy(&node.join("index")).ok()?;
        let index = open_index(&folder.path().join(COPY)).ok()?;
        Some(cluster_blockstore::check_format(&*index, &node).err()?.to_string())
    });
    of_store.into_iter().chain(of_node).collect()
}

const COPY: &str = "copy";

/// Copies `folder`, if it exists, to [`COPY`] in a temporary folder.
fn copy(folder: &Path) -> io::Result<TempDir> {
    let temporary = tempfile::Builder::new().permissions(fs::Permissions::from_mode(0o700)).tempdir()?;
    if !folder.try_exists()? {
        return Ok(temporary);
    }
    let entries: Vec<_> = WalkDir::new(folder).follow_links(true).into_iter().collect::<Result<_, _>>()?;
    let size: u64 = entries.iter().filter_map(|entry| Some(entry.metadata().ok()?.len())).sum();
    let disk = rustix::fs::statvfs(temporary.path())?;
    if size > LARGEST.min(disk.f_bavail * disk.f_frsize / 2) {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    for entry in entries {
        let target =
            temporary.path().join(COPY).join(entry.path().strip_prefix(folder).map_err(io::Error::other)?);
        if entry.file_type().is_dir() {
            fs::create_dir_all(target)?;
        } else {
            io::copy(&mut fs::File::open(entry.path())?, &mut fs::File::create(target)?)?;
        }
    }
    Ok(temporary)
}
