//! Shortcuts for reading and writing the common kinds of CIDs. The general code of the crate `cid` allocates several times
//! for each, and was a tenth of the work of listing a pin.

use cid::{Cid, Version, multihash::Multihash};
use data_encoding::BASE32_NOPAD;

/// The longest binary CID that takes the shortcuts: four numbers of one byte, and a hash of 512 bits.
const BYTES: usize = 4 + 64;

/// The length of its text: the letter `b`, and base32.
const TEXT: usize = 1 + (BYTES * 8).div_ceil(5);

/// Parses a CID in which each number takes one byte, as in nearly all CIDs.
#[inline]
pub(super) fn from_bytes(bytes: &[u8]) -> Option<Cid> {
    match *bytes {
        [0x12, 32, ref digest @ ..] if digest.len() == 32 => {
            Cid::new_v0(Multihash::wrap(0x12, digest).ok()?).ok()
        }
        [1, codec @ ..0x80, hash @ ..0x80, length @ ..0x80, ref digest @ ..]
            if digest.len() == usize::from(length) =>
        {
            Some(Cid::new_v1(codec.into(), Multihash::wrap(hash.into(), digest).ok()?))
        }
        _ => None,
    }
}

/// Parses such a CID from lower-case base32. `None` does not mean that the text is invalid.
pub(super) fn from_text(text: &str) -> Option<Cid> {
    let mut upper = [0; TEXT];
    let mut bytes = [0; BYTES];
    let digits = text.strip_prefix('b').filter(|digits| !digits.bytes().any(|b| b.is_ascii_uppercase()))?;
    let upper = upper.get_mut(..digits.len())?;
    upper.copy_from_slice(digits.as_bytes());
    upper.make_ascii_uppercase();
    let bytes = bytes.get_mut(..BASE32_NOPAD.decode_len(upper.len()).ok()?)?;
    BASE32_NOPAD.decode_mut(upper, bytes).ok()?;
    from_bytes(bytes).filter(|cid| cid.version() == Version::V1)
}

/// Calls `take` with the text that `cid.to_string()` would return.
pub fn with_cid_text<T>(cid: &Cid, take: impl FnOnce(&str) -> T) -> T {
    let mut bytes = [0; BYTES];
    let mut text = [b'b'; TEXT];
    if cid.version() == Version::V1
        && let Ok(length) = cid.write_bytes(bytes.as_mut_slice())
    {
        let text = &mut text[..=BASE32_NOPAD.encode_len(length)];
        BASE32_NOPAD.encode_mut(&bytes[..length], &mut text[1..]);
        text.make_ascii_lowercase();
        if let Ok(text) = str::from_utf8(text) {
            return take(text);
        }
    }
    take(&cid.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shortcuts_agree_with_the_general_code() {
        let hash = |code, length| Multihash::wrap(code, &[0xa7; 64][..length]).unwrap();
        let mut cids = vec![Cid::new_v0(hash(0x12, 32)).unwrap()];
        for (codec, code) in [(0x55, 0), (0x70, 0x12), (0x0129, 0x12), (0x55, 0xb220)] {
            cids.extend((0..=64).map(|length| Cid::new_v1(codec, hash(code, length))));
        }
        let mut shortcuts = 0;
        for cid in cids {
            let text = cid.to_string();
            with_cid_text(&cid, |short| assert_eq!(short, text));
            shortcuts += usize::from(from_text(&text) == Some(cid));
            let cut = &text[..text.len() - 1];
            let mixed = text.replace('a', "A");
            for changed in
                [&text, cut, &mixed, &format!("{text}a"), &format!("{text}aaaaaaaa"), &format!("{text}é")]
            {
                assert!(from_text(changed).is_none_or(|read| read.to_string() == changed), "{changed}");
            }
        }
        assert_eq!(shortcuts, 2 * 65);
    }
}
