//! Writes the output of a state command: to standard output, or to a file that is replaced only once the output is
//! complete.

use crate::{StateError, earlier_exports::EarlierExports};
use cluster_runtime::{NewFile, OldFile, READABLE, make_way_for_output};
use std::{
    fs::{self, OpenOptions},
    io::{self, BufWriter, Write},
    path::{Path, PathBuf},
};

/// Size of the write buffer, in bytes.
const BUFFER: usize = 1 << 20;

/// A writer, together with its path for use in error messages.
pub(crate) struct Output<'a> {
    out: &'a mut dyn Write,
    path: &'a Path,
}

impl Output<'_> {
    /// Writes bytes.
    ///
    /// # Errors
    /// The output cannot be written; the error names it.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> Result<(), StateError> {
        self.out.write_all(bytes).map_err(|source| self.failed(source))
    }

    /// Converts an I/O error into a `StateError` that names the output file.
    pub(crate) fn failed(&self, source: io::Error) -> StateError {
        failed(self.path, source)
    }
}

/// What is written, which decides whether it may replace an existing file.
pub(crate) enum Kind {
    /// Pins or rows, one on each line.
    Export(EarlierExports),
    /// The drawing of the history.
    Drawing,
}

/// Like [`write_as`], for a one-time export that the store does not remember.
pub(crate) fn write<T>(
    file: Option<&Path>,
    write: impl FnOnce(&mut Output<'_>) -> Result<T, StateError>,
) -> Result<T, StateError> {
    write_as(&Kind::Export(EarlierExports::default()), file, write)
}

/// Opens `file`, or standard output if `file` is `None`, passes it to the `write` closure and returns the result.
pub(crate) fn write_as<T>(
    kind: &Kind,
    file: Option<&Path>,
    write: impl FnOnce(&mut Output<'_>) -> Result<T, StateError>,
) -> Result<T, StateError> {
    match file {
        None => {
            let mut out = BufWriter::with_capacity(BUFFER, io::stdout().lock());
            fill(&mut out, Path::new("standard output"), write)
        }
        // Pins are not secret, so others may read the file.
        Some(file) => write_file(kind, file, READABLE, write),
    }
}

/// Writes to a temporary file and then renames it to `file`, so that a failed command leaves any existing file intact.
/// Pipes and other special files are written directly.
pub(crate) fn write_file<T>(
    kind: &Kind,
    file: &Path,
    mode: u32,
    write: impl FnOnce(&mut Output<'_>) -> Result<T, StateError>,
) -> Result<T, StateError> {
    let path: PathBuf = file.to_owned();
    let failed = |source| failed(&path, source);
    let before = fs::metadata(file).ok();
    if before.as_ref().is_some_and(|metadata| !metadata.is_file()) {
        let mut target = OpenOptions::new().write(true).open(file).map_err(failed)?;
        return fill(&mut BufWriter::with_capacity(BUFFER, &mut target), file, write);
    }
    // Resolve symlinks, so that the rename replaces the target rather than the link.
    let file = &fs::canonicalize(file).unwrap_or_else(|_| file.to_owned());
    let mut new = NewFile::beside(file, mode).map_err(failed)?;
    if let Some(metadata) = before.filter(|_| mode == READABLE) {
        new.file().set_permissions(metadata.permissions()).map_err(failed)?;
    }
    let written = fill(&mut BufWriter::with_capacity(BUFFER, new.file()), &path, write)?;
    // First, so that a full disk leaves the old file under its name.
    new.file().sync_all().map_err(failed)?;
    let judge = |old: &Path| match kind {
        Kind::Export(earlier) => earlier.judge(old, new.file()),
        Kind::Drawing => OldFile::of_report(old, |text| text.starts_with("digraph CRDTDAG ")),
    };
    make_way_for_output(file, judge).map_err(failed)?;
    if let Kind::Export(earlier) = kind {
        earlier.remember(new.file());
    }
    new.replace().map_err(failed)?;
    Ok(written)
}

fn fill<T>(
    out: &mut dyn Write,
    path: &Path,
    write: impl FnOnce(&mut Output<'_>) -> Result<T, StateError>,
) -> Result<T, StateError> {
    let written = write(&mut Output { out, path })?;
    out.flush().map_err(|source| failed(path, source))?;
    Ok(written)
}

fn failed(path: &Path, source: io::Error) -> StateError {
    StateError::File { action: "write", path: path.to_owned(), source }
}
