//! The requests and answers between members, and their encoding.

use super::{
    LogPosition, NodeId,
    cluster_id::ClusterId,
    codec::{self, log_id, position, read_entry, read_vote, write_entry, write_vote},
    member_change::{ChangeRefused, MemberChange},
    rows::AppliedRow,
    runs::RunId,
    snapshot::ChunkName,
    type_config::{LogId, TypeConfig, Vote},
};
use cluster_core::{
    PeerId,
    pinset::{RowReader, RowWriter},
    ports::raft::{MAX_RAFT_MESSAGE, RaftLane},
};
use openraft::raft::{AppendEntriesRequest, TransferLeaderRequest, VoteRequest, VoteResponse};

const VERSION: u8 = 2;

/// Why a request fails that is malformed, or from a later release. Members of different releases rely on these words.
pub(super) const UNREADABLE: &str = "the request cannot be read";

/// Maximum number of entries in one request.
const MAX_ENTRIES: u64 = 100_000;

/// Maximum number of snapshot chunks that the leader lists in one request when asking which chunks a member
/// lacks.
pub(super) const MAX_OFFERED: usize = 64;

/// A request from one member to another. Undocumented variants wrap openraft's own requests.
#[derive(Debug)]
pub(super) enum Request {
    Append(AppendEntriesRequest<TypeConfig>),
    Vote(VoteRequest<TypeConfig>),
    PreVote(VoteRequest<TypeConfig>),
    TransferLeader(TransferLeaderRequest<TypeConfig>),
    /// Ask which of these snapshot chunks the receiver lacks. `last` is the last log entry that the snapshot covers.
    Offer {
        last: LogPosition,
        parts: Vec<ChunkName>,
    },
    /// Store this chunk of a snapshot.
    Chunk(Vec<u8>),
    /// Install the snapshot. All its chunks have been sent.
    Install {
        vote: Vote,
        applied: AppliedRow,
        chunks: u64,
        digest: [u8; 32],
    },
    /// Put a proposal into the log.
    Propose(Vec<u8>),
    /// Ask the leader for the read index: the log index that must be applied before a strongly consistent read.
    ReadIndex,
    /// Change the membership.
    Change(MemberChange),
    /// Ask the leader how many entries the given member is behind.
    Lag(PeerId),
    /// Transfer leadership to this member.
    HandOver(PeerId),
    /// Tell the receiver that the log entry at this position removed it from the cluster.
    Removed(LogPosition),
    /// Ask which cluster the receiver belongs to.
    Greet,
    /// Warn the receiver that these two processes are both running with its peer ID.
    DuplicateId(RunId, RunId),
    /// Tell the leader that the sender's store is empty. If the sender is a voter, it must be demoted to learner,
    /// because it has lost the record of its votes.
    Newcomer,
}

/// The answer to [`Request::Append`]. It lacks openraft's conflict hint, which 0.6.0 cannot read. The leader
/// finds the last common entry by binary search instead.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum AppendAnswer {
    Success,
    PartialSuccess(Option<LogId>),
    Conflict,
    HigherVote(Vote),
}

/// The answer to a [`Request`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Answer {
    Append(AppendAnswer),
    Vote(VoteResponse<TypeConfig>),
    /// Whether the receiver takes over as leader.
    Transfer(bool),
    /// The chunk is stored.
    ChunkTaken,
    /// One flag per snapshot chunk listed in the request: `true` if the member needs that chunk.
    Missing(Vec<bool>),
    /// The answer to [`Request::Install`], with the member's current vote. The snapshot was installed unless
    /// this vote is higher than the leader's.
    Installed(Vote),
    /// The proposal is in the log and committed.
    Committed,
    /// The called peer is not the leader, and the request had no effect. Holds the likely leader, if known.
    NotLeader(Option<PeerId>),
    /// The request failed. It may have had some effect.
    Failed(String),
    /// The answer to [`Request::ReadIndex`]: a read has to wait until the log is applied up to this index.
    ReadIndex(u64),
    /// The requested membership is in effect, as of the log entry with this index.
    Changed(u64),
    /// The answer to [`Request::Lag`]. `lag` is the number of entries by which the member trails the leader, if known.
    Lag {
        is_voter: bool,
        lag: Option<u64>,
    },
    /// The membership change is refused.
    Refused(ChangeRefused),
    /// The request succeeded.
    Done,
    /// The caller is not a member, as of this log entry.
    NotMember(Option<LogPosition>),
    /// The caller and the callee belong to different clusters.
    Stranger {
        caller: ClusterId,
        callee: ClusterId,
    },
    /// The cluster that the called peer belongs to.
    Greeting(Option<ClusterId>),
    /// The request was ignored because two processes, with these run IDs, are using the caller's peer ID.
    DuplicateId(RunId, RunId),
    /// The answer to [`Request::Newcomer`]: the caller is not (or no longer) a voter, so it can safely join.
    Welcome,
}

