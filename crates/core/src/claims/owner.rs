//! Whose a claim is.

use crate::tables::Key;
use sha2::{Digest as _, Sha256};
use std::{fmt, str::FromStr, sync::Arc};

const MAX_NAME: usize = 64;

/// A tenant, by its name, or the operator.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Owner(Arc<str>);

/// A text cannot be the name of a tenant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the name of a tenant has up to 64 letters, digits and the signs - _ . @, and begins with a letter or digit"
)]
pub struct BadTenantName;

impl Owner {
    /// Returns the owner of the pins that were made without a tenant's token.
    pub fn operator() -> Self {
        Self("".into())
    }

    /// Returns whether this is [`Owner::operator`].
    pub fn is_operator(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the name, which is empty for the operator.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the number that stands for the owner in the change feed.
    pub fn number(&self) -> u64 {
        u64::from_be_bytes(Sha256::digest(self.0.as_bytes()).first_chunk().copied().unwrap_or_default())
    }

    pub(crate) fn read(stored: &[u8]) -> Option<Self> {
        if stored.is_empty() {
            Some(Self::operator())
        } else {
            std::str::from_utf8(stored).ok()?.parse().ok()
        }
    }
}

/// Parses the name of a tenant.
impl FromStr for Owner {
    type Err = BadTenantName;

    fn from_str(name: &str) -> Result<Self, BadTenantName> {
        let is_good = name.len() <= MAX_NAME
            && name.starts_with(|first: char| first.is_ascii_alphanumeric())
            && name.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.@".contains(letter));
        is_good.then(|| Self(name.into())).ok_or(BadTenantName)
    }
}

impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Key for Owner {
    fn text(&self) -> String {
        self.to_string()
    }

    fn parse(text: &str) -> Option<Self> {
        text.parse().ok()
    }
}
