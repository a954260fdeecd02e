//! Sends blocks as a CAR file, in the order of a depth-first walk, so that a client can verify each as it arrives.

use crate::{
    blocks::Blocks,
    conditions::Version,
    error::GatewayError,
    headers::{set, set_file_name},
    request::{CAR_TYPE, CarOptions, GatewayRequest, Scope},
    seen::Seen,
    target::Target,
};
use axum::body::Body;
use bytes::Bytes;
use cluster_api_server::reply::Reply;
use cluster_core::ports::content::DagScope;
use cluster_core::ports::ipfs_connector::IpfsError;
use cluster_fetch::Outgoing;
use cluster_unixfs::{
    Block, LongCid, Walk, car, cid_format,
    read::{Content, FileReader, FolderReader, Step, inspect},
};
use futures_util::{StreamExt, stream};
use http::header;

/// A response remembers this many of the blocks that it has sent, in about 17 MiB. Later ones may be sent twice.
const MAX_REMEMBERED_CIDS: usize = 900_000;

/// A file or folder is walked in full, though its repeated blocks are not sent. After this many in a row the response is
/// cut, because a few blocks can stand for more than anybody could walk.
const MAX_REPEATS: usize = 1_000_000;

/// Small blocks are sent together, in pieces of about this many bytes.
const PIECE: usize = Outgoing::PIECE;

pub(crate) fn answer(
    request: &GatewayRequest<'_>,
    options: CarOptions,
    target: Target,
    blocks: Blocks,
) -> Result<Reply, GatewayError> {
    let CarOptions { scope, bytes: (first, last), repeats } = options;
    let dups = if repeats { "y" } else { "n" };
    let cid = target.cid;
    let etag = format!("W/\"{cid}.car.{scope:?}.{first}.{last}.{dups}\"");
    let mut reply = Version::tagged(etag).answer(&request.head.headers, || {
        let header =
            car::car_header(&[cid]).map_err(|error| IpfsError::BadContent { cause: error.to_string() })?;
        let body = CarBody::new(target, options, blocks)?;
        let pieces = stream::try_unfold(body, async |mut body| {
            Ok::<_, GatewayError>(body.next_piece().await?.map(|piece| (piece, body)))
        });
        Ok::<_, GatewayError>(Reply::new(Body::from_stream(stream::iter([Ok(header.into())]).chain(pieces))))
    })?;
    set(&mut reply, header::CONTENT_TYPE, format!("{CAR_TYPE}; version=1; order=dfs; dups={dups}"));
    set(&mut reply, header::X_CONTENT_TYPE_OPTIONS, "nosniff");
    set(&mut reply, header::ACCEPT_RANGES, "none");
    let name = request.file_name.clone().unwrap_or_else(|| match request.address.names.last() {
        Some(last) => format!("{}_{}.car", request.address.root.text(), String::from_utf8_lossy(last)),
        None => format!("{cid}.car"),
    });
    set_file_name(&mut reply, true, &name);
    Ok(reply)
}

struct CarBody {
    blocks: Blocks,
    /// The blocks of the path and its target, the next one last.
    path: Vec<LongCid>,
    /// What to read ahead once the path is sent.
    ahead: Option<(LongCid, DagScope)>,
    below: Remaining,
    /// `None` if blocks are repeated.
    sent: Option<Seen>,
    /// A failure that is reported once the blocks before it are sent.
    failure: Option<GatewayError>,
}

/// The blocks below the target that are still to be sent.
enum Remaining {
    All(Walk),
    File(Box<FileReader>),
    Folder(FolderReader),
}