impl Answer {
    /// Returns `self` if `leader` accepted the request, or an error message if it did not.
    pub(super) fn accepted_by(self, leader: &PeerId) -> Result<Self, String> {
        match self {
            Self::NotLeader(_) => Err(format!("{leader} does not lead any more")),
            Self::NotMember(_) => {
                Err(format!("this peer is not a member of the cluster, according to {leader}"))
            }
            Self::Failed(cause) => Err(cause),
            answer => Ok(answer),
        }
    }
}

fn optional(id: Option<&LogId>, row: RowWriter) -> RowWriter {
    LogPosition::write_optional(id.map(position), row)
}

fn read_optional(row: &mut RowReader<'_>) -> Option<Option<LogId>> {
    Some(LogPosition::read_optional(row)?.map(log_id))
}

fn vote(row: RowWriter, vote: &Vote) -> RowWriter {
    row.bytes(&write_vote(vote))
}

fn take_vote(row: &mut RowReader<'_>) -> Option<Vote> {
    read_vote(row.bytes()?)
}

fn take_run_pair(row: &mut RowReader<'_>) -> Option<(RunId, RunId)> {
    let mut take = || RunId::from_bytes(row.fixed(RunId::LEN)?);
    Some((take()?, take()?))
}

fn flag(row: &mut RowReader<'_>) -> Option<bool> {
    match row.byte()? {
        0 => Some(false),
        1 => Some(true),
        _ => None,
    }
}

