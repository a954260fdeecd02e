//! The payload of a log entry: a pinset change, plus all the inputs needed to apply it deterministically.

use cluster_core::{
    Cid, PeerId, Pin, PinKey, ReplicationFactors, UnixMillis, UnixSeconds,
    claims::{ClaimChange, Rules},
    pinset::{Ordered, RowReader, RowWriter},
    ports::consensus::{Etag, Operation, OperationKind, Precondition, RequestId},
    tables::{Change, Rows},
};
use std::time::Duration;

/// Version of both the proposal encoding and the rules for applying a proposal. Members running different releases must
/// derive the same pinset from the same log, so any rule change needs a new version, and older proposals must still be
/// applied by the old rules. Version 1 was never released and is not supported.
const VERSION: u8 = 6;

/// The version of a change of claims by [`Rules::V2`], whose ends have the date of the proposal. 0.6.0 can apply it.
const CLAIMS_V2: u8 = 5;

/// The version of a proposal with rows of tables, or with a change of claims by [`Rules::V1`].
const CLAIMS_V1: u8 = 4;

/// The version of a proposal without rows of tables and claims.
const WITHOUT_ROWS: u8 = 3;

/// The version of a proposal that is no repair and names no allocations.
const PLAIN: u8 = 2;

/// The first byte of an entry that holds rows of tables in place of a proposal.
const ROWS: u8 = 0x80;

/// The first byte of an entry that also raises floors of tables.
const FLOORS: u8 = 0x81;

/// Encodes the entry that changes the tables.
pub(super) fn tables_entry(change: &Change) -> Vec<u8> {
    match change.floors.is_empty() {
        true => [vec![ROWS], change.rows.encode()].concat(),
        false => [vec![FLOORS], change.encode()].concat(),
    }
}

/// Returns the change of the tables in an entry; `None` if it is another kind of entry.
pub(super) fn tables_in(entry: &[u8]) -> Option<Change> {
    match entry.split_first().filter(|(_, rest)| rest.len() <= MAX_PROPOSAL)? {
        (&ROWS, rows) => Rows::decode(rows).map(Change::from),
        (&FLOORS, change) => Change::decode(change),
        _ => None,
    }
}

/// Maximum size of a proposal in bytes: enough for the largest valid pin plus the list of peers that could hold it.
pub const MAX_PROPOSAL: usize = 1024 * 1024;

/// Maximum number of candidates (peers that could hold the pin) in a proposal. No cluster has that many peers.
const MAX_CANDIDATES: usize = 10_000;

/// Maximum number of user-specified allocations for a pin.
const MAX_NAMED: usize = 10_000;

const PIN: u8 = 1;
const PIN_UPDATE: u8 = 2;
const UNPIN: u8 = 3;

const NO_CONDITION: u8 = 0;
const IF_MATCH: u8 = 1;
const IF_ABSENT: u8 = 2;

/// Flags a pin that expires at Unix time 0, since an encoded expiry of 0 otherwise means "never". The flag ensures that
/// the pin is rejected when the proposal is applied.
const EXPIRES_AT_ZERO: u8 = 1;

/// An error from encoding or decoding a [`Proposal`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposalError {
    /// The proposal uses a newer format than this peer supports.
    #[error(
        "cannot decode a Raft log entry written by a newer version (format {found}; highest supported: \
         {VERSION}): update this peer"
    )]
    Newer {
        /// The proposal's format version.
        found: u8,
    },
    /// The proposal is malformed.
    #[error("the pinset change in a Raft log entry cannot be read")]
    Unreadable,
    /// The proposal is too large.
    #[error("the pinset change is too large for the Raft log: {size} bytes, but the limit is {MAX_PROPOSAL}")]
    TooLarge {
        /// Size of the proposal in bytes.
        size: usize,
    },
}

/// A pinset change proposed for Raft's log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposal {
    /// The change, and the default replication factors of the peer that proposed it.
    pub ordered: Ordered,
    /// When the change was proposed, by the clock of the peer that proposed it.
    pub at: UnixMillis,
    /// A random number that lets the proposing peer recognize this proposal when it applies the log.
    pub nonce: u64,
    /// The last term in which the proposal is valid. If it is appended in a later term, it is ignored, because the
    /// proposer may have retried the change by then.
    pub last_term: u64,
}

