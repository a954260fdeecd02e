//! Converts pins to JSON structs and back.

use super::{ConvertError, ConvertProblem};
use crate::{AddrText, CidText, PeerText, Pin, PinOptions, TextCache, Timestamp};
use cluster_core::{
    Cid, Multiaddr, PeerId, Pin as CorePin, PinDepth, PinMode, PinOptions as CoreOptions, ReplicationFactors,
    UnixSeconds, metric::UnixNanos,
};

const NANOS_PER_SECOND: i64 = 1_000_000_000;

impl Pin {
    /// Converts a pin to its `GET /allocations` representation. Reuse `cache` across a list, to format each peer ID
    /// only once.
    pub fn from_core(pin: &CorePin, cache: &mut TextCache) -> Self {
        Self {
            options: PinOptions::from_core(&pin.options, pin.depth.mode(), cache),
            cid: CidText::from(&pin.cid),
            kind: pin.kind,
            allocations: Some(cache.peers(&pin.allocations)),
            max_depth: pin.depth.0,
            reference: pin.reference.as_ref().map(CidText::from),
            timestamp: Timestamp::from(pin.timestamp),
            created: pin.created.filter(|_| pin.created_second() != pin.timestamp).map(from_nanos),
        }
    }
}

impl PinOptions {
    /// Converts options. Empty user allocations and metadata become `null`, empty origins `[]`.
    pub fn from_core(options: &CoreOptions, mode: PinMode, cache: &mut TextCache) -> Self {
        let user_allocations = &options.user_allocations;
        Self {
            replication_factor_min: options.replication.min,
            replication_factor_max: options.replication.max,
            name: options.name.clone(),
            mode,
            shard_size: options.shard_size,
            user_allocations: (!user_allocations.is_empty()).then(|| cache.peers(user_allocations)),
            expire_at: Timestamp::from(options.expire_at),
            expire_in: None,
            shard: None,
            metadata: (!options.metadata.is_empty()).then(|| options.metadata.clone()),
            pin_update: options.pin_update.as_ref().map(CidText::from),
            origins: Some(cache.addresses(&options.origins)),
        }
    }
}

impl From<&CorePin> for Pin {
    fn from(pin: &CorePin) -> Self {
        Self::from_core(pin, &mut TextCache::default())
    }
}

/// Converts an exported pin (internals/state.md#exports). Ignores `mode`, which is derived from `max_depth`, and
/// `user_allocations`, which are never stored.
impl TryFrom<Pin> for CorePin {
    type Error = ConvertError;

    fn try_from(pin: Pin) -> Result<Self, ConvertError> {
        if !pin.cid.is_defined() {
            return Err(ConvertError::new("cid", ConvertProblem::Missing));
        }
        let options = CoreOptions { user_allocations: Vec::new(), ..core_options(pin.options)? };
        Ok(Self {
            cid: pin.cid.parse("cid")?,
            kind: pin.kind,
            allocations: peers(pin.allocations, "allocations")?,
            named: Vec::new(),
            depth: PinDepth(pin.max_depth),
            reference: optional_cid(pin.reference, "reference")?,
            options,
            timestamp: stored(pin.timestamp, "timestamp")?,
            created: pin.created.and_then(to_nanos),
            is_named_complete: false,
            is_claimed: false,
            lineage: cluster_core::pin::Lineage::default(),
        })
    }
}

/// Converts all options except the mode, for which `CoreOptions` has no field. Callers take it from the `PinOptions`.
impl TryFrom<PinOptions> for CoreOptions {
    type Error = ConvertError;

    fn try_from(options: PinOptions) -> Result<Self, ConvertError> {
        let user_allocations = peers(options.user_allocations.clone(), "user_allocations")?;
        Ok(Self { user_allocations, ..core_options(options)? })
    }
}

fn core_options(options: PinOptions) -> Result<CoreOptions, ConvertError> {
    Ok(CoreOptions {
        replication: ReplicationFactors {
            min: options.replication_factor_min,
            max: options.replication_factor_max,
        },
        name: options.name,
        shard_size: options.shard_size,
        user_allocations: Vec::new(),
        expire_at: stored(options.expire_at, "expire_at")?,
        metadata: options.metadata.unwrap_or_default(),
        pin_update: optional_cid(options.pin_update, "pin_update")?,
        origins: addresses(options.origins, "origins")?,
    })
}

fn from_nanos(UnixNanos(nanos): UnixNanos) -> Timestamp {
    Timestamp::from_unix(nanos / NANOS_PER_SECOND, u32::try_from(nanos % NANOS_PER_SECOND).unwrap_or(0))
}

/// Returns `None` for a time that a pin cannot store.
fn to_nanos(time: Timestamp) -> Option<UnixNanos> {
    let nanos = time.unix_seconds().checked_mul(NANOS_PER_SECOND)?.checked_add(time.subsec_nanos().into())?;
    (nanos > 0).then_some(UnixNanos(nanos))
}

fn optional_cid(text: Option<CidText>, field: &'static str) -> Result<Option<Cid>, ConvertError> {
    text.filter(CidText::is_defined).map(|t| t.parse(field)).transpose()
}

fn peers(texts: Option<Vec<PeerText>>, field: &'static str) -> Result<Vec<PeerId>, ConvertError> {
    texts.iter().flatten().map(|t| t.parse(field)).collect()
}

fn addresses(texts: Option<Vec<AddrText>>, field: &'static str) -> Result<Vec<Multiaddr>, ConvertError> {
    texts.iter().flatten().map(|t| t.parse(field)).collect()
}

/// Converts a timestamp to the form stored in a pin. Go's zero time and the Unix epoch both become `None`. Any other
/// time before the epoch cannot be stored and is an error.
fn stored(time: Timestamp, field: &'static str) -> Result<Option<UnixSeconds>, ConvertError> {
    if time.unix_seconds() < 0 && !time.is_zero() {
        return Err(ConvertError::new(field, ConvertProblem::BeforeEpoch(time)));
    }
    Ok(time.stored())
}