impl Request {
    /// Returns the lane (stream) on which to send the request. Order is preserved only within a lane, so requests that
    /// must not overtake log entries use the same lane as the entries.
    pub(super) fn lane(&self) -> RaftLane {
        match self {
            Self::Vote(_)
            | Self::PreVote(_)
            | Self::ReadIndex
            | Self::Lag(_)
            | Self::Removed(_)
            | Self::Greet
            | Self::DuplicateId(..) => RaftLane::Control,
            Self::Append(_)
            | Self::TransferLeader(_)
            | Self::Propose(_)
            | Self::Change(_)
            | Self::HandOver(_)
            | Self::Newcomer => RaftLane::Log,
            Self::Offer { .. } | Self::Chunk(_) | Self::Install { .. } => RaftLane::Snapshot,
        }
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let row = RowWriter::new(VERSION);
        match self {
            Self::Append(request) => {
                let mut row = vote(row.byte(1), &request.vote);
                row = optional(request.prev_log_id.as_ref(), row);
                row = optional(request.leader_commit.as_ref(), row);
                row = row.int(request.entries.len() as u64);
                for entry in &request.entries {
                    row = row.int(entry.log_id.index).bytes(&write_entry(entry));
                }
                row
            }
            Self::Vote(request) => write_vote_request(row.byte(2), request),
            Self::PreVote(request) => write_vote_request(row.byte(3), request),
            Self::TransferLeader(request) => {
                let row = vote(row.byte(4), request.from_leader());
                optional(request.last_log_id(), row).raw(&request.to_node_id().peer().to_bytes())
            }
            Self::Chunk(bytes) => row.byte(5).raw(bytes),
            Self::Install { vote: by, applied, chunks, digest } => {
                vote(row.byte(6), by).bytes(&applied.encode()).int(*chunks).raw(digest)
            }
            Self::Propose(bytes) => row.byte(7).raw(bytes),
            Self::ReadIndex => row.byte(8),
            Self::Change(change) => change.write(row.byte(9)),
            Self::Lag(peer) => row.byte(10).bytes(&peer.to_bytes()),
            Self::HandOver(peer) => row.byte(11).bytes(&peer.to_bytes()),
            Self::Removed(position) => position.write(row.byte(12)),
            Self::Greet => row.byte(13),
            Self::DuplicateId(one, other) => row.byte(14).raw(&one.to_bytes()).raw(&other.to_bytes()),
            Self::Newcomer => row.byte(16),
            Self::Offer { last, parts } => {
                let row = last.write(row.byte(15)).int(parts.len() as u64);
                parts.iter().fold(row, |row, part| part.write(row))
            }
        }
        .finish()
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        if bytes.len() > MAX_RAFT_MESSAGE {
            return None;
        }
        let mut row = RowReader::new(bytes, VERSION)?;
        let request = match row.byte()? {
            1 => {
                let vote = take_vote(&mut row)?;
                let prev_log_id = read_optional(&mut row)?;
                let leader_commit = read_optional(&mut row)?;
                let count = row.int().filter(|count| *count <= MAX_ENTRIES)?;
                let mut entries = Vec::new();
                for _ in 0..count {
                    let index = row.int()?;
                    entries.push(read_entry(index, row.bytes()?)?);
                }
                Self::Append(AppendEntriesRequest { vote, prev_log_id, entries, leader_commit })
            }
            2 => Self::Vote(read_vote_request(&mut row)?),
            3 => Self::PreVote(read_vote_request(&mut row)?),
            4 => {
                let from = take_vote(&mut row)?;
                let last = read_optional(&mut row)?;
                let to = NodeId::from(PeerId::from_bytes(row.rest()).ok()?);
                return Some(Self::TransferLeader(TransferLeaderRequest::new(from, to, last)));
            }
            5 => return Some(Self::Chunk(row.rest().to_vec())),
            6 => {
                let vote = take_vote(&mut row)?;
                let applied = AppliedRow::decode(row.bytes()?)?;
                codec::stored_membership(&applied.membership)?;
                let chunks = row.int()?;
                let digest = row.fixed(32)?.try_into().ok()?;
                Self::Install { vote, applied, chunks, digest }
            }
            7 => return Some(Self::Propose(row.rest().to_vec())),
            8 => Self::ReadIndex,
            9 => Self::Change(MemberChange::read(&mut row)?),
            10 => Self::Lag(PeerId::from_bytes(row.bytes()?).ok()?),
            11 => Self::HandOver(PeerId::from_bytes(row.bytes()?).ok()?),
            12 => Self::Removed(LogPosition::read(&mut row)?),
            13 => Self::Greet,
            14 => {
                let (one, other) = take_run_pair(&mut row)?;
                Self::DuplicateId(one, other)
            }
            16 => Self::Newcomer,
            15 => {
                let last = LogPosition::read(&mut row)?;
                let count = row.int().filter(|count| *count <= MAX_OFFERED as u64)?;
                let parts = (0..count).map(|_| ChunkName::read(&mut row)).collect::<Option<_>>()?;
                Self::Offer { last, parts }
            }
            _ => return None,
        };
        row.is_empty().then_some(request)
    }
}

fn write_vote_request(row: RowWriter, request: &VoteRequest<TypeConfig>) -> RowWriter {
    optional(request.last_log_id.as_ref(), vote(row, &request.vote))
        .byte(u8::from(request.leadership_transfer_from.is_some()))
}

fn read_vote_request(row: &mut RowReader<'_>) -> Option<VoteRequest<TypeConfig>> {
    let vote = take_vote(row)?;
    let mut request = VoteRequest::new(vote, read_optional(row)?);
    // The message does not say which leader asked for the election. `RaftNode::handle` replaces this placeholder.
    request.leadership_transfer_from = flag(row)?.then_some(vote);
    Some(request)
}

