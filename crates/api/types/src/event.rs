//! The events streamed by `GET /events`, an endpoint that Go IPFS Cluster does not have.

use crate::{CidText, Timestamp};
use cluster_core::{
    pinset::ChangeKind,
    ports::pinset_api::{Event as CoreEvent, EventPosition},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One change of the pinset, or of a pin's status on the peer that reports it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Event {
    /// The position after this event, to resume the stream from.
    pub cursor: String,
    /// When the event was stored. `quiet` events are only keep-alives and carry Go's zero time.
    pub time: Timestamp,
    /// `pinned` (added or replaced), `unpinned` (removed), `status` (new status on this peer), `forgotten` (this peer
    /// has finished unpinning a removed pin), or `quiet` (nothing happened for a while).
    #[serde(rename = "type")]
    #[schemars(extend("enum" = ["pinned", "unpinned", "status", "forgotten", "quiet"]))]
    pub kind: String,
    /// The CID of the pin; missing for `quiet`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cid: Option<CidText>,
    /// Only for `pinned`: the pin's `ETag` without quotation marks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub etag: Option<String>,
    /// Only for `status`: the name of the status.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "crate::schemas::status")]
    pub status: Option<String>,
}

impl Event {
    /// Creates a `quiet` event, which reports no change and only advances the cursor to `position`.
    pub fn quiet(position: EventPosition) -> Self {
        Self { cursor: position.to_string(), kind: "quiet".to_owned(), ..Self::default() }
    }
}

impl From<&CoreEvent> for Event {
    fn from(event: &CoreEvent) -> Self {
        let (kind, etag, status) = match event.change.kind {
            ChangeKind::Pinned(etag) | ChangeKind::Claim { etag: Some(etag), .. } => {
                ("pinned", Some(etag.to_string()), None)
            }
            ChangeKind::Unpinned | ChangeKind::Claim { etag: None, .. } => ("unpinned", None, None),
            ChangeKind::Status(state) => ("status", None, Some(state.status().name().to_owned())),
            ChangeKind::UnpinnedHere => ("forgotten", None, None),
        };
        Self {
            cursor: event.position.to_string(),
            time: Timestamp::from(event.time),
            kind: kind.to_owned(),
            cid: Some(CidText::from(&event.change.key.cid())),
            etag,
            status,
        }
    }
}
