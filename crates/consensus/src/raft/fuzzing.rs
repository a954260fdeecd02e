//! Fuzz targets for decoding Raft messages, and rows received in a snapshot or written by an older version.

use super::{
    codec::{membership_row, read_entry, read_vote, stored_membership, write_entry, write_vote},
    messages::{Answer, Request},
    proposal::Proposal,
    rows::{AppliedRow, MembershipRow, position_row, read_position},
    snapshot::{Chunk, sealed},
};

/// An arbitrary log index to pass to the entry decoder, since encoded entries do not include theirs.
const INDEX: u64 = 7;

pub(crate) fn request(bytes: &[u8]) {
    if let Some(request) = Request::decode(bytes) {
        let again = Request::decode(&request.encode());
        assert_eq!(again.map(|again| format!("{again:?}")), Some(format!("{request:?}")));
        if let Request::Propose(bytes) = request {
            proposal(&bytes);
        }
    }
}

pub(crate) fn answer(bytes: &[u8]) {
    if let Some(answer) = Answer::decode(bytes) {
        assert_eq!(Answer::decode(&answer.encode()), Some(answer));
    }
}

/// Fuzzes the decoder for proposals, the payload of log entries.
pub(crate) fn proposal(bytes: &[u8]) {
    if let Ok(proposal) = Proposal::decode(bytes) {
        let again = proposal.encode().map(|bytes| Proposal::decode(&bytes));
        assert_eq!(again, Ok(Ok(proposal)));
    }
}

/// Fuzzes the decoder for snapshot chunks. Also tries the input with a valid checksum appended, to reach the code
/// behind the checksum test.
pub(crate) fn chunk(bytes: &[u8]) {
    for bytes in [bytes.to_vec(), sealed(bytes)] {
        if let Ok(chunk) = Chunk::decode(&bytes) {
            assert_eq!(Chunk::decode(&chunk.encode()), Ok(chunk));
        }
    }
}

/// Decodes `bytes` as rows of the `RaftLog` and `RaftState` trees.
pub(crate) fn rows(bytes: &[u8]) {
    if let Some(row) = AppliedRow::decode(bytes) {
        if let Some(members) = stored_membership(&row.membership) {
            assert_eq!(stored_membership(&membership_row(&members)), Some(members));
        }
        assert_eq!(AppliedRow::decode(&row.encode()), Some(row));
    }
    if let Some(position) = read_position(bytes) {
        assert_eq!(read_position(&position_row(position)), Some(position));
    }
    if let Some(entry) = read_entry(INDEX, bytes) {
        assert_eq!(read_entry(INDEX, &write_entry(&entry)), Some(entry));
    }
    if let Some(vote) = read_vote(bytes) {
        assert_eq!(read_vote(&write_vote(&vote)), Some(vote));
    }
    let members = MembershipRow { position: None, members: bytes.to_vec() };
    if let Some(members) = stored_membership(&members) {
        assert_eq!(stored_membership(&membership_row(&members)), Some(members));
    }
}

#[cfg(test)]
mod seeds;
