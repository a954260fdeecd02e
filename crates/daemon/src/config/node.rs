//! The syntax tree of a configuration file, before its keys are validated.
//!
//! The TOML and JSON parsers both produce this tree, so validation is implemented only once.

use std::collections::BTreeMap;

/// A parsed value and its line number.
pub(crate) struct Node {
    /// The 1-based line number of the value.
    pub(crate) line: usize,
    pub(crate) value: NodeValue,
}

/// The kinds of values in TOML and JSON.
pub(crate) enum NodeValue {
    Bool(bool),
    Integer(i64),
    Float(f64),
    Text(String),
    List(Vec<Node>),
    Table(BTreeMap<String, Entry>),
    /// A value that no key accepts, such as a date or an out-of-range number. Holds a description for error messages.
    Foreign(&'static str),
}

/// An entry of a table: the value, and the line number of its key.
pub(crate) struct Entry {
    pub(crate) name_line: usize,
    pub(crate) node: Node,
}

impl Node {
    /// Describes the value for an error message. If `hide` is set, omits any content that could be a secret.
    pub(crate) fn describe(&self, hide: bool) -> String {
        match &self.value {
            NodeValue::Bool(_) | NodeValue::Integer(_) | NodeValue::Float(_) if hide => {
                "a value that is not a text".to_owned()
            }
            NodeValue::Text(_) if hide => "a text (not shown)".to_owned(),
            NodeValue::Bool(value) => value.to_string(),
            NodeValue::Integer(value) => format!("the number {value}"),
            NodeValue::Float(value) => format!("the number {value}"),
            NodeValue::Text(value) => quote(value),
            NodeValue::List(_) => "a list".to_owned(),
            NodeValue::Table(_) => "a table".to_owned(),
            NodeValue::Foreign(name) => (*name).to_owned(),
        }
    }
}

/// Quotes a value for an error message, escaping control characters and truncating long values.
pub(crate) fn quote(value: &str) -> String {
    const SHOWN: usize = 80;
    let mut shown: String = value.chars().take(SHOWN).collect();
    if shown.len() < value.len() {
        shown.push('…');
    }
    format!("{shown:?}")
}
