//! Parses the query parameters that filter and sort pin listings. Go IPFS Cluster ignores these parameters.

use crate::{
    errors::{RestError, bad_request},
    tenants::TenantMeant,
};
use cluster_api_server::{admission::auth::caller, query::Query};
use cluster_api_types::{Search, SearchError};
use cluster_core::{PinKindFilter, pinset::search::PinSearch};
use http::request::Parts;

/// Parses the filter and sort parameters. `kinds` is the `filter` parameter, already parsed by the caller.
pub(crate) fn search(query: &Query<'_>, kinds: PinKindFilter) -> Result<PinSearch, SearchError> {
    let metadata = query.metadata().map(|(key, value)| (key.to_owned(), value.to_owned()));
    let search = Search::from_query(&|name| query.get(name), metadata.collect())?;
    Ok(PinSearch { kinds, ..search.conditions() })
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
    use cluster_core::{UnixMillis, pinset::search::SearchOrder};

    fn parse(query: &str) -> Result<PinSearch, SearchError> {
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
    }
}
