//! Blocks, files and the entries of folders, by their CIDs (reference/rest-api.md#content).

use crate::{
    errors::{Answer, RestError, bad_request},
    parameters::{
        CID,
        Kind::{Number, Text},
        Parameter, ROOTS, in_query,
    },
    ports::Port,
    request::path,
    route::{Operation, Permission, Route, Shared, bytes, get},
};
use axum::body::Body;
use bytes::Bytes;
use cluster_api_server::{
    query::Query,
    reply::{Reply, object},
};
use cluster_api_types::{CidText, Entries, Entry, EntryKind};
use cluster_core::ports::{BoxStream, ContentApi};
use cluster_unixfs::{
    LongCid, cid_format,
    links::stated_size,
    read::{Content, FolderEntry, FolderReader, Step, inspect},
};
use futures_util::{Stream, StreamExt, stream};
use http::{HeaderValue, StatusCode, header, request::Parts};
use serde_json::json;
use std::convert::Infallible;

/// How many entries of a folder one answer has. The root block of each is read.
const ENTRIES: usize = 200;

/// How many of these blocks are read at once.
const READ_AT_ONCE: usize = 16;

const BLOCKS_ROOT: Parameter =
    in_query("root", Text, "A CID that the blocks are below. With it, the other peers are asked too.");

const BLOCK_STREAM: &str = "The binary CID and the bytes of each block, depth first, both after their length in four bytes, big-endian.";

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/blocks", Permission::READ, Shared, list_blocks)
            .operation("listBlocks", "Read several blocks")
            .details(
                "It returns the first few, unverified, each after its length in four bytes, \
                 big-endian. It ends after about 4 MiB, or before a block that this peer does not \
                 store. With `root`, a CID that the blocks are below, other peers are asked too.",
            )
            .takes(&[ROOTS, BLOCKS_ROOT])
            .download("The first few blocks, unverified, each after its length in four bytes, big-endian.")
            .fails(&[412]),
        get("/blocks/{hash}", Permission::READ, Shared, get_block)
            .operation("getBlock", "Read a block from the cluster")
            .details("It comes from this peer, or else from another, as a download.")
            .takes(&[CID])
            .answers("The block.", |_| json!({ "application/vnd.ipld.raw": { "schema": bytes() } }))
            .fails(&[404, 412]),
        get("/blocks/{hash}/tree", Permission::READ, Shared, get_tree)
            .operation("getTree", "Stream the blocks of a file or folder")
            .details(
                "They come depth first: the binary CID and the bytes of each, both after their length. \
                 It may end early, as before a block that cannot be read.",
            )
            .takes(&[CID, BLOCKS_ROOT])
            .download(BLOCK_STREAM)
            .fails(&[412]),
        get("/blocks/{hash}/dag", Permission::READ, Shared, get_dag)
            .operation("getDag", "Stream the blocks of any DAG")
            .details(
                "As for a file or folder, but in the order of the links, and each block once, as in a \
                 CAR file. It may end early.",
            )
            .takes(&[CID, BLOCKS_ROOT])
            .download(BLOCK_STREAM)
            .fails(&[412]),
        get("/entries/{hash}", Permission::READ, Shared, get_entries)
            .operation("getEntries", "See what a CID stands for, and list a folder")
            .details("It returns up to 200 [entries](objects.md#other-objects).")
            .takes(&[CID, in_query("skip", Number(Some(0), None), "How many entries to leave out.")])
            .json::<Entries>("Its type and size, and some entries.")
            .fails(&[404]),
        get("/content/{hash}", Permission::READ, Shared, get_file)
            .operation("getFile", "Read a file from the cluster")
            .details("It returns the file, or its first `length` bytes, as a download.")
            .takes(&[CID, in_query("length", Number(Some(0), None), "Only the first so many bytes.")])
            .download("Its bytes, as a download.")
            .fails(&[404]),
    ]
}

async fn block(content: &dyn ContentApi, cid: LongCid) -> Result<Bytes, RestError> {
    match cid_format::inlined(&cid) {
        Some(inlined) => Ok(Bytes::copy_from_slice(inlined)),
        None => Ok(content.block(cid).await?),
    }
}

async fn kind_and_size(content: &dyn ContentApi, cid: LongCid) -> Result<(EntryKind, u64), RestError> {
    let root = block(content, cid).await?;
    Ok(match inspect(&cid, &root).map(|root| root.content) {
        Ok(Content::File(size)) => (EntryKind::File, size),
        Ok(Content::Folder) => (EntryKind::Folder, stated_size(&cid, &root)),
        Ok(Content::Symlink(target)) => (EntryKind::Symlink, target.len() as u64),
        Err(_) => (EntryKind::Other, stated_size(&cid, &root)),
    })
}

fn number(head: &Parts, name: &str) -> Result<Option<u64>, RestError> {
    let number = Query::parse(head.uri.query()).get(name).map(str::parse).transpose();
    number.map_err(|_| bad_request(format!("{name} must be a number")))
}

