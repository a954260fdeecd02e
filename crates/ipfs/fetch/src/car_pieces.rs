//! Looks after pins whose blocks come in CAR files, perhaps in several (reference/behaviour.md#car-files).

use crate::checking::walk_of;
use cid::Cid;
use cluster_core::ports::{
    BoxFuture, BoxStream, ContentBlocks,
    content::UploadMessage,
    ipfs_connector::{IpfsError, IpfsPinRequest},
};
use cluster_unixfs::{LongCid, cid_format::shorten};
use futures_util::StreamExt;
use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    future::pending,
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::{
    sync::broadcast::{self, error::RecvError},
    time::sleep,
};

/// How long such a pin may make no progress before it fails. The user should soon learn that blocks are missing.
const PATIENCE: Duration = Duration::from_secs(10);

/// Later attempts get the full `pin_timeout`, because a slow network may have the missing blocks.
const IMPATIENT_ATTEMPTS: u32 = 3;

/// How many roots are remembered. The pins of older ones are treated like any other.
const ROOTS: usize = 1024;

pub(crate) struct CarPieces {
    local: Arc<dyn ContentBlocks>,
    /// The roots that are not pinned yet, the newest last, each with the attempts that failed since its last piece.
    roots: Mutex<VecDeque<(Cid, u32)>>,
    /// Gets the root of each stored piece. A pin that lags behind by [`ROOTS`] of them starts again.
    arrivals: broadcast::Sender<Cid>,
}

impl CarPieces {
    pub(crate) fn new(local: Arc<dyn ContentBlocks>) -> Self {
        Self { local, roots: Mutex::default(), arrivals: broadcast::Sender::new(ROOTS) }
    }

    /// Stores an upload, and notes it if it is a piece.
    pub(crate) async fn upload(&self, messages: BoxStream<'static, UploadMessage>) -> Result<(), IpfsError> {
        let root = Arc::new(OnceLock::new());
        let noted = root.clone();
        let messages = messages.inspect(move |message| {
            if let UploadMessage::Root { cid, is_partial: true } = message {
                shorten(cid).inspect(|root| _ = noted.set(*root));
            }
        });
        match self.local.upload(messages.boxed()).await {
            // A CAR file may name its root and have no blocks.
            Err(IpfsError::NoBlocks) if root.get().is_some() => {}
            stored => stored?,
        }
        if let Some(&root) = root.get() {
            let mut roots = self.roots.lock();
            roots.retain(|(known, _)| *known != root);
            if roots.len() == ROOTS {
                roots.pop_front();
            }
            roots.push_back((root, 0));
            // Sending fails only if no pin is running.
            _ = self.arrivals.send(root);
        }
        Ok(())
    }

    /// Runs `attempt`, and again whenever a piece arrives: Kubo does not notice blocks that come from elsewhere than its
    /// network. The result of `progress` changes while the attempt gets on.
    pub(crate) async fn pin<'a>(
        &self,
        request: &IpfsPinRequest,
        progress: impl Fn() -> u64,
        attempt: impl Fn() -> BoxFuture<'a, Result<(), IpfsError>>,
    ) -> Result<(), IpfsError> {
        let root = request.cid;
        let mut arrivals = self.arrivals.subscribe();
        let outcome = loop {
            tokio::select! {
                biased;
                outcome = attempt() => break outcome,
                () = until_piece(&mut arrivals, root) => {}
                block = self.when_lacking(request, &progress) => break Err(lacks(block)),
            }
        };
        let mut roots = self.roots.lock();
        match (roots.iter().position(|(known, _)| *known == root), &outcome) {
            (Some(at), Ok(())) => _ = roots.remove(at),
            (Some(at), Err(_)) => roots[at].1 += 1,
            (None, _) => {}
        }
        outcome
    }

    /// Waits until the pin of a CAR file stands still, and returns a block that it lacks.
    async fn when_lacking(&self, request: &IpfsPinRequest, progress: &impl Fn() -> u64) -> LongCid {
        let is_impatient =
            |&(root, failures): &(Cid, u32)| root == request.cid && failures < IMPATIENT_ATTEMPTS;
        if !self.roots.lock().iter().any(is_impatient) {
            return pending().await;
        }
        let mut before = progress();
        let mut still = Duration::ZERO;
        loop {
            let step = Duration::from_secs(1);
            sleep(step).await;
            let now = progress();
            still = if std::mem::replace(&mut before, now) == now { still + step } else { Duration::ZERO };
            if still == PATIENCE
                && let Ok(Some(block)) = Box::pin(self.first_missing(request)).await
                && progress() == before
            {
                return block;
            }
        }
    }

    async fn first_missing(&self, request: &IpfsPinRequest) -> Result<Option<LongCid>, IpfsError> {
        let mut walk = walk_of(request.cid, request.depth);
        while let Some(cid) = walk.next() {
            // The attempt itself reports a block that is invalid.
            if walk.follow_inlined(&cid).unwrap_or(true) {
                continue;
            }
            let is_stored = if walk.needs_bytes_of(&cid) {
                self.local.get_block(cid).await?.inspect(|data| _ = walk.follow(&cid, data)).is_some()
            } else {
                self.local.has_block(cid).await?
            };
            if !is_stored {
                return Ok(Some(cid));
            }
        }
        Ok(None)
    }
}

async fn until_piece(arrivals: &mut broadcast::Receiver<Cid>, root: Cid) {
    loop {
        match arrivals.recv().await {
            Ok(other) if other != root => {}
            Ok(_) | Err(RecvError::Lagged(_)) => return,
            Err(RecvError::Closed) => pending().await,
        }
    }
}

fn lacks(block: LongCid) -> IpfsError {
    let cause = format!(
        "the CAR file is incomplete: the block {block} is missing, and nobody has sent it. Add a CAR file with the same \
         root and the missing blocks"
    );
    IpfsError::BadContent { cause }
}
