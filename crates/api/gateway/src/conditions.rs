//! Conditional requests: the headers `If-…`, in the order that HTTP gives them.

use crate::headers::set;
use cluster_api_server::reply::{Reply, empty};
use cluster_unixfs::Mtime;
use http::{HeaderMap, HeaderName, StatusCode, header};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The end of the year 9999, beyond which HTTP has no dates.
const LAST_SECOND: u64 = 253_402_300_799;

/// All headers that can make a request get less than the whole content.
pub(crate) const PARTIAL: [HeaderName; 5] = [
    header::RANGE,
    header::IF_MATCH,
    header::IF_NONE_MATCH,
    header::IF_MODIFIED_SINCE,
    header::IF_UNMODIFIED_SINCE,
];

/// What tells a response from other versions of it.
pub(crate) struct Version {
    etag: String,
    /// In whole seconds.
    modified: Option<SystemTime>,
}

impl Version {
    pub(crate) fn tagged(etag: String) -> Self {
        Self { etag, modified: None }
    }

    /// Adds a date, if it is after 1970.
    pub(crate) fn dated(self, time: Option<Mtime>) -> Self {
        let seconds = time.and_then(|time| u64::try_from(time.seconds).ok());
        let seconds = seconds.filter(|seconds| (1..=LAST_SECOND).contains(seconds));
        Self { modified: seconds.map(|seconds| UNIX_EPOCH + Duration::from_secs(seconds)), ..self }
    }

    /// Returns the response with status 304 or 412, if the request's conditions call for one.
    pub(crate) fn short_answer(&self, request: &HeaderMap) -> Option<Reply> {
        let is_newer_than = |name| Some(self.modified? > date(request, name)?);
        let is_strong = |tag: &str| tag == self.etag && !tag.starts_with("W/");
        let is_expected = lists(request, header::IF_MATCH, is_strong)
            .or_else(|| is_newer_than(header::IF_UNMODIFIED_SINCE).map(|is_newer| !is_newer));
        let is_same = |tag: &str| tag.trim_start_matches("W/") == self.etag.trim_start_matches("W/");
        let is_cached = lists(request, header::IF_NONE_MATCH, is_same)
            .or_else(|| is_newer_than(header::IF_MODIFIED_SINCE).map(|is_newer| !is_newer));
        let mut reply = empty(match (is_expected, is_cached) {
            (Some(false), _) => StatusCode::PRECONDITION_FAILED,
            (_, Some(true)) => StatusCode::NOT_MODIFIED,
            _ => return None,
        });
        set(&mut reply, header::ETAG, &self.etag);
        Some(reply)
    }

    /// Answers with `fresh`, unless there is a [short answer](Version::short_answer).
    pub(crate) fn answer<E>(
        &self,
        request: &HeaderMap,
        fresh: impl FnOnce() -> Result<Reply, E>,
    ) -> Result<Reply, E> {
        self.short_answer(request).map_or_else(|| fresh().map(|reply| self.describe(reply)), Ok)
    }

    /// Adds the tag and the date to a response.
    pub(crate) fn describe(&self, mut reply: Reply) -> Reply {
        set(&mut reply, header::ETAG, &self.etag);
        if let Some(modified) = self.modified {
            set(&mut reply, header::LAST_MODIFIED, httpdate::fmt_http_date(modified));
        }
        reply
    }

    /// Returns whether a range may be sent: the client has the other parts of this very version, or does not care.
    pub(crate) fn allows_range(&self, request: &HeaderMap) -> bool {
        let Some(given) = request.get(header::IF_RANGE).filter(|given| !given.is_empty()) else {
            return true;
        };
        *given == self.etag || date(request, header::IF_RANGE).is_some_and(|date| Some(date) == self.modified)
    }
}

/// Returns whether a header lists `*` or a tag that `matches`; `None` without the header.
fn lists(request: &HeaderMap, name: HeaderName, matches: impl Fn(&str) -> bool) -> Option<bool> {
    let lists = request.get_all(name).iter().filter_map(|value| value.to_str().ok());
    let mut tags =
        lists.flat_map(|list| list.split(',')).map(str::trim).filter(|tag| !tag.is_empty()).peekable();
    tags.peek().is_some().then(|| tags.any(|tag| tag == "*" || matches(tag)))
}

fn date(request: &HeaderMap, name: HeaderName) -> Option<SystemTime> {
    httpdate::parse_http_date(request.get(name)?.to_str().ok()?).ok()
}
