//! What the embedded node answers about content, in Kubo's place.

use super::Link;
use crate::{CidText, Timestamp, left_out::is_zero};
use serde::Serialize;

/// The answer to `ls`, or a line of it.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Listing {
    /// One for each path.
    pub objects: Vec<ListedFolder>,
}

/// A folder in a [`Listing`].
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct ListedFolder {
    /// The path, as the client wrote it.
    pub hash: String,
    /// Its entries.
    pub links: Vec<ListedEntry>,
}

/// An entry of a [`ListedFolder`].
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct ListedEntry {
    /// Its name.
    pub name: String,
    /// Its CID.
    pub hash: CidText,
    /// The bytes of a file, or of a symlink's target.
    pub size: u64,
    /// 1 for a folder, 2 for a file, 4 for a symlink, 0 if unknown.
    pub r#type: u8,
    /// The target of a symlink.
    pub target: String,
    /// Type and permissions, in the bits of Go's `FileMode`; 0 if none are stored.
    pub mode: u32,
    /// The time of modification.
    pub mod_time: Timestamp,
}

/// A line of the answer to `refs`.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Reference {
    /// A link, in the format that the client has asked for.
    pub r#ref: String,
    /// Why a DAG is not listed to its end.
    pub err: String,
}

/// The answer to `resolve`.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct ResolvedPath {
    /// Where the name leads.
    pub path: String,
}

/// The answer to `dag/resolve`.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct ResolvedBlock {
    /// The last block on the path.
    pub cid: Link,
    /// The rest of the path, inside of that block.
    pub rem_path: String,
}

/// The answer to `block/stat`, and a line of that to `block/put`.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct BlockStat {
    /// The block's CID.
    pub key: CidText,
    /// Its bytes.
    pub size: usize,
}

/// A line of the answer to `dag/stat`.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct DagTotals {
    /// The distinct blocks of all DAGs.
    #[serde(skip_serializing_if = "is_zero")]
    pub unique_blocks: u64,
    /// Their bytes.
    #[serde(skip_serializing_if = "is_zero")]
    pub total_size: u64,
    /// The bytes that the DAGs save by sharing blocks.
    #[serde(skip_serializing_if = "is_zero")]
    pub shared_size: u64,
    /// The sum of the DAGs' sizes, divided by `total_size`. Only the last line has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ratio: Option<f32>,
    /// One for each root.
    pub dag_stats: Vec<DagStat>,
}

/// A DAG in [`DagTotals`].
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct DagStat {
    /// Its root.
    pub cid: CidText,
    /// The bytes of its distinct blocks.
    #[serde(skip_serializing_if = "is_zero")]
    pub size: u64,
    /// Their number.
    pub num_blocks: u64,
}

/// The last line of the answer to `dag/import` with `stats`.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct ImportEnd {
    /// What the files had.
    pub stats: ImportStats,
}

/// The blocks of imported CAR files.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct ImportStats {
    /// Their number.
    pub block_count: u64,
    /// Their bytes.
    pub block_bytes_count: u64,
}

/// A line of the answer to `pin/verify`.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct VerifiedPin {
    /// The pin's root.
    pub cid: CidText,
    /// Whether all its blocks can be read.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub ok: bool,
    /// Those that cannot.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub bad_nodes: Vec<BadBlock>,
}

/// A block that a [`VerifiedPin`] lacks.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct BadBlock {
    /// Its CID.
    pub cid: CidText,
    /// Why it cannot be read.
    pub err: String,
}
