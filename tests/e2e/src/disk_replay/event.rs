//! File system events recorded with `strace`: the changes that the program under test made in its data folder.

use std::ffi::OsString;

/// A 1-based line number in the `strace` output. Serves as a logical timestamp within a recording.
pub type Position = u64;

/// A file or folder, independent of its current names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Inode(pub u64);

/// The creation, replacement or removal of a directory entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The folder that contains the directory entry.
    pub folder: Inode,
    /// The name of the entry in `folder`.
    pub name: OsString,
    /// The inode that the entry points to after the change; `None` if the entry is removed.
    pub becomes: Option<Inode>,
}

/// What happened: a change of the folder, or a sync.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EventKind {
    /// Bytes were written.
    Write {
        /// The file.
        inode: Inode,
        /// The offset in the file.
        offset: u64,
        /// The bytes.
        data: Vec<u8>,
        /// Whether the call itself synced the bytes before it returned (`O_SYNC`, `O_DSYNC`).
        synced: bool,
    },
    /// The length of a file was set.
    Resize {
        /// The file.
        inode: Inode,
        /// The new length in bytes.
        len: u64,
    },
    /// A single system call, such as `rename`, changed these directory entries.
    Names(Vec<Change>),
    /// A file or folder was synced.
    Sync {
        /// The file or folder.
        inode: Inode,
    },
    /// The whole file system was synced.
    SyncAll,
}

/// A file system change or sync, with the trace positions at which its system call started and returned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// The trace position at which the call started. Its effect may reach the disk at any later time.
    pub start: Position,
    /// The trace position at which the call returned; `None` if the recording ended first.
    pub end: Option<Position>,
    /// What happened.
    pub kind: EventKind,
}
