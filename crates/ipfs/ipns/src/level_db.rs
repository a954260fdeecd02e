//! Finds the records that a Kubo has published, in the files of its LevelDB. No call of Kubo returns one that has expired.
//!
//! Records are signed and numbered, so neither checksums nor the order of the files matter.

use crate::IpnsRecord;
use cluster_core::{PeerId, UnixMillis};
use data_encoding::BASE32_NOPAD;
use std::borrow::Cow;

/// The key of a record is this, and its name in base32.
const PREFIX: &[u8] = b"/ipns/";
/// A log is cut into pages of this size. Each fragment in a page has a header.
const LOG_PAGE: usize = 32 << 10;
/// A table ends with two places of blocks, and these bytes.
const FOOTER: usize = 48;
const MAGIC: [u8; 8] = 0xdb47_7524_8b80_fb57_u64.to_le_bytes();
/// The most bytes of a block that is unpacked. They usually have 4 KiB.
const MAX_BLOCK: usize = 16 << 20;

/// Returns the records in a file `*.log`, which may end in the middle of a write.
pub fn records_in_log(file: &[u8]) -> Vec<IpnsRecord> {
    let mut writes = Vec::new();
    for mut page in file.chunks(LOG_PAGE) {
        while let Some(&[.., low, high, _]) = page.split_off(..7)
            && let Some(fragment) = page.split_off(..usize::from(u16::from_le_bytes([low, high])))
        {
            writes.extend_from_slice(fragment);
        }
    }
    // Key and value each follow their length. That of such a key takes one byte.
    let starts = (1..writes.len()).filter(|at| writes[*at..].starts_with(PREFIX));
    let read = |mut rest: &[u8]| record(counted(&mut rest)?, counted(&mut rest)?);
    starts.filter_map(|at| read(&writes[at - 1..])).collect()
}

/// Returns the records in a file `*.ldb` or `*.sst`; `None` if it is damaged or unfinished.
pub fn records_in_table(file: &[u8]) -> Option<Vec<IpnsRecord>> {
    let mut footer = file.last_chunk::<FOOTER>()?.strip_suffix(&MAGIC)?;
    let _filters = (number(&mut footer)?, number(&mut footer)?);
    let mut records = Vec::new();
    let mut is_past = false;
    // The index has a key for each block, at or after its last.
    each_entry(&block_at(file, footer)?, &mut |last, place| {
        if is_past || last < PREFIX {
            return Some(());
        }
        is_past = !last.starts_with(PREFIX);
        each_entry(&block_at(file, place)?, &mut |key, value| {
            records.extend(record(key, value));
            Some(())
        })
    })?;
    Some(records)
}

fn record(key: &[u8], value: &[u8]) -> Option<IpnsRecord> {
    let name = PeerId::from_bytes(&BASE32_NOPAD.decode(key.strip_prefix(PREFIX)?).ok()?).ok()?;
    IpnsRecord::verify(name, value, UnixMillis(0)).ok()
}

fn number(from: &mut &[u8]) -> Option<usize> {
    prost::decode_length_delimiter(from).ok()
}

fn counted<'a>(from: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = number(from)?;
    from.split_off(..length)
}

fn little_endian(bytes: &[u8]) -> usize {
    bytes.iter().rev().fold(0, |sum, byte| sum << 8 | usize::from(*byte))
}

fn block_at<'a>(file: &'a [u8], mut place: &[u8]) -> Option<Cow<'a, [u8]>> {
    match file.get(number(&mut place)?..)?.split_at_checked(number(&mut place)?)? {
        (block, [0, ..]) => Some(block.into()),
        (block, [1, ..]) => unpack_snappy(block).map(Cow::from),
        _ => None,
    }
}

fn each_entry(block: &[u8], visit: &mut impl FnMut(&[u8], &[u8]) -> Option<()>) -> Option<()> {
    let (block, restarts) = block.split_last_chunk::<4>()?;
    let mut rest = &block[..block.len().checked_sub(little_endian(restarts).checked_mul(4)?)?];
    let mut key = Vec::new();
    while !rest.is_empty() {
        let shared = number(&mut rest)?;
        let own = number(&mut rest)?;
        let value = number(&mut rest)?;
        key.truncate(shared);
        key.extend_from_slice(rest.split_off(..own)?);
        // A key ends with the number of its write.
        visit(key.split_last_chunk::<8>()?.0, rest.split_off(..value)?)?;
    }
    Some(())
}

fn unpack_snappy(mut packed: &[u8]) -> Option<Vec<u8>> {
    let size = number(&mut packed).filter(|size| *size <= MAX_BLOCK)?;
    let mut block = Vec::new();
    while block.len() < size {
        let mut next = |bytes: usize| packed.split_off(..bytes).map(little_endian);
        let tag = next(1)?;
        let (length, distance) = match (tag & 3, tag >> 2) {
            (0, length) => {
                let length = if length < 60 { length } else { next(length - 59)? };
                block.extend_from_slice(packed.split_off(..length.checked_add(1)?)?);
                continue;
            }
            (1, bits) => ((bits & 7) + 4, (bits >> 3) << 8 | next(1)?),
            (2, length) => (length + 1, next(2)?),
            (_, length) => (length + 1, next(4)?),
        };
        for _ in 0..length {
            block.push(*block.get(block.len().checked_sub(distance)?)?);
        }
    }
    Some(block)
}

/// Also reaches the parts behind a valid footer.
#[cfg(feature = "fuzzing")]
pub(crate) fn read_in_all_ways(bytes: &[u8]) {
    _ = (records_in_log(bytes), records_in_table(&[bytes, &MAGIC].concat()));
    _ = (unpack_snappy(bytes), each_entry(bytes, &mut |_, _| Some(())));
}
