//! The CAR file of a new version. Its root is known only at the end, so it names none, and ends with it.

use super::{KnownBlocks, importer::Importer};
use crate::commands::add::PieceStream;
use cluster_client::{AddPiece, EntryAttributes};
use cluster_unixfs::{
    Block,
    car::{before_block, car_header},
};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{
    io,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

/// After this long a block is sent although it is known, because peers and proxies end an upload that is silent.
const MAX_SILENCE: Duration = Duration::from_secs(20);

/// What has become of an upload.
#[derive(Default)]
pub(crate) struct Outcome {
    /// The bytes of all blocks.
    pub(crate) total: AtomicU64,
    /// The bytes of those that were sent.
    pub(crate) sent: AtomicU64,
    /// Why it was aborted. The peer can only tell that it was.
    pub(crate) failure: OnceLock<String>,
}

/// Returns the upload for `pieces`. Any error is passed on: after a clean end, the last block would be published.
pub(crate) fn changes(
    pieces: PieceStream,
    known: KnownBlocks,
    outcome: Arc<Outcome>,
) -> io::Result<PieceStream> {
    let head = [
        AddPiece::File { path: b"version.car".to_vec(), attributes: EntryAttributes::default() },
        AddPiece::Bytes(car_header(&[]).map_err(io::Error::other)?.into()),
    ];
    let changes = Changes { importer: Importer::new(pieces)?, known, outcome: outcome.clone() };
    let blocks = stream::try_unfold(changes, |mut changes| async move {
        let Some(block) = changes.next().await? else { return io::Result::Ok(None) };
        changes.outcome.sent.fetch_add(block.data.len() as u64, Relaxed);
        let parts = [before_block(&block).into(), block.data].map(AddPiece::Bytes);
        Ok(Some((stream::iter(parts.map(io::Result::Ok)), changes)))
    });
    let blocks = blocks.try_flatten().inspect_err(move |error| drop(outcome.failure.set(error.to_string())));
    Ok(stream::iter(head.map(Ok)).chain(blocks).boxed())
}

struct Changes {
    importer: Importer,
    known: KnownBlocks,
    outcome: Arc<Outcome>,
}

impl Changes {
    async fn next(&mut self) -> io::Result<Option<Block>> {
        let (began, mut skipped) = (Instant::now(), None);
        while let Some(block) = self.importer.next().await? {
            self.outcome.total.fetch_add(block.data.len() as u64, Relaxed);
            if self.known.insert(&block.cid) || began.elapsed() >= MAX_SILENCE {
                return Ok(Some(block));
            }
            skipped = Some(block);
        }
        // That is the root, which is always sent.
        Ok(skipped)
    }
}
