//! The recording of everything that a program did to a folder.

use super::{
    base::{self, Base},
    builder::{Builder, Built},
    cut::NameModel,
    error::PowercutError,
    event::{Event, EventKind, Inode, Position},
    namespace::{Namespace, ROOT},
    stream_io::StreamIo,
    units::{self, Unit},
};
use std::{
    fs::{self, File},
    io::BufReader,
    path::{Path, PathBuf},
};

/// The subfolder of a recording that holds a copy of the traced folder's initial contents.
const BASE: &str = "base";
/// The file name of the `strace` log within a recording.
const TRACE: &str = "trace";
/// The file within a recording that stores the traced folder's original path.
const ROOT_PATH: &str = "root";

/// A traced run of a program: the initial contents of its folder, all later changes, and all traffic with clients.
#[derive(Debug)]
pub struct Recording {
    base: Base,
    folders: Namespace,
    events: Vec<Event>,
    streams: Vec<StreamIo>,
    last: Position,
    paths: std::collections::BTreeMap<Inode, PathBuf>,
}

impl Recording {
    /// Prepares a recording in `folder` by saving a copy of the current contents of `root`.
    ///
    /// # Errors
    /// If a file cannot be copied.
    pub fn begin(folder: &Path, root: &Path) -> Result<(), PowercutError> {
        fs::create_dir_all(folder).map_err(PowercutError::io("create", folder))?;
        let path = folder.join(ROOT_PATH);
        let text = root.as_os_str().as_encoded_bytes();
        fs::write(&path, text).map_err(PowercutError::io("write", path))?;
        base::copy(root, &folder.join(BASE))
    }

    /// Returns where a recording in `folder` stores its trace.
    pub fn trace_path(folder: &Path) -> PathBuf {
        folder.join(TRACE)
    }

    /// Loads the recording in `folder`. Relative paths in the trace are resolved against `folder`, which was the
    /// program's working directory.
    ///
    /// # Errors
    /// [`PowercutError::Unsupported`] if the program did something that the simulation of power cuts does not support;
    /// other errors if the recording cannot be read or contradicts itself.
    pub fn load(folder: &Path) -> Result<Self, PowercutError> {
        let root = folder.join(ROOT_PATH);
        let root = fs::read_to_string(&root).map_err(PowercutError::io("read", root))?;
        let base = Base::scan(&folder.join(BASE))?;
        let trace = Self::trace_path(folder);
        let trace = File::open(&trace).map_err(PowercutError::io("open", trace))?;
        let lines = BufReader::with_capacity(1 << 20, trace);
        let Built { events, streams, folders, first_names: paths, last } =
            Builder::read(lines, Path::new(&root), folder, &base)?;
        Ok(Self { base, folders, events, streams, last, paths })
    }

    /// Returns all changes and syncs, in the order in which they started.
    pub fn events(&self) -> &[Event] {
        &self.events
    }

    /// Returns all transfers over pipes and sockets, in the order in which they started.
    pub fn streams(&self) -> &[StreamIo] {
        &self.streams
    }

    /// Returns the position of the last line of the trace.
    pub fn last(&self) -> Position {
        self.last
    }

    /// Returns the original path of `inode`, before any rename, for use in error messages.
    pub fn path_of(&self, inode: Inode) -> PathBuf {
        if inode == ROOT {
            return PathBuf::new();
        }
        let made = self.paths.get(&inode).cloned();
        let base = || self.base.files.get(&inode).cloned();
        made.or_else(base).unwrap_or_else(|| PathBuf::from(format!("inode {}", inode.0)))
    }

    /// Returns the trace positions at which a sync or a directory change started or ended.
    pub(super) fn corners(&self) -> Vec<Position> {
        let is_corner =
            |event: &&Event| !matches!(event.kind, EventKind::Write { .. } | EventKind::Resize { .. });
        let corners = self.events.iter().filter(is_corner);
        corners.flat_map(|event| [Some(event.start), event.end]).flatten().collect()
    }

    pub(super) fn units(&self, model: NameModel) -> Vec<Unit<'_>> {
        units::units(&self.events, model)
    }

    pub(super) fn base_names(&self) -> &Namespace {
        &self.base.names
    }

    pub(super) fn base_file(&self, inode: Inode) -> Option<&Path> {
        self.base.files.get(&inode).map(PathBuf::as_path)
    }

    pub(super) fn is_folder(&self, inode: Inode) -> bool {
        self.folders.is_folder(inode)
    }
}