impl Proposal {
    /// Encodes the proposal.
    ///
    /// # Errors
    /// [`ProposalError::TooLarge`].
    pub fn encode(&self) -> Result<Vec<u8>, ProposalError> {
        let Ordered { operation, replication } = &self.ordered;
        let names_peers = matches!(&operation.kind, OperationKind::Pin(pin) | OperationKind::PinUpdate { pin, .. } if !pin.named.is_empty());
        let claim = operation.kind.claim();
        let version = match claim.map(|claim| claim.rules) {
            Some(Rules::V1) => CLAIMS_V1,
            Some(Rules::V3) => VERSION,
            _ if operation.removal_time != UnixMillis(0) => VERSION,
            Some(Rules::V2) => CLAIMS_V2,
            None if operation.kind.pin().is_some_and(|pin| pin.is_named_complete) => VERSION,
            None if !operation.rows.is_empty() => CLAIMS_V1,
            None if operation.is_repair || names_peers => WITHOUT_ROWS,
            None => PLAIN,
        };
        let mut row = RowWriter::new(version);
        if version > PLAIN {
            row = row.byte(operation.is_repair.into());
        }
        if version > WITHOUT_ROWS {
            row = row.bytes(&operation.rows.encode());
            row = row.bytes(&claim.map(ClaimChange::encode).unwrap_or_default());
        }
        if version > CLAIMS_V2 {
            row = row.int(operation.removal_time.0);
        }
        row = row
            .raw(&self.nonce.to_be_bytes())
            .int(self.last_term)
            .int(self.at.0)
            .int(zigzag(replication.min))
            .int(zigzag(replication.max));
        row = match &operation.precondition {
            Precondition::None => row.byte(NO_CONDITION),
            Precondition::IfMatch(etag) => row.byte(IF_MATCH).raw(&etag.0),
            Precondition::IfAbsent => row.byte(IF_ABSENT),
        };
        row = row.bytes(operation.request_id.as_ref().map_or(b"", |id| id.as_str().as_bytes()));
        row = match operation.expires_in {
            None => row.byte(0),
            Some(lifetime) => row.byte(1).int(lifetime.as_secs()).int(u64::from(lifetime.subsec_nanos())),
        };
        row = write_peers(row, &operation.ranked_candidates);
        row = match (&operation.kind, operation.kind.pin()) {
            (OperationKind::PinUpdate { pin, from }, _) => {
                write_pin(row.byte(PIN_UPDATE).bytes(&from.to_bytes()), pin)
            }
            (_, Some(pin)) => write_pin(row.byte(PIN), pin),
            (kind, None) => row.byte(UNPIN).bytes(kind.key().as_bytes()),
        };
        let bytes = row.finish();
        if bytes.len() > MAX_PROPOSAL {
            return Err(ProposalError::TooLarge { size: bytes.len() });
        }
        Ok(bytes)
    }

    /// Decodes a proposal.
    ///
    /// # Errors
    /// When the bytes are not a proposal of a known version.
    pub fn decode(bytes: &[u8]) -> Result<Self, ProposalError> {
        match bytes.first() {
            Some(&found) if found > VERSION => return Err(ProposalError::Newer { found }),
            _ if bytes.len() > MAX_PROPOSAL => return Err(ProposalError::TooLarge { size: bytes.len() }),
            _ => {}
        }
        read(bytes).ok_or(ProposalError::Unreadable)
    }
}

