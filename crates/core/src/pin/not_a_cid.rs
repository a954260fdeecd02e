//! Parses user-supplied CIDs.

use cid::{Cid, Version, multibase};

/// A hint with example CIDs, appended to error messages.
pub(crate) const LOOKS_LIKE: &str = "a CID looks like \"bafybei…\" or \"Qm…\"";

/// The error returned when a string is not a valid CID. Its message shows what a valid CID looks like.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("\"{text}\" is not a CID ({cause}); {LOOKS_LIKE}")]
pub struct NotACid {
    text: String,
    cause: String,
}

/// Parses a CID of any version. `text` must contain only the CID.
///
/// # Errors
/// When the text is not a CID. The error quotes it.
pub fn parse_cid(text: &str) -> Result<Cid, NotACid> {
    if let Some(cid) = super::common_cid::from_text(text) {
        return Ok(cid);
    }
    let fail = |cause: String| NotACid { text: text.to_owned(), cause };
    // The `cid` crate would accept a path: it ignores everything up to and including `/ipfs/`.
    if text.contains('/') {
        return Err(fail("it is a path".to_owned()));
    }
    let cid: Cid = text.parse().map_err(|cause: cid::Error| fail(cause.to_string()))?;
    // The `cid` crate ignores trailing bytes, so check for extra characters after the CID here.
    let is_longer = |(_, bytes): (_, Vec<u8>)| bytes.len() > cid.encoded_len();
    if cid.version() == Version::V1 && multibase::decode(text).is_ok_and(is_longer) {
        return Err(fail("it has extra characters at the end".to_owned()));
    }
    Ok(cid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_that_is_no_cid_is_named_with_an_example() {
        assert!(parse_cid("bafkqaaa").is_ok());
        for text in [
            "",
            "nope",
            "bafkqaa",
            "bafkqaaaa",
            "bafkqabtimvwgy3ykaa",
            "Qm",
            "/ipfs/bafkqaaa",
            "x/ipfs/bafkqaaa",
        ] {
            let error = parse_cid(text).unwrap_err().to_string();
            assert!(
                error.starts_with(&format!("\"{text}\" is not a CID")) && error.contains("bafy"),
                "{error}"
            );
        }
    }
}
