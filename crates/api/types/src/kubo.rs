//! Objects of Kubo's RPC, as the IPFS proxy reads and writes them (reference/ipfs-proxy.md).

pub mod content;
pub mod files;
pub mod keys;
pub mod network;

use crate::{CidText, left_out::is_zero};
use serde::{Deserialize, Serialize};

/// The error of a failed call.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Error<'a> {
    /// What went wrong.
    pub message: &'a str,
    /// Always 0, as in Go IPFS Cluster.
    pub code: i32,
    /// Always `error`.
    pub r#type: &'static str,
}

/// The response to pinning and unpinning.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Pins {
    /// The pinned or unpinned CIDs, in the order of the request.
    pub pins: Vec<CidText>,
}

/// A pin in a streamed response to `pin/ls`: one line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct ListedPin<'a> {
    /// The pinned content.
    pub cid: CidText,
    /// Its name; omitted unless the client asked for names.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// `recursive` or `direct`.
    pub r#type: &'a str,
}

/// A pin in a non-streaming `pin/ls` response, which maps each CID to one of these values.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct KeyedPin<'a> {
    /// `recursive` or `direct`.
    pub r#type: &'a str,
    /// Its name; omitted unless the client asked for names.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
}

/// A line of the response to `add`: an added file or folder, or the progress of a file.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct AddEvent {
    /// The entry's path; empty for the wrapper folder created by `wrap-with-directory`.
    pub name: String,
    /// The CID of the added file or folder.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub hash: String,
    /// Bytes read so far.
    #[serde(skip_serializing_if = "is_zero")]
    pub bytes: u64,
    /// Cumulative size in bytes of the entry's DAG, as a string.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub size: String,
}

/// The response to `repo/stat`: the repository in which an IPFS daemon stores its blocks.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct RepoStat {
    /// Bytes used.
    pub repo_size: u64,
    /// The size limit in bytes.
    pub storage_max: u64,
    /// Number of blocks.
    pub num_objects: u64,
    /// The repository's path in the file system.
    pub repo_path: String,
    /// Version of the repository's format.
    pub version: String,
}

/// A CID as IPLD writes links in JSON: `{"/": "<CID>"}`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Link {
    /// The CID.
    #[serde(rename = "/")]
    pub cid: CidText,
}

/// One block that garbage collection removed or failed to remove.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Garbage {
    /// The removed block; `null` if there is an error.
    pub key: Option<Link>,
    /// Why a block could not be removed.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub error: String,
}

/// The daemon's response to `block/put`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct PutBlock {
    /// The CID of the stored block.
    pub key: CidText,
}

/// The daemon's response to `dag/put`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct PutObject {
    /// The CID of the stored object.
    pub cid: Link,
}

/// A line about a root in the response to `dag/import`. The other lines have no `Root` key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Imported {
    /// One root of the imported CAR file.
    pub root: ImportedRoot,
}

/// A root of an imported CAR file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct ImportedRoot {
    /// Its CID.
    pub cid: Link,
    /// The error from pinning the root; empty on success.
    pub pin_error_msg: String,
}
