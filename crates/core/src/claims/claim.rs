//! A row of the table `Claims`.

use super::{Owner, Source};
use crate::{
    Cid, Pin, PinDepth, PinKey, PinKind, ReplicationFactors, UnixMillis,
    pinset::{RowReader, RowWriter},
    ports::consensus::Etag,
    tables::{Claims, Row, Table, Write},
    tenant::Tenant,
};
use prost::Message;

pub(super) const FORCED: &str = "the operator of the cluster has removed this content";

/// Identifies one of an owner's claims: the CID and [`Claim::request`].
pub type ClaimId = (Cid, u64);

/// Says that an owner wants a CID kept.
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
    /// What has made it.
    pub source: Source,
    /// The bytes that were admitted with an upload that may be only a part. They are charged until the size is known.
    pub uploaded: u64,
    /// Whether the tenant has asked for fewer copies than it may have.
    pub has_own_factors: bool,
    /// Whether it has ended for good: a root of MFS by `files rm`, and not for a later root; the whole form of a sharded root by
    /// its conversion, and not by a removal.
    pub is_given_up: bool,
    /// The factors that a [sharded version](Claim::is_sharded_version) keeps its shards at if its name is on every peer: those
    /// that they had when it began to rely on them. A version of 0.6.0 has none.
    pub shard_factors: Option<ReplicationFactors>,
    /// Whether it has once depended on shards. With the Merkle-CRDT, an edit that has not seen its conversion would again.
    pub was_sharded: bool,
    /// If an upload has overwritten it, the time of the last edit that the upload has seen. Only the Merkle-CRDT needs that.
    pub seen_edit: Option<u64>,
}

/// Fields that follow the encoded pin, where 0.4.0 skips them.
#[derive(Message)]
struct Extension {
    #[prost(uint64, tag = "120")]
    uploaded: u64,
    #[prost(bool, tag = "121")]
    has_own_factors: bool,
    #[prost(bool, tag = "122")]
    is_given_up: bool,
    #[prost(sint32, optional, tag = "123")]
    shards_min: Option<i32>,
    #[prost(sint32, optional, tag = "124")]
    shards_max: Option<i32>,
    #[prost(bool, tag = "125")]
    was_sharded: bool,
    #[prost(uint64, optional, tag = "126")]
    seen_edit: Option<u64>,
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
    /// Makes the live claim of a request, with the number 0.
    pub fn new(owner: Owner, pin: Pin) -> Self {
        Self {
            owner,
            request: 0,
            pin,
            size: None,
            end: None,
            source: Source::Request,
            uploaded: 0,
            has_own_factors: false,
            is_given_up: false,
            shard_factors: None,
            was_sharded: false,
            seen_edit: None,
        }
    }

    /// Makes the claim that keeps this one's content until `successor` is complete. Its number is the complement of this one's.
    #[must_use]
    pub fn replaced_by(&self, successor: Cid) -> Self {
        Self { request: !self.request, source: Source::Replaced(successor), ..self.clone() }
    }

    /// Returns what tells it from its owner's other claims.
    pub fn id(&self) -> ClaimId {
        (self.pin.cid, self.request)
    }

    /// Returns whether its source is [`Source::Request`].
    pub fn is_request(&self) -> bool {
        self.source == Source::Request
    }

    /// Returns whether its source is [`Source::Replaced`].
    pub fn is_replaced(&self) -> bool {
        matches!(self.source, Source::Replaced(_))
    }

    /// Returns whether a tenant keeps its content in shards. The derived pin then has only the root block for it.
    pub fn is_sharded(&self) -> bool {
        self.pin.kind == PinKind::Meta && !self.owner.is_operator()
    }

    /// Returns whether it is for a version of one of the operator's names.
    pub fn is_operators_version(&self) -> bool {
        self.owner.is_operator() && self.source.label().is_some()
    }

    /// Returns whether it is such a version, and pins only the root block of content that is in shards.
    pub fn is_sharded_version(&self) -> bool {
        self.is_operators_version() && self.pin.depth == PinDepth::DIRECT
    }

    /// Returns whether it needs a [record](crate::shards::Record) of its CID to keep the content.
    pub fn depends_on_shards(&self) -> bool {
        self.is_sharded() || self.is_sharded_version()
    }

    /// Returns whether its size is still to be found.
    pub fn needs_size(&self) -> bool {
        self.is_live() && self.size.is_none() && !self.is_operators_pin()
    }

    /// Returns the bytes that it is charged.
    pub fn charged(&self) -> u64 {
        self.size.unwrap_or(self.uploaded)
    }

    /// Returns the factors that it is to get because the replication of its `tenant` has changed.
    pub fn new_factors(&self, tenant: &Tenant, defaults: ReplicationFactors) -> Option<ReplicationFactors> {
        let changed = tenant.replication_changed?;
        let new = tenant.factors(defaults);
        let old = self.pin.options.replication;
        // The defaults can differ between peers, and a change of them applies only to new pins.
        let applies = tenant.replication.is_some() || self.pin.timestamp <= Some(changed.seconds());
        let keeps_own = self.has_own_factors && old.max.cast_unsigned() < new.max.cast_unsigned();
        (applies && !keeps_own && old.max != new.max).then_some(new)
    }

    /// Returns whether it has not ended.
    pub fn is_live(&self) -> bool {
        self.end.is_none()
    }

