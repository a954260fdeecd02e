//! Parses values that several commands take.

use crate::{failure::Failure, link::Link};
use cluster_client::{
    Cid, IpfsPath,
    api_types::core::pasted::bare,
    go_duration::{self, DurationError},
};
use std::time::Duration;

/// Parses the duration given to a flag. Negative durations become zero, because every flag treats them as zero.
pub(crate) fn parse_duration(doing: &'static str, text: &str) -> Result<Duration, Failure> {
    match go_duration::parse(text) {
        Ok(duration) => Ok(duration),
        Err(DurationError::Negative) => Ok(Duration::ZERO),
        Err(error) => Err(Failure::client(doing, format!("invalid duration \"{text}\": {error}"))),
    }
}

/// Parses a CID, or a link that is no more than one.
pub(crate) fn parse_cid(text: &str) -> Result<Cid, Failure> {
    let of_link = || cluster_client::parse_cid(&target_of(text)?).ok();
    cluster_client::parse_cid(text).or_else(|e| of_link().ok_or_else(|| Failure::client("parsing cid", e)))
}

/// Parses a path such as `/ipfs/<CID>/…`, one without `/ipfs/` before it, or a link.
pub(crate) fn parse_path(text: &str) -> Result<IpfsPath, Failure> {
    let parse = |text: &str| IpfsPath::parse(text).or_else(|_| IpfsPath::parse(&format!("/ipfs/{text}")));
    let of_link = || parse(&target_of(text)?).ok();
    parse(text).or_else(|e| of_link().ok_or_else(|| Failure::client("parsing path", e)))
}

/// Mail and chat put marks around a link.
fn target_of(link: &str) -> Option<String> {
    let link = bare(link);
    Some(Link::parse(link.strip_prefix('<').and_then(|link| link.strip_suffix('>')).unwrap_or(link))?.target)
}
