//! The parts of a policy, as an operator writes them.

use super::Tags;
use std::{fmt, str::FromStr};

const MAX_TEXT: usize = 256;

/// Selects the peers that have a value of a tag: `group=eu`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Selector {
    /// The key of the tag.
    pub key: String,
    /// Its value.
    pub value: String,
}

impl Selector {
    /// Returns whether it selects a peer with these `tags`.
    pub fn matches(&self, tags: &Tags) -> bool {
        tags.get(&self.key) == Some(&self.value)
    }
}

impl FromStr for Selector {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.split_once('=') {
            Some((key, value)) if is_word(key) && is_word(value) => {
                Ok(Self { key: key.to_owned(), value: value.to_owned() })
            }
            _ => Err(format!("{text:?} is not one tag with one value, such as group=eu")),
        }
    }
}

impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.key, self.value)
    }
}

/// Spreads copies over as many values of a tag as possible: `rack`, or `group=2` for at least two.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpreadOver {
    /// The key of the tag.
    pub key: String,
    /// With fewer values, a pin breaks its policy. 0 if any number will do.
    pub at_least: usize,
}

impl FromStr for SpreadOver {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (key, count) = text.split_once('=').unwrap_or((text, "0"));
        match count.parse() {
            Ok(at_least) if is_word(key) => Ok(Self { key: key.to_owned(), at_least }),
            _ => Err(format!(
                "{text:?} is not a tag such as rack, or one with a least number of values such as group=2"
            )),
        }
    }
}

impl fmt::Display for SpreadOver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.at_least {
            0 => f.write_str(&self.key),
            count => write!(f, "{}={count}", self.key),
        }
    }
}

/// A comma or a space at an end would be a list or a slip, and `not` would then rule out nobody.
fn is_word(text: &str) -> bool {
    (1..=MAX_TEXT).contains(&text.len())
        && text.trim() == text
        && !text.contains(|letter: char| letter == ',' || letter.is_control())
}