    /// Returns whether it stands for a plain pin of the operator, which has a row only while there are other claims.
    pub fn is_operators_pin(&self) -> bool {
        self.owner.is_operator() && self.is_request()
    }

    /// Returns why it has failed, if it has.
    pub fn failure(&self) -> Option<&str> {
        self.end.as_ref()?.failure.as_deref()
    }

    /// Returns whether it has failed, and not because the operator has taken its content down.
    pub fn may_be_retried(&self) -> bool {
        self.failure().is_some_and(|cause| cause != FORCED)
    }

    /// Returns whether the operator has ended it by force.
    pub fn was_forced(&self) -> bool {
        self.failure() == Some(FORCED)
    }

    /// Returns whether it has ended, but neither by a failure nor [for good](Claim::is_given_up).
    pub fn was_released(&self) -> bool {
        !self.is_listed() && !self.is_given_up
    }

    /// Returns whether it has ended at `time` or later; false without a time.
    pub fn has_ended_since(&self, time: Option<UnixMillis>) -> bool {
        self.end.as_ref().zip(time).is_some_and(|(end, time)| end.at >= time)
    }

    /// Returns whether its owner finds it among the statuses: it is live, or has failed.
    pub fn is_listed(&self) -> bool {
        self.is_live() || self.failure().is_some()
    }

    /// Returns the tag of the pin as the owner sees it. What others do to the CID does not change it.
    pub fn etag(&self) -> Etag {
        Etag::of(&self.pin.encode())
    }

    /// Orders claims by how long they keep their content.
    pub(super) fn lifetime(&self) -> impl Ord + use<> {
        (self.pin.options.expire_at.is_none(), self.pin.options.expire_at)
    }

    /// Picks the claim that an owner sees as its pin of a CID: the newest of the live ones that expire last, or else a failed one.
    pub fn shown<'a>(own: impl IntoIterator<Item = &'a Self>) -> Option<&'a Self> {
        let listed = own.into_iter().filter(|claim| claim.is_listed() && !claim.is_replaced());
        listed.max_by_key(|claim| {
            (claim.is_live(), claim.is_request(), claim.lifetime(), claim.pin.created, claim.request)
        })
    }

    /// Returns the write that stores it, for a store to which nothing else writes.
    pub fn to_write(&self) -> Write {
        Write::put::<Claims>(&self.name().split_off(Claims::SPEC.prefix.len()), self)
    }

    /// Returns the name of its row.
    pub(crate) fn name(&self) -> String {
        format!("{}{:x}", Self::prefix(&self.pin.key(), Some(&self.owner)), self.request)
    }

    /// Returns how the names of the claims on a CID begin, or those of one owner among them.
    pub(crate) fn prefix(key: &PinKey, owner: Option<&Owner>) -> String {
        match owner {
            Some(owner) => format!("claim{}/{}/", key.to_datastore_key(), owner.as_str()),
            None => format!("claim{}/", key.to_datastore_key()),
        }
    }
}

impl Row for Claim {
    fn encode(&self) -> Vec<u8> {
        let row = match &self.source {
            Source::Request => RowWriter::new(1),
            source => RowWriter::new(2).bytes(source.to_string().as_bytes()),
        };
        let row = row.optional(self.end.as_ref().map(|end| end.at.0)).optional(self.size);
        let row =
            row.bytes(self.failure().unwrap_or_default().as_bytes()).bytes(self.owner.as_str().as_bytes());
        let extension = Extension {
            uploaded: self.uploaded,
            has_own_factors: self.has_own_factors,
            is_given_up: self.is_given_up,
            shards_min: self.shard_factors.map(|factors| factors.min),
            shards_max: self.shard_factors.map(|factors| factors.max),
            was_sharded: self.was_sharded,
            seen_edit: self.seen_edit,
        };
        let row = row.int(self.request).bytes(self.pin.key().as_bytes());
        row.raw(&self.pin.encode()).raw(&extension.encode_to_vec()).finish()
    }

    fn decode(row: &[u8]) -> Option<Self> {
        let (source, mut row) = match RowReader::new(row, 2) {
            Some(mut row) => (Source::read(row.bytes()?), row),
            None => (Source::Request, RowReader::new(row, 1)?),
        };
        let ended = row.optional()?;
        let size = row.optional()?;
        let failure = Some(std::str::from_utf8(row.bytes()?).ok()?).filter(|text| !text.is_empty());
        let end = ended.map(|at| End { at: UnixMillis(at), failure: failure.map(str::to_owned) });
        let owner = Owner::read(row.bytes()?)?;
        let request = row.int()?;
        let key = PinKey::from_bytes(row.bytes()?).ok()?;
        let rest = row.rest();
        let pin = Pin::decode(&key, rest).ok()?;
        let Extension {
            uploaded,
            has_own_factors,
            is_given_up,
            shards_min,
            shards_max,
            was_sharded,
            seen_edit,
        } = Extension::decode(rest).ok()?;
        let shard_factors = shards_min.zip(shards_max).map(|(min, max)| ReplicationFactors { min, max });
        Some(Self {
            owner,
            request,
            pin,
            size,
            end,
            source,
            uploaded,
            has_own_factors,
            is_given_up,
            shard_factors,
            was_sharded,
            seen_edit,
        })
    }
}
