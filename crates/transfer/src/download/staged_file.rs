//! Writes a file of which an earlier run may have left a part. What is there stays only as far as it equals what is written.

use crate::platform;
use std::{
    fs::{self, File, OpenOptions},
    io::{self, BufWriter, Read, Seek, SeekFrom, Write},
    path::Path,
};

/// Takes the bytes of a file, or of a CAR file.
pub(super) trait Destination: Write + Send {
    /// Reads what an earlier run has left `gap` bytes after the next write. Returns false if there is not enough.
    fn read_earlier(&mut self, _gap: usize, _into: &mut [u8]) -> bool {
        false
    }
}

impl Destination for io::Sink {}

impl<W: Write + Send> Destination for BufWriter<W> {}

/// It can be read before it is known whether the entry is a file at all.
pub(super) struct StagedFile<'a> {
    path: &'a Path,
    /// Whether an earlier run has left anything at the path.
    is_taken: bool,
    /// That run's file, until the first byte that differs.
    earlier: Option<File>,
    /// How many of its bytes were equal.
    equal: u64,
    writer: Option<BufWriter<File>>,
}

impl<'a> StagedFile<'a> {
    pub(super) fn new(path: &'a Path, is_taken: bool) -> Self {
        let is_file = is_taken && path.symlink_metadata().is_ok_and(|found| found.is_file());
        let earlier = is_file.then(|| open_own(File::options().read(true), path).ok()).flatten();
        Self { path, is_taken, earlier, equal: 0, writer: None }
    }

    /// Makes the file unless an earlier run has, so that a name that the disk refuses is reported before more is fetched.
    pub(super) fn create(&mut self) -> io::Result<()> {
        if self.earlier.is_none() { self.writer().map(drop) } else { Ok(()) }
    }

    /// Makes the file end here.
    pub(super) fn finish(mut self) -> io::Result<()> {
        match &self.earlier {
            Some(earlier) if earlier.metadata()?.len() == self.equal => Ok(()),
            _ => self.writer()?.flush(),
        }
    }

    fn writer(&mut self) -> io::Result<&mut BufWriter<File>> {
        let (empty, file) = match (&mut self.writer, self.earlier.take()) {
            (Some(writer), _) => return Ok(writer),
            (empty, Some(_)) => {
                let mut file = open_own(File::options().write(true), self.path)?;
                file.set_len(self.equal)?;
                file.seek(SeekFrom::End(0))?;
                (empty, file)
            }
            (empty, None) => {
                if self.is_taken {
                    remove(self.path)?;
                }
                (empty, File::create_new(self.path)?)
            }
        };
        Ok(empty.insert(BufWriter::new(file)))
    }
}

impl Destination for StagedFile<'_> {
    fn read_earlier(&mut self, gap: usize, into: &mut [u8]) -> bool {
        let start = SeekFrom::Start(self.equal + gap as u64);
        self.earlier.as_mut().is_some_and(|file| file.seek(start).is_ok() && file.read_exact(into).is_ok())
    }
}

impl Write for StagedFile<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.earlier.is_some() {
            let mut there = vec![0; bytes.len()];
            if self.read_earlier(0, &mut there) && there == bytes {
                self.equal += bytes.len() as u64;
                return Ok(bytes.len());
            }
        }
        self.writer()?.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer.as_mut().map_or(Ok(()), Write::flush)
    }
}

/// A finished file has its stored mode, which may forbid this. It gets that mode again when it is finished again.
fn open_own(options: &OpenOptions, path: &Path) -> io::Result<File> {
    match options.open(path) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            platform::set_mode(path, 0o600)?;
            options.open(path)
        }
        opened => opened,
    }
}

/// Removes an entry of any kind, and follows no symlink.
pub(super) fn remove(path: &Path) -> io::Result<()> {
    if path.symlink_metadata()?.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }
}
