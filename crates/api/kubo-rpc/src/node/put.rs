//! `block/put` and `dag/put`: each file of the request becomes a block.

use super::{
    error::CallError,
    multicodec,
    output::Output,
    path::as_root,
    pin_wait,
    request::Request,
    storing::{MAX_ROOTS, store},
};
use crate::{answer::line, pins};
use cluster_api_server::admission::auth::cluster_for;
use cluster_api_types::kubo::{Link, PutObject, content::BlockStat};
use cluster_core::ports::content::MAX_BLOCK;
use cluster_unixfs::{
    Block, HashFunction, LongCid,
    cid_format::{self, DAG_CBOR, DAG_PB},
    links::links,
    value::{MAX_ENCODED, Value},
};
use futures_util::{StreamExt, TryStreamExt, stream};

/// A file with more bytes needs a turn.
const LARGE_FILE: usize = 1 << 20;

/// How a file becomes a block.
#[derive(Clone, Copy)]
struct Recipe {
    /// The codec to convert from.
    input: Option<u64>,
    codec: u64,
    hash: HashFunction,
    hash_length: Option<usize>,
    is_version_0: bool,
}

pub(super) async fn block(request: Request) -> Result<Output, CallError> {
    let arguments = &request.arguments;
    let format = arguments.text(&["format", "f"]).or(request.old_block_format());
    let codec = match (format, arguments.text(&["cid-codec"]).unwrap_or("raw")) {
        (Some("v0" | "protobuf"), "raw") => DAG_PB,
        (Some("cbor"), "raw") => DAG_CBOR,
        (Some(name), "raw") | (None, name) => multicodec::code(name)?,
        _ => {
            return Err(CallError::Usage(
                r#"unable to use "format" (deprecated) and a custom "cid-codec" at the same time"#,
            ));
        }
    };
    let recipe = Recipe {
        input: None,
        codec,
        hash: hash(&request, "mhtype")?,
        hash_length: arguments.number(&["mhlen"])?.and_then(|length| length.try_into().ok()),
        is_version_0: format == Some("v0"),
    };
    let stored = put(&request, recipe).await?.into_iter();
    Ok(Output::lines(
        stored.map(|(cid, size)| line(&BlockStat { key: request.text_of(&cid).into(), size })).collect(),
    ))
}

pub(super) async fn document(request: Request) -> Result<Output, CallError> {
    let codec = |option, usual| multicodec::code(request.arguments.text(&[option]).unwrap_or(usual));
    let recipe = Recipe {
        input: Some(codec("input-codec", "dag-json")?),
        codec: codec("store-codec", "dag-cbor")?,
        hash: hash(&request, "hash")?,
        hash_length: None,
        is_version_0: false,
    };
    let stored = put(&request, recipe).await?.into_iter();
    Ok(Output::lines(
        stored.map(|(cid, _)| line(&PutObject { cid: Link { cid: cid.to_string().into() } })).collect(),
    ))
}

fn hash(request: &Request, option: &str) -> Result<HashFunction, CallError> {
    let usual = request.node.import_settings().get("HashFunction");
    Ok(request
        .arguments
        .text(&[option])
        .or(usual.as_deref())
        .map_or(Ok(HashFunction::SHA2_256), HashFunction::from_name)?)
}

/// Stores the blocks, and pins them if asked. Returns their CIDs and sizes.
async fn put(request: &Request, recipe: Recipe) -> Result<Vec<(LongCid, usize)>, CallError> {
    let template = request.service.local_template(&request.head)?;
    let is_pinned = request.is_on(&["pin"])?;
    let max_file = if recipe.input.is_some() { MAX_ENCODED } else { MAX_BLOCK };
    let (stored, roots) = store(request, is_pinned, |mut storing| async move {
        let mut stored = Vec::new();
        let mut roots = Vec::new();
        while storing.next_file().await? {
            let mut file = Vec::new();
            let mut turn = None;
            while let Some(bytes) = storing.next_bytes().await? {
                file.extend_from_slice(&bytes);
                CallError::check_limit(file.len(), max_file, "bytes in a file")?;
                if file.len() > LARGE_FILE && turn.is_none() {
                    turn = request.node.large_files.acquire().await.ok();
                }
            }
            let block = request.node.compute(file.len(), move || recipe.block_of(file)).await?;
            if is_pinned {
                // The pin of a block whose links cannot be read would fail for ever.
                links(&block.cid, &block.data)?;
                roots.push(as_root(&block.cid)?);
            }
            stored.push((block.cid, block.data.len()));
            CallError::check_limit(stored.len(), MAX_ROOTS, "files")?;
            storing.put(block).await?;
        }
        Ok((stored, roots))
    })
    .await?;
    let api = cluster_for(&request.head, &request.service.cluster);
    let pinned = stream::iter(roots)
        .map(|root| {
            pin_wait::pin_uploaded(
                &request.service,
                api.as_ref().into(),
                &request.head,
                pins::of(&template, root),
            )
        })
        .buffered(pins::MAX_CONCURRENT);
    pinned.map_ok(drop).try_collect::<()>().await?;
    if is_pinned {
        request.service.cluster.pins.send_batch().await;
    }
    Ok(stored)
}

impl Recipe {
    fn block_of(self, mut data: Vec<u8>) -> Result<Block, CallError> {
        if let Some(input) = self.input {
            data = Value::decode(input, &data)?.encode(self.codec)?;
        }
        let mut cid = cid_format::of_block(self.codec, self.hash, self.hash_length, &data).ok_or(
            CallError::Usage("a digest must have 20 to 128 bytes, and no more than its function gives"),
        )?;
        if self.is_version_0 {
            cid = LongCid::new_v0(*cid.hash())
                .or(Err(CallError::Usage("CIDv0 needs all 32 bytes of sha2-256")))?;
        }
        Ok(Block { cid, data: data.into() })
    }
}
