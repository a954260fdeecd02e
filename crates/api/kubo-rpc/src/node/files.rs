//! `cat` and `get`: the content of files and folders.

use super::{
    Node,
    error::CallError,
    output::{Output, PLAIN, Pieces, produced},
    path::ContentPath,
    request::Request,
};
use cluster_gateway::{blocks::Blocks, file, tar};
use cluster_unixfs::{
    LongCid,
    links::stated_size,
    read::{Content, inspect},
};
use flate2::{Compression, write::GzEncoder};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{io::Write, ops::Range, sync::Arc};

/// Sends the files one after the other. `offset` and `length` count through all of them.
pub(super) async fn cat(mut request: Request) -> Result<Output, CallError> {
    let unsigned = |names, text| {
        request.arguments.number(names)?.map(u64::try_from).transpose().or(Err(CallError::Usage(text)))
    };
    let mut offset = unsigned(&["offset", "o"], "cannot specify negative offset")?.unwrap_or(0);
    let length = unsigned(&["length", "l"], "cannot specify negative length")?.unwrap_or(u64::MAX);
    let mut parts = Vec::new();
    let mut total = 0;
    for path in request.all("ipfs-path").await? {
        if total == length {
            break;
        }
        let (cid, block) = request.block_at(&path).await?;
        let content = inspect(&cid, &block)?.content;
        let size = size_of(&content).ok_or(CallError::Folder)?;
        let start = offset.min(size);
        let taken = (size - start).min(length - total);
        parts.push((cid, start..start + taken));
        offset -= start;
        total += taken;
    }
    let blocks = request.blocks;
    let pieces = stream::iter(parts)
        .then(move |(cid, range)| bytes_of(cid, range, blocks.clone()))
        .try_flatten()
        .boxed();
    Ok(Output::Content { media_type: PLAIN, size: Some(total), pieces })
}

/// Sends a TAR archive, which the client unpacks. Only `compress` without `archive` sends the file itself.
pub(super) async fn get(mut request: Request) -> Result<Output, CallError> {
    let level = match request.arguments.number(&["compression-level", "l"])? {
        _ if !request.is_on(&["compress", "C"])? => None,
        None => Some(Compression::default()),
        Some(level @ 1..=9) => Some(Compression::new(level as u32)),
        Some(_) => return Err(CallError::Usage("compression level must be between 1 and 9")),
    };
    let path = request.first("ipfs-path").await?;
    let (cid, block) = request.block_at(&path).await?;
    let size = size_of(&inspect(&cid, &block)?.content);
    let pieces = if request.is_on(&["archive", "a"])? || level.is_none() {
        let ContentPath { root_text, mut names, .. } = ContentPath::parse(&path)?;
        tar::pieces_of(cid, names.pop().unwrap_or(root_text), request.blocks).await?.err_into().boxed()
    } else {
        bytes_of(cid, 0..size.ok_or(CallError::Usage("file is not regular"))?, request.blocks).await?
    };
    let (media_type, pieces) = match level {
        Some(level) => ("application/gzip", compressed(pieces, level, request.node)),
        None => ("application/x-tar", pieces),
    };
    Ok(Output::Content { media_type, size: size.or_else(|| Some(stated_size(&cid, &block))), pieces })
}

/// For Kubo, a symlink is a file that holds its target.
pub(super) fn size_of(content: &Content) -> Option<u64> {
    match content {
        Content::File(size) => Some(*size),
        Content::Symlink(target) => Some(target.len() as u64),
        Content::Folder => None,
    }
}

pub(super) async fn bytes_of(
    cid: LongCid,
    range: Range<u64>,
    mut blocks: Blocks,
) -> Result<Pieces, CallError> {
    Ok(match inspect(&cid, &blocks.get(cid).await?)?.content {
        Content::Symlink(target) => {
            stream::iter([Ok(target[range.start as usize..range.end as usize].to_vec().into())]).boxed()
        }
        _ => file::pieces_of(&cid, range, blocks).err_into().boxed(),
    })
}

fn compressed(mut pieces: Pieces, level: Compression, node: Arc<Node>) -> Pieces {
    produced(|sink| async move {
        let mut encoder = GzEncoder::new(Vec::new(), level);
        while let Some(piece) = pieces.try_next().await? {
            encoder =
                node.compute(piece.len(), move || Ok(encoder.write_all(&piece).map(|()| encoder)?)).await?;
            sink.send(std::mem::take(encoder.get_mut()).into()).await;
        }
        sink.send(encoder.finish()?.into()).await;
        Ok(())
    })
}
