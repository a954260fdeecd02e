//! Lets a download that is repeated rebuild the blocks of its earlier runs, and check them against their CIDs.
//!
//! The journal has a record for each block, in the order of reading: those of its bytes that are not in the staged files. That
//! is all of a folder's block, and a few bytes of a leaf. Neither is trusted, so neither needs to be synced: the download goes
//! on at the first block that does not match.

use super::{DownloadError, DownloadEvent, cannot_write, staged_file::Destination};
use crate::transfer::Events;
use bytes::Bytes;
use cluster_fetch::DagScope;
use cluster_unixfs::{
    Block, LongCid, car,
    cid_format::{self, RAW},
    node::{DagNode, Kind, UnixFs},
};

use std::{
    fs::File,
    io::{self, BufReader, BufWriter, Read, Seek, SeekFrom, Write},
    ops::Range,
    path::PathBuf,
};

/// The records are written after so many bytes of blocks. A process that is killed loses no more than these.
const FLUSH_AFTER: usize = 256 << 10;

/// No peer sends a larger block, so a record with a greater length is damaged.
const MAX_BLOCK: usize = 4 << 20;

/// A record begins with four lengths, each in four bytes.
const HEADER: usize = 16;

pub(super) struct Journal {
    path: PathBuf,
    /// `None` once a record is missing or wrong.
    earlier: Option<BufReader<File>>,
    /// The length of the records that have matched, and of their blocks.
    matched: (u64, u64),
    writer: BufWriter<File>,
    unflushed: usize,
    events: Events<DownloadEvent>,
}

impl Journal {
    pub(super) fn open(path: PathBuf, events: Events<DownloadEvent>) -> Result<Self, DownloadError> {
        let writer = File::options().write(true).create(true).truncate(false).open(&path);
        let writer = BufWriter::new(writer.map_err(cannot_write(&path))?);
        let earlier = Some(BufReader::new(File::open(&path).map_err(cannot_write(&path))?));
        Ok(Self { path, earlier, matched: (0, 0), writer, unflushed: 0, events })
    }

    /// Returns the next block of the earlier runs, if it is intact. After the first that is not, there are no more.
    pub(super) fn replay(
        &mut self,
        cid: &LongCid,
        out: &mut dyn Destination,
    ) -> Result<Option<Bytes>, DownloadError> {
        let Some(earlier) = &mut self.earlier else { return Ok(None) };
        match rebuild(earlier, out).filter(|(block, _)| cid_format::matches(cid, block) == Some(true)) {
            Some((block, record)) => {
                self.matched = (self.matched.0 + record as u64, self.matched.1 + block.len() as u64);
                Ok(Some(block.into()))
            }
            None => self.end_replay().map(|()| None),
        }
    }

    fn end_replay(&mut self) -> Result<(), DownloadError> {
        let (records, blocks) = self.matched;
        if self.earlier.take().is_none() {
            return Ok(());
        }
        if blocks > 0 {
            self.events.send(DownloadEvent::Resumed(blocks));
        }
        let file = self.writer.get_mut();
        file.set_len(records).and_then(|()| file.seek(SeekFrom::End(0))).map_err(cannot_write(&self.path))?;
        Ok(())
    }

    /// Adds a block that was fetched for a CAR file, which has the scope `All`, or for files.
    pub(super) fn record(
        &mut self,
        cid: &LongCid,
        block: &Bytes,
        scope: &DagScope,
    ) -> Result<(), DownloadError> {
        let (gap, staged) = match scope {
            DagScope::All => {
                (car::before_block(&Block { cid: *cid, data: block.clone() }).len(), 0..block.len())
            }
            _ => (0, file_data(cid, block).unwrap_or_default()),
        };
        self.append(gap, staged, block).map_err(cannot_write(&self.path))
    }

    /// The part `staged` of the block is written to the destination after `gap` other bytes.
    fn append(&mut self, gap: usize, staged: Range<usize>, block: &[u8]) -> io::Result<()> {
        let before = &block[..staged.start];
        let after = &block[staged.end..];
        let header =
            [gap, before.len(), staged.len(), after.len()].map(|length| (length as u32).to_be_bytes());
        [header.as_flattened(), before, after].iter().try_for_each(|part| self.writer.write_all(part))?;
        self.unflushed += block.len();
        if self.unflushed >= FLUSH_AFTER {
            self.unflushed = 0;
            self.writer.flush()?;
        }
        Ok(())
    }

    pub(super) fn finish(mut self) -> Result<(), DownloadError> {
        self.end_replay()
    }
}

/// Returns the block of the next record, unverified, and the length of that record.
fn rebuild(records: &mut impl Read, out: &mut dyn Destination) -> Option<(Vec<u8>, usize)> {
    let mut header = [[0; 4]; 4];
    records.read_exact(header.as_flattened_mut()).ok()?;
    let lengths = header.map(|length| u32::from_be_bytes(length) as usize);
    let [gap, before, staged, after] = Some(lengths).filter(|all| all.iter().all(|one| *one <= MAX_BLOCK))?;
    let mut block = vec![0; before + staged + after];
    records.read_exact(&mut block[..before]).ok()?;
    records.read_exact(&mut block[before + staged..]).ok()?;
    (staged == 0 || out.read_earlier(gap, &mut block[before..][..staged]))
        .then_some((block, HEADER + before + after))
}

/// Returns which bytes of `block` are those of a file.
fn file_data(cid: &LongCid, block: &Bytes) -> Option<Range<usize>> {
    if cid.codec() == RAW {
        return Some(0..block.len());
    }
    let message = UnixFs::read(block.slice_ref(DagNode::read(block).ok()?.data)).ok()?;
    let data = message.data.filter(|_| matches!(message.kind, Kind::File | Kind::Raw))?;
    let start = data.as_ptr().addr().checked_sub(block.as_ptr().addr())?;
    Some(start..start + data.len()).filter(|range| range.end <= block.len())
}
