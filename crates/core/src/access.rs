//! Who calls an API, and what they may do (reference/access.md).

use crate::{
    Pin, ReplicationFactors, UnixMillis,
    claims::{Label, Owner},
    pinset::{RowReader, RowWriter},
    tables::Row,
};
use sha2::{Digest, Sha256};
use std::{fmt, ops::BitOr, str::FromStr, sync::Arc};

/// What every token begins with. By this, a server tells it from the tokens of Go IPFS Cluster.
pub const TOKEN_PREFIX: &str = "ipfsc_";

/// A set of scopes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Scopes(u8);

impl Scopes {
    /// Read pins, statuses, health and content.
    pub const READ: Self = Self(1);
    /// Pin and add.
    pub const PIN: Self = Self(2);
    /// Unpin, and whatever else can lose a copy.
    pub const UNPIN: Self = Self(4);
    /// All else. Whoever has it has the other scopes too.
    pub const ADMIN: Self = Self(8);
    /// Publish and roll back one name, which the token names.
    pub const PUBLISH: Self = Self(16);
    /// All scopes that reach beyond one name.
    pub const ALL: Self = Self(15);

    const NAMED: [(Self, &str); 4] =
        [(Self::READ, "read"), (Self::PIN, "pin"), (Self::UNPIN, "unpin"), (Self::ADMIN, "admin")];

    /// Returns whether these scopes allow what one of `needed` allows.
    pub fn allow(self, needed: Self) -> bool {
        self.0 & (needed.0 | Self::ADMIN.0) != 0
    }

    /// Lists the names of the scopes.
    pub fn names(self) -> Vec<&'static str> {
        Self::NAMED.iter().filter(|(scope, _)| self.0 & scope.0 != 0).map(|(_, name)| *name).collect()
    }
}

impl BitOr for Scopes {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl FromStr for Scopes {
    type Err = String;

    fn from_str(list: &str) -> Result<Self, String> {
        list.split(',').map(str::trim).try_fold(Self(0), |all, name| {
            let scope = Self::NAMED.iter().find(|(_, known)| *known == name);
            let unknown =
                || format!("{name:?} is no scope: choose among read, pin, unpin and admin, or publish:NAME");
            Ok(all | scope.ok_or_else(unknown)?.0)
        })
    }
}

/// What a new token is to allow, as in `read,publish:blog`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rights {
    /// The scopes.
    pub scopes: Scopes,
    /// The name for [`Scopes::PUBLISH`].
    pub publishes: Option<Label>,
}

impl FromStr for Rights {
    type Err = String;

    fn from_str(list: &str) -> Result<Self, String> {
        let mut scopes = Scopes(0);
        let mut publishes = None;
        for word in list.split(',') {
            scopes = scopes
                | match word.trim().strip_prefix("publish:") {
                    None => word.parse()?,
                    Some(_) if publishes.is_some() => {
                        return Err("a token can be limited to only one name".to_owned());
                    }
                    Some(label) => {
                        publishes = Some(label.parse::<Label>().map_err(|error| error.to_string())?);
                        Scopes::PUBLISH
                    }
                };
        }
        Ok(Self { scopes, publishes })
    }
}

/// Whoever has sent a request. The default is the nameless client of an API without passwords, who may do everything.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Caller {
    /// The name of the user or token.
    pub name: Option<Arc<str>>,
    /// Whether `name` is that of a token.
    pub is_token: bool,
    /// What the caller may do.
    pub scopes: Scopes,
    /// The tenant whose token it is. The scopes then reach only to what is that tenant's.
    pub tenant: Option<Owner>,
    /// The tenant that a request of the operator is about. It appears in that tenant's audit log.
    pub acts_for: Option<Owner>,
    /// The name for [`Scopes::PUBLISH`].
    pub publishes: Option<Label>,
}

impl Default for Caller {
    fn default() -> Self {
        Self {
            name: None,
            is_token: false,
            scopes: Scopes::ALL,
            tenant: None,
            acts_for: None,
            publishes: None,
        }
    }
}

impl Caller {
    /// Returns whose claims the caller's requests change.
    pub fn owner(&self) -> Owner {
        self.tenant.clone().unwrap_or(Owner::Operator)
    }

    /// Checks that the caller has one of the `needed` scopes, in order to do `what`.
    ///
    /// # Errors
    /// If the caller has none of them.
    pub fn check(&self, needed: Scopes, what: &'static str) -> Result<(), NotAllowed> {
        let refusal = || NotAllowed { token: self.name.clone().unwrap_or_default(), needed, what };
        self.scopes.allow(needed).then_some(()).ok_or_else(refusal)
    }
}

/// A token lacks a scope.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NotAllowed {
    token: Arc<str>,
    needed: Scopes,
    what: &'static str,
}

impl fmt::Display for NotAllowed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { token, needed, what } = self;
        write!(f, "the token {token:?} may not {what}: that needs the scope {}", needed.names().join(" or "))
    }
}