impl Answer {
    pub(super) fn encode(&self) -> Vec<u8> {
        let row = RowWriter::new(VERSION);
        match self {
            Self::Append(AppendAnswer::Success) => row.byte(1),
            Self::Append(AppendAnswer::PartialSuccess(last)) => optional(last.as_ref(), row.byte(2)),
            Self::Append(AppendAnswer::Conflict) => row.byte(3),
            Self::Append(AppendAnswer::HigherVote(higher)) => vote(row.byte(4), higher),
            Self::Vote(answer) => optional(answer.last_log_id.as_ref(), vote(row.byte(5), &answer.vote))
                .byte(u8::from(answer.vote_granted)),
            Self::Transfer(taken) => row.byte(6).byte(u8::from(*taken)),
            Self::ChunkTaken => row.byte(7),
            Self::Installed(by) => vote(row.byte(8), by),
            Self::Committed => row.byte(9),
            Self::NotLeader(leader) => {
                row.byte(10).bytes(&leader.map(|peer| peer.to_bytes()).unwrap_or_default())
            }
            Self::Failed(cause) => row.byte(11).bytes(cause.as_bytes()),
            Self::ReadIndex(index) => row.byte(12).int(*index),
            Self::Changed(index) => row.byte(13).int(*index),
            Self::Lag { is_voter, lag } => {
                let row = row.byte(14).byte(u8::from(*is_voter)).byte(u8::from(lag.is_some()));
                row.int(lag.unwrap_or_default())
            }
            Self::Refused(refused) => refused.write(row.byte(15)),
            Self::Done => row.byte(16),
            Self::NotMember(since) => LogPosition::write_optional(*since, row.byte(17)),
            Self::Stranger { caller, callee } => row.byte(18).raw(&caller.to_bytes()).raw(&callee.to_bytes()),
            Self::Greeting(cluster) => ClusterId::write_optional(*cluster, row.byte(19)),
            Self::DuplicateId(one, other) => row.byte(20).raw(&one.to_bytes()).raw(&other.to_bytes()),
            Self::Welcome => row.byte(22),
            Self::Missing(parts) => {
                let row = row.byte(21).int(parts.len() as u64);
                parts.iter().fold(row, |row, is_missing| row.byte(u8::from(*is_missing)))
            }
        }
        .finish()
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let mut row = RowReader::new(bytes, VERSION).filter(|_| bytes.len() <= MAX_RAFT_MESSAGE)?;
        let answer = match row.byte()? {
            1 => Self::Append(AppendAnswer::Success),
            2 => Self::Append(AppendAnswer::PartialSuccess(read_optional(&mut row)?)),
            3 => Self::Append(AppendAnswer::Conflict),
            4 => Self::Append(AppendAnswer::HigherVote(take_vote(&mut row)?)),
            5 => {
                let vote = take_vote(&mut row)?;
                let last = read_optional(&mut row)?;
                Self::Vote(VoteResponse::new(vote, last, flag(&mut row)?))
            }
            6 => Self::Transfer(flag(&mut row)?),
            7 => Self::ChunkTaken,
            8 => Self::Installed(take_vote(&mut row)?),
            9 => Self::Committed,
            10 => Self::NotLeader(match row.bytes()? {
                [] => None,
                peer => Some(PeerId::from_bytes(peer).ok()?),
            }),
            11 => Self::Failed(std::str::from_utf8(row.bytes()?).ok()?.to_owned()),
            12 => Self::ReadIndex(row.int()?),
            13 => Self::Changed(row.int()?),
            14 => {
                let is_voter = flag(&mut row)?;
                let is_known = flag(&mut row)?;
                Self::Lag { is_voter, lag: is_known.then_some(row.int()?) }
            }
            15 => Self::Refused(ChangeRefused::read(&mut row)?),
            16 => Self::Done,
            17 => Self::NotMember(LogPosition::read_optional(&mut row)?),
            20 => {
                let (one, other) = take_run_pair(&mut row)?;
                Self::DuplicateId(one, other)
            }
            22 => Self::Welcome,
            21 => {
                let count = row.int().filter(|count| *count <= MAX_OFFERED as u64)?;
                Self::Missing((0..count).map(|_| flag(&mut row)).collect::<Option<_>>()?)
            }
            19 => Self::Greeting(ClusterId::read_optional(&mut row)?),
            18 => Self::Stranger {
                caller: ClusterId::from_bytes(row.fixed(ClusterId::LEN)?)?,
                callee: ClusterId::from_bytes(row.fixed(ClusterId::LEN)?)?,
            },
            _ => return None,
        };
        row.is_empty().then_some(answer)
    }
}

#[cfg(test)]
mod tests;
