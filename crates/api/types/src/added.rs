//! The response to adding content (reference/objects.md#peers-and-health).

use crate::{
    CidText, PeerText,
    left_out::{is_empty, is_zero},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One line of the response to `POST /add`: an added file or folder, or a progress update.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct AddedOutput {
    /// The entry's path; empty for the wrapper folder created by `wrap-with-directory`.
    pub name: String,
    /// The entry's root CID; `null` in progress updates.
    pub cid: CidText,
    /// Bytes read so far; omitted when 0.
    #[serde(skip_serializing_if = "is_zero")]
    pub bytes: u64,
    /// Cumulative size in bytes of the entry's DAG; omitted when 0.
    #[serde(skip_serializing_if = "is_zero")]
    pub size: u64,
    /// The peers allocated to the content; omitted when empty.
    #[serde(skip_serializing_if = "is_empty")]
    pub allocations: Option<Vec<PeerText>>,
    /// Only for the root: how many of the peers in `allocations` have all of the content already. Not in Go IPFS
    /// Cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub copies: Option<usize>,
    /// Only for the root: whether it was pinned already, and has kept options of its own. Not in Go IPFS Cluster.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub kept: bool,
    /// With `kept`: describes those that differ from the request's.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kept_options: Vec<String>,
}

impl AddedOutput {
    /// The header in which a client that streams its upload can say about how many bytes that has.
    pub const SIZE_HEADER: &str = "x-upload-size";
}

/// The body of `POST /add/offer`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Offer {
    /// The CIDs of blocks that the client is about to upload.
    pub cids: Vec<String>,
    /// Whether the answer is wanted without a wait for other peers. It may then miss the blocks that only they store.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub quick: bool,
    /// Whether the upload has `shard=true`. A block then counts as stored if any peer has it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shard: bool,
}

/// The response to `POST /add/offer`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct OfferAnswer {
    /// For each offered block, whether the upload can leave it out.
    pub stored: Vec<bool>,
    /// For how long the running upload with this ID has been waiting for the client's next bytes.
    pub idle_seconds: u64,
}
