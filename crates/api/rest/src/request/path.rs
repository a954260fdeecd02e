//! Parses the path of a request.

use crate::errors::{RestError, bad_request};
use cluster_api_server::query::Query;
use cluster_core::{Cid, PinKey};
use cluster_unixfs::LongCid;
use http::Uri;
use percent_encoding::percent_decode_str;
use std::borrow::Cow;

/// Returns the percent-decoded path segment at the zero-based `index`.
pub(crate) fn segment(uri: &Uri, index: usize) -> Result<Cow<'_, str>, RestError> {
    decoded(uri.path().split('/').nth(index + 1).unwrap_or_default())
}

/// Returns the percent-decoded path after the first segment: `/pins/ipfs/x` gives `/ipfs/x`.
pub(crate) fn below_first(uri: &Uri) -> Result<Cow<'_, str>, RestError> {
    let path = uri.path();
    let second = path.get(1..).and_then(|rest| rest.find('/')).map_or(path.len(), |at| at + 1);
    decoded(path.get(second..).unwrap_or_default())
}

fn decoded(text: &str) -> Result<Cow<'_, str>, RestError> {
    percent_decode_str(text).decode_utf8().map_err(|_| bad_request("the path is not UTF-8"))
}

/// Parses the CID in the second segment of the path.
pub(crate) fn cid(uri: &Uri) -> Result<Cid, RestError> {
    parse_cid(&segment(uri, 1)?)
}

/// Parses the CID in the second segment of the path as that of a block.
pub(crate) fn block_cid(uri: &Uri) -> Result<LongCid, RestError> {
    parse_block_cid(&segment(uri, 1)?)
}

pub(crate) fn parse_block_cid(text: &str) -> Result<LongCid, RestError> {
    text.parse().map_err(|error| bad_request(format!("error decoding Cid: {error}")))
}

/// Parses the CID in the second segment of the path as the key of a pin.
pub(crate) fn pin_key(uri: &Uri) -> Result<PinKey, RestError> {
    cid(uri).map(|cid| PinKey::from_cid(&cid))
}

/// Parses the parameter `cids`, which has commas between them.
pub(crate) fn cids_in_query(uri: &Uri) -> Result<Vec<Cid>, RestError> {
    Query::parse(uri.query()).get("cids").unwrap_or_default().split(',').map(parse_cid).collect()
}

pub(crate) fn parse_cid(text: &str) -> Result<Cid, RestError> {
    cluster_core::parse_cid(text).map_err(|error| bad_request(format!("error decoding Cid: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segments_are_decoded() {
        let uri: Uri = "/pins/ipfs/bafkqaaa/a%20b".parse().unwrap();
        assert_eq!(segment(&uri, 1).unwrap(), "ipfs");
        assert_eq!(below_first(&uri).unwrap(), "/ipfs/bafkqaaa/a b");
        assert!(segment(&"/pins/%ff".parse().unwrap(), 1).is_err());
    }
}