impl std::error::Error for NotAllowed {}

/// What the cluster stores of a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Grant {
    /// The [`hash`] of the token.
    pub hash: [u8; 32],
    /// What the token may do.
    pub scopes: Scopes,
    /// When it was made.
    pub created: UnixMillis,
    /// When it stops working.
    pub expires: Option<UnixMillis>,
    /// The tenant whose token it is.
    pub tenant: Option<Owner>,
    /// The name for [`Scopes::PUBLISH`].
    pub publishes: Option<Label>,
}

impl Row for Grant {
    fn encode(&self) -> Vec<u8> {
        // All peers must write the same bytes for a token, so it gets the lowest version that can hold it.
        let row = match &self.publishes {
            Some(label) => RowWriter::new(3).bytes(label.as_str().as_bytes()),
            None => RowWriter::new(if self.tenant.is_some() { 2 } else { 1 }),
        };
        let row = row.raw(&self.hash).byte(self.scopes.0).int(self.created.0);
        let tenant = self.tenant.as_ref().map_or("", Owner::as_str);
        row.int(self.expires.map_or(0, |at| at.0)).raw(tenant.as_bytes()).finish()
    }

    fn decode(row: &[u8]) -> Option<Self> {
        let version = *row.first().filter(|version| (1..=3).contains(*version))?;
        let mut row = RowReader::new(row, version)?;
        let publishes = if version == 3 { Label::read(row.bytes()?) } else { None };
        let hash = row.fixed(32)?.try_into().ok()?;
        let scopes = Scopes(row.byte()?);
        let created = UnixMillis(row.int()?);
        let expires = row.int()?;
        let tenant = Some(Owner::read(row.rest())?).filter(|owner| !owner.is_operator());
        Some(Self {
            hash,
            scopes,
            created,
            expires: (expires > 0).then_some(UnixMillis(expires)),
            tenant,
            publishes,
        })
    }
}

/// Hashes a token, or the pass of an invitation. Both are too random to guess, so the hash need not be slow.
pub fn hash(secret: &[u8]) -> [u8; 32] {
    Sha256::digest(secret).into()
}

/// Says how `new` keeps the content less safely than `current`, which it replaces; `None` if it does not.
pub fn weakening(current: &Pin, new: &Pin, defaults: ReplicationFactors) -> Option<&'static str> {
    let end = |pin: &Pin| pin.options.expire_at.map_or(u64::MAX, |at| at.0);
    // -1 stands for every peer, which is more than any number.
    let copies = |pin: &Pin| {
        let factors = pin.options.replication.or(defaults);
        (factors.min.cast_unsigned(), factors.max.cast_unsigned())
    };
    let (min, max) = copies(current);
    let (new_min, new_max) = copies(new);
    if end(new) < end(current) {
        Some("make a pin expire sooner")
    } else if new_min < min || new_max < max {
        Some("lower a replication factor")
    } else if new.depth.0.cast_unsigned() < current.depth.0.cast_unsigned() {
        Some("make a recursive pin direct")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{PinDepth, UnixSeconds};

    #[test]
    fn admin_allows_all_and_a_mistyped_scope_is_refused() {
        let scopes: Scopes = "read, pin".parse().unwrap();
        assert!(scopes.allow(Scopes::PIN | Scopes::UNPIN) && !scopes.allow(Scopes::UNPIN));
        assert!(Scopes::ADMIN.allow(Scopes::UNPIN) && !scopes.allow(Scopes::ADMIN));
        assert!(["", "read,", "write", "Read"].iter().all(|list| list.parse::<Scopes>().is_err()));
    }

    #[test]
    fn only_edits_that_can_lose_a_copy_weaken_a_pin() {
        let pin = |min, max, expiry: Option<u64>| {
            let mut pin = Pin::new("bafkqaaa".parse().unwrap());
            pin.options.replication = ReplicationFactors { min, max };
            pin.options.expire_at = expiry.map(UnixSeconds);
            pin
        };
        let weakens =
            |current, new| weakening(&current, &new, ReplicationFactors { min: 2, max: 2 }).is_some();
        assert!(
            !weakens(pin(2, 2, Some(5)), pin(0, 0, Some(6)))
                && !weakens(pin(2, 3, Some(5)), pin(-1, -1, None))
        );
        assert!(
            weakens(pin(2, 2, None), pin(2, 2, Some(9))) && weakens(pin(2, 2, Some(9)), pin(2, 2, Some(8)))
        );
        assert!(weakens(pin(2, 3, None), pin(0, 0, None)) && weakens(pin(2, 3, None), pin(1, 9, None)));
        assert!(weakens(pin(-1, -1, None), pin(9, 9, None)));
        assert!(weakens(pin(2, 2, None), Pin { depth: PinDepth::DIRECT, ..pin(2, 2, None) }));
    }
}
