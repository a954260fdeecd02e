//! Where the content of an upload comes from.

use crate::platform::ipfs_path;
use percent_encoding::percent_decode_str;
use reqwest::Url;
use std::{
    ffi::OsString,
    io,
    path::{Path, PathBuf},
};
use walkdir::DirEntry;

/// One input of an upload, with its name there. Only a [`Source::Disk`] can be read twice, and so be resumed.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the fields are the same in all variants")]
pub enum Source {
    /// Standard input.
    Stdin { name: Vec<u8> },
    /// A pipe, or an open file of this process.
    Stream { path: PathBuf, name: Vec<u8> },
    /// A file, folder or symbolic link.
    Disk { path: PathBuf, name: Vec<u8> },
    /// A file on a web server.
    Web { url: Url, name: Vec<u8> },
}

impl Source {
    /// Takes a file, folder or symbolic link, under its own name.
    ///
    /// # Errors
    /// When a path such as `..` leads nowhere.
    pub fn path(path: impl Into<PathBuf>) -> io::Result<Self> {
        let path = path.into();
        let name = match path.file_name() {
            Some(name) => name.to_owned(),
            None => real_name(&path)?,
        };
        Ok(Self::Disk { path, name: name.into_encoded_bytes() })
    }

    /// Takes a file on a web server, under the last part of its URL.
    pub fn url(url: Url) -> Self {
        Self::Web { name: name_of(&url), url }
    }
}

/// Returns the path in the upload of an entry of the source that is at `root` and has the name `name`.
pub(super) fn name_below(root: &Path, name: &[u8], entry: &DirEntry) -> Vec<u8> {
    let below = ipfs_path(entry.path().strip_prefix(root).unwrap_or_else(|_| Path::new("")));
    let slash = if below.is_empty() || name.is_empty() { &b""[..] } else { b"/" };
    [name, slash, &below].concat()
}

/// Resolves a path such as `.` or `..` to the folder's actual name.
fn real_name(path: &Path) -> io::Result<OsString> {
    Ok(path.canonicalize()?.file_name().unwrap_or_default().to_owned())
}

/// Returns the last segment of the URL's path, or the server's name if there is none.
fn name_of(url: &Url) -> Vec<u8> {
    let last = url.path().rsplit('/').find(|part| !part.is_empty());
    match last {
        Some(part) => percent_decode_str(part).collect(),
        None => url.host_str().unwrap_or_default().as_bytes().to_vec(),
    }
}
