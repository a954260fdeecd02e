//! What differs between Unix and Windows. Both modules have the same functions.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
pub(crate) use unix::*;
#[cfg(windows)]
pub(crate) use windows::*;

/// What is neither a file, a folder, a symlink nor a device.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(windows, expect(dead_code, reason = "Windows has no such entries in its folders"))]
pub(crate) enum SpecialFile {
    Pipe,
    Socket,
}
