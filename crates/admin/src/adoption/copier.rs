//! Reads blocks from Kubo, verifies them, and hands them to the peer in batches.

use super::AdoptError;
use crate::progress::Progress;
use cluster_client::{AddFormat, AddOptions, AddPiece, Client};
use cluster_core::{
    Cid, PinMode, access,
    ports::{ContentBlocks, ipfs_connector::IpfsError},
    rate_limit::OncePer,
};
use cluster_kubo::Kubo;
use cluster_unixfs::{Block, LongCid, Walk, car, cid_format, links::links};
use futures_util::{future::try_join_all, stream};
use indicatif::HumanBytes;
use std::{
    cell::{Cell, RefCell},
    collections::{HashMap, HashSet},
    fmt, io,
    time::{Duration, Instant},
};

/// How many blocks of one DAG are read at once.
const AT_ONCE: usize = 4;
/// With so many bytes, a batch is sent.
const BATCH: usize = 16 << 20;
/// A CAR file needs a root. Nobody pins this inlined one, so the node keeps all batches until an hour after the last.
const BATCH_ROOT: &str = "bafkqablbmrxxa5a";
/// How many bad blocks of one DAG are named.
const NAMED: usize = 3;
/// How often progress is printed where no bar is shown.
const TELL_EVERY: Duration = Duration::from_secs(10);

pub(super) struct Copier<'a> {
    kubo: &'a Kubo,
    /// `None` in a dry run.
    peer: Option<&'a Client>,
    /// The copied blocks by a hash of their CIDs, each with whether it is known to have no links.
    seen: RefCell<HashMap<[u8; 32], bool>>,
    /// The blocks that Kubo keeps, by a hash of their multihashes, and the roots below which all are among them.
    marked: RefCell<HashSet<[u8; 16]>>,
    walked: RefCell<HashSet<[u8; 32]>>,
    /// The blocks that were made here, and that Kubo lacks.
    pub(super) made: RefCell<HashMap<LongCid, Block>>,
    bytes: Cell<u64>,
    batch: RefCell<Vec<u8>>,
    told: RefCell<OncePer>,
}

/// The blocks of a DAG that Kubo cannot supply.
#[derive(Default)]
pub(super) struct Loss {
    count: usize,
    first: Vec<String>,
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "in Kubo, {}", self.first.join(", "))?;
        if self.count > NAMED { write!(f, ", and {} more", self.count - NAMED) } else { Ok(()) }
    }
}

/// Reads a block, or says what is wrong with it.
pub(super) async fn verified(kubo: &Kubo, cid: LongCid) -> Result<Result<Block, &'static str>, IpfsError> {
    Ok(match kubo.get_block(cid).await {
        Ok(Some(data)) if cid_format::matches(&cid, &data) == Some(true) => Ok(Block { cid, data }),
        Ok(Some(_)) => Err("is damaged"),
        Ok(None) if kubo.denies(cid).await => Err(crate::kubo_setup::DENIED),
        Ok(None) => Err("is lost"),
        Err(IpfsError::BadAnswer { .. }) => Err("is too large for the node"),
        Err(error) => return Err(error),
    })
}

fn fingerprint(cid: &LongCid) -> [u8; 32] {
    access::hash(&LongCid::new_v1(cid.codec(), *cid.hash()).to_bytes())
}

fn mark_of(cid: &LongCid) -> [u8; 16] {
    access::hash(&cid.hash().to_bytes()).first_chunk().copied().unwrap_or_default()
}

impl<'a> Copier<'a> {
    pub(super) fn new(kubo: &'a Kubo, peer: Option<&'a Client>) -> Self {
        Self {
            kubo,
            peer,
            seen: RefCell::default(),
            marked: RefCell::default(),
            walked: RefCell::default(),
            made: RefCell::default(),
            bytes: 0.into(),
            batch: RefCell::default(),
            told: OncePer::after(TELL_EVERY, Instant::now()).into(),
        }
    }

    pub(super) fn mark(&self, cid: &LongCid) {
        self.marked.borrow_mut().insert(mark_of(cid));
    }

