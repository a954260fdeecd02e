//! Adding a CAR file: its blocks are added as they are.

use crate::upload::session::{Pieces, Upload};
use cluster_core::ports::{
    add_api::{AddPiece, ROOT_PART, SPARSE_ROOT_PART},
    cluster_api::ApiError,
    content::MAX_BLOCK,
};
use cluster_import::malformed;
use cluster_unixfs::{
    Block, LongCid,
    car::CarReader,
    cid_format,
    read::{Content, inspect},
};
use futures_util::StreamExt;

/// Longer than the text of any CID.
const MAX_ROOT_PART: usize = 1024;

/// A CAR file that is being read.
struct Car {
    path: Vec<u8>,
    reader: CarReader,
    /// The root block, held back until the end so that a pin of the root finds the other blocks.
    root_block: Option<Block>,
    /// Total size of the blocks so far, in bytes.
    bytes: u64,
    /// Whether the root may come at the end if the header names none.
    may_end_with_root: bool,
    has_header: bool,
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
        let mut car = None::<Car>;
        let mut root_part = None::<Vec<u8>>;
        let is_incremental = self.request.incremental.is_some();
        while let Some(piece) = pieces.next().await {
            match (piece?, &mut car) {
                (AddPiece::File { path, .. }, None) => {
                    let reader = CarReader::new(MAX_BLOCK);
                    // The client has hashed the blocks, and each receiver verifies what it stores, except a Go peer.
                    let roster = &self.adding.roster;
                    let reader =
                        if is_incremental && !roster.running().iter().any(|peer| roster.is_foreign(peer)) {
                            reader.unverified()
                        } else {
                            reader
                        };
                    car = Some(Car {
                        path,
                        reader,
                        root_block: None,
                        bytes: 0,
                        may_end_with_root: self.request.is_version || is_incremental,
                        has_header: false,
                    });
                }
                (AddPiece::File { path, .. }, Some(_))
                    if is_incremental
                        && root_part.is_none()
                        && [ROOT_PART, SPARSE_ROOT_PART].map(str::as_bytes).contains(&&*path) =>
                {
                    self.is_sparse = path == SPARSE_ROOT_PART.as_bytes();
                    root_part = Some(Vec::new());
                }
                (AddPiece::Bytes(bytes), _) if let Some(text) = &mut root_part => {
                    text.extend(bytes.iter().take(MAX_ROOT_PART - text.len()));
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
        let root = match root_part.and_then(|text| cid_format::parse(str::from_utf8(&text).ok()?.trim())) {
            Some(named) if root.is_none_or(|root| root == named) => Some(named),
            _ if is_incremental => {
                return Err(malformed("an incremental upload must end with a part that names its root"));
            }
            _ => root.or(root_block.as_ref().map(|last| last.cid)),
        };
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
        loop {
            let block = car.reader.next_block().map_err(malformed)?;
            let root = car.root()?;
            if car.reader.roots().is_some() && !std::mem::replace(&mut car.has_header, true) {
                self.on_header(root).await?;
            }
            let Some(block) = block else { return Ok(()) };
            car.bytes += block.data.len() as u64;
            if root == Some(block.cid) {
                car.root_block = Some(block);
            } else if root.is_none() && self.request.incremental.is_none() {
                self.send(car.root_block.replace(block)).await?;
            } else {
                self.send([block]).await?;
            }
        }
    }

    async fn on_header(&mut self, root: Option<LongCid>) -> Result<(), ApiError> {
        self.has_whole_roots |= root.is_none();
        if let Some(root) = root.as_ref().and_then(cid_format::shorten) {
            Box::pin(self.follow_policy_of(&root)).await?;
            self.join_holders(&root).await?;
        }
        if self.request.incremental.is_some() { self.report_allocations().await } else { Ok(()) }
    }
}