impl CarBody {
    fn new(target: Target, options: CarOptions, blocks: Blocks) -> Result<Self, GatewayError> {
        let Target { cid, block, proof: mut path, .. } = target;
        let content = inspect(&cid, &block).map(|inspected| inspected.content);
        let scope = match (options.scope, &content) {
            (Scope::Entity, Ok(Content::File(size))) => DagScope::Bytes(options.bytes_of(*size)),
            (Scope::Entity, Ok(Content::Folder)) => DagScope::Shards,
            (Scope::All, _) => DagScope::All,
            _ => DagScope::Block,
        };
        let mut below = match &scope {
            DagScope::Bytes(range) => Remaining::File(Box::new(FileReader::new(&cid, range.clone()))),
            DagScope::Shards => Remaining::Folder(FolderReader::new(&cid)),
            _ => {
                // `sent` decides about repeats, in limited memory. The target itself comes with the path.
                let mut walk = Walk::new(cid, scope == DagScope::All).repeating();
                walk.stop();
                walk.follow(&cid, &block)?;
                Remaining::All(walk)
            }
        };
        if cid_format::inlined(&cid).is_none() {
            path.extend((path.last() != Some(&cid)).then_some(cid));
            match &mut below {
                Remaining::All(_) => {}
                Remaining::File(reader) => reader.supply(block)?,
                Remaining::Folder(reader) => reader.supply(block)?,
            }
        }
        path.reverse();
        Ok(Self {
            blocks,
            path,
            ahead: Some((cid, scope)),
            below,
            sent: (!options.repeats).then(|| Seen::up_to(MAX_REMEMBERED_CIDS)),
            failure: None,
        })
    }

    async fn next_piece(&mut self) -> Result<Option<Bytes>, GatewayError> {
        if let Some(piece) = self.blocks.next_piece().await? {
            return Ok(Some(piece));
        }
        let mut piece = Vec::new();
        while piece.len() < PIECE && self.failure.is_none() {
            match self.next_block().await {
                Ok(Some(block)) => {
                    piece.extend(car::before_block(&block));
                    if block.data.len() > PIECE {
                        self.blocks.send(block.cid, block.data.clone(), 0..block.data.len());
                        break;
                    }
                    piece.extend_from_slice(&block.data);
                }
                Ok(None) => break,
                Err(error) => self.failure = Some(error),
            }
        }
        if piece.is_empty() { self.failure.take().map_or(Ok(None), Err) } else { Ok(Some(piece.into())) }
    }

    async fn next_block(&mut self) -> Result<Option<Block>, GatewayError> {
        let mut repeats = 0;
        while repeats < MAX_REPEATS {
            // Repeated blocks are skipped without waiting for anything.
            tokio::task::consume_budget().await;
            let on_path = self.path.pop();
            if let Some((target, scope)) =
                self.ahead.take_if(|(target, _)| on_path.is_none_or(|cid| cid == *target))
            {
                self.blocks.read_ahead(&target, scope);
            }
            let next = match (on_path, &mut self.below) {
                (Some(cid), _) => Step::Need(cid),
                (None, Remaining::All(walk)) => walk.next().map_or(Step::End, Step::Need),
                (None, Remaining::File(reader)) => without_item(reader.step()?),
                (None, Remaining::Folder(reader)) => without_item(reader.step()?),
            };
            let cid = match next {
                Step::Need(cid) => cid,
                Step::Ready(()) => continue,
                Step::End => return Ok(None),
            };
            let is_new = self.sent.as_mut().is_none_or(|sent| sent.is_new(&cid));
            if !is_new && matches!(self.below, Remaining::All(_)) {
                continue;
            }
            let data = self.blocks.get(cid).await?;
            match &mut self.below {
                _ if on_path.is_some() => {}
                Remaining::All(walk) => walk.follow(&cid, &data)?,
                Remaining::File(reader) => reader.supply(data.clone())?,
                Remaining::Folder(reader) => reader.supply(data.clone())?,
            }
            if is_new {
                return Ok(Some(Block { cid, data }));
            }
            repeats += 1;
        }
        Err(GatewayError::Repeats)
    }
}

fn without_item<T>(step: Step<T>) -> Step<()> {
    match step {
        Step::Need(cid) => Step::Need(cid),
        Step::Ready(_) => Step::Ready(()),
        Step::End => Step::End,
    }
}
