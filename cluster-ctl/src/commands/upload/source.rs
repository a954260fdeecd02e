//! Classifies the arguments of `add` as local paths, URLs or standard input.

use crate::platform::{SpecialFile, ipfs_path, special_file};
use crate::{descriptors::is_descriptor, failure::Failure};
use percent_encoding::percent_decode_str;
use reqwest::Url;
use std::{
    ffi::{OsStr, OsString},
    path::{Path, PathBuf},
};
use walkdir::DirEntry;

/// One input of the `add` command, with the file name to use in the upload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Source {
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
    /// Parses an argument: `-` is standard input, anything starting with `http://` or `https://` is a URL, and anything
    /// else is a local path.
    pub(crate) fn parse(argument: &OsStr, stdin_name: &OsStr) -> Result<Self, Failure> {
        if argument == "-" {
            return Ok(Self::Stdin { name: stdin_name.as_encoded_bytes().to_vec() });
        }
        if let Some(text) = argument.to_str()
            && (text.starts_with("http://") || text.starts_with("https://"))
        {
            let url =
                Url::parse(text).map_err(|e| Failure::client("parsing path", format!("{text}: {e}")))?;
            return Ok(Self::Web { name: name_of(&url), url });
        }
        let path = PathBuf::from(argument);
        let name = match path.file_name() {
            Some(name) => name.to_owned(),
            None => real_name(&path)
                .map_err(|error| Failure::client("", format!("{}: {error}", path.display())))?,
        };
        let name = name.into_encoded_bytes();
        if is_descriptor(&path)
            || path.metadata().is_ok_and(|found| special_file(found.file_type()) == Some(SpecialFile::Pipe))
        {
            let name = if stdin_name.is_empty() { name } else { stdin_name.as_encoded_bytes().to_vec() };
            return Ok(Self::Stream { path, name });
        }
        Ok(Self::Disk { path, name })
    }
}

/// Returns the path in the upload of an entry of the source that is at `root` and has the name `name`.
pub(super) fn name_below(root: &Path, name: &[u8], entry: &DirEntry) -> Vec<u8> {
    let below = ipfs_path(entry.path().strip_prefix(root).unwrap_or_else(|_| Path::new("")));
    let slash = if below.is_empty() || name.is_empty() { &b""[..] } else { b"/" };
    [name, slash, &below].concat()
}

/// Resolves a path such as `.` or `..` to the folder's actual name.
fn real_name(path: &Path) -> std::io::Result<OsString> {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_is_the_last_segment() {
        let name = |argument: &str| match Source::parse(argument.as_ref(), "s".as_ref()).unwrap() {
            Source::Stdin { name }
            | Source::Stream { name, .. }
            | Source::Disk { name, .. }
            | Source::Web { name, .. } => String::from_utf8(name).unwrap(),
        };
        let here = std::env::current_dir().unwrap().file_name().unwrap().to_str().unwrap().to_owned();
        for (argument, expected) in [
            ("-", "s"),
            ("a/b.txt", "b.txt"),
            ("a/b/", "b"),
            (".", &here),
            ("https://example.com/a/b%20c.txt?x=/y", "b c.txt"),
            ("http://example.com/", "example.com"),
            ("http:a", "http:a"),
        ] {
            assert_eq!(name(argument), expected, "{argument}");
        }
        // Windows resolves `..` without looking at the folder.
        assert_eq!(Source::parse("no-such-folder/..".as_ref(), "".as_ref()).is_err(), cfg!(unix));
        assert!(Source::parse("http://".as_ref(), "".as_ref()).is_err());
    }
}
