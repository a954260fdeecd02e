//! Parses the query parameters that filter and sort pin listings. Go IPFS Cluster ignores these parameters.

use crate::{
    errors::{RestError, bad_request},
    tenants::TenantMeant,
};
use cluster_api_server::{admission::auth::caller, query::Query};
use cluster_api_types::Timestamp;
use cluster_core::{
    PinKindFilter, UnixMillis,
    pinset::search::{PinSearch, SearchOrder},
};
use http::request::Parts;

/// An invalid query parameter. The error message is returned in a 400 response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PinSearchError {
    #[error("{name} must be a time such as 2026-01-31T12:00:00Z, not before 1970")]
    Time { name: &'static str },
    #[error("order must be newest or oldest; a tenant can also give name or largest")]
    Order,
}

/// Parses the filter and sort parameters. `kinds` is the `filter` parameter, already parsed by the caller.
pub(crate) fn search(query: &Query<'_>, kinds: PinKindFilter) -> Result<PinSearch, PinSearchError> {
    let text = |name| query.get(name).map(str::to_owned);
    let time = |name: &'static str| {
        let Some(text) = query.get(name) else { return Ok(None) };
        let time: Timestamp = text.parse().map_err(|_| PinSearchError::Time { name })?;
        let seconds = u64::try_from(time.unix_seconds()).map_err(|_| PinSearchError::Time { name })?;
        // Pin timestamps are whole seconds, so rounding the bound up to a whole second selects the same pins.
        let up = u64::from(time.subsec_nanos() > 0);
        Ok(Some(UnixMillis(seconds.saturating_add(up).saturating_mul(1000))))
    };
    Ok(PinSearch {
        kinds,
        name: text("name"),
        name_prefix: text("name-prefix"),
        name_part: text("name-contains"),
        text: text("search"),
        metadata: query.metadata().map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
        created_from: time("created-from")?,
        created_before: time("created-before")?,
        order: match query.get("order") {
            None => SearchOrder::Any,
            Some("newest") => SearchOrder::Newest,
            Some("oldest") => SearchOrder::Oldest,
            Some("name") => SearchOrder::Name,
            Some("largest") => SearchOrder::Largest,
            Some(_) => return Err(PinSearchError::Order),
        },
        ..PinSearch::default()
    })
}

/// Like [`search`], with the parameter `tenant`. A tenant's own view needs none.
pub(crate) fn of_request(
    TenantMeant(tenant): TenantMeant,
    head: &Parts,
    kinds: PinKindFilter,
) -> Result<PinSearch, RestError> {
    let tenant = tenant.filter(|_| caller(head).tenant.is_none());
    Ok(PinSearch { tenant, ..search(&Query::parse(head.uri.query()), kinds).map_err(bad_request)? })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(query: &str) -> Result<PinSearch, PinSearchError> {
        search(&Query::parse(Some(query)), PinKindFilter::ALL)
    }

    #[test]
    fn every_parameter_of_a_search_is_read() {
        assert!(parse("filter=pin&local=true").unwrap().is_all());
        let got = parse("name=a%20b&name-prefix=a&meta-k=v&meta-l=&created-from=2023-11-14T22:13:20Z&created-before=2023-11-14T22:13:20.5Z&order=newest").unwrap();
        let metadata = vec![("k".to_owned(), "v".to_owned()), ("l".to_owned(), String::new())];
        assert_eq!(
            got,
            PinSearch {
                kinds: PinKindFilter::ALL,
                name: Some("a b".to_owned()),
                name_prefix: Some("a".to_owned()),
                metadata,
                created_from: Some(UnixMillis(1_700_000_000_000)),
                created_before: Some(UnixMillis(1_700_000_001_000)),
                order: SearchOrder::Newest,
                ..PinSearch::default()
            }
        );
        assert_eq!(parse("created-from=yesterday"), Err(PinSearchError::Time { name: "created-from" }));
        assert_eq!(
            parse("created-before=1960-01-01T00:00:00Z"),
            Err(PinSearchError::Time { name: "created-before" })
        );
        assert_eq!(parse("order=up"), Err(PinSearchError::Order));
    }
}