    pub(super) fn is_marked(&self, cid: &LongCid) -> bool {
        self.marked.borrow().contains(&mark_of(cid))
    }

    pub(super) fn has_walked(&self, root: &LongCid) -> bool {
        self.walked.borrow().contains(&fingerprint(root))
    }

    /// Returns the number and the bytes of the distinct blocks so far.
    pub(super) fn totals(&self) -> (usize, u64) {
        (self.seen.borrow().len(), self.bytes.get())
    }

    /// Copies all intact blocks of a DAG. The peer has them once all copying has ended, and [`Copier::flush`] has returned.
    pub(super) async fn copy(
        &self,
        root: &Cid,
        mode: PinMode,
        progress: &Progress,
    ) -> Result<Option<Loss>, AdoptError> {
        let mut walk = Walk::new(cid_format::lengthen(root), mode == PinMode::Recursive);
        let mut loss = Loss::default();
        loop {
            let is_needed = |cid: &LongCid| self.seen.borrow().get(&fingerprint(cid)) != Some(&true);
            let cids = Vec::from_iter(walk.by_ref().filter(is_needed).take(AT_ONCE));
            if cids.is_empty() {
                self.walked
                    .borrow_mut()
                    .extend((mode == PinMode::Recursive).then(|| fingerprint(&cid_format::lengthen(root))));
                return Ok((loss.count > 0).then_some(loss));
            }
            for (cid, block) in cids.iter().zip(try_join_all(cids.iter().map(|cid| self.read(*cid))).await?) {
                self.mark(cid);
                let block = block.inspect(|block| self.keep(block));
                if let Err(fault) = block
                    .and_then(|block| walk.follow(cid, &block.data).or(Err("has links that cannot be read")))
                {
                    loss.count += 1;
                    loss.first.extend((loss.count <= NAMED).then(|| format!("the block {cid} {fault}")));
                }
            }
            if self.batch.borrow().len() >= BATCH {
                self.flush().await?;
            }
            self.tell(progress);
        }
    }

    async fn read(&self, cid: LongCid) -> Result<Result<Block, &'static str>, IpfsError> {
        if let Some(block) = self.made.borrow().get(&cid) {
            return Ok(Ok(block.clone()));
        }
        verified(self.kubo, cid).await
    }

    fn keep(&self, block: &Block) {
        let is_leaf = links(&block.cid, &block.data).is_ok_and(|links| links.is_empty());
        if cid_format::inlined(&block.cid).is_none()
            && self.seen.borrow_mut().insert(fingerprint(&block.cid), is_leaf).is_none()
        {
            self.bytes.update(|bytes| bytes + block.data.len() as u64);
            let mut batch = self.batch.borrow_mut();
            batch.extend(car::before_block(block));
            batch.extend_from_slice(&block.data);
        }
    }

    fn tell(&self, progress: &Progress) {
        let doing = format!("verified {}", HumanBytes(self.bytes.get()));
        if !progress.describe(doing.clone()) && self.told.borrow_mut().due(Instant::now()).is_some() {
            eprintln!("{doing} in {} blocks so far", self.totals().0);
        }
    }

    pub(super) async fn flush(&self) -> Result<(), AdoptError> {
        let batch = self.batch.take();
        let Some(peer) = self.peer.filter(|_| !batch.is_empty()) else { return Ok(()) };
        let header = car::car_header(cid_format::parse(BATCH_ROOT).as_slice()).map_err(io::Error::other);
        let pieces = [
            Ok(AddPiece::File { path: b"kubo.car".to_vec(), attributes: Default::default() }),
            header.map(|header| AddPiece::Bytes(header.into())),
            Ok(AddPiece::Bytes(batch.into())),
        ];
        let options =
            AddOptions { format: AddFormat::Car, is_local: true, no_pin: true, ..AddOptions::default() };
        let mut lines = Box::pin(peer.add(&options, stream::iter(pieces))).await?;
        while lines.next().await.transpose()?.is_some() {}
        Ok(())
    }
}
