//! openraft's network: sends its requests to the other members.

use super::{
    NodeId,
    caller::Caller,
    client::{CallError, Client, refused, unexpected},
    codec,
    log_store::RaftLogStore,
    messages::{Answer, MAX_OFFERED, Request},
    pipeline::{Appended, Pipeline},
    position::LogPosition,
    rows::AppliedRow,
    snapshot::{Chunk, ChunkName, ChunkSource, Chunks, Digest, SnapshotBody, sum_of},
    type_config::{TypeConfig, Vote, alias},
};
use cluster_core::ports::{datastore::StoreError, raft::RaftLane};
use futures_util::{Stream, stream};
use openraft::{
    OptionalSend, RaftNetworkFactory,
    base::{BoxFuture, BoxStream},
    errors::{NetworkError, ReplicationClosed, StreamingError},
    impls::EmptyNode,
    network::{RPCOption, RaftNetworkV2},
    raft::{
        AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderError, TransferLeaderRequest,
        TransferLeaderResponse, VoteRequest, VoteResponse,
    },
};
use std::{future::Future, time::Duration};

/// How long the other peer may take to store one chunk of a snapshot.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(30);

/// How long the other peer may take to install a snapshot.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(3600);

/// Creates a client for each member.
#[derive(Clone)]
pub(super) struct Network {
    pub(super) caller: Caller,
    pub(super) log: RaftLogStore,
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Client;

    async fn new_client(&mut self, target: NodeId, _: &EmptyNode) -> Client {
        Client { caller: self.caller.clone(), log: self.log.clone(), target }
    }
}

impl Client {
    /// Asks the member which of the given snapshot chunks it lacks, and sends them. Returns the number of
    /// chunks sent.
    async fn send_missing(
        &self,
        last: Option<LogPosition>,
        group: Vec<(ChunkName, Vec<u8>)>,
    ) -> Result<u64, CallError> {
        let last = last.ok_or_else(|| unexpected("the snapshot does not name its last log entry"))?;
        let (parts, written): (Vec<ChunkName>, Vec<Vec<u8>>) = group.into_iter().unzip();
        let missing = match self.call(Request::Offer { last, parts }, CHUNK_TIMEOUT).await? {
            Answer::Missing(missing) if missing.len() == written.len() => missing,
            answer => return Err(refused(answer)),
        };
        let mut sent = 0;
        for (_, bytes) in missing.into_iter().zip(written).filter(|(is_missing, _)| *is_missing) {
            match self.call(Request::Chunk(bytes), CHUNK_TIMEOUT).await? {
                Answer::ChunkTaken => sent += 1,
                answer => return Err(refused(answer)),
            }
        }
        Ok(sent)
    }

    /// Sends a snapshot one chunk at a time, waiting until each is stored, and then asks the receiver to install it.
    async fn send_snapshot(
        &self,
        vote: Vote,
        snapshot: Snapshot,
    ) -> Result<Vote, StreamingError<TypeConfig>> {
        let SnapshotBody { clock, cluster, chunks } = snapshot.snapshot;
        let Chunks::View(mut source) = chunks else {
            return Err(NetworkError::from_string(
                "a snapshot that came from another peer cannot be sent on",
            )
            .into());
        };
        let applied = AppliedRow {
            last: snapshot.meta.last_log_id.as_ref().map(codec::position),
            membership: codec::membership_row(&snapshot.meta.last_membership),
            clock,
            cluster,
        };

        let mut digest = Digest::default();
        let mut chunks = 0;
        let mut sent = 0;
        loop {
            let read = cluster_runtime::blocking(move || {
                let group = next_group(&mut source);
                (source, group)
            });
            let group;
            (source, group) = read.await.map_err(|error| broken(&error))?;
            let group = group.map_err(|error| broken(&error))?;
            if group.is_empty() {
                break;
            }
            chunks += group.len() as u64;
            group.iter().for_each(|(name, _)| digest.add(name.sum));
            sent += self.send_missing(applied.last, group).await?;
        }
        // Drop `source` before the long wait for the installation: its view of the store keeps obsolete rows on disk.
        drop(source);
        let to = self.target.peer();
        tracing::info!(
            target: "raft", %to, chunks, sent,
            "sent a snapshot to another member, skipping the chunks that the member already had"
        );
        let request = Request::Install { vote, applied, chunks, digest: digest.finish() };
        match self.call(request, INSTALL_TIMEOUT).await? {
            Answer::Installed(vote) => Ok(vote),
            answer => Err(refused(answer).into()),
        }
    }
}

type Snapshot = alias::SnapshotOf<TypeConfig, SnapshotBody>;

/// Approximate number of bytes of snapshot chunks to read before asking the member which of them it lacks.
const GROUP_BYTES: usize = 1024 * 1024;

/// Reads and encodes the next chunks; none at the end. Does blocking disk I/O.
fn next_group(source: &mut ChunkSource) -> Result<Vec<(ChunkName, Vec<u8>)>, StoreError> {
    let mut group = Vec::new();
    let mut bytes = 0;
    while bytes < GROUP_BYTES
        && group.len() < MAX_OFFERED
        && let Some(chunk) = source.next_chunk()?
    {
        let written = chunk.encode();
        bytes += written.len();
        let Chunk { place, upto, .. } = chunk;
        group.push((ChunkName { place, upto, sum: sum_of(&written) }, written));
    }
    Ok(group)
}

fn broken(error: &(dyn std::error::Error + 'static)) -> StreamingError<TypeConfig> {
    NetworkError::from_string(error).into()
}

impl RaftNetworkV2<TypeConfig> for Client {
    type SnapshotData = SnapshotBody;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, CallError> {
        self.append(request, RaftLane::Log, option.hard_ttl()).await
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Appended>, CallError>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        // openraft's timeout is only one heartbeat interval. Extend it to allow for network latency and the
        // member's disk write.
        let pipeline = Pipeline::new(self, input, option.hard_ttl() * 3);
        let answers = stream::unfold(Some(pipeline), |pipeline| async {
            let mut pipeline = pipeline?;
            let (answer, goes_on) = pipeline.next().await?;
            Some((answer, goes_on.then_some(pipeline)))
        });
        Box::pin(async { Ok(Box::pin(answers) as BoxStream<'s, Appended>) })
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, CallError> {
        match self.call(Request::Vote(request), option.hard_ttl()).await? {
            Answer::Vote(answer) => Ok(answer),
            answer => Err(refused(answer)),
        }
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, CallError> {
        match self.call(Request::PreVote(request), option.hard_ttl()).await? {
            Answer::Vote(answer) => Ok(answer),
            answer => Err(refused(answer)),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        tokio::select! {
            biased;
            closed = cancel => Err(closed.into()),
            sent = self.send_snapshot(vote, snapshot) => Ok(SnapshotResponse::new(sent?)),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, CallError> {
        let expected = request.last_log_id().copied();
        match self.call(Request::TransferLeader(request), option.hard_ttl()).await? {
            Answer::Transfer(true) => Ok(Ok(())),
            // The other peer declined without a reason, but openraft requires one. Use an arbitrary error: openraft
            // only needs to know that the transfer failed.
            Answer::Transfer(false) => Ok(Err(TransferLeaderError::LogNotFlushed { expected, actual: None })),
            answer => Err(refused(answer)),
        }
    }
}
