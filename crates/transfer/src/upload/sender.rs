//! Writes the missing blocks into the body of a request, as a CAR file.

use super::{
    attempts::{PieceStream, Stop},
    batches::{Batch, Item},
    events::Meter,
};
use bytes::{Bytes, BytesMut};
use cluster_client::{
    AddPiece, EntryAttributes,
    api_types::{
        AddedOutput,
        core::ports::add_api::{ROOT_PART, SPARSE_ROOT_PART},
    },
};
use cluster_unixfs::{
    Block, LongCid,
    car::{before_block, car_header},
};
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use std::{
    collections::HashSet,
    io,
    time::{Duration, Instant},
};
use tokio::sync::mpsc;

/// After this long a block is sent although it is stored, because peers and proxies end an upload that is silent.
const MAX_SILENCE: Duration = Duration::from_secs(20);

/// Smaller blocks are gathered into pieces of about this size.
const PIECE: usize = 128 << 10;

/// A block that repeats one of about so many before it is sent once.
const MAX_RECENT: usize = 65_536;

/// The latest blocks of an upload.
#[derive(Default)]
pub(super) struct Recent(HashSet<Vec<u8>>);

impl Recent {
    /// Notes a block, and returns whether it was among them.
    pub(super) fn repeats(&mut self, cid: &LongCid) -> bool {
        if self.0.len() == MAX_RECENT {
            self.0.clear();
        }
        !self.0.insert(cid.to_bytes())
    }
}

/// `None` ends the body in order.
type Part = Option<AddPiece>;

/// The body of a request that has not begun.
pub(super) struct PendingBody(mpsc::Receiver<Part>);

impl PendingBody {
    /// Waits for the first piece. The body fails if the [`Sender`] is dropped before its end.
    pub(super) async fn begun(mut self) -> PieceStream {
        let first = self.0.recv().await;
        let rest = stream::unfold(self.0, async |mut parts| Some((parts.recv().await, parts)));
        let piece =
            |part: Option<Part>| part.ok_or_else(|| io::Error::other("the import has failed")).transpose();
        stream::iter([first]).chain(rest).scan((), move |(), part| std::future::ready(piece(part))).boxed()
    }
}

pub(super) struct Sender<'a> {
    parts: mpsc::Sender<Part>,
    /// Since when it has been waiting for the request to take a part, or for the response.
    blocked: &'a Mutex<Option<Instant>>,
    /// Whether the body ends with a part that names the root. Otherwise it ends with the root's block.
    names_root: bool,
    /// Whether the request begins with the first batch, and not only when there is a block to send.
    begins_at_once: bool,
    car_root: Option<LongCid>,
    /// `None` until the request has begun.
    last_write: Option<Instant>,
    small: BytesMut,
    recent: Recent,
}

impl<'a> Sender<'a> {
    pub(super) fn new(
        names_root: bool,
        begins_at_once: bool,
        blocked: &'a Mutex<Option<Instant>>,
    ) -> (Self, PendingBody) {
        let (parts, body) = mpsc::channel(4);
        let (car_root, last_write, small, recent) = Default::default();
        (
            Self { parts, blocked, names_root, begins_at_once, car_root, last_write, small, recent },
            PendingBody(body),
        )
    }

    /// Sends the batches, and tells `on_entry` of each entry but the root, which it returns.
    pub(super) async fn run(
        mut self,
        mut batches: mpsc::Receiver<Batch>,
        meter: &Meter,
        on_entry: impl Fn(AddedOutput),
    ) -> Result<AddedOutput, Stop> {
        let mut last_entry = None;
        let mut last_skipped = None;
        let mut is_sparse = false;
        while let Some(Batch { items, stored, is_last }) = batches.recv().await {
            let mut stored = stored.await.map_err(io::Error::from)??.into_iter();
            for item in items {
                match item {
                    Item::CarRoot(root) => self.car_root = Some(*root),
                    Item::Cached(bytes) => {
                        meter.on_skipped(bytes);
                        is_sparse = true;
                    }
                    Item::Entry(entry) => last_entry.replace(entry).into_iter().for_each(&on_entry),
                    Item::Block(block) => {
                        // Each piece of a CAR file has the root, and must not pass for sparse because of that.
                        let is_stored = stored.next() == Some(true) && self.car_root != Some(block.cid);
                        let is_repeated = self.recent.repeats(&block.cid);
                        let is_silent = self.last_write.is_some_and(|at| at.elapsed() >= MAX_SILENCE);
                        // Counted only now, because the last one may be sent after all.
                        meter.on_skipped(
                            last_skipped.take().map_or(0, |before: Box<Block>| before.data.len() as u64),
                        );
                        if (is_stored || is_repeated) && !is_silent {
                            is_sparse = is_sparse || !is_repeated;
                            last_skipped = Some(block);
                        } else {
                            self.write(*block, meter).await?;
                        }
                    }
                }
            }
            if self.begins_at_once || is_last {
                self.begin().await?;
            }
            self.flush().await;

            if let Some(root) = last_entry.take_if(|_| is_last) {
                return self.end(&root, last_skipped, is_sparse, meter).await.map(|()| root);
            }
        }
        // The import has failed, and says why.
        std::future::pending().await
    }

    async fn begin(&mut self) -> io::Result<()> {
        if self.last_write.is_none() {
            let header = car_header(self.car_root.as_slice()).map_err(io::Error::other)?;
            self.begin_part("blocks.car", header.into()).await;
        }
        Ok(())
    }

    async fn write(&mut self, block: Block, meter: &Meter) -> io::Result<()> {
        self.begin().await?;
        let size = block.data.len();
        self.small.extend_from_slice(&before_block(&block));
        if size >= PIECE {
            self.flush().await;
            self.send(Some(AddPiece::Bytes(block.data))).await;
        } else {
            self.small.extend_from_slice(&block.data);
        }
        if self.small.len() >= PIECE || self.last_write.is_some_and(|at| at.elapsed() >= MAX_SILENCE) {
            self.flush().await;
        }
        meter.on_sent(size as u64);
        Ok(())
    }

    async fn end(
        mut self,
        root: &AddedOutput,
        last_skipped: Option<Box<Block>>,
        is_sparse: bool,
        meter: &Meter,
    ) -> Result<(), Stop> {
        if self.names_root {
            meter.on_skipped(last_skipped.map_or(0, |block| block.data.len() as u64));
            let name = if is_sparse { SPARSE_ROOT_PART } else { ROOT_PART };
            self.begin_part(name, root.cid.to_string().into()).await;
        } else if let Some(root) = last_skipped {
            self.write(*root, meter).await?;
            self.flush().await;
        }
        self.send(None).await;
        *self.blocked.lock() = Some(Instant::now());
        meter.on_all_sent();
        Ok(())
    }

    async fn begin_part(&mut self, name: &str, content: Bytes) {
        self.send(Some(AddPiece::File { path: name.into(), attributes: EntryAttributes::default() })).await;
        self.send(Some(AddPiece::Bytes(content))).await;
    }

    async fn flush(&mut self) {
        if !self.small.is_empty() {
            let piece = AddPiece::Bytes(self.small.split().freeze());
            self.send(Some(piece)).await;
        }
    }

    async fn send(&mut self, part: Part) {
        *self.blocked.lock() = Some(Instant::now());
        if self.parts.send(part).await.is_err() {
            // The request has ended early, and says why.
            std::future::pending::<()>().await;
        }
        *self.blocked.lock() = None;
        self.last_write = Some(Instant::now());
    }
}
