//! Syntax and validation errors in a configuration.

use std::fmt;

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
    /// What is wrong with the key or its value.
    pub problem: Problem,
    /// The source of the offending value, such as a line of the file or an environment variable.
    pub origin: Origin,
}

/// The ways in which a configuration key can be invalid. No variant contains a secret's value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Problem {
    /// There is no such key.
    Unknown {
        /// The known key with the most similar name, if any.
        suggestion: Option<String>,
    },
    /// The key's value is invalid.
    Value {
        /// The value, or a description of it.
        found: String,
        /// What a valid value looks like.
        expected: String,
    },
    /// The key or section is not allowed in this file.
    Refused {
        /// Why the key is rejected, and what the user should do instead.
        reason: &'static str,
    },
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

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.key)?;
        match &self.problem {
            Problem::Unknown { suggestion: Some(known) } => write!(f, "unknown key; did you mean {known}?")?,
            Problem::Unknown { suggestion: None } => write!(f, "unknown key; remove it")?,
            Problem::Value { found, expected } => write!(f, "found {found}; expected {expected}")?,
            Problem::Refused { reason } => write!(f, "{reason}")?,
        }
        match &self.origin {
            Origin::Line(line) => write!(f, " (line {line})"),
            Origin::Variable(name) => write!(f, " (environment variable {name})"),
            Origin::Default => Ok(()),
        }
    }
}

impl fmt::Display for SyntaxMistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}, column {}: {}", self.line, self.column, self.message)
    }
}
