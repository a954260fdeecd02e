//! Imports the sources, and offers their blocks in batches, ahead of the request that sends them.

use super::{
    Source, UploadError,
    attempts::{Content, Stop},
    cache::Cache,
    disk_reader::Found,
    offers::Lookup,
};
use cluster_client::{
    AddFormat, AddPiece, ClientError,
    api_types::{
        AddedOutput, CidText, Error,
        core::{
            ErrorChain,
            ports::{
                add_api::{AddRequest, MAX_OFFERED},
                cluster_api::ApiError,
                content::MAX_BLOCK,
            },
        },
    },
};
use cluster_import::{ImportSink, Imported, Importer, malformed};
use cluster_unixfs::{Block, LongCid, car::CarReader};
use futures_util::TryStreamExt;
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{sync::mpsc, task::JoinHandle};

/// Batches double in size from the first to the largest, so that sending begins early. The first must have enough blocks to
/// tell which peers have the content.
const FIRST_BYTES: usize = 2 << 20;
const MAX_BYTES: usize = 4 << 20;
const MAX_ITEMS: usize = 4 * MAX_OFFERED;

/// On a slow disk, a batch ends after this time.
const MAX_AGE: Duration = Duration::from_secs(1);

/// So many batches wait for their answers, or to be sent. That fills a link of 1 Gbit/s with a round trip of 200 ms.
pub(super) const BATCHES_AHEAD: usize = 6;

pub(super) enum Item {
    /// The root that a CAR file names. It comes first.
    CarRoot(Box<LongCid>),
    Block(Box<Block>),
    /// A file of so many bytes that was not read.
    Cached(u64),
    /// The last one is the root.
    Entry(AddedOutput),
}

pub(super) struct Batch {
    pub(super) items: Vec<Item>,
    /// For each block among the items.
    pub(super) stored: JoinHandle<Result<Vec<bool>, Stop>>,
    pub(super) is_last: bool,
}

struct Batcher {
    lookup: Lookup,
    batches: mpsc::Sender<Batch>,
    items: Vec<Item>,
    cids: Vec<LongCid>,
    bytes: usize,
    max_bytes: usize,
    began: Instant,
}

impl Batcher {
    async fn push(&mut self, item: Item) {
        let mut is_due = self.items.len() >= MAX_ITEMS;
        if let Item::Block(block) = &item {
            self.cids.push(block.cid);
            self.bytes += block.data.len();
            is_due |= self.bytes >= self.max_bytes
                || self.cids.len() == MAX_OFFERED
                || self.began.elapsed() >= MAX_AGE;
        }
        self.items.push(item);
        if is_due {
            self.flush(false).await;
        }
    }

    async fn flush(&mut self, is_last: bool) {
        let stored = self.lookup.clone().stored(std::mem::take(&mut self.cids));
        // A peer that lacks offers gets only one. The wait costs nothing while the connection is in its slow start.
        let stored = match self.lookup.is_supported() {
            true => tokio::spawn(stored),
            false => tokio::spawn(std::future::ready(stored.await)),
        };
        // The receiver goes only together with this future.
        _ = self.batches.send(Batch { items: std::mem::take(&mut self.items), stored, is_last }).await;
        self.bytes = 0;
        self.max_bytes = MAX_BYTES.min(2 * self.max_bytes);
        self.began = Instant::now();
        // The connections run on this thread too.
        tokio::task::yield_now().await;
    }
}

impl ImportSink for Batcher {
    async fn take(&mut self, item: Imported) -> Result<(), ApiError> {
        match item {
            Imported::Block(block) => self.push(Item::Block(block.into())).await,
            Imported::Entry(path, link) => {
                let mut entry = entry(&path, &link.cid);
                entry.size = link.cumulative_size;
                self.push(Item::Entry(entry)).await;
            }
            Imported::Read(..) => {}
        }
        Ok(())
    }
}

impl Content {
    /// Sends all blocks and entries to `batches`, except the blocks of the files in `cache`.
    pub(super) async fn import(
        &self,
        cache: &Arc<Cache>,
        lookup: Lookup,
        batches: mpsc::Sender<Batch>,
    ) -> Result<(), Stop> {
        let items = Vec::new();
        let cids = Vec::new();
        let began = Instant::now();
        let mut batcher = Batcher { lookup, batches, items, cids, bytes: 0, max_bytes: FIRST_BYTES, began };
        match self.options.format {
            AddFormat::Files => self.import_files(cache, &mut batcher).await?,
            AddFormat::Car => self.import_car(&mut batcher).await?,
        }
        batcher.flush(true).await;
        Ok(())
    }

    async fn import_files(&self, cache: &Arc<Cache>, batcher: &mut Batcher) -> Result<(), Stop> {
        let request = AddRequest {
            import: self.options.import.clone(),
            wrap: self.options.wrap,
            ..AddRequest::default()
        };
        let mut importer = Importer::new(&request)?;
        let mut reader = self.read(cache);
        let mut has_files = false;
        while let Some(found) = reader.try_next().await? {
            has_files |= matches!(found, Found::Cached(..) | Found::Piece(AddPiece::File { .. }));
            match found {
                Found::Piece(piece) => importer.push(piece, batcher).await?,
                Found::Chunk(chunk) => importer.push_chunk(chunk, batcher).await?,
                Found::Cached(path, link) => {
                    batcher.push(Item::Cached(link.cumulative_size)).await;
                    importer.push_link(path, *link, batcher).await?;
                }
                Found::Cacheable(key) => {
                    _ = importer.end_file(batcher).await?.map(|link| cache.insert(key, &link))
                }
            }
        }
        // A build may have begun since the folder was checked.
        if self.is_version && !has_files {
            return Err(UploadError::NoFiles.into());
        }
        Ok(importer.finish(batcher).await.map(drop)?)
    }

    async fn import_car(&self, batcher: &mut Batcher) -> Result<(), Stop> {
        // The peer says what is wrong with any other source.
        let name = match &self.upload.sources[..] {
            [Source::Disk { path, name }] if path.symlink_metadata().is_ok_and(|found| found.is_file()) => {
                name
            }
            _ => return Err(Stop::NoOffers),
        };
        let mut car = CarReader::new(MAX_BLOCK);
        let mut reader = self.read(&Arc::default());
        let mut root = None;
        let mut bytes = 0;
        while let Some(found) = reader.try_next().await? {
            let Some(AddPiece::Bytes(piece)) = found.into_piece() else { continue };
            car.push(&piece);
            loop {
                let block = car.next_block().map_err(malformed)?;
                match (car.roots(), root) {
                    (Some(&[named]), None) => batcher.push(Item::CarRoot((*root.insert(named)).into())).await,
                    (Some(_), None) => return Err(Stop::NoOffers),
                    _ => {}
                }
                let Some(block) = block else { break };
                bytes += block.data.len() as u64;
                batcher.push(Item::Block(block.into())).await;
            }
        }
        car.finish().map_err(malformed)?;
        let mut entry = entry(name, &root.ok_or(Stop::NoOffers)?);
        entry.bytes = bytes;
        batcher.push(Item::Entry(entry)).await;
        Ok(())
    }
}

fn entry(path: &[u8], cid: &LongCid) -> AddedOutput {
    let mut entry = AddedOutput::default();
    entry.name = String::from_utf8_lossy(path).into_owned();
    entry.cid = CidText::from(cid.to_string());
    entry
}

/// Scripts get the error that the peer's importer would have sent.
impl From<ApiError> for Stop {
    fn from(error: ApiError) -> Self {
        ClientError::from(Error::new(400, ErrorChain(&error).to_string())).into()
    }
}
