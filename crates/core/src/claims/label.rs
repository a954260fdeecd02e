//! What an owner calls one of its names.

use super::owner::is_name;
use std::{fmt, str::FromStr, sync::Arc};

const MAX_PATH: usize = 512;

/// A word for a name that is published, or the path below `/ipns/` of one that is followed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Label(Arc<str>);

/// A text is no label.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a name has up to 64 letters, digits and the signs - _ . @, and begins with a letter or digit")]
pub struct BadLabel;

impl Label {
    /// Makes the label of a followed name; `None` if the path is too long, or has control characters.
    pub fn of_path(path: &str) -> Option<Self> {
        let is_good =
            path.starts_with("/ipns/") && path.len() <= MAX_PATH && !path.contains(char::is_control);
        is_good.then(|| Self(path.into()))
    }

    /// Returns the text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub(crate) fn read(stored: &[u8]) -> Option<Self> {
        str::from_utf8(stored).ok().filter(|text| !text.is_empty()).map(|text| Self(text.into()))
    }
}

/// Parses the label of a published name.
impl FromStr for Label {
    type Err = BadLabel;

    fn from_str(word: &str) -> Result<Self, BadLabel> {
        is_name(word).then(|| Self(word.into())).ok_or(BadLabel)
    }
}

impl fmt::Display for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
