//! Syntax and validation errors in a configuration.

use serde_json::Value;
use std::fmt::{self, Display};

/// Where a value came from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    /// A line of the configuration file (1-based).
    Line(usize),
    /// An environment variable.
    Variable(String),
    /// Neither the file nor the environment set the value.
    Default,
}

/// A validation error for one configuration key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mistake {
    /// Dotted path of the key.
    pub key: String,
    /// What is wrong with the key or its value, and what to do. Never contains a secret's value.
    pub problem: String,
    /// The source of the offending value, such as a line of the file or an environment variable.
    pub origin: Origin,
}

/// One syntax error of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyntaxMistake {
    /// Line number of the error, starting at 1.
    pub line: usize,
    /// Column of the error in characters, starting at 1.
    pub column: usize,
    /// Description of the syntax error.
    pub message: String,
}

impl Mistake {
    pub(crate) fn new(key: &str, problem: impl Display, origin: Origin) -> Self {
        Self { key: key.to_owned(), problem: problem.to_string(), origin }
    }
}

impl Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.key, self.problem)?;
        match &self.origin {
            Origin::Line(line) => write!(f, " (line {line})"),
            Origin::Variable(name) => write!(f, " (environment variable {name})"),
            Origin::Default => Ok(()),
        }
    }
}

impl Display for SyntaxMistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}, column {}: {}", self.line, self.column, self.message)
    }
}

/// Describes an invalid value, for [`Mistake::problem`].
pub(crate) fn wrong(found: impl Display, expected: impl Display) -> String {
    format!("found {found}; expected {expected}")
}

/// Describes a value for an error message. If `hide` is set, omits any content that could be a secret.
pub(crate) fn describe(value: &Value, hide: bool) -> String {
    match value {
        Value::Bool(_) | Value::Number(_) if hide => "a value that is not a text".to_owned(),
        Value::String(_) if hide => "a text (not shown)".to_owned(),
        Value::Bool(value) => value.to_string(),
        Value::Number(value) => format!("the number {value}"),
        Value::String(value) => quote(value),
        Value::Array(_) => "a list".to_owned(),
        Value::Object(_) => "a table".to_owned(),
        Value::Null => "a value that no key takes, such as a date or a number out of range".to_owned(),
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
