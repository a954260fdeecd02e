//! The file by which a disk is known wherever it is mounted (reference/disks.md#files).

use super::PACKS_FOLDER;
use cluster_runtime::{make_private_folder, replace_file, sync_parent};
use std::{
    fs,
    io::{self, ErrorKind},
    path::Path,
};

pub(super) const NAME: &str = "cluster-disk";

#[derive(Clone, PartialEq)]
pub(super) struct Marker {
    pub(super) id: u64,
    /// The ID of the peer that has written it.
    pub(super) peer: String,
    /// The folder of that peer's node. A restored copy has the same ID and disks in its configuration, and must leave them alone.
    pub(super) node: std::path::PathBuf,
}

/// Fails with [`ErrorKind::NotFound`] if no disk of a node is there.
pub(super) fn read(folder: &Path) -> io::Result<Marker> {
    let text = match folder.join(PACKS_FOLDER).metadata().and_then(|_| fs::read_to_string(folder.join(NAME)))
    {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            let remedy = "it is not mounted, or its files are gone. If a new disk is mounted there, run `cluster-ctl disks replace`";
            return Err(io::Error::new(ErrorKind::NotFound, remedy));
        }
        read => read?,
    };
    let parse = |text: &str| {
        let [id, peer, node] = Vec::from_iter(text.splitn(3, ' '))[..] else { return None };
        Some(Marker { id: u64::from_str_radix(id, 16).ok()?, peer: peer.to_owned(), node: node.into() })
    };
    parse(text.trim()).ok_or_else(|| {
        io::Error::other(format!("its file {NAME} is damaged: delete it, and restart the peer"))
    })
}

/// Makes `folder` a disk. Any packs in it stay.
pub(super) fn write(folder: &Path, Marker { id, peer, node }: &Marker) -> io::Result<()> {
    make_private_folder(&folder.join(PACKS_FOLDER))?;
    replace_file(&folder.join(NAME), 0o600, format!("{id:016x} {peer} {}\n", node.display()).as_bytes())?;
    sync_parent(&folder.join(NAME))
}

pub(super) fn new_id() -> u64 {
    cluster_runtime::random().max(1)
}
