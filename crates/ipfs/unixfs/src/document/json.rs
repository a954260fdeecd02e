//! The values of dag-json. `serde_json` limits the depth of what it builds, but not of what it passes over.

use super::BAD_LINK;
use crate::{LongCid, Malformed};
use serde::de::{DeserializeOwned, IgnoredAny};

pub(crate) const NOT_JSON: Malformed = Malformed("it is not JSON");

pub(crate) fn take<T: DeserializeOwned>(rest: &mut &[u8]) -> Option<T> {
    let mut values = serde_json::Deserializer::from_slice(rest).into_iter();
    let value = values.next()?.ok()?;
    *rest = rest.get(values.byte_offset()..)?;
    Some(value)
}

pub(crate) fn take_sign(rest: &mut &[u8], sign: u8) -> Option<()> {
    *rest = rest.trim_ascii_start().strip_prefix(&[sign])?;
    Some(())
}

pub(super) fn links(mut block: &[u8]) -> Result<Vec<LongCid>, Malformed> {
    serde_json::from_slice::<IgnoredAny>(block).or(Err(NOT_JSON))?;
    let mut links = Vec::new();
    while let Some(at) = block.iter().position(|byte| matches!(byte, b'{' | b'"')) {
        block = &block[at..];
        if let Some(text) = link_text(block) {
            links.push(text.parse().or(Err(BAD_LINK))?);
        }
        if take_sign(&mut block, b'{').is_none() {
            take::<IgnoredAny>(&mut block).ok_or(NOT_JSON)?;
        }
    }
    Ok(links)
}

/// Returns the text of the CID if `value` is a link: a map with the one entry `"/"`, which is a string.
pub(super) fn link_text(mut value: &[u8]) -> Option<String> {
    take_sign(&mut value, b'{')?;
    take::<String>(&mut value).filter(|key| key == "/")?;
    take_sign(&mut value, b':')?;
    let text = take(&mut value)?;
    take_sign(&mut value, b'}').and(Some(text))
}

pub(super) fn child<'a>(mut value: &'a [u8], name: &str) -> Option<&'a [u8]> {
    let skip = |rest: &mut &[u8]| take::<IgnoredAny>(rest).and_then(|_| take_sign(rest, b','));
    if take_sign(&mut value, b'[').is_some() {
        (0..name.parse::<usize>().ok()?).try_for_each(|_| skip(&mut value))?;
        return take_sign(&mut value, b']').is_none().then_some(value);
    }
    take_sign(&mut value, b'{')?;
    loop {
        let key: String = take(&mut value)?;
        take_sign(&mut value, b':')?;
        if key == name {
            return Some(value);
        }
        skip(&mut value)?;
    }
}
