//! The response of `GET /entries/{cid}`.

use crate::CidText;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What a CID stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub enum EntryKind {
    /// A file.
    File,
    /// A folder.
    Folder,
    /// A symbolic link.
    Symlink,
    /// No UnixFS, or no running peer has its root.
    #[default]
    #[serde(other)]
    Other,
}

/// An entry of a folder.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Entry {
    /// Its name.
    pub name: String,
    /// Its CID.
    pub cid: CidText,
    /// What it is.
    #[serde(rename = "type")]
    pub kind: EntryKind,
    /// The bytes of a file; otherwise those that the link to it states.
    pub size: u64,
}

/// What a CID stands for, and some entries if that is a folder.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Entries {
    /// What it is.
    #[serde(rename = "type")]
    pub kind: EntryKind,
    /// The bytes of a file; otherwise those that its root states.
    pub size: u64,
    /// Up to 200 entries.
    pub entries: Vec<Entry>,
    /// Whether more entries follow.
    pub more: bool,
}
