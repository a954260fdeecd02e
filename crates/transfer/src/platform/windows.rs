//! Files on Windows, which has no Unix modes.

use super::SpecialFile;
use cluster_unixfs::Mtime;
use std::{
    ffi::OsStr,
    fs::{File, FileType, Metadata},
    hash::{DefaultHasher, Hash, Hasher},
    io,
    os::windows::fs::OpenOptionsExt,
    path::Path,
    time::{Duration, UNIX_EPOCH},
};

const FILE_WRITE_ATTRIBUTES: u32 = 0x100;
/// Opens folders too.
const FILE_FLAG_BACKUP_SEMANTICS: u32 = 0x0200_0000;
/// Opens a symlink itself.
const FILE_FLAG_OPEN_REPARSE_POINT: u32 = 0x0020_0000;

pub(crate) fn create_private_folder(path: &Path) -> io::Result<()> {
    std::fs::create_dir_all(path)
}

/// Any program can set each time of a file here, so none proves that the file is unchanged.
pub(crate) fn change_stamp(_: &Metadata) -> Option<[i64; 6]> {
    None
}

pub(crate) fn device_and_ctime(_: &Metadata) -> Option<(u64, std::time::SystemTime)> {
    None
}

pub(crate) fn has_true_ctime(_: &File) -> bool {
    false
}

pub(crate) fn sync_file_system(_: &File) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Returns `None` if `name` would lead to another folder, a drive, a device or a stream, or would be changed.
pub(crate) fn file_name(name: &[u8]) -> Option<&OsStr> {
    let name = str::from_utf8(name).ok()?;
    let stem = name.split('.').next()?.trim_end().to_ascii_uppercase();
    let number =
        stem.strip_prefix("COM").or(stem.strip_prefix("LPT")).and_then(|rest| rest.parse::<char>().ok());
    let is_device = number.is_some_and(char::is_numeric)
        || ["CON", "PRN", "AUX", "NUL", "CONIN$", "CONOUT$"].contains(&&*stem);
    let is_reserved = |letter: char| letter < ' ' || r#"/\:*?"<>|"#.contains(letter);
    (!is_device && !name.contains(is_reserved) && !name.ends_with(['.', ' '])).then(|| OsStr::new(name))
}

/// Returns a path as IPFS writes it.
pub(crate) fn ipfs_path(path: &Path) -> Vec<u8> {
    path.to_string_lossy().replace('\\', "/").into_bytes()
}

/// Needs the developer mode, or an administrator.
pub(crate) fn symlink(target: &[u8], path: &Path) -> io::Result<()> {
    std::os::windows::fs::symlink_file(String::from_utf8_lossy(target).replace('/', "\\"), path)
}

pub(crate) fn special_file(_: FileType) -> Option<SpecialFile> {
    None
}

pub(crate) fn mode_of(_: &Metadata) -> Option<u32> {
    None
}

pub(crate) fn set_mode(_: &Path, _: u32) -> io::Result<()> {
    Ok(())
}

/// Returns seconds and nanoseconds.
pub(crate) fn mtime_of(found: &Metadata) -> Option<(i64, u32)> {
    let age = found.modified().ok()?.duration_since(UNIX_EPOCH).ok()?;
    Some((age.as_secs().try_into().ok()?, age.subsec_nanos()))
}

/// The time is that of `path` itself, also if it is a symlink.
pub(crate) fn set_mtime(path: &Path, time: Mtime) -> io::Result<()> {
    let age = u64::try_from(time.seconds).ok().map(|seconds| Duration::new(seconds, time.nanos));
    let time = age.and_then(|age| UNIX_EPOCH.checked_add(age)).ok_or(io::ErrorKind::InvalidInput)?;
    let flags = FILE_FLAG_BACKUP_SEMANTICS | FILE_FLAG_OPEN_REPARSE_POINT;
    File::options().access_mode(FILE_WRITE_ATTRIBUTES).custom_flags(flags).open(path)?.set_modified(time)
}

/// Returns a number that is the same for folders between which an entry can be renamed.
pub(crate) fn file_system_of(folder: &Path) -> io::Result<u64> {
    let mut hasher = DefaultHasher::new();
    folder.canonicalize()?.components().next().hash(&mut hasher);
    Ok(hasher.finish())
}

pub(crate) fn owner_of(_: &Metadata) -> Option<u32> {
    None
}

/// Writes the files below `folder` to their disk.
pub(crate) fn sync_below(folder: &Path) -> io::Result<()> {
    for found in walkdir::WalkDir::new(folder) {
        let found = found?;
        if found.file_type().is_file() {
            File::options().write(true).open(found.path())?.sync_all()?;
        }
    }
    Ok(())
}

/// The first write will tell.
pub(crate) fn check_writable(_: &Path) -> io::Result<()> {
    Ok(())
}

pub(crate) fn free_bytes(_: &Path) -> Option<u64> {
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_cannot_leave_its_folder() {
        for name in
            [r"..\up", "C:x", "file:stream", "a/b", "nul", "Com1.txt", "con .txt", "dot.", "space ", "a\n"]
        {
            assert_eq!(file_name(name.as_bytes()), None, "{name}");
        }
        for name in ["console.log", "com10", ".hidden", "größe 1.txt"] {
            assert_eq!(file_name(name.as_bytes()), Some(OsStr::new(name)));
        }
        assert_eq!(ipfs_path(Path::new(r"a\b")), b"a/b");
    }
}
