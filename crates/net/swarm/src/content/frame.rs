//! The bytes of a request for content, and of its reply.

use super::STALL_LIMIT;
use crate::stream_io::{read_body, within};
use bytes::Bytes;
use cluster_core::ports::content::{
    BlockReply, BlockRequest, ContentBlock, DagScope, HolderWalk, LongCid, MAX_BLOCK, MAX_CIDS, MAX_WALKED,
    Priority, Selector,
};
use futures_util::io::{AsyncRead, AsyncReadExt};
use prost::Message;
use std::io;

/// The longest request, in bytes.
const MAX_REQUEST: usize = 128 << 10;

/// A selector with a longer path is not sent.
const MAX_PATH: usize = 4096;

/// No CID is longer.
const MAX_CID: usize = 160;

/// Stands in place of a block's length if the peer lacks the block.
const MISSING: u32 = u32::MAX;

/// Ends the answers, and the walked blocks.
const END: u32 = u32::MAX - 1;

/// Comes before a reply, for as long as that waits for its turn.
pub(super) const KEEPALIVE: u32 = u32::MAX - 2;

/// A block must arrive in pieces of this size, each within the stall limit.
const PIECE: usize = 64 << 10;

#[derive(Message)]
struct WireRequest {
    #[prost(bytes = "vec", tag = "1")]
    cids: Vec<u8>,
    #[prost(uint32, tag = "2")]
    priority: u32,
    #[prost(bool, tag = "3")]
    is_probe: bool,
    #[prost(message, repeated, tag = "4")]
    selectors: Vec<WireSelector>,
    #[prost(uint32, tag = "5")]
    walk_bytes: u32,
}

#[derive(Message)]
struct WireSelector {
    #[prost(bytes = "vec", tag = "1")]
    root: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    path: Vec<u8>,
    #[prost(uint32, tag = "3")]
    scope: u32,
    #[prost(uint64, tag = "4")]
    start: u64,
    #[prost(uint64, tag = "5")]
    end: u64,
}

impl WireSelector {
    fn of(Selector { root, path, scope }: &Selector) -> Self {
        let (scope, range) = match scope {
            DagScope::Block => (0, 0..0),
            DagScope::Bytes(range) => (1, range.clone()),
            DagScope::Shards => (2, 0..0),
            DagScope::Entries => (3, 0..0),
            DagScope::Files => (4, 0..0),
            DagScope::All => (5, 0..0),
            DagScope::Parents => (6, 0..0),
        };
        Self { root: root.to_bytes(), path: path.clone(), scope, start: range.start, end: range.end }
    }

    fn read(self) -> io::Result<Selector> {
        let scope = match self.scope {
            1 => DagScope::Bytes(self.start..self.end),
            2 => DagScope::Shards,
            3 => DagScope::Entries,
            4 => DagScope::Files,
            5 => DagScope::All,
            6 => DagScope::Parents,
            _ => DagScope::Block,
        };
        Ok(Selector { root: read_cid(&mut &self.root[..])?, path: self.path, scope })
    }
}

pub(super) fn request(BlockRequest { cids, priority, walk }: &BlockRequest, is_probe: bool) -> Vec<u8> {
    let wire = WireRequest {
        cids: cids.iter().take(MAX_CIDS).flat_map(LongCid::to_bytes).collect(),
        priority: *priority as u32,
        is_probe,
        selectors: walk
            .selectors
            .iter()
            .filter(|one| one.path.len() <= MAX_PATH)
            .map(WireSelector::of)
            .collect(),
        walk_bytes: walk.bytes.min(MAX_BLOCK) as u32,
    };
    let body = wire.encode_to_vec();
    [&(body.len() as u32).to_be_bytes()[..], &body].concat()
}

