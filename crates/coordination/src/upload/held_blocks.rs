//! The blocks that an upload holds back: the latest in memory, and the earlier ones encrypted on disk.

use cluster_core::ports::{cluster_api::ApiError, content::MAX_BLOCK};
use cluster_runtime::SealedQueue;
use cluster_unixfs::{
    Block,
    car::{CarReader, before_block, car_header},
};
use parking_lot::Mutex;
use std::{io, path::PathBuf, sync::Arc};

/// So many bytes stay in memory.
pub(super) const BATCH_BYTES: usize = 16 << 20;

/// Blocks in the order of their arrival.
#[derive(Default)]
pub(super) struct HeldBlocks {
    batch: Vec<Block>,
    batch_bytes: usize,
    /// Each record is an earlier batch, as a CAR file.
    on_disk: Option<Arc<Mutex<SealedQueue>>>,
}

impl HeldBlocks {
    pub(super) fn push(&mut self, block: Block) {
        self.batch_bytes += size_of::<Block>() + block.data.len();
        self.batch.push(block);
    }

    /// Returns the blocks in memory.
    pub(super) fn batch(&self) -> &[Block] {
        &self.batch
    }

    pub(super) fn batch_bytes(&self) -> usize {
        self.batch_bytes
    }

    /// Takes the blocks in memory.
    pub(super) fn take_batch(&mut self) -> Vec<Block> {
        self.batch_bytes = 0;
        std::mem::take(&mut self.batch)
    }

    /// Moves the blocks in memory to a file in `folder`. After an error, they are still in memory.
    pub(super) async fn move_to_disk(&mut self, folder: PathBuf) -> io::Result<()> {
        let batch = self.batch.clone();
        let queue = self.on_disk.clone();
        let write = move || {
            let queue = match queue {
                Some(queue) => queue,
                None => Arc::new(Mutex::new(SealedQueue::new(&folder)?)),
            };
            queue.lock().push(to_car(&batch)?)?;
            io::Result::Ok(queue)
        };
        self.on_disk = Some(cluster_runtime::blocking(write).await.map_err(io::Error::other)??);
        self.take_batch();
        Ok(())
    }

    /// Takes the oldest blocks; none at the end.
    pub(super) async fn take_oldest(&mut self) -> Result<Vec<Block>, ApiError> {
        let Some(queue) = self.on_disk.clone() else { return Ok(self.take_batch()) };
        let read = move || queue.lock().pop()?.map(|car| from_car(&car)).transpose();
        match cluster_runtime::blocking(read).await.map_err(|_| ApiError::Stopping)? {
            Ok(Some(batch)) => Ok(batch),
            Ok(None) => Ok(self.take_batch()),
            Err(error) => Err(ApiError::Impossible {
                what: "read the upload from its temporary file",
                cause: error.to_string(),
            }),
        }
    }
}

fn to_car(blocks: &[Block]) -> io::Result<Vec<u8>> {
    let mut car = car_header(&[]).map_err(io::Error::other)?;
    for block in blocks {
        car.extend(before_block(block));
        car.extend_from_slice(&block.data);
    }
    Ok(car)
}

fn from_car(car: &[u8]) -> io::Result<Vec<Block>> {
    // The queue has authenticated the bytes.
    let mut reader = CarReader::new(MAX_BLOCK).unverified();
    reader.push(car);
    let blocks = std::iter::from_fn(|| reader.next_block_or_inlined().transpose());
    blocks.collect::<Result<_, _>>().map_err(io::Error::other)
}
