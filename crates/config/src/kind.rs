//! The value types of configuration keys.
//!
//! Types are checked here and not by serde, whose errors quote the value even if it is a secret, and which would refuse
//! what people paste, such as a number in quotes (`tests/pasted.rs`).

use cluster_core::pasted::bare;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// 2^53: an `f64` can represent every integer up to this value exactly.
const EXACT: f64 = 9_007_199_254_740_992.0;

/// The type of a key's value in the file or the environment. The content of strings is validated later, by
/// the key's notation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Kind {
    Bool,
    Integer,
    Float,
    /// A string that never contains quotes, such as a display name or a keyword.
    Label,
    /// A string that may legitimately contain quotes, such as the cluster name or a path.
    Text,
    Duration,
    Size,
    Multiaddr,
    Multiaddrs,
    PeerId,
    Texts,
    Map,
    ListMap,
    Secret,
    SecretMap,
}

impl Kind {
    /// Returns the `kind` that a key's schema names, or else the one that fits its JSON type.
    pub(crate) fn of(schema: &Value) -> Self {
        Self::deserialize(&schema["kind"]).unwrap_or(match schema["type"].as_str() {
            Some("boolean") => Self::Bool,
            Some("integer") => Self::Integer,
            Some("number") => Self::Float,
            Some("array") => Self::Texts,
            Some("object") if schema["additionalProperties"]["type"] == "array" => Self::ListMap,
            Some("object") => Self::Map,
            _ => Self::Text,
        })
    }

    /// Returns whether values of this kind are secrets, which must be kept out of messages.
    pub(crate) fn is_secret(self) -> bool {
        matches!(self, Self::Secret | Self::SecretMap)
    }

    /// Describes a valid value, for use in error messages.
    pub(crate) fn expected(self) -> &'static str {
        match self {
            Self::Bool => "true or false",
            Self::Integer => "a whole number",
            Self::Float => "a number",
            Self::Label | Self::Text => "a text",
            Self::Duration => "a duration such as \"5m0s\" or \"200ms\"",
            Self::Size => "a size such as \"96MiB\"",
            Self::Multiaddr => "a multiaddress such as \"/ip4/127.0.0.1/tcp/5001\"",
            Self::Multiaddrs => "a multiaddress such as \"/ip4/127.0.0.1/tcp/9094\", or a list of them",
            Self::PeerId => "a peer ID such as \"12D3KooW…\"",
            Self::Texts => "a list of texts",
            Self::Map => "a table of texts such as { name = \"value\" }",
            Self::ListMap => "a table of lists such as { Name = [\"value\"] }",
            Self::Secret => "a secret in text form",
            Self::SecretMap => "a table of passwords such as { user = \"password\" }",
        }
    }

    /// Parses a boolean or a number from a string.
    pub(crate) fn plain(self, text: &str) -> Option<Value> {
        match self {
            Self::Bool => match bare(text) {
                "1" | "t" | "T" | "true" | "TRUE" | "True" => Some(Value::from(true)),
                "0" | "f" | "F" | "false" | "FALSE" | "False" => Some(Value::from(false)),
                _ => None,
            },
            Self::Integer => bare(text).parse::<i64>().ok().map(Value::from),
            Self::Float => bare(text).parse::<f64>().ok().filter(|n| n.is_finite()).map(Value::from),
            _ => None,
        }
    }

    /// Converts a value from a file into a JSON value of this kind; `None` if that is impossible.
    pub(crate) fn shape(self, value: &Value) -> Option<Value> {
        match (self, value) {
            (Self::Bool, Value::Bool(_)) | (Self::Label | Self::Text | Self::Secret, Value::String(_)) => {
                Some(value.clone())
            }
            (Self::Integer, Value::Number(number)) if number.is_i64() => Some(value.clone()),
            #[expect(clippy::cast_possible_truncation, reason = "a whole number within bounds")]
            // Some programs write whole numbers with a decimal point.
            (Self::Integer, Value::Number(number)) => {
                number.as_f64().filter(|n| n.fract() == 0.0 && n.abs() < EXACT).map(|n| Value::from(n as i64))
            }
            (Self::Float, Value::Number(number)) => number.as_f64().map(Value::from),
            // Accept quoted numbers and booleans too.
            (Self::Bool | Self::Integer | Self::Float, Value::String(text)) => self.plain(text),
            (Self::Duration | Self::Size | Self::Multiaddr | Self::PeerId, Value::String(text)) => {
                Some(Value::from(bare(text)))
            }
            (Self::Multiaddrs, _) => Self::Multiaddr.one_or_more(value),
            (Self::Texts, Value::Array(_)) => Self::Text.one_or_more(value),
            (Self::Map | Self::SecretMap, Value::Object(entries)) => {
                entries.values().all(Value::is_string).then(|| value.clone())
            }
            (Self::ListMap, Value::Object(entries)) => {
                entries.iter().map(|(name, list)| Some((name, Self::Text.one_or_more(list)?))).collect()
            }
            _ => None,
        }
    }

    /// Reads a list of this kind. A bare value is treated as a one-element list, and an empty string as an empty list.
    fn one_or_more(self, value: &Value) -> Option<Value> {
        match value {
            Value::Array(items) => items.iter().map(|item| self.shape(item)).collect(),
            _ if value == "" => Some(json!([])),
            _ => Some(json!([self.shape(value)?])),
        }
    }
}
