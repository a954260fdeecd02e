//! Atomic file writes: readers never see a partly written file, even after a power cut.

use std::{
    fs::{DirBuilder, File},
    io::{self, Write},
    path::{Path, PathBuf},
};
use tempfile::NamedTempFile;

/// File mode for secrets: only the owner can read the file, from the moment it exists.
pub const PRIVATE: u32 = 0o600;

/// File mode for public files: everybody can read them, as far as the umask allows.
pub const READABLE: u32 = 0o666;

/// A new file, written under a temporary name in the folder of its final path. If it is dropped before
/// [`NewFile::replace`] or [`NewFile::create`], the temporary file is removed.
#[derive(Debug)]
pub struct NewFile {
    file: NamedTempFile,
    path: PathBuf,
}

impl NewFile {
    /// Creates an empty temporary file that will become `path`. The folder of `path` must exist.
    ///
    /// # Errors
    /// When the temporary file cannot be created.
    pub fn beside(path: &Path, mode: u32) -> io::Result<Self> {
        Ok(Self { file: temporary(mode).prefix(".new-").tempfile_in(parent(path))?, path: path.to_owned() })
    }

    /// Returns the temporary file for writing.
    pub fn file(&mut self) -> &mut File {
        self.file.as_file_mut()
    }

    /// Renames the file to its final path, replacing any existing file. The file is durable once this returns.
    ///
    /// # Errors
    /// When the disk fails. An existing file is replaced only after the content of the new one is durable.
    pub fn replace(self) -> io::Result<()> {
        self.file.as_file().sync_all()?;
        self.file.persist(&self.path).map_err(|error| error.error)?;
        sync_parent(&self.path)
    }

    /// Like [`NewFile::replace`], but fails if the path exists already.
    ///
    /// # Errors
    /// When the path exists or the disk fails.
    pub fn create(self) -> io::Result<()> {
        self.file.as_file().sync_all()?;
        self.file.persist_noclobber(&self.path).map_err(|error| error.error)?;
        sync_parent(&self.path)
    }
}

/// Returns a builder of temporary files or folders with a Unix `mode`. On Windows, they get the access rules of their folder.
pub fn temporary(mode: u32) -> tempfile::Builder<'static, 'static> {
    let mut builder = tempfile::Builder::new();
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(mode));
    #[cfg(not(unix))]
    let _ = (&mut builder, mode);
    builder
}

/// Atomically writes `content` to `path`, replacing any existing file (see [`NewFile::replace`]).
///
/// # Errors
/// When the disk fails.
pub fn replace_file(path: &Path, mode: u32, content: &[u8]) -> io::Result<()> {
    let mut new = NewFile::beside(path, mode)?;
    new.file().write_all(content)?;
    new.replace()
}

/// Creates a directory that only its owner can access, along with any missing parents, and syncs the new directories to
/// disk. An existing directory keeps its permissions.
///
/// # Errors
/// When the disk fails.
pub fn make_private_folder(path: &Path) -> io::Result<()> {
    let is_missing = |folder: &&Path| !folder.as_os_str().is_empty() && !folder.exists();
    let missing: Vec<&Path> = path.ancestors().take_while(is_missing).collect();
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(path)?;
    missing.into_iter().rev().try_for_each(sync_parent)
}

/// Takes all rights on a folder with secrets from other users. A folder that is shared by design, such as `/tmp`, or that belongs
/// to another user, stays as it is: what is created in it is private by itself.
pub fn keep_folder_private(path: &Path) {
    #[cfg(unix)]
    {
        use std::os::unix::fs::PermissionsExt;
        const OF_OTHERS: u32 = 0o077;
        const STICKY: u32 = 0o1000;

        let Ok(mode) = path.metadata().map(|folder| folder.permissions().mode()) else { return };
        if mode & OF_OTHERS != 0 && mode & STICKY == 0 {
            _ = std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode & !OF_OTHERS));
        }
    }
    #[cfg(not(unix))]
    let _ = path;
}

/// Syncs the parent directory of `path`, so that a newly created directory entry survives a power cut.
///
/// # Errors
/// When the disk fails.
pub fn sync_parent(path: &Path) -> io::Result<()> {
    // Windows cannot sync a folder.
    if cfg!(unix) { File::open(parent(path))?.sync_all() } else { Ok(()) }
}

fn parent(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{fs, os::unix::fs::PermissionsExt};

    #[test]
    fn the_old_file_stays_until_the_new_one_is_complete() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        replace_file(&path, PRIVATE, b"old").unwrap();
        let mut new = NewFile::beside(&path, READABLE).unwrap();
        new.file().write_all(b"ne").unwrap();
        drop(new);
        assert_eq!(fs::read(&path).unwrap(), b"old");
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1, "the temporary file is gone");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, PRIVATE);
        let error = NewFile::beside(&path, PRIVATE).unwrap().create().unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::AlreadyExists);
        replace_file(&path, READABLE, b"new").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"new");
    }

    #[test]
    fn a_private_folder_is_created_with_its_parents() {
        let folder = tempfile::tempdir().unwrap();
        let inner = folder.path().join("a/b");
        make_private_folder(&inner).unwrap();
        assert_eq!(fs::metadata(&inner).unwrap().permissions().mode() & 0o777, 0o700);
        make_private_folder(&inner).unwrap();
    }
}