fn read(bytes: &[u8]) -> Option<Proposal> {
    let version = *bytes.first().filter(|version| **version >= PLAIN)?;
    let mut row = RowReader::new(bytes, version)?;
    let is_repair = version > PLAIN && row.byte()? != 0;
    let rows = if version > WITHOUT_ROWS { Rows::decode(row.bytes()?)? } else { Rows::default() };
    let claim = if version > WITHOUT_ROWS { row.bytes()? } else { &[] };
    let removal_time = UnixMillis(if version > CLAIMS_V2 { row.int()? } else { 0 });
    let nonce = u64::from_be_bytes(row.fixed(8)?.try_into().ok()?);
    let last_term = row.int()?;
    let at = UnixMillis(row.int()?);
    let replication = ReplicationFactors { min: unzigzag(row.int()?)?, max: unzigzag(row.int()?)? };
    let precondition = match row.byte()? {
        NO_CONDITION => Precondition::None,
        IF_MATCH => Precondition::IfMatch(Etag(row.fixed(16)?.try_into().ok()?)),
        IF_ABSENT => Precondition::IfAbsent,
        _ => return None,
    };
    let request_id = match row.bytes()? {
        [] => None,
        id => Some(RequestId::new(std::str::from_utf8(id).ok()?)?),
    };
    let expires_in = match row.byte()? {
        0 => None,
        1 => {
            let seconds = row.int()?;
            let nanos = u32::try_from(row.int()?).ok().filter(|nanos| *nanos < 1_000_000_000)?;
            Some(Duration::new(seconds, nanos))
        }
        _ => return None,
    };
    let ranked_candidates = read_peers(&mut row, MAX_CANDIDATES)?;
    let mut kind = match row.byte()? {
        PIN => OperationKind::Pin(Box::new(read_pin(&mut row)?)),
        PIN_UPDATE => {
            let from = row.bytes().and_then(read_cid)?;
            OperationKind::PinUpdate { pin: Box::new(read_pin(&mut row)?), from }
        }
        UNPIN => OperationKind::Unpin(PinKey::from_bytes(row.bytes()?).ok()?),
        _ => return None,
    };
    if !claim.is_empty() {
        let rules = match version {
            ..=CLAIMS_V1 => Rules::V1,
            CLAIMS_V2 => Rules::V2,
            _ => Rules::V3,
        };
        kind = OperationKind::Claim(ClaimChange::decode(claim, rules, kind.key(), kind.pin())?.into());
    }
    let operation = Operation {
        precondition,
        request_id,
        expires_in,
        ranked_candidates,
        is_repair,
        writers_time: None,
        removal_time,
        rows,
        ..Operation::new(kind)
    };
    row.is_empty().then_some(Proposal { ordered: Ordered { operation, replication }, at, nonce, last_term })
}

fn write_pin(row: RowWriter, pin: &Pin) -> RowWriter {
    let flags = if pin.options.expire_at == Some(UnixSeconds(0)) { EXPIRES_AT_ZERO } else { 0 };
    let row = row.bytes(pin.key().as_bytes()).bytes(&pin.encode()).byte(flags);
    write_peers(row, &pin.options.user_allocations)
}

fn read_pin(row: &mut RowReader<'_>) -> Option<Pin> {
    let key = PinKey::from_bytes(row.bytes()?).ok()?;
    let mut pin = Pin::decode(&key, row.bytes()?).ok()?;
    match row.byte()? {
        0 => {}
        EXPIRES_AT_ZERO if pin.options.expire_at.is_none() => {
            pin.options.expire_at = Some(UnixSeconds(0));
        }
        _ => return None,
    }
    pin.options.user_allocations = read_peers(row, MAX_NAMED)?;
    Some(pin)
}

fn write_peers(row: RowWriter, peers: &[PeerId]) -> RowWriter {
    peers.iter().fold(row.int(peers.len() as u64), |row, peer| row.bytes(&peer.to_bytes()))
}

fn read_peers(row: &mut RowReader<'_>, limit: usize) -> Option<Vec<PeerId>> {
    let count = usize::try_from(row.int()?).ok().filter(|count| *count <= limit)?;
    // Do not preallocate: `count` is untrusted input from another peer.
    let mut peers = Vec::new();
    for _ in 0..count {
        peers.push(PeerId::from_bytes(row.bytes()?).ok()?);
    }
    Some(peers)
}

fn read_cid(bytes: &[u8]) -> Option<Cid> {
    PinKey::from_bytes(bytes).ok().map(|key| key.cid())
}

fn zigzag(value: i32) -> u64 {
    u64::from(((value << 1) ^ (value >> 31)).cast_unsigned())
}

fn unzigzag(value: u64) -> Option<i32> {
    let value = u32::try_from(value).ok()?;
    Some((value >> 1).cast_signed() ^ -(value & 1).cast_signed())
}

#[cfg(test)]
mod tests;
