//! Reads and writes the files that a peer keeps beside its identity, because they must outlast its store.

use cluster_runtime::{PRIVATE, replace_file};
use serde::{Serialize, de::DeserializeOwned};
use std::{
    fs, io,
    path::{Path, PathBuf},
};
use zeroize::Zeroizing;

/// Such a file cannot be read. Going on without it could let somebody in who was shut out.
#[derive(Debug, thiserror::Error)]
#[error("reading {}: {cause}. {remedy}", path.display())]
pub struct SideFileError {
    path: PathBuf,
    cause: io::Error,
    remedy: &'static str,
}

/// Returns `None` if there is no file.
pub(crate) fn read<T>(
    path: &Path,
    remedy: &'static str,
    parse: impl FnOnce(&[u8]) -> Result<T, String>,
) -> Result<Option<T>, SideFileError> {
    let parsed = match fs::read(path).map(Zeroizing::new) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        read => read.and_then(|bytes| parse(&bytes).map_err(io::Error::other)),
    };
    parsed.map(Some).map_err(|cause| SideFileError { path: path.to_owned(), cause, remedy })
}

/// The error quotes nothing, because the file may have secrets.
pub(crate) fn parse_json<J: DeserializeOwned, T>(
    bytes: &[u8],
    decode: impl FnOnce(J) -> Option<T>,
) -> Result<T, String> {
    serde_json::from_slice(bytes)
        .ok()
        .and_then(decode)
        .ok_or_else(|| "it is damaged, or from a later release".to_owned())
}

pub(crate) fn write_json(path: &Path, value: &impl Serialize) -> io::Result<()> {
    replace_file(path, PRIVATE, &Zeroizing::new(serde_json::to_vec_pretty(value)?))
}