async fn get_entries(Port(content): Port<dyn ContentApi>, head: Parts) -> Answer {
    let content = &*content;
    let cid = path::block_cid(&head.uri)?;
    let mut skip = number(&head, "skip")?.unwrap_or(0);
    let (kind, size) = kind_and_size(content, cid).await?;
    let mut reader = FolderReader::new(&cid);
    let mut found = Vec::new();
    while kind == EntryKind::Folder && found.len() <= ENTRIES {
        match reader.step().map_err(bad_request)? {
            Step::Need(cid) => reader.supply(block(content, cid).await?).map_err(bad_request)?,
            Step::Ready(_) if skip > 0 => skip -= 1,
            Step::Ready(entry) => found.push(entry),
            Step::End => break,
        }
    }
    let more = found.len() > ENTRIES;
    found.truncate(ENTRIES);
    let describe = |FolderEntry { name, link }| async move {
        let (kind, size) = match link.cid.codec() {
            cid_format::RAW => (EntryKind::File, link.cumulative_size),
            _ => kind_and_size(content, link.cid).await.unwrap_or((EntryKind::Other, link.cumulative_size)),
        };
        Entry {
            name: String::from_utf8_lossy(&name).into_owned(),
            cid: CidText::from(link.cid.to_string()),
            kind,
            size,
        }
    };
    let entries = stream::iter(found).map(describe).buffered(READ_AT_ONCE).collect().await;
    Ok(object(StatusCode::OK, &Entries { kind, size, entries, more }))
}

async fn get_file(Port(content): Port<dyn ContentApi>, head: Parts) -> Answer {
    let cid = path::block_cid(&head.uri)?;
    let (EntryKind::File, size) = kind_and_size(&*content, cid).await? else {
        return Err(bad_request(format!("{cid} is not a file")));
    };
    let length = number(&head, "length")?.map_or(size, |length| length.min(size));
    let pieces = content.file(cid, length);
    let mut reply = never_shown(Body::from_stream(pieces), "application/octet-stream");
    reply.headers_mut().insert(header::CONTENT_LENGTH, length.into());
    Ok(reply)
}

async fn get_block(Port(content): Port<dyn ContentApi>, head: Parts) -> Answer {
    let block = content.block(path::block_cid(&head.uri)?).await?;
    Ok(never_shown(block.into(), "application/vnd.ipld.raw"))
}

async fn list_blocks(Port(content): Port<dyn ContentApi>, head: Parts) -> Answer {
    let query = Query::parse(head.uri.query());
    let cids = query
        .get("cids")
        .unwrap_or_default()
        .split(',')
        .map(path::parse_block_cid)
        .collect::<Result<_, _>>()?;
    let blocks = match query.get("root").map(path::parse_block_cid).transpose()? {
        Some(root) => content.blocks_below(root, cids).await,
        None => content.stored_blocks(cids).await,
    };
    let length: usize = blocks.iter().map(|block| 4 + block.len()).sum();
    let mut reply = with_lengths(stream::iter(blocks));
    reply.headers_mut().insert(header::CONTENT_LENGTH, length.into());
    Ok(reply)
}

async fn get_tree(Port(content): Port<dyn ContentApi>, head: Parts) -> Answer {
    stream_blocks(&head, |root, cid| content.tree(root, cid))
}

async fn get_dag(Port(content): Port<dyn ContentApi>, head: Parts) -> Answer {
    stream_blocks(&head, |root, cid| content.dag(root, cid))
}

fn stream_blocks(
    head: &Parts,
    read: impl FnOnce(LongCid, LongCid) -> BoxStream<'static, (LongCid, Bytes)>,
) -> Answer {
    let cid = path::block_cid(&head.uri)?;
    let root = Query::parse(head.uri.query()).get("root").map_or(Ok(cid), path::parse_block_cid)?;
    Ok(with_lengths(read(root, cid).flat_map(|(cid, block)| stream::iter([cid.to_bytes().into(), block]))))
}

fn with_lengths(blocks: impl Stream<Item = Bytes> + Send + 'static) -> Reply {
    let pieces =
        blocks.flat_map(|block| stream::iter([(block.len() as u32).to_be_bytes().to_vec().into(), block]));
    never_shown(Body::from_stream(pieces.map(Ok::<_, Infallible>)), "application/octet-stream")
}

/// A block may be a web page. No browser may show it, because it would run with the origin of this API.
pub(crate) fn never_shown(body: Body, media_type: &'static str) -> Reply {
    let mut reply = Reply::new(body);
    for (name, value) in [
        (header::CONTENT_TYPE, media_type),
        (header::CONTENT_DISPOSITION, "attachment"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CONTENT_SECURITY_POLICY, "sandbox; default-src 'none'"),
    ] {
        reply.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    reply
}
