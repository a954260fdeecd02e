//! The query parameters for listing pins (reference/pinning-service-api.md#listing).

use crate::{created::Created, requested::MAX_NAME};
use cluster_api_types::{Timestamp, TimestampError, json, pinsvc::Status};
use cluster_core::{NotACid, Pin, PinKey, PinKind, PinKindFilter, parse_cid, pinset::search::PinSearch};
use std::collections::{BTreeMap, BTreeSet};

const LIMIT: usize = 10;

const MAX_LIMIT: usize = 1000;

/// An invalid query parameter. The error message is returned in a 400 response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ListQueryError {
    #[error("error decoding cid: {0}")]
    Cid(#[from] NotACid),
    #[error("name is longer than {MAX_NAME} characters")]
    Name,
    /// The `status` parameter contains no known status.
    #[error("unknown status: use one or more of queued, pinning, pinned and failed")]
    Status,
    #[error("limit must be a number, at least 1")]
    Limit,
    #[error("error decoding {name}: {source}")]
    Time { name: &'static str, source: TimestampError },
    #[error("meta must be a JSON object with strings as values: {cause}")]
    Metadata { cause: String },
}

/// The filters and page size of a `GET /pins` request.
#[derive(Debug)]
pub(crate) struct ListQuery {
    /// Restricts the listing to these CIDs, unless the set is empty.
    pub(crate) cids: BTreeSet<PinKey>,
    /// Only pins with one of these statuses; all if empty.
    statuses: BTreeSet<Status>,
    name: Option<NameFilter>,
    pub(crate) before: Option<Created>,
    pub(crate) after: Option<Created>,
    metadata: BTreeMap<String, String>,
    /// The maximum number of pins to return.
    pub(crate) limit: usize,
}

#[derive(Debug)]
struct NameFilter {
    text: String,
    compare: Compare,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Compare {
    Exact,
    ExactInAnyCase,
    Part,
    PartInAnyCase,
}

impl NameFilter {
    fn new(text: &str, strategy: Option<&str>) -> Self {
        let compare = match strategy {
            Some("iexact") => Compare::ExactInAnyCase,
            Some("partial") => Compare::Part,
            Some("ipartial") => Compare::PartInAnyCase,
            // Unknown `match` values also fall back to an exact match, as in Go IPFS Cluster.
            _ => Compare::Exact,
        };
        let text = match compare {
            Compare::Exact | Compare::Part => text.to_owned(),
            Compare::ExactInAnyCase | Compare::PartInAnyCase => text.to_lowercase(),
        };
        Self { text, compare }
    }

    fn matches(&self, name: &str) -> bool {
        match self.compare {
            Compare::Exact => name == self.text,
            Compare::ExactInAnyCase => name.to_lowercase() == self.text,
            Compare::Part => name.contains(&self.text),
            Compare::PartInAnyCase => name.to_lowercase().contains(&self.text),
        }
    }
}

impl ListQuery {
    /// Parses a query string. Unknown parameters are ignored.
    pub(crate) fn parse(query: &str) -> Result<Self, ListQueryError> {
        let pairs: Vec<_> =
            form_urlencoded::parse(query.as_bytes()).filter(|(_, text)| !text.is_empty()).collect();
        let first = |name: &str| pairs.iter().find(|(key, _)| key == name).map(|(_, text)| text.as_ref());
        // Clients send lists with commas or as repeated parameters.
        let list = |name: &'static str| {
            let texts =
                pairs.iter().filter(move |(key, _)| key == name).flat_map(|(_, text)| text.split(','));
            texts.map(str::trim).filter(|text| !text.is_empty())
        };
        let time = |name: &'static str| {
            let time = first(name).map(str::parse::<Timestamp>).transpose();
            time.map(|time| time.map(Created::from)).map_err(|source| ListQueryError::Time { name, source })
        };
        let cids: Result<_, NotACid> =
            list("cid").map(|text| parse_cid(text).map(|cid| PinKey::from_cid(&cid))).collect();
        let statuses: BTreeSet<Status> = list("status").filter_map(status).collect();
        if statuses.is_empty() && list("status").next().is_some() {
            return Err(ListQueryError::Status);
        }
        let name = first("name");
        if name.is_some_and(|name| name.chars().count() > MAX_NAME) {
            return Err(ListQueryError::Name);
        }
        let limit = match first("limit") {
            None => LIMIT,
            Some(text) => text.parse().ok().filter(|limit| *limit > 0).ok_or(ListQueryError::Limit)?,
        };
        let metadata = first("meta").map(|text| json::from_slice(text.as_bytes())).transpose();
        Ok(Self {
            cids: cids?,
            statuses,
            name: name.map(|name| NameFilter::new(name, first("match"))),
            before: time("before")?,
            after: time("after")?,
            metadata: metadata
                .map_err(|error| ListQueryError::Metadata { cause: error.to_string() })?
                .unwrap_or_default(),
            limit: limit.min(MAX_LIMIT),
        })
    }

    /// Returns whether pins with this status are listed.
    pub(crate) fn wants(&self, status: Status) -> bool {
        self.statuses.is_empty() || self.statuses.contains(&status)
    }

    /// Returns whether the query filters out at least one status.
    pub(crate) fn is_about_status(&self) -> bool {
        ![Status::Queued, Status::Pinning, Status::Pinned, Status::Failed]
            .into_iter()
            .all(|status| self.wants(status))
    }

    /// Returns whether `pin` passes all filters other than `status`.
    pub(crate) fn matches(&self, pin: &Pin) -> bool {
        let options = &pin.options;
        let is_in_time = || {
            let created = Created::of(pin);
            self.before.is_none_or(|before| created < before)
                && self.after.is_none_or(|after| created > after)
        };
        is_listed(pin)
            && (self.cids.is_empty() || self.cids.contains(&pin.key()))
            && self.name.as_ref().is_none_or(|name| name.matches(&options.name))
            && self.metadata.iter().all(|(key, text)| options.metadata.get(key) == Some(text))
            && ((self.before.is_none() && self.after.is_none()) || is_in_time())
    }

    /// Converts the query to a pinset search, which uses an index if possible. Returns `None` if there is no name,
    /// metadata or `after` filter, since reading newest-first until the page is full is then cheaper.
    pub(crate) fn search(&self) -> Option<PinSearch> {
        let is_by_time = self.name.is_none() && self.metadata.is_empty() && self.after.is_none();
        (!is_by_time).then(|| PinSearch {
            name: self
                .name
                .as_ref()
                .filter(|name| name.compare == Compare::Exact)
                .map(|name| name.text.clone()),
            metadata: self.metadata.clone().into_iter().collect(),
            // Ignore an `after` at or before the Unix epoch. It should match every pin, but searching by time would
            // skip pins without a timestamp.
            created_from: self.after.filter(|after| after.seconds() > 0).map(Created::second),
            ..all_listed()
        })
    }
}

