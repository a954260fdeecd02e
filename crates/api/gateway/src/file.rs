//! Sends a file or a block, or the range of it that the request asks for.

use crate::{
    blocks::Blocks, conditions::Version, content_type, error::GatewayError, headers::set, range,
    request::GatewayRequest, target::Target,
};
use axum::body::Body;
use bytes::Bytes;
use cluster_api_server::reply::Reply;
use cluster_core::ports::content::DagScope;
use cluster_fetch::Outgoing;
use cluster_unixfs::{
    LongCid,
    read::{FileReader, Step},
};
use futures_util::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use http::{StatusCode, header};
use std::ops::Range;

pub(crate) fn of_bytes(
    request: &GatewayRequest<'_>,
    version: &Version,
    bytes: Bytes,
    media_type: &str,
) -> Result<Reply, GatewayError> {
    let size = bytes.len() as u64;
    let part = wanted(request, version, size)?;
    let bytes =
        part.as_ref().map_or(bytes.clone(), |part| bytes.slice(part.start as usize..part.end as usize));
    Ok(reply(bytes.into(), part, size, media_type))
}

/// Like [`of_bytes`], for a block that may be large.
pub(crate) fn of_block(
    request: &GatewayRequest<'_>,
    version: &Version,
    (cid, block): (LongCid, Bytes),
    media_type: &str,
    mut blocks: Blocks,
) -> Result<Reply, GatewayError> {
    if block.len() <= Outgoing::PIECE {
        return of_bytes(request, version, block, media_type);
    }
    let size = block.len() as u64;
    let part = wanted(request, version, size)?;
    let Range { start, end } = part.clone().unwrap_or(0..size);
    blocks.send(cid, block, start as usize..end as usize);
    let pieces = stream::try_unfold(blocks, |mut blocks| async move {
        blocks.next_piece().await.map(|piece| Some((piece?, blocks)))
    });
    Ok(reply(Body::from_stream(pieces), part, size, media_type))
}

/// Returns the bytes of a file that is one small block, as most files of a website are. It needs no stream.
pub(crate) fn small_content(Target { cid, block, .. }: &Target, size: u64) -> Option<Bytes> {
    let mut reader = (block.len() <= Outgoing::PIECE).then(|| FileReader::new(cid, 0..size))?;
    reader.supply(block.clone()).ok()?;
    let Ok(Step::Ready(bytes)) = reader.step() else { return None };
    (bytes.len() as u64 == size).then_some(bytes)
}

/// Streams a file. If a later block is missing, the connection is cut, so that the client notices.
pub(crate) async fn of_dag(
    request: &GatewayRequest<'_>,
    version: &Version,
    root: &LongCid,
    size: u64,
    name: Option<&str>,
    blocks: Blocks,
) -> Result<Reply, GatewayError> {
    let part = wanted(request, version, size)?;
    let bytes = part.clone().unwrap_or(0..size);
    let by_name = content_type::by_name(name);
    let is_from_start = bytes.start == 0;
    let looked_at = if by_name.is_some() { 0 } else { size.min(content_type::LOOKED_AT as u64) };
    // The start of the file decides its type, whichever range is asked for.
    let end = if is_from_start { bytes.end.max(looked_at) } else { bytes.end };
    let mut pieces = pieces_of(root, bytes.start..end, blocks.clone());
    let mut first = first_bytes(&mut pieces, if is_from_start { looked_at.max(1) } else { 1 }).await?;
    let media_type = match by_name {
        Some(known) => known,
        None if is_from_start => content_type::by_content(&first),
        None => match first_bytes(&mut pieces_of(root, 0..looked_at, blocks), looked_at).await {
            Ok(start) => content_type::by_content(&start),
            Err(_) => content_type::UNKNOWN.into(),
        },
    };
    if end > bytes.end {
        first.truncate(bytes.end as usize);
    }
    Ok(reply(Body::from_stream(stream::iter([Ok(first)]).chain(pieces)), part, size, &media_type))
}

pub(crate) type Pieces = BoxStream<'static, Result<Bytes, GatewayError>>;

/// Streams a range of a file's bytes.
pub fn pieces_of(root: &LongCid, bytes: Range<u64>, mut blocks: Blocks) -> Pieces {
    blocks.read_ahead(root, DagScope::Bytes(bytes.clone()));
    let pieces =
        stream::try_unfold((FileReader::new(root, bytes), blocks), |(mut reader, mut blocks)| async move {
            Ok(next_piece(&mut reader, &mut blocks).await?.map(|piece| (piece, (reader, blocks))))
        });
    Box::pin(pieces.fuse())
}

/// Returns the next bytes of a file.
pub(crate) async fn next_piece(
    reader: &mut FileReader,
    blocks: &mut Blocks,
) -> Result<Option<Bytes>, GatewayError> {
    loop {
        if let Some(piece) = blocks.next_piece().await? {
            return Ok(Some(piece));
        }
        match reader.step()? {
            Step::Need(cid) => {
                let block = blocks.get(cid).await?;
                if let Some(piece) = supply(reader, blocks, cid, block)? {
                    return Ok(Some(piece));
                }
            }
            Step::Ready(piece) => return Ok(Some(piece)),
            Step::End => return Ok(None),
        }
    }
}

/// Gives `reader` a block. Returns the file's bytes in it, unless they are left to [`Blocks::next_piece`].
pub(crate) fn supply(
    reader: &mut FileReader,
    blocks: &mut Blocks,
    cid: LongCid,
    block: Bytes,
) -> Result<Option<Bytes>, GatewayError> {
    reader.supply(block.clone())?;
    let Step::Ready(piece) = reader.step()? else { return Ok(None) };
    if block.len() <= Outgoing::PIECE || !block.as_ptr_range().contains(&piece.as_ptr()) {
        return Ok(Some(piece));
    }
    let start = piece.as_ptr().addr() - block.as_ptr().addr();
    blocks.send(cid, block, start..start + piece.len());
    Ok(None)
}

/// Joins the first pieces until they have at least `count` bytes, or end.
pub(crate) async fn first_bytes(pieces: &mut Pieces, count: u64) -> Result<Bytes, GatewayError> {
    let mut first = pieces.try_next().await?.unwrap_or_default();
    while (first.len() as u64) < count
        && let Some(piece) = pieces.try_next().await?
    {
        first = [first, piece].concat().into();
    }
    Ok(first)
}

fn wanted(
    request: &GatewayRequest<'_>,
    version: &Version,
    size: u64,
) -> Result<Option<Range<u64>>, GatewayError> {
    if version.allows_range(&request.head.headers) {
        range::requested(request.header(header::RANGE), size)
    } else {
        Ok(None)
    }
}

fn reply(body: Body, part: Option<Range<u64>>, size: u64, media_type: &str) -> Reply {
    let mut reply = Reply::new(body);
    set(&mut reply, header::CONTENT_TYPE, media_type);
    set(&mut reply, header::ACCEPT_RANGES, "bytes");
    set(
        &mut reply,
        header::CONTENT_LENGTH,
        part.as_ref().map_or(size, |part| part.end - part.start).to_string(),
    );
    if let Some(Range { start, end }) = part {
        *reply.status_mut() = StatusCode::PARTIAL_CONTENT;
        set(&mut reply, header::CONTENT_RANGE, format!("bytes {start}-{}/{size}", end - 1));
    }
    reply
}
