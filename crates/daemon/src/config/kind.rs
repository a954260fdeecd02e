//! The value types of configuration keys.

use super::node::{Node, NodeValue};
use cluster_core::pasted::bare;
use serde_json::{Map, Value};

/// 2^53: an `f64` can represent every integer up to this value exactly.
const EXACT: f64 = 9_007_199_254_740_992.0;

/// The type of a key's value in the file or the environment. The content of strings is validated later, by
/// `KeyType::read`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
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
    pub(crate) fn shape(self, node: &Node) -> Option<Value> {
        match (self, &node.value) {
            (Self::Bool, NodeValue::Bool(value)) => Some(Value::from(*value)),
            (Self::Integer, NodeValue::Integer(value)) => Some(Value::from(*value)),
            #[expect(clippy::cast_possible_truncation, reason = "a whole number within bounds")]
            // Some programs write whole numbers with a decimal point.
            (Self::Integer, NodeValue::Float(value)) if value.fract() == 0.0 && value.abs() < EXACT => {
                Some(Value::from(*value as i64))
            }
            (Self::Float, NodeValue::Float(value)) => Some(Value::from(*value)),
            #[expect(clippy::cast_precision_loss, reason = "a probability or ratio: whole numbers are small")]
            (Self::Float, NodeValue::Integer(value)) => Some(Value::from(*value as f64)),
            // Accept quoted numbers and booleans too.
            (Self::Bool | Self::Integer | Self::Float, NodeValue::Text(value)) => self.plain(value),
            (Self::Label | Self::Text | Self::Secret, NodeValue::Text(value)) => {
                Some(Value::from(value.as_str()))
            }
            (Self::Duration | Self::Size | Self::Multiaddr | Self::PeerId, NodeValue::Text(value)) => {
                Some(Value::from(bare(value)))
            }
            (Self::Multiaddrs, NodeValue::Text(value)) if value.is_empty() => Some(Value::Array(Vec::new())),
            (Self::Multiaddrs, NodeValue::Text(value)) => Some(Value::from(vec![bare(value)])),
            (Self::Multiaddrs, NodeValue::List(items)) => shapes(Self::Multiaddr, items),
            (Self::Texts, NodeValue::List(items)) => shapes(Self::Text, items),
            (Self::Map | Self::SecretMap, NodeValue::Table(entries)) => entries
                .iter()
                .map(|(name, entry)| Some((name.clone(), Self::Text.shape(&entry.node)?)))
                .collect::<Option<Map<_, _>>>()
                .map(Value::Object),
            (Self::ListMap, NodeValue::Table(entries)) => entries
                .iter()
                .map(|(name, entry)| Some((name.clone(), one_or_more(&entry.node)?)))
                .collect::<Option<Map<_, _>>>()
                .map(Value::Object),
            _ => None,
        }
    }
}

fn shapes(kind: Kind, items: &[Node]) -> Option<Value> {
    items.iter().map(|item| kind.shape(item)).collect::<Option<Vec<_>>>().map(Value::Array)
}

/// Reads a list of strings. A bare string is treated as a one-element list, and an empty string as an empty list.
fn one_or_more(node: &Node) -> Option<Value> {
    match &node.value {
        NodeValue::Text(value) if value.is_empty() => Some(Value::Array(Vec::new())),
        NodeValue::Text(value) => Some(Value::from(vec![value.as_str()])),
        _ => Kind::Texts.shape(node),
    }
}
