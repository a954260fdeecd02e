//! What the embedded node answers about its file system, in Kubo's place.

use crate::left_out::is_zero;
use serde::Serialize;

/// The answer to `files/stat`.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct FileStat {
    /// The CID.
    pub hash: String,
    /// The bytes of a file.
    pub size: u64,
    /// The bytes of all blocks.
    pub cumulative_size: u64,
    /// The number of links.
    pub blocks: usize,
    /// `file` or `directory`.
    pub r#type: &'static str,
    /// Whether the next two were asked for.
    #[serde(skip_serializing_if = "is_zero")]
    pub with_locality: bool,
    /// Whether this peer has all blocks.
    #[serde(skip_serializing_if = "is_zero")]
    pub local: bool,
    /// The bytes of those that it has.
    #[serde(skip_serializing_if = "is_zero")]
    pub size_local: u64,
    /// Seconds since 1970.
    #[serde(skip_serializing_if = "is_zero")]
    pub mtime: i64,
    /// Further nanoseconds.
    #[serde(skip_serializing_if = "is_zero")]
    pub mtime_nsecs: u32,
    /// Go's `FileMode`, in octal digits.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mode: Option<String>,
}

/// An entry in the answer to `files/ls`. Without `long`, it has only its name.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct FileEntry {
    /// Its name.
    pub name: String,
    /// 1 for a folder, otherwise 0.
    pub r#type: u8,
    /// The bytes of a file.
    pub size: u64,
    /// Its CID.
    pub hash: String,
}
