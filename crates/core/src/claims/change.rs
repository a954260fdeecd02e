//! The operation that changes the claims on a CID.

use super::{Claim, Owner, Source};
use crate::{
    Pin, PinKey,
    pinset::{RowReader, RowWriter},
    tenant::Quota,
};

/// A change of the claims on one CID. The precondition of its operation refers to the owner's claim, or to the pin if the
/// action has no owner.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClaimChange {
    /// The CID.
    pub key: PinKey,
    /// What is done.
    pub action: Action,
    /// By which rules.
    pub rules: Rules,
}

/// The version of the writer's rules. All members of Raft must apply an entry alike, so the old ones stay.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rules {
    /// Those of 0.4.0.
    V1,
    /// Those of ADR 0030.
    V2,
    /// An owner's pin is its [longest-lived](Claim::shown) request, and the end of one claim deletes no other that has ended.
    V3,
}

/// Whether a claim can still be refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    /// A client waits for the answer. The claim needs room in this quota, and its minimum of peers.
    Check(Quota),
    /// The content was acknowledged before. It gets as many copies as there are peers for.
    Admitted,
}

/// What a [`ClaimChange`] does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Makes or overwrites a claim.
    Put {
        /// The claim. Its allocations are the preferred holders.
        claim: Box<Claim>,
        /// Its number; `None` for the claim that the owner sees as its pin.
        request: Option<u64>,
        /// Whether it can be refused.
        admission: Admission,
    },
    /// Ends claims for their owner.
    End {
        /// Whose they are.
        owner: Owner,
        /// `None` for all with [`Source::Request`].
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
    Reconcile {
        /// Whether this peer has the claims of all writers. Only then can claims expire, and the pin be lowered or removed.
        is_synced: bool,
    },
}

impl ClaimChange {
    /// Encodes the change without its key and its pin, for Raft's log.
    pub fn encode(&self) -> Vec<u8> {
        let of = |kind, owner: &Owner| RowWriter::new(1).byte(kind).bytes(owner.as_str().as_bytes());
        match &self.action {
            Action::Put { claim, request, admission } => {
                let quota = if let Admission::Check(quota) = admission { *quota } else { Quota::default() };
                let mut row = quota.write(of(1, &claim.owner).optional(*request).optional(claim.size));
                if self.rules >= Rules::V2 {
                    row = row.int(claim.uploaded).byte(claim.has_own_factors.into());
                    row = row.byte((*admission == Admission::Admitted).into());
                }
                row.raw(claim.source.to_string().as_bytes())
            }
            Action::End { owner, request } => of(2, owner).optional(*request),
            Action::Fail { owner, cause } => of(3, owner).bytes(cause.as_bytes()),
            Action::Force => of(4, &Owner::Operator),
            Action::Reconcile { is_synced } => of(5, &Owner::Operator).byte((*is_synced).into()),
        }
        .finish()
    }

    /// Decodes a change; `None` if it is malformed.
    pub fn decode(bytes: &[u8], rules: Rules, key: PinKey, pin: Option<&Pin>) -> Option<Self> {
        let mut from = RowReader::new(bytes, 1)?;
        let kind = from.byte()?;
        let owner = Owner::read(from.bytes()?)?;
        let action = match kind {
            1 => {
                let request = from.optional()?;
                let size = from.optional()?;
                let mut admission = Admission::Check(Quota::read(&mut from)?);
                let mut claim = Box::new(Claim { size, ..Claim::new(owner, pin?.clone()) });
                if rules >= Rules::V2 {
                    (claim.uploaded, claim.has_own_factors) = (from.int()?, from.byte()? != 0);
                    admission = if from.byte()? != 0 { Admission::Admitted } else { admission };
                }
                claim.source = Source::read(from.rest());
                Action::Put { claim, request, admission }
            }
            2 => Action::End { owner, request: from.optional()? },
            3 => Action::Fail { owner, cause: String::from_utf8(from.bytes()?.to_vec()).ok()? },
            4 => Action::Force,
            5 => Action::Reconcile { is_synced: from.byte()? != 0 },
            _ => return None,
        };
        Some(Self { key, action, rules })
    }
}
