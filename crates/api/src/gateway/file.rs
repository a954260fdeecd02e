//! Sends a file or a block, or the range of it that the request asks for.

use super::{
    blocks::Blocks, content_type, error::GatewayError, headers::set, range, request::GatewayRequest,
};
use crate::server::reply::Reply;
use axum::body::Body;
use bytes::Bytes;
use cluster_unixfs::{
    LongCid,
    read::{FileReader, Step},
};
use futures_util::{StreamExt, TryStreamExt, stream};
use http::{StatusCode, header};
use std::ops::Range;

pub(super) fn of_bytes(
    request: &GatewayRequest<'_>,
    etag: &str,
    bytes: Bytes,
    media_type: &str,
) -> Result<Reply, GatewayError> {
    let size = bytes.len() as u64;
    let part = wanted(request, etag, size)?;
    let bytes =
        part.as_ref().map_or(bytes.clone(), |part| bytes.slice(part.start as usize..part.end as usize));
    Ok(reply(bytes.into(), part, size, media_type))
}

/// Streams a file, one block at a time. If a later block is missing, the connection is cut, so that the client notices.
pub(super) async fn of_dag(
    request: &GatewayRequest<'_>,
    etag: &str,
    root: &LongCid,
    size: u64,
    name: Option<&str>,
    blocks: Blocks,
) -> Result<Reply, GatewayError> {
    let part = wanted(request, etag, size)?;
    let bytes = part.clone().unwrap_or(0..size);
    let pieces = stream::try_unfold(
        (FileReader::new(root, bytes.clone()), blocks),
        async |(mut reader, mut blocks)| {
            loop {
                match reader.step()? {
                    Step::Need(cid) => reader.supply(blocks.get(cid).await?)?,
                    Step::Ready(piece) => return Ok::<_, GatewayError>(Some((piece, (reader, blocks)))),
                    Step::End => return Ok(None),
                }
            }
        },
    );
    let mut pieces = Box::pin(pieces.fuse());
    let first = pieces.try_next().await?.unwrap_or_default();
    let media_type = content_type::of(name, (bytes.start == 0).then_some(&first));
    Ok(reply(Body::from_stream(stream::iter([Ok(first)]).chain(pieces)), part, size, &media_type))
}

fn wanted(request: &GatewayRequest<'_>, etag: &str, size: u64) -> Result<Option<Range<u64>>, GatewayError> {
    let is_same_content = ["", etag].contains(&request.header(header::IF_RANGE));
    if is_same_content { range::requested(request.header(header::RANGE), size) } else { Ok(None) }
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
