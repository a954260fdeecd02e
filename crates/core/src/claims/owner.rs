//! Whose a claim is.

use crate::tables::Key;
use sha2::{Digest as _, Sha256};
use std::{fmt, str::FromStr, sync::Arc};

const MAX_NAME: usize = 64;

/// The name of the owners that stand for sharded roots. Release 0.5.0 takes them for lost tenants, and so keeps their claims.
const SHARDS: &str = "ipfs-cluster.shards";

/// Who owns claims, tokens, names and MFS roots. It is displayed by its name, and stored by its ID.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Owner {
    /// Whoever calls without a tenant's token.
    Operator,
    /// A tenant.
    Tenant(TenantId),
}

/// A tenant's name, `@@`, and a random number in 16 hexadecimal digits. A peer of 0.4.0 takes all that for a name, and so
/// serves the tenant too. The tenants of that release have the number 0, which is not stored.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TenantId(Arc<str>);

/// How a user refers to a tenant: by its name, or by its ID.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TenantName(String);

/// A text cannot be the name of a tenant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the name of a tenant has up to 64 letters, digits and the signs - _ . @, and begins with a letter or digit"
)]
pub struct BadTenantName;

pub(super) fn is_name(name: &str) -> bool {
    name.len() <= MAX_NAME
        && name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.@".contains(letter))
}

/// Splits an ID into its name and its number.
fn split(text: &str) -> (&str, Option<u64>) {
    let parts = text.rsplit_once("@@").filter(|(_, digits)| digits.len() == 16);
    parts
        .and_then(|(name, digits)| Some((name, Some(u64::from_str_radix(digits, 16).ok()?))))
        .unwrap_or((text, None))
}

impl Owner {
    fn tenant(name: &str, number: u64) -> Self {
        Self::Tenant(TenantId(if number == 0 {
            name.into()
        } else {
            format!("{name}@@{number:016x}").into()
        }))
    }

    /// Returns the owner of the claims of the [record](crate::shards::Record) with this ID.
    pub fn of_shard_record(id: u64) -> Self {
        Self::tenant(SHARDS, id)
    }

    /// Reverses [`Owner::of_shard_record`].
    pub fn shard_record(&self) -> Option<u64> {
        self.as_str().strip_prefix(SHARDS).map(split).and_then(|(rest, id)| id.filter(|_| rest.is_empty()))
    }

    /// Returns whether this is the operator.
    pub fn is_operator(&self) -> bool {
        *self == Self::Operator
    }

    /// Returns the ID as it is stored and sent, which is empty for the operator.
    pub fn as_str(&self) -> &str {
        match self {
            Self::Operator => "",
            Self::Tenant(id) => &id.0,
        }
    }

    /// Returns the name, which other tenants may have too.
    pub fn name(&self) -> TenantName {
        TenantName(self.to_string())
    }

    /// Returns the ID as a user types it.
    pub fn full_id(&self) -> String {
        format!("{self}@@{:016x}", split(self.as_str()).1.unwrap_or(0))
    }

    /// Returns the number that stands for the owner where its name must not appear.
    pub fn number(&self) -> u64 {
        u64::from_be_bytes(Sha256::digest(self.as_str()).first_chunk().copied().unwrap_or_default())
    }

    /// Reads the result of [`Owner::as_str`]; `None` if it is malformed.
    pub fn read(stored: &[u8]) -> Option<Self> {
        if stored.is_empty() { Some(Self::Operator) } else { str::from_utf8(stored).ok()?.parse().ok() }
    }
}

impl TenantName {
    /// Returns the tenant, if this is an ID.
    pub fn as_id(&self) -> Option<Owner> {
        split(&self.0).1.map(|number| self.with_number(number))
    }

    /// Makes the ID of a tenant with this name.
    pub fn with_number(&self, number: u64) -> Owner {
        Owner::tenant(split(&self.0).0, number)
    }
}

impl FromStr for TenantName {
    type Err = BadTenantName;

    fn from_str(text: &str) -> Result<Self, BadTenantName> {
        is_name(split(text).0).then(|| Self(text.to_owned())).ok_or(BadTenantName)
    }
}

/// Parses the stored ID of a tenant. What a user types is a [`TenantName`].
impl FromStr for Owner {
    type Err = BadTenantName;

    fn from_str(id: &str) -> Result<Self, BadTenantName> {
        is_name(split(id).0).then(|| Self::Tenant(TenantId(id.into()))).ok_or(BadTenantName)
    }
}

impl fmt::Display for TenantName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(split(self.as_str()).0)
    }
}

impl Key for Owner {
    fn text(&self) -> String {
        self.as_str().to_owned()
    }

    fn parse(text: &str) -> Option<Self> {
        text.parse().ok()
    }
}
