//! Changes a file that people edit too. Its links, mode and owner stay (reference/cluster-service.md#edited-files).

use crate::{NewFile, PRIVATE};
use std::{
    fs::{self, File},
    io::{self, ErrorKind, Write},
    path::{Path, PathBuf},
};

/// A file that is locked against other editors, from before it is read until this is dropped.
#[derive(Debug)]
pub struct EditedFile {
    /// Without symbolic links.
    path: PathBuf,
    _lock: File,
}

impl EditedFile {
    /// Waits for the lock on an existing file.
    ///
    /// # Errors
    /// When the file cannot be opened.
    pub fn lock(path: &Path) -> io::Result<Self> {
        let path = path.canonicalize()?;
        Ok(Self { _lock: platform::lock(&path)?, path })
    }

    /// Returns where the file really is.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Gives the file new content, durably. That is atomic unless the file must stay the same one: it has hard links, is
    /// mounted singly, or belongs to another user.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn write(&self, content: &[u8]) -> io::Result<()> {
        let old = fs::metadata(&self.path)?;
        if platform::has_hard_links(&old) {
            return self.overwrite(content);
        }
        let replaced = NewFile::beside(&self.path, PRIVATE).and_then(|mut new| {
            platform::take_owner(new.file(), &old)?;
            new.file().set_permissions(old.permissions())?;
            new.file().write_all(content)?;
            new.replace()
        });
        match replaced.as_ref().map_err(io::Error::kind) {
            Err(ErrorKind::ResourceBusy | ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem) => {
                self.overwrite(content)
            }
            _ => replaced,
        }
    }

    fn overwrite(&self, content: &[u8]) -> io::Result<()> {
        let advise = |error: io::Error| {
            io::Error::new(
                error.kind(),
                format!("{error}. Make it writable, or edit it where it is mounted from"),
            )
        };
        let mut file = File::options().write(true).open(&self.path).map_err(advise)?;
        file.write_all(content)?;
        file.set_len(content.len() as u64)?;
        file.sync_all()
    }
}

#[cfg(unix)]
mod platform {
    use std::{
        fs::{self, File, Metadata},
        io,
        os::unix::fs::{MetadataExt, fchown},
        path::Path,
    };

    pub(super) fn lock(path: &Path) -> io::Result<File> {
        loop {
            // NFS locks only a file that is open for writing.
            let file = File::options().write(true).open(path).or_else(|_| File::open(path))?;
            file.lock()?;
            // The editor that had the lock may have replaced the file.
            if file.metadata()?.ino() == fs::metadata(path)?.ino() {
                return Ok(file);
            }
        }
    }

    pub(super) fn has_hard_links(file: &Metadata) -> bool {
        file.nlink() > 1
    }

    pub(super) fn take_owner(new: &File, old: &Metadata) -> io::Result<()> {
        fchown(new, Some(old.uid()), Some(old.gid()))
    }
}

#[cfg(not(unix))]
mod platform {
    use std::{
        fs::{File, Metadata},
        io,
        path::Path,
    };

    /// A lock on the file itself would keep out its readers.
    pub(super) fn lock(path: &Path) -> io::Result<File> {
        let file = File::create(path.with_added_extension("lock"))?;
        file.lock().map(|()| file)
    }

    pub(super) fn has_hard_links(_: &Metadata) -> bool {
        false
    }

    #[expect(clippy::unnecessary_wraps, reason = "it can fail on Unix")]
    pub(super) fn take_owner(_: &File, _: &Metadata) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;
    use std::{fs::Permissions, os::unix::fs::PermissionsExt};

    #[test]
    fn links_and_the_mode_stay() {
        let folder = tempfile::tempdir().unwrap();
        let [file, symbolic, hard] = ["file", "symbolic", "hard"].map(|name| folder.path().join(name));
        fs::write(&file, "first").unwrap();
        fs::set_permissions(&file, Permissions::from_mode(0o640)).unwrap();
        std::os::unix::fs::symlink(&file, &symbolic).unwrap();
        EditedFile::lock(&symbolic).unwrap().write(b"second").unwrap();
        assert!(symbolic.is_symlink());
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o640);

        fs::hard_link(&file, &hard).unwrap();
        EditedFile::lock(&symbolic).unwrap().write(b"last").unwrap();
        assert_eq!(fs::read(&hard).unwrap(), b"last");
    }

    #[test]
    fn no_concurrent_change_is_lost() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        fs::write(&path, "").unwrap();
        let append = || {
            let file = EditedFile::lock(&path).unwrap();
            file.write(&[fs::read(&path).unwrap(), vec![b'x']].concat()).unwrap();
        };
        std::thread::scope(|scope| (0..16).for_each(|_| drop(scope.spawn(append))));
        assert_eq!(fs::read(&path).unwrap().len(), 16);
    }
}
