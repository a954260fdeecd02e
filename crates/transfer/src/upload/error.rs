//! Why an upload fails.

use cluster_client::ClientError;
use std::{fmt, io, path::PathBuf};

/// Why an upload has failed. Nothing was pinned, unless the connection broke after the peer had pinned the root.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum UploadError {
    /// The peer cannot be reached, or has refused.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The check before the upload has found entries that cannot be added. Nothing was sent.
    #[error(transparent)]
    Unfit(UnfitEntries),
    /// A source has failed, or has changed while it was read. The error names it.
    #[error(transparent)]
    Read(#[from] io::Error),
    /// A version has no files. An empty folder is not published, since it is probably a build that has failed.
    #[error("there are no files, and an empty folder is not published")]
    NoFiles,
    /// There is no source, or several have no common root.
    #[error("give exactly one source, or add several with the option wrap")]
    NotOneRoot,
    /// The peer runs Go IPFS Cluster, which would store the content whole, or in an unfinished form.
    #[error("this peer cannot shard content: upgrade it to ipfs-cluster-rs 0.6.0 or later")]
    CannotShard,
    /// The peer's answer lacks the root. Go peers report a late error only in a trailer, which a reverse proxy may drop.
    #[error("the answer ends before the root: the add has failed")]
    NoRoot,
}

/// The entries that cannot be added.
#[derive(Debug, Default, thiserror::Error)]
#[non_exhaustive]
pub struct UnfitEntries {
    /// How many there are.
    pub count: usize,
    /// The first 20.
    pub listed: Vec<UnfitEntry>,
}

impl fmt::Display for UnfitEntries {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.count > 1 {
            write!(f, "{} entries cannot be added, such as this: ", self.count)?;
        }
        self.listed.first().map_or(Ok(()), |first| first.fmt(f))
    }
}

/// An entry that cannot be added.
#[derive(Debug)]
#[non_exhaustive]
pub struct UnfitEntry {
    /// Where it is.
    pub path: PathBuf,
    /// What is wrong with it.
    pub cause: Unfit,
}

/// Why an entry cannot be added.
#[derive(Debug)]
#[non_exhaustive]
pub enum Unfit {
    /// It is missing, or cannot be opened.
    Unreadable(io::Error),
    /// It is a folder, and the selection is not recursive.
    Folder,
    /// It is a folder whose name in the upload is empty, as that of `/` is. Its entries would have no common root.
    UnnamedFolder,
    /// It is a socket.
    Socket,
    /// It is a named pipe. Only a [`Source::Stream`](crate::Source::Stream) reads one.
    Pipe,
    /// It is a device.
    Device,
}

impl fmt::Display for UnfitEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = self.path.display();
        match &self.cause {
            Unfit::Unreadable(error) => write!(f, "{path}: {error}"),
            // Scripts match on this text of Go IPFS Cluster.
            Unfit::Folder => write!(f, "{path} is a directory, but Recursive option is not set"),
            Unfit::UnnamedFolder => write!(f, "{path} is a folder without a name"),
            Unfit::Socket => write!(f, "{path} is a socket"),
            Unfit::Pipe => write!(f, "{path} is a named pipe"),
            Unfit::Device => write!(f, "{path} is a device"),
        }
    }
}