/// Returns whether this API shows `pin`: an ordinary pin, or a sharded root. The roots of Go IPFS Cluster have no status
/// that it could report.
pub(crate) fn is_listed(pin: &Pin) -> bool {
    // A manifest is dag-pb, and the list of Go's shards is dag-cbor.
    const DAG_PB: u64 = 0x70;
    match pin.kind {
        PinKind::Data => true,
        PinKind::Meta => pin.reference.map_or(pin.created.is_some(), |shards| shards.codec() == DAG_PB),
        PinKind::Bad | PinKind::ClusterDag | PinKind::Shard => false,
    }
}

/// Returns a search that matches every pin that [`is_listed`], and the roots of Go IPFS Cluster.
pub(crate) fn all_listed() -> PinSearch {
    let (kinds, _) = PinKindFilter::parse(&[PinKind::Data.name(), PinKind::Meta.name()].join(","));
    PinSearch { kinds, ..PinSearch::default() }
}

fn status(word: &str) -> Option<Status> {
    Some(match word {
        "queued" => Status::Queued,
        "pinning" => Status::Pinning,
        "pinned" => Status::Pinned,
        "failed" => Status::Failed,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_core::{UnixSeconds, pinset::search::SearchOrder};

    fn pin(name: &str, seconds: u64) -> Pin {
        let mut pin = Pin { timestamp: Some(UnixSeconds(seconds)), ..Pin::new("bafkqaaa".parse().unwrap()) };
        pin.options.name = name.to_owned();
        pin.options.metadata = [("k".to_owned(), "v".to_owned()), ("l".to_owned(), "w".to_owned())].into();
        pin
    }

    #[test]
    fn every_condition_is_checked() {
        let pin = pin("Größe A", 1_769_854_830);
        for (query, expected) in [
            ("", true),
            ("unknown=1&name=&cid=&status=", true),
            ("name=Gr%C3%B6%C3%9Fe+A", true),
            ("name=gr%C3%B6%C3%9Fe+a", false),
            ("name=GR%C3%96%C3%9FE+A&match=iexact", true),
            ("name=GR%C3%96%C3%9FE&match=iexact", false),
            ("name=e+A&match=partial", true),
            ("name=E+A&match=partial", false),
            ("name=E+a&match=ipartial", true),
            ("name=x&match=ipartial", false),
            ("name=e+A&match=other", false),
            ("meta=%7B%22k%22%3A%22v%22%7D", true),
            ("meta=%7B%22k%22%3A%22v%22,%22l%22%3A%22v%22%7D", false),
            ("cid=bafkqaalb,bafkqaaa", true),
            ("cid=bafkqaalb&cid=bafkqaaa", true),
            ("cid=bafkqaalb", false),
            ("before=2026-01-31T10:20:31Z&after=2026-01-31T11:20:30%2B01:00", true),
            ("before=2026-01-31T10:20:30Z", false),
            ("after=2026-01-31T10:20:31Z", false),
        ] {
            assert_eq!(ListQuery::parse(query).unwrap().matches(&pin), expected, "{query}");
        }
        let shard = Pin { kind: PinKind::Shard, ..pin };
        assert!(!ListQuery::parse("").unwrap().matches(&shard));
    }

    #[test]
    fn statuses_and_limits_are_read() {
        let some = ListQuery::parse("status=queued,nonsense&status=pinning&limit=70").unwrap();
        assert!(some.wants(Status::Queued) && some.wants(Status::Pinning) && !some.wants(Status::Pinned));
        assert!(some.is_about_status());
        assert_eq!(some.limit, 70);
        let all = ListQuery::parse("status=queued,pinning,pinned,failed&limit=5000").unwrap();
        assert!(!all.is_about_status() && !ListQuery::parse("").unwrap().is_about_status());
        assert_eq!(all.limit, 1000);
        for (query, message) in [
            ("status=x", "unknown status: use one or more of queued, pinning, pinned and failed"),
            ("limit=0", "limit must be a number, at least 1"),
            ("limit=x", "limit must be a number, at least 1"),
            (
                "before=now",
                "error decoding before: \"now\" is not an RFC 3339 time such as 2026-01-31T10:20:30Z",
            ),
            ("meta=%5B%5D&limit=1", "meta must be a JSON object with strings as values: "),
            ("cid=x", "error decoding cid: "),
        ] {
            let error = ListQuery::parse(query).unwrap_err().to_string();
            assert!(error.starts_with(message), "{query}: {error}");
        }
        assert!(ListQuery::parse(&format!("name={}", "ü".repeat(255))).is_ok());
        assert!(matches!(ListQuery::parse(&format!("name={}", "x".repeat(256))), Err(ListQueryError::Name)));
    }

    #[test]
    fn searches_use_indexes_if_possible() {
        let search = |query| ListQuery::parse(query).unwrap().search();
        assert!(search("").is_none() && search("before=2026-01-31T10:20:30Z&status=pinned").is_none());
        assert_eq!(search("name=a").unwrap().name.as_deref(), Some("a"));
        assert!(search("name=a&match=partial").unwrap().is_all());
        let after = search("after=2026-01-31T10:20:30.5Z").unwrap();
        assert_eq!(after.created_from, Some(UnixSeconds(1_769_854_830).millis()));
        assert_eq!(after.order, SearchOrder::Any);
        assert!(search("after=1969-01-31T10:20:30Z").unwrap().is_all());
    }
}
