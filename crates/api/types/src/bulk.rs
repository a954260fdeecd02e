//! Types for bulk requests, which pin or unpin many CIDs at once. Go IPFS Cluster has no such requests.

use crate::{CidText, PinOptions, json};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The action of one line of a bulk request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub enum BulkAction {
    /// Add or replace a pin.
    #[default]
    Pin,
    /// Remove a pin.
    Unpin,
}

/// One line of a bulk request.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(deny_unknown_fields, extend("required" = ["cid"]))]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct BulkChange {
    /// Whether to pin or to unpin.
    pub op: BulkAction,
    /// The CID to pin or unpin.
    #[schemars(with = "String")]
    pub cid: CidText,
    /// Pin options. Not allowed when unpinning.
    #[serde(flatten)]
    pub options: PinOptions,
    /// The time until the pin expires, in the same format as the `expire-in` query parameter.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expire_in: Option<String>,
    /// Make the change only if the pin still has this `ETag`, written without quotation marks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub if_match: Option<String>,
    /// Make the change only if the CID is not pinned.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub if_absent: bool,
    /// If the line is sent again with the same key, the change is made only once, as with the header `Idempotency-Key`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub idempotency_key: Option<String>,
}

/// The JSON keys allowed in a line, apart from `OPTION_KEYS`.
const KEYS: [&str; 6] = ["op", "cid", "expire_in", "if_match", "if_absent", "idempotency_key"];
/// The JSON keys of the pin options, which are flattened into the line's object.
const OPTION_KEYS: [&str; 10] = [
    "replication_factor_min",
    "replication_factor_max",
    "name",
    "mode",
    "shard_size",
    "user_allocations",
    "expire_at",
    "metadata",
    "pin_update",
    "origins",
];

/// Why a line of a bulk request cannot be read.
#[derive(Debug, thiserror::Error)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub enum BulkLineError {
    /// The line is not a JSON object, or a value has the wrong type.
    #[error("the line is not a valid change: {0}")]
    Json(#[from] serde_json::Error),
    /// The line has an unknown key, probably a mistyped one.
    #[error("the line has an unknown key \"{key}\"")]
    UnknownKey {
        /// The unknown key.
        key: String,
    },
    /// An unpin line contains a pin option.
    #[error("\"{key}\" is not allowed with \"op\":\"unpin\"")]
    OptionOfRemoval {
        /// The JSON key of the offending option.
        key: String,
    },
}

impl BulkChange {
    /// Appends the change as one line. A removal is written without options.
    ///
    /// # Errors
    /// Only if the JSON library fails.
    pub fn to_line(&self, line: &mut Vec<u8>) -> Result<(), serde_json::Error> {
        if self.op == BulkAction::Pin {
            return json::to_line(self, line);
        }
        let mut value = serde_json::to_value(self)?;
        if let Value::Object(object) = &mut value {
            object.retain(|key, _| !OPTION_KEYS.contains(&key.as_str()) && key != "expire_in");
        }
        json::to_line(&value, line)
    }

    /// Parses a line. Unknown keys are errors here, unlike in the rest of the API: Go IPFS Cluster has no bulk
    /// requests, so there are no older clients to tolerate.
    ///
    /// # Errors
    /// When the line is not a valid change.
    pub fn parse(line: &[u8]) -> Result<Self, BulkLineError> {
        let object: Map<String, Value> = serde_json::from_slice(line)?;
        let unknown = |key: &&String| !KEYS.contains(&key.as_str()) && !OPTION_KEYS.contains(&key.as_str());
        if let Some(key) = object.keys().find(unknown) {
            return Err(BulkLineError::UnknownKey { key: key.clone() });
        }
        let option =
            object.keys().find(|key| OPTION_KEYS.contains(&key.as_str()) || *key == "expire_in").cloned();
        let change: Self = serde_json::from_value(Value::Object(object))?;
        match option {
            Some(key) if change.op == BulkAction::Unpin => Err(BulkLineError::OptionOfRemoval { key }),
            _ => Ok(change),
        }
    }
}

/// The outcome of one line of a bulk request.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct BulkOutcome {
    /// The 1-based line number in the request body, counting empty lines.
    pub line: u64,
    /// The CID as written in the line.
    pub cid: CidText,
    /// The HTTP status this change would get as a standalone request; 200 means success.
    pub code: u16,
    /// What went wrong; omitted on success.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub error: String,
    /// The new pin's entity tag, as in the `ETag` header.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub etag: Option<String>,
    /// Only with the header `X-Report-Dropped`: the options that the earlier pin had, and the line did not give.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub dropped: Vec<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(line: &str) -> String {
        BulkChange::parse(line.as_bytes()).unwrap_err().to_string()
    }

    #[test]
    fn lines_are_read_strictly() {
        let change = BulkChange::parse(br#"{"cid":"bafkqaaa","name":"a","if_absent":true}"#).unwrap();
        assert_eq!((change.op, change.cid.as_str(), change.if_absent), (BulkAction::Pin, "bafkqaaa", true));
        assert_eq!(change.options.name, "a");
        let removal = BulkChange::parse(br#"{"op":"unpin","cid":"bafkqaaa","if_match":"00"}"#).unwrap();
        assert_eq!((removal.op, removal.if_match.as_deref()), (BulkAction::Unpin, Some("00")));
        assert!(error("[]").starts_with("the line is not a valid change: "));
        assert!(error(r#"{"cid":7}"#).starts_with("the line is not a valid change: "));
        assert!(error(r#"{"op":"add","cid":"bafkqaaa"}"#).contains("unknown variant"));
        assert_eq!(error(r#"{"cid":"bafkqaaa","nmae":"a"}"#), "the line has an unknown key \"nmae\"");
        assert_eq!(
            error(r#"{"op":"unpin","cid":"bafkqaaa","name":"a"}"#),
            "\"name\" is not allowed with \"op\":\"unpin\""
        );
    }

    #[test]
    fn changes_round_trip() {
        let pin = BulkChange { cid: "bafkqaaa".into(), if_absent: true, ..BulkChange::default() };
        let removal = BulkChange { op: BulkAction::Unpin, if_match: Some("00".to_owned()), ..pin.clone() };
        for change in [pin, removal] {
            let mut line = Vec::new();
            change.to_line(&mut line).unwrap();
            assert_eq!(BulkChange::parse(&line).unwrap(), change, "{}", String::from_utf8_lossy(&line));
        }
    }

    #[test]
    fn every_option_is_a_known_key() {
        let Value::Object(options) = serde_json::to_value(PinOptions::default()).unwrap() else { panic!() };
        assert!(options.keys().all(|key| OPTION_KEYS.contains(&key.as_str())));
        assert_eq!(options.len(), OPTION_KEYS.len());
    }
}
