//! Takes the files of a call, and stores the blocks that are made of them in this peer's node.
//!
//! They go in as one upload, so they stay for an hour without a pin (reference/embedded-node.md#garbage-collection).

use super::{error::CallError, request::Request};
use crate::error::ProxyError;
use bytes::Bytes;
use cluster_api_server::{
    admission::auth::cluster_for,
    request_body::BodyTimeout,
    upload::{
        SILENCE_LIMIT,
        multipart::Multipart,
        pieces::{KeptAttributes, pieces},
    },
};
use cluster_core::ports::{
    BoxStream,
    add_api::{AddInputError, AddPiece},
    content::{ContentBlock, MAX_BLOCK, UploadMessage},
    ipfs_connector::IpfsError,
    tenant_api::Reservation,
};
use cluster_unixfs::{Block, LongCid, cid_format};
use futures_util::{StreamExt, TryStreamExt, future::try_join, stream};
use std::pin::Pin;
use tokio::sync::mpsc;

/// The largest block that Bitswap carries.
const USUAL_MAX_BLOCK: usize = 2 << 20;

/// How many blocks wait for the node. Then the upload waits.
const BLOCKS_AHEAD: usize = 2;

/// The most blocks of a put, and the most roots of an import. The answer names them once all are on disk.
pub(super) const MAX_ROOTS: usize = 100_000;

pub(super) struct Storing<'a> {
    request: &'a Request,
    pieces: stream::Peekable<BoxStream<'static, Result<AddPiece, AddInputError>>>,
    node: mpsc::Sender<UploadMessage>,
    /// For a tenant.
    reservation: Option<Box<dyn Reservation>>,
}

/// Runs `work`, and returns when its blocks are on disk. If it fails, they are garbage at once.
pub(super) async fn store<'a, T, F>(
    request: &'a Request,
    may_be_pinned: bool,
    work: impl FnOnce(Storing<'a>) -> F,
) -> Result<T, CallError>
where
    F: Future<Output = Result<T, CallError>>,
{
    let Request { service, head, .. } = request;
    let _permit = service.uploads.clone().begin().ok_or(ProxyError::Busy)?;
    let form = Multipart::of(&head.headers).map_err(ProxyError::from)?;
    let silence = BodyTimeout::of(&head.extensions).max(SILENCE_LIMIT);
    let pieces = pieces(request.take_body(), form, silence, KeptAttributes::default()).peekable();
    let reservation =
        cluster_for(head, &service.cluster).optional.own_claims.as_deref().map(|claims| claims.reserve());
    let (node, mut messages) = mpsc::channel(BLOCKS_AHEAD);
    let stored = async {
        let local = &request.content.local;
        let messages = stream::poll_fn(move |context| messages.poll_recv(context)).boxed();
        let upload = if may_be_pinned { local.upload(messages) } else { local.upload_unpinned(messages) };
        match upload.await {
            Ok(()) | Err(IpfsError::NoBlocks) => Ok(()),
            Err(error) => Err(error.into()),
        }
    };
    Ok(try_join(Box::pin(work(Storing { request, pieces, node, reservation })), stored).await?.0)
}

impl Storing<'_> {
    /// Goes to the next file, and returns whether there is one.
    pub(super) async fn next_file(&mut self) -> Result<bool, CallError> {
        match self.pieces.try_next().await? {
            None => Ok(false),
            Some(AddPiece::File { .. }) => Ok(true),
            Some(_) => Err(CallError::Usage("expected a file")),
        }
    }

    /// Reads on in the current file.
    pub(super) async fn next_bytes(&mut self) -> Result<Option<Bytes>, CallError> {
        let piece = Pin::new(&mut self.pieces)
            .next_if(|piece| matches!(piece, Ok(AddPiece::Bytes(_)) | Err(_)))
            .await;
        Ok(if let Some(AddPiece::Bytes(bytes)) = piece.transpose()? { Some(bytes) } else { None })
    }

    pub(super) async fn put(&mut self, Block { cid, data }: Block) -> Result<(), CallError> {
        self.request.check_allowed(&cid)?;
        CallError::check_limit(data.len(), MAX_BLOCK, "bytes in a block")?;
        if data.len() > USUAL_MAX_BLOCK && !self.request.is_on(&["allow-big-block"])? {
            return Err(CallError::BigBlock);
        }
        if cid_format::inlined(&cid).is_some() {
            return Ok(());
        }
        if let Some(reservation) = &mut self.reservation {
            reservation.grow(data.len() as u64).await?;
        }
        self.send(UploadMessage::Block(ContentBlock { cid, data })).await
    }

    /// Names the root whose pin takes over the protection of the blocks.
    pub(super) async fn name_root(&mut self, cid: LongCid) -> Result<(), CallError> {
        self.send(UploadMessage::Root { cid, is_partial: false }).await
    }

    async fn send(&mut self, message: UploadMessage) -> Result<(), CallError> {
        self.node.send(message).await.or(Err(CallError::Cancelled))
    }
}
