//! What an operation does to the claims on its CID.

use super::{Owner, label::Label};
use crate::{
    pinset::{RowReader, RowWriter},
    tenant::Quota,
};

/// A change of claims. `Make` goes with an operation that pins, and the others with one that unpins. The operation's
/// precondition refers to the owner's claim, or to the pin if the act has no owner.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Act {
    /// Makes or replaces a claim.
    Make {
        /// Whose it is.
        owner: Owner,
        /// `None` for the claim that the owner sees as its pin.
        request: Option<u64>,
        /// The bytes of the content, if an upload has counted them.
        size: Option<u64>,
        /// What the owner may use afterwards.
        quota: Quota,
        /// The name of which it keeps a version.
        label: Option<Label>,
    },
    /// Ends claims for their owner.
    End {
        /// Whose they are.
        owner: Owner,
        /// `None` for all that the owner has on the CID, but for those of its names.
        request: Option<u64>,
    },
    /// Ends an owner's claims whose size is not known yet.
    Fail {
        /// Whose they are.
        owner: Owner,
        /// What the owner is told.
        cause: String,
    },
    /// Ends all claims, and removes the pin.
    Force,
    /// Makes the pin match its claims.
    Mend {
        /// Whether this peer has heard from all writers. Only then can claims expire, and the pin be lowered or removed.
        knows_all: bool,
    },
}

impl Act {
    /// Encodes the act, for Raft's log.
    pub fn encode(&self) -> Vec<u8> {
        let of = |kind, owner: &Owner| RowWriter::new(1).byte(kind).bytes(owner.as_str().as_bytes());
        match self {
            Self::Make { owner, request, size, quota, label } => {
                let label = label.as_ref().map_or("", Label::as_str);
                quota.write(of(1, owner).optional(*request).optional(*size)).raw(label.as_bytes())
            }
            Self::End { owner, request } => of(2, owner).optional(*request),
            Self::Fail { owner, cause } => of(3, owner).bytes(cause.as_bytes()),
            Self::Force => of(4, &Owner::operator()),
            Self::Mend { knows_all } => of(5, &Owner::operator()).byte((*knows_all).into()),
        }
        .finish()
    }

    /// Decodes an act; `None` if it is malformed.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let mut from = RowReader::new(bytes, 1)?;
        let (kind, owner) = (from.byte()?, Owner::read(from.bytes()?)?);
        Some(match kind {
            1 => Self::Make {
                owner,
                request: from.optional()?,
                size: from.optional()?,
                quota: Quota::read(&mut from)?,
                label: Label::read(from.rest()),
            },
            2 => Self::End { owner, request: from.optional()? },
            3 => Self::Fail { owner, cause: String::from_utf8(from.bytes()?.to_vec()).ok()? },
            4 => Self::Force,
            5 => Self::Mend { knows_all: from.byte()? != 0 },
            _ => return None,
        })
    }
}
