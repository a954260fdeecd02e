//! The items of dag-cbor.

use super::BAD_LINK;
use crate::{LongCid, Malformed, node::read_cid};

/// The CBOR tag of a link.
pub(crate) const LINK_TAG: u64 = 42;

/// The beginning of a value. The values inside of it follow.
pub(crate) enum Item<'a> {
    Bytes(&'a [u8]),
    Text(&'a [u8]),
    List(u64),
    Map(u64),
    Tag(u64),
    Scalar { first: u8, number: u64 },
}

pub(crate) fn take_item<'a>(rest: &mut &'a [u8]) -> Result<Item<'a>, Malformed> {
    const CUT_OFF: Malformed = Malformed("it is cut off");
    let first = *rest.split_off_first().ok_or(CUT_OFF)?;
    let mut take = |length: u64| rest.split_off(..usize::try_from(length).or(Err(CUT_OFF))?).ok_or(CUT_OFF);
    let number = match first & 0x1f {
        small @ 0..24 => u64::from(small),
        size @ 24..28 => {
            take(1 << (size - 24))?.iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
        }
        _ => return Err(Malformed("an item has no definite length")),
    };
    Ok(match first >> 5 {
        2 => Item::Bytes(take(number)?),
        3 => Item::Text(take(number)?),
        4 => Item::List(number),
        5 => Item::Map(number),
        6 => Item::Tag(number),
        _ => Item::Scalar { first, number },
    })
}

/// Passes over `count` values, and adds their links to `links`.
fn take_values(rest: &mut &[u8], mut count: u64, links: &mut Vec<LongCid>) -> Result<(), Malformed> {
    while count > 0 {
        let value = *rest;
        let inside = match take_item(rest)? {
            Item::List(items) => items,
            Item::Map(entries) => entries.saturating_mul(2),
            Item::Tag(LINK_TAG) => {
                links.push(link(value).ok_or(BAD_LINK)?);
                1
            }
            Item::Tag(_) => 1,
            Item::Bytes(_) | Item::Text(_) | Item::Scalar { .. } => 0,
        };
        count = (count - 1).saturating_add(inside);
    }
    Ok(())
}

pub(super) fn links(mut block: &[u8]) -> Result<Vec<LongCid>, Malformed> {
    let mut links = Vec::new();
    take_values(&mut block, 1, &mut links)?;
    if block.is_empty() { Ok(links) } else { Err(Malformed("bytes follow its end")) }
}

pub(crate) fn link(mut value: &[u8]) -> Option<LongCid> {
    let Ok(Item::Tag(LINK_TAG)) = take_item(&mut value) else { return None };
    let Ok(Item::Bytes([0, cid @ ..]) | Item::Text([0, cid @ ..])) = take_item(&mut value) else {
        return None;
    };
    read_cid(cid)
}

pub(super) fn bytes(mut value: &[u8]) -> Option<&[u8]> {
    if let Ok(Item::Bytes(bytes)) = take_item(&mut value) { Some(bytes) } else { None }
}

pub(super) fn child<'a>(mut value: &'a [u8], name: &str) -> Option<&'a [u8]> {
    let skip = |rest: &mut &[u8], count| take_values(rest, count, &mut Vec::new()).ok();
    match take_item(&mut value).ok()? {
        Item::List(items) => {
            skip(&mut value, name.parse().ok().filter(|place| *place < items)?).map(|()| value)
        }
        Item::Map(entries) => {
            for _ in 0..entries {
                let Item::Text(key) = take_item(&mut value).ok()? else { return None };
                if key == name.as_bytes() {
                    return Some(value);
                }
                skip(&mut value, 1)?;
            }
            None
        }
        _ => None,
    }
}
