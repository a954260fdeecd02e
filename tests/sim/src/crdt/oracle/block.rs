//! Decodes Merkle-CRDT blocks for the test oracle, independently of the production decoder.

use anyhow::{Context, Result, bail, ensure};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// A block's ID: its SHA-256 hash.
pub(in crate::crdt) type Name = [u8; 32];

/// The content of a block.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(in crate::crdt) struct BlockContent {
    pub(in crate::crdt) links: Vec<Name>,
    /// The pins that this block adds, as a map from binary CID to encoded pin.
    pub(in crate::crdt) elements: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The pin versions that this block removes, as `(binary CID, ID of the block that added the version)`.
    pub(in crate::crdt) tombstones: Vec<(Vec<u8>, Name)>,
    pub(in crate::crdt) priority: u64,
    pub(in crate::crdt) run: Option<u64>,
}

impl BlockContent {
    /// Decodes a block written by a simulated replica, rejecting any deviation from the expected encoding.
    pub(in crate::crdt) fn read(name: &Name, bytes: &[u8]) -> Result<Self> {
        let hash: Name = Sha256::digest(bytes).into();
        ensure!(hash == *name, "a block does not hash to its name");
        let mut content = Self::default();
        let mut parts = split(bytes)?.into_iter().peekable();
        while let Some(Part::Bytes(2, link)) = parts.next_if(|part| matches!(part, Part::Bytes(2, _))) {
            match split(link)?.as_slice() {
                [Part::Bytes(1, cid), Part::Bytes(2, []), Part::Number(3, 0)] => {
                    let hash = cid
                        .strip_prefix(&[1, 0x70, 0x12, 32])
                        .context("a link is not to a block of the DAG")?;
                    content.links.push(hash.try_into()?);
                }
                other => bail!("a link has unexpected fields ({} in total)", other.len()),
            }
        }
        ensure!(content.links.is_sorted(), "the links of a block are not in order");
        let (Some(Part::Bytes(1, delta)), None) = (parts.next(), parts.next()) else {
            bail!("a block has no delta")
        };
        for part in split(delta)? {
            match part {
                Part::Bytes(1, element) => match split(element)?.as_slice() {
                    [Part::Bytes(1, key), Part::Bytes(3, value)] => {
                        let old = content.elements.insert(base32(key)?, value.to_vec());
                        ensure!(old.is_none(), "a delta repeats a key");
                    }
                    other => bail!("an element has unexpected fields ({} in total)", other.len()),
                },
                Part::Bytes(2, tombstone) => match split(tombstone)?.as_slice() {
                    [Part::Bytes(1, key), Part::Bytes(2, id)] => {
                        let id = base32(id)?;
                        let block =
                            id.strip_prefix(&[0x12, 32]).context("a tombstone does not name a block")?;
                        content.tombstones.push((base32(key)?, block.try_into()?));
                    }
                    other => bail!("a tombstone has unexpected fields ({} in total)", other.len()),
                },
                Part::Number(3, priority) => content.priority = priority,
                Part::Number(100, run) => content.run = Some(run),
                _ => bail!("a delta has an unknown field"),
            }
        }
        let both = content.tombstones.iter().any(|(key, _)| content.elements.contains_key(key));
        ensure!(!both, "a delta adds and removes one key");
        Ok(content)
    }
}

enum Part<'a> {
    Number(u64, u64),
    Bytes(u64, &'a [u8]),
}

/// Splits a protobuf message into its fields.
fn split(mut bytes: &[u8]) -> Result<Vec<Part<'_>>> {
    let mut parts = Vec::new();
    while !bytes.is_empty() {
        let tag = number(&mut bytes)?;
        match tag & 7 {
            0 => parts.push(Part::Number(tag >> 3, number(&mut bytes)?)),
            1 => {
                let (fixed, rest) = bytes.split_first_chunk().context("a number is cut off")?;
                parts.push(Part::Number(tag >> 3, u64::from_le_bytes(*fixed)));
                bytes = rest;
            }
            2 => {
                let len = usize::try_from(number(&mut bytes)?)?;
                let (body, rest) = bytes.split_at_checked(len).context("a field is cut off")?;
                parts.push(Part::Bytes(tag >> 3, body));
                bytes = rest;
            }
            other => bail!("a field has the unexpected wire type {other}"),
        }
    }
    Ok(parts)
}

fn number(bytes: &mut &[u8]) -> Result<u64> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let (first, rest) = bytes.split_first().context("a number is cut off")?;
        *bytes = rest;
        value |= u64::from(first & 0x7f) << shift;
        if *first < 0x80 {
            return Ok(value);
        }
    }
    bail!("a number has more than ten bytes")
}

/// Decodes a pin key or block ID as it appears in a delta: a slash followed by base32.
fn base32(text: &[u8]) -> Result<Vec<u8>> {
    let encoded = text.strip_prefix(b"/").context("a key does not start with a slash")?;
    let mut bits = 0u32;
    let mut count = 0;
    let mut bytes = Vec::new();
    for c in encoded {
        let value = match c {
            b'A'..=b'Z' => c - b'A',
            b'2'..=b'7' => c - b'2' + 26,
            other => bail!("byte {other} is not valid in base32"),
        };
        bits = (bits << 5) | u32::from(value);
        count += 5;
        if count >= 8 {
            count -= 8;
            bytes.push((bits >> count) as u8);
            bits &= (1 << count) - 1;
        }
    }
    Ok(bytes)
}