/// Also returns whether the request is a probe.
pub(crate) async fn read_request(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<(BlockRequest, bool)> {
    let length = read_number(stream).await? as usize;
    if length > MAX_REQUEST {
        return Err(invalid("the request is too long"));
    }
    let body = within(STALL_LIMIT, read_body(stream, length)).await?;
    let wire = WireRequest::decode(&body[..]).map_err(|_| invalid("the request is not valid"))?;
    let mut rest = wire.cids.as_slice();
    let mut cids = Vec::new();
    while !rest.is_empty() && cids.len() < MAX_CIDS {
        cids.push(read_cid(&mut rest)?);
    }
    let priority = Priority::ALL.get(wire.priority as usize).copied().unwrap_or(Priority::Maintenance);
    let selectors =
        wire.selectors.into_iter().take(MAX_CIDS).map(WireSelector::read).collect::<Result<_, _>>()?;
    Ok((
        BlockRequest { cids, priority, walk: HolderWalk { selectors, bytes: wire.walk_bytes as usize } },
        wire.is_probe,
    ))
}

/// Returns the bytes of a reply, in parts.
pub(super) fn reply(BlockReply { answers, walked }: BlockReply) -> Vec<Bytes> {
    let number = |number: u32| Bytes::copy_from_slice(&number.to_be_bytes());
    let field = |bytes: Bytes| [number(bytes.len() as u32), bytes];
    let answer = |block: Option<Bytes>| block.map_or_else(|| [number(MISSING), Bytes::new()], field);
    let mut parts = Vec::from_iter(answers.into_iter().flat_map(answer).chain([number(END)]));
    parts.extend(
        walked.into_iter().flat_map(|block| [block.cid.to_bytes().into(), block.data]).flat_map(field),
    );
    parts.push(number(END));
    parts
}

/// Reads the answers for at least one CID of `request`.
pub(crate) async fn read_reply(
    stream: &mut (impl AsyncRead + Unpin),
    request: &BlockRequest,
) -> io::Result<BlockReply> {
    let mut reply = BlockReply::default();
    let mut bytes = 0;
    loop {
        let answer = match read_number(stream).await? {
            KEEPALIVE => continue,
            END if reply.answers.is_empty() => {
                return Err(invalid(
                    "the peer cannot read its blocks, or is a volunteer that gives them only on its Kubo's network",
                ));
            }
            END => break,
            _ if reply.answers.len() == request.cids.len() || bytes >= MAX_BLOCK => {
                return Err(invalid("the reply is too long"));
            }
            MISSING => None,
            length => Some(read_field(stream, length, MAX_BLOCK).await?),
        };
        bytes += answer.as_ref().map_or(0, Bytes::len);
        reply.answers.push(answer);
    }
    let mut room = request.walk.bytes.min(MAX_BLOCK);
    while let length = read_number(stream).await?
        && length != END
    {
        if reply.walked.len() == MAX_WALKED {
            return Err(invalid("the reply is too long"));
        }
        let cid = read_cid(&mut &read_field(stream, length, MAX_CID).await?[..])?;
        let length = read_number(stream).await?;
        let data = read_field(stream, length, room).await?;
        room -= data.len();
        reply.walked.push(ContentBlock { cid, data });
    }
    Ok(reply)
}

async fn read_field(stream: &mut (impl AsyncRead + Unpin), length: u32, limit: usize) -> io::Result<Bytes> {
    if length as usize > limit {
        return Err(invalid("a block is too long"));
    }
    let mut bytes = vec![0; length as usize];
    for piece in bytes.chunks_mut(PIECE) {
        within(STALL_LIMIT, stream.read_exact(piece)).await?;
    }
    Ok(bytes.into())
}

fn read_cid(bytes: &mut &[u8]) -> io::Result<LongCid> {
    LongCid::read_bytes(bytes).map_err(|_| invalid("a CID is not valid"))
}

async fn read_number(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<u32> {
    let mut bytes = [0; 4];
    within(STALL_LIMIT, stream.read_exact(&mut bytes)).await?;
    Ok(u32::from_be_bytes(bytes))
}

fn invalid(what: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}
