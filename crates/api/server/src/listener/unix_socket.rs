//! Listens on Unix sockets and cleans up their socket files.

use crate::{bind_error::BindError, writable::check_writable};
use cluster_core::Multiaddr;
use std::{
    fs, io,
    os::unix::{
        fs::{FileTypeExt, MetadataExt},
        net::UnixStream as StdUnixStream,
    },
    path::{Path, PathBuf},
};
use tokio::net::UnixListener;

const LONGEST_PATH: usize = 107;

/// Device and inode of a file.
type FileId = (u64, u64);

/// A Unix socket. Dropping it removes its file.
pub(crate) struct UnixSocket {
    pub(super) listener: UnixListener,
    pub(super) path: PathBuf,
    /// Checked on drop, to avoid deleting a different file that has since been created at the same path.
    file: Option<FileId>,
}

impl UnixSocket {
    /// Listens on a path. If a crashed process left its socket's file there, replaces the file.
    pub(super) fn bind(path: PathBuf, address: &Multiaddr) -> Result<Self, BindError> {
        let io = |source| BindError::io(address, source);
        if Self::check(&path, address)? {
            fs::remove_file(&path).map_err(io)?;
        }
        let listener = UnixListener::bind(&path).map_err(io)?;
        let file = file_id(&path);
        Ok(Self { listener, path, file })
    }

    /// Fails unless a socket can be made at `path`. Returns whether one that nobody listens on is in the way.
    pub(super) fn check(path: &Path, address: &Multiaddr) -> Result<bool, BindError> {
        let io = |source| BindError::io(address, source);
        if path.as_os_str().len() > LONGEST_PATH {
            return Err(BindError::LongPath { path: path.to_owned() });
        }
        match fs::symlink_metadata(path) {
            Err(_) => check_writable(path).map(|()| false).map_err(io),
            Ok(metadata) if !metadata.file_type().is_socket() => {
                Err(BindError::NotASocket { path: path.to_owned() })
            }
            Ok(_) => match StdUnixStream::connect(path) {
                Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => Ok(true),
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
                Err(error) => Err(io(error)),
                Ok(_) => Err(io(io::ErrorKind::AddrInUse.into())),
            },
        }
    }
}

impl Drop for UnixSocket {
    fn drop(&mut self) {
        if self.file.is_some() && file_id(&self.path) == self.file {
            // Ignore errors: the next server that listens on this path replaces a stale file.
            let _ = fs::remove_file(&self.path);
        }
    }
}

fn file_id(path: &Path) -> Option<FileId> {
    fs::symlink_metadata(path).ok().map(|metadata| (metadata.dev(), metadata.ino()))
}
