//! A row of the table `Claims`.

use super::{Owner, label::Label};
use crate::{
    Pin, PinKey, UnixMillis,
    pinset::{RowReader, RowWriter},
    ports::consensus::Etag,
    tables::{Row, Version},
};

pub(super) const FORCED: &str = "the operator of the cluster has removed this content";

/// An owner's wish to have a CID kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claim {
    /// Whose it is.
    pub owner: Owner,
    /// Tells an owner's claims on one CID apart. Names and the Pinning Service API make several; the other APIs begin with 0.
    pub request: u64,
    /// The pin as the owner sees it, without allocations.
    pub pin: Pin,
    /// The bytes of the content, once a peer has had all of it.
    pub size: Option<u64>,
    /// An ended claim stays for some days, so that its owner can see why it failed, or restore it.
    pub end: Option<End>,
    /// The name of which it keeps a version. Only that name ends it.
    pub label: Option<Label>,
}

/// How a claim has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct End {
    /// When.
    pub at: UnixMillis,
    /// Why the cluster has ended it; `None` if it was unpinned, or has expired.
    pub failure: Option<String>,
}

impl Claim {
    /// Returns whether it has not ended.
    pub fn is_live(&self) -> bool {
        self.end.is_none()
    }

    /// Returns whether it stands for a plain pin of the operator, which has a row only while there are other claims.
    pub fn is_operators_pin(&self) -> bool {
        self.owner.is_operator() && self.label.is_none()
    }

    /// Returns why it has failed, if it has.
    pub fn failure(&self) -> Option<&str> {
        self.end.as_ref()?.failure.as_deref()
    }

    /// Returns whether it has failed, and not because the operator has taken its content down.
    pub fn may_be_retried(&self) -> bool {
        self.failure().is_some_and(|cause| cause != FORCED)
    }

    /// Returns whether its owner finds it among the statuses: it is live, or has failed.
    pub fn is_listed(&self) -> bool {
        self.is_live() || self.failure().is_some()
    }

    /// Returns the tag of the pin as the owner sees it. What others do to the CID does not change it.
    pub fn etag(&self) -> Etag {
        Etag::of(&self.pin.encode())
    }

    /// Picks the claim that an owner sees as its pin of a CID: the newest live one, or else the newest failed one.
    pub fn shown<'a>(own: impl IntoIterator<Item = &'a Self>) -> Option<&'a Self> {
        let listed = own.into_iter().filter(|claim| claim.is_listed());
        listed.max_by_key(|claim| (claim.is_live(), claim.label.is_none(), claim.pin.created, claim.request))
    }

    /// Returns the name of its row.
    pub(crate) fn name(&self) -> String {
        format!("{}{:x}", Self::prefix(&self.pin.key(), Some(&self.owner)), self.request)
    }

    /// Returns how the names of the claims on a CID begin, or those of one owner among them.
    pub(crate) fn prefix(key: &PinKey, owner: Option<&Owner>) -> String {
        match owner {
            Some(owner) => format!("claim{}/{owner}/", key.to_datastore_key()),
            None => format!("claim{}/", key.to_datastore_key()),
        }
    }
}

impl Row for Claim {
    fn encode(&self) -> Vec<u8> {
        let row = self
            .label
            .as_ref()
            .map_or_else(|| RowWriter::new(1), |label| RowWriter::new(2).bytes(label.as_str().as_bytes()));
        let row = row.optional(self.end.as_ref().map(|end| end.at.0)).optional(self.size);
        let row =
            row.bytes(self.failure().unwrap_or_default().as_bytes()).bytes(self.owner.as_str().as_bytes());
        row.int(self.request).bytes(self.pin.key().as_bytes()).raw(&self.pin.encode()).finish()
    }

    fn decode(row: &[u8]) -> Option<Self> {
        let (label, mut row) = match RowReader::new(row, 2) {
            Some(mut row) => (Label::read(row.bytes()?), row),
            None => (None, RowReader::new(row, 1)?),
        };
        let (ended, size) = (row.optional()?, row.optional()?);
        let failure = Some(std::str::from_utf8(row.bytes()?).ok()?).filter(|text| !text.is_empty());
        let end = ended.map(|at| End { at: UnixMillis(at), failure: failure.map(str::to_owned) });
        let (owner, request, key) =
            (Owner::read(row.bytes()?)?, row.int()?, PinKey::from_bytes(row.bytes()?).ok()?);
        Some(Self { owner, request, pin: Pin::decode(&key, row.rest()).ok()?, size, end, label })
    }
}

/// The later version wins. What a peer notes by itself, a size or an end, keeps the time of the version that it was made from.
/// So it wins over that version, and loses to whatever the owner does meanwhile.
pub(crate) fn merge(ours: &mut Version, theirs: Version) {
    let rank = |version: &Version| {
        let noted = Claim::decode(&version.val).map(|claim| (claim.end.is_some(), claim.size));
        (version.val.is_empty(), noted, version.val.clone())
    };
    if theirs.marker.cmp(&ours.marker).then_with(|| rank(&theirs).cmp(&rank(ours))).is_gt() {
        *ours = theirs;
    }
}
