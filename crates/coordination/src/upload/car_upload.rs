//! Adding a CAR file: its blocks are added as they are.

use super::malformed;
use crate::upload::session::{Pieces, Upload};
use cluster_core::ports::{add_api::AddPiece, cluster_api::ApiError, content::MAX_BLOCK};
use cluster_unixfs::{
    Block, LongCid,
    car::CarReader,
    cid_format,
    read::{Content, inspect},
};
use futures_util::StreamExt;

/// A CAR file that is being read.
struct Car {
    path: Vec<u8>,
    reader: CarReader,
    /// The root block, held back until the end so that a pin of the root finds the other blocks.
    root_block: Option<Block>,
    /// Total size of the blocks so far, in bytes.
    bytes: u64,
    /// Whether the last block is the root if the header names none.
    may_end_with_root: bool,
}

impl Car {
    /// Returns the root, once the header has arrived.
    fn root(&self) -> Result<Option<LongCid>, ApiError> {
        match self.reader.roots() {
            None => Ok(None),
            Some([]) if self.may_end_with_root => Ok(None),
            Some([root]) => Ok(Some(*root)),
            Some(_) => Err(malformed("only CAR files with a single root are supported")),
        }
    }
}

impl Upload {
    pub(super) async fn add_car(&mut self, mut pieces: Pieces) -> Result<(), ApiError> {
        let mut car: Option<Car> = None;
        while let Some(piece) = pieces.next().await {
            match (piece?, &mut car) {
                (AddPiece::File { path, .. }, None) => {
                    let reader = CarReader::new(MAX_BLOCK);
                    car = Some(Car {
                        path,
                        reader,
                        root_block: None,
                        bytes: 0,
                        may_end_with_root: self.request.is_version,
                    });
                }
                (AddPiece::File { .. }, Some(_)) => {
                    return Err(malformed("only one CAR file can be added at a time"));
                }
                (AddPiece::Folder { .. } | AddPiece::Symlink { .. }, _) => {
                    return Err(malformed("expected CAR file is not of type file"));
                }
                (AddPiece::Bytes(bytes), Some(car)) => {
                    car.reader.push(&bytes);
                    self.take_blocks(car).await?;
                }
                (AddPiece::Bytes(_), None) => {
                    return Err(malformed("the upload has content before the first file"));
                }
            }
        }
        let Some(car) = car else { return Ok(()) };
        let root = car.root()?;
        let Car { path, reader, root_block, bytes, .. } = car;
        let root = root.or(root_block.as_ref().map(|last| last.cid));
        reader.finish().map_err(malformed)?;
        let root = root.ok_or_else(|| malformed("the CAR file has no header"))?;
        let inlined = cid_format::inlined(&root).map(<[u8]>::to_vec);
        let content = root_block.as_ref().map(|block| block.data.to_vec()).or(inlined).unwrap_or_default();
        let size = match inspect(&root, &content).map(|root| root.content) {
            Ok(Content::File(size)) => size,
            _ => 0,
        };
        if let Some(root) = cid_format::shorten(&root) {
            self.join_holders(&root).await?;
        }
        self.send(root_block).await?;
        self.roots.push((root, None));
        self.report_entry(path, root.to_string(), size, bytes).await
    }

    async fn take_blocks(&mut self, car: &mut Car) -> Result<(), ApiError> {
        while let Some(block) = car.reader.next_block().map_err(malformed)? {
            car.bytes += block.data.len() as u64;
            let root = car.root()?;
            if let Some(root) = root.as_ref().and_then(cid_format::shorten) {
                self.join_holders(&root).await?;
            }
            if root == Some(block.cid) {
                car.root_block = Some(block);
            } else if root.is_none() {
                self.send(car.root_block.replace(block)).await?;
            } else {
                self.send([block]).await?;
            }
        }
        car.root().map(drop)
    }
}
