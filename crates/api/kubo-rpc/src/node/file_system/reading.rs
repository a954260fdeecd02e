//! `files/ls`, `files/stat` and `files/read`.

use super::{after, name_of_content};
use crate::node::{
    attributes::go_mode,
    dag_walk::{MAX_DISTINCT, check_waiting},
    error::CallError,
    files::{bytes_of, size_of},
    output::{Output, PLAIN},
    request::Request,
};
use bytes::Bytes;
use cluster_api_server::upload::reports::WHOLE_LIMIT;
use cluster_api_types::kubo::files::{FileEntry, FileStat};
use cluster_mfs::{FilePath, FilesError};
use cluster_unixfs::{
    LongCid,
    hamt::name_hash,
    links::{entries, stated_size},
    read::{Content, FolderReader, Inspected, Step, inspect},
};
use std::collections::BTreeMap;

/// About how many bytes an entry takes besides its name.
const ENTRY_BYTES: usize = 120;

async fn block_at(request: &Request, path: &FilePath) -> Result<(LongCid, Bytes), CallError> {
    let mut tree = request.tree().await?;
    let cid = tree.cid_at(path).await?.ok_or(FilesError::Missing)?;
    request.check_allowed(&cid)?;
    Ok((cid, tree.dag.block(&cid).await?))
}

pub(in crate::node) async fn list(mut request: Request) -> Result<Output, CallError> {
    let path: FilePath = request.argument(0, "path").as_deref().unwrap_or("/").parse()?;
    let (cid, block) = block_at(&request, &path).await?;
    let mut listed = Vec::new();
    let mut bytes = 0;
    let mut reader = FolderReader::new(&cid);
    if inspect(&cid, &block)?.content == Content::Folder {
        let mut has_shards = false;
        loop {
            match reader.step()? {
                // The top folder of a new file system is not stored.
                Step::Need(needed) if needed == cid => reader.supply(block.clone())?,
                Step::Need(shard) => {
                    has_shards = true;
                    reader.supply(request.block(&shard).await?)?;
                }
                Step::Ready(entry) => {
                    bytes += entry.name.len();
                    listed.push(describe(&mut request, &entry.name, &entry.link.cid).await?);
                }
                Step::End => break,
            }
            bytes += ENTRY_BYTES;
            CallError::check_limit(
                bytes,
                WHOLE_LIMIT,
                "bytes of entries; use `ls --stream` with the folder's CID",
            )?;
        }
        // Kubo lists slot by slot.
        if has_shards {
            listed.sort_by_cached_key(|entry| name_hash(entry.name.as_bytes()));
        }
    } else {
        listed.push(describe(&mut request, path.name().unwrap_or_default().as_bytes(), &cid).await?);
    }
    Ok(Output::object(&BTreeMap::from([("Entries", Some(listed).filter(|listed| !listed.is_empty()))])))
}

async fn describe(request: &mut Request, name: &[u8], cid: &LongCid) -> Result<FileEntry, CallError> {
    let name = String::from_utf8_lossy(name).into_owned();
    // One denied entry must not hide the others.
    if !request.is_on(&["long", "l"])? || request.check_allowed(cid).is_err() {
        return Ok(FileEntry { name, ..FileEntry::default() });
    }
    let size = size_of(&inspect(cid, &request.block(cid).await?)?.content);
    Ok(FileEntry { name, r#type: size.is_none().into(), size: size.unwrap_or(0), hash: request.text_of(cid) })
}

pub(in crate::node) async fn stat(mut request: Request) -> Result<Output, CallError> {
    // The command line also sends the default format.
    let has_format = request
        .arguments
        .text(&["format"])
        .is_some_and(|format| !format.starts_with("<hash>\nSize: <size>\n"));
    if u8::from(has_format) + u8::from(request.is_on(&["hash"])?) + u8::from(request.is_on(&["size"])?) > 1 {
        return Err(CallError::Usage(
            "format was set by multiple options. Only one format option is allowed",
        ));
    }
    let path = request.argument(0, "path")?;
    let (cid, block) = match name_of_content(&path) {
        Some(_) => request.block_at(&path).await?,
        None => block_at(&request, &path.parse()?).await?,
    };
    let Inspected { content, attributes } = inspect(&cid, &block)?;
    let mode = attributes
        .mode
        .filter(|mode| mode & 0o7777 != 0)
        .or(matches!(content, Content::Symlink(_)).then_some(0o777));
    let (mtime, mtime_nsecs) = attributes.mtime.map_or((0, 0), |time| (time.seconds, time.nanos));
    let with_locality = request.is_on(&["with-local"])?;
    // Outside MFS, the root itself may have come from another peer.
    let is_measured = with_locality
        && (name_of_content(&path).is_none() || request.content.local.get_block(cid).await?.is_some());
    let (local, size_local) =
        if is_measured { measure(&request, cid, block.clone()).await? } else { (false, 0) };
    Ok(Output::object(&FileStat {
        hash: request.text_of(&cid),
        size: size_of(&content).unwrap_or(0),
        cumulative_size: stated_size(&cid, &block),
        blocks: entries(&cid, &block)?.len(),
        r#type: if content == Content::Folder { "directory" } else { "file" },
        with_locality,
        local,
        size_local,
        mtime,
        mtime_nsecs,
        mode: mode.map(|mode| format!("{:04o}", go_mode(mode, &content))),
    }))
}

/// Returns whether this peer has all blocks, and the bytes of those that it has. A repeated block counts each time.
async fn measure(request: &Request, root: LongCid, block: Bytes) -> Result<(bool, u64), CallError> {
    let mut waiting = entries(&root, &block)?;
    let mut is_whole = true;
    let mut bytes = block.len() as u64;
    for _ in 0..MAX_DISTINCT {
        let Some(cid) = waiting.pop().map(|entry| entry.link.cid) else { return Ok((is_whole, bytes)) };
        request.check_allowed(&cid)?;
        match request.content.local.get_block(cid).await? {
            Some(block) => {
                bytes += block.len() as u64;
                waiting.extend(entries(&cid, &block)?);
                check_waiting(waiting.len())?;
            }
            None => is_whole = false,
        }
    }
    Err(CallError::Limit { limit: MAX_DISTINCT, what: "blocks" })
}

pub(in crate::node) async fn read(request: Request) -> Result<Output, CallError> {
    let path = request.file_path(0, "path")?;
    let (cid, block) = block_at(&request, &path).await.map_err(|error| after(&path, error))?;
    let size = match inspect(&cid, &block)?.content {
        Content::File(size) => size,
        Content::Folder => return Err(FilesError::NoFile(path.to_string()).into()),
        Content::Symlink(_) => return Err(CallError::Usage("symlinks not yet supported")),
    };
    let offset = request.unsigned(&["offset", "o"], "cannot specify negative offset")?.unwrap_or(0);
    let rest = size.checked_sub(offset).ok_or(CallError::PastEnd { offset, size })?;
    let count =
        request.unsigned(&["count", "n"], "cannot specify negative 'count'")?.unwrap_or(rest).min(rest);
    Ok(Output::Content {
        media_type: PLAIN,
        size: None,
        pieces: bytes_of(cid, offset..offset + count, request.blocks).await?,
    })
}
