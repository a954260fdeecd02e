//! Optional UnixFS metadata of files and folders: permissions and modification time.

/// The optional mode and modification time of a file, folder or symlink. `ipfs add` stores them only on request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Attributes {
    /// Unix permissions, as in `0o644`. For a file, 0 means that no permissions are stored.
    pub mode: Option<u32>,
    /// When the content was last modified.
    pub mtime: Option<Mtime>,
}

/// A modification time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mtime {
    /// Seconds since 1970.
    pub seconds: i64,
    /// Additional nanoseconds, below 1,000,000,000.
    pub nanos: u32,
}

impl Attributes {
    /// Returns `true` if neither `mode` nor `mtime` is set.
    pub fn is_empty(&self) -> bool {
        self.mode.is_none() && self.mtime.is_none()
    }

    /// Returns the attributes to store for a file: a mode of 0 is omitted.
    pub(crate) fn of_file(self) -> Self {
        Self { mode: self.mode.filter(|mode| *mode != 0), ..self }
    }

    /// Returns the attributes to store for a symlink: the mode is omitted.
    pub(crate) fn of_symlink(self) -> Self {
        Self { mode: None, ..self }
    }
}
