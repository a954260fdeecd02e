//! Search, pagination, totals and events, which are extensions to the Go API. Go servers ignore search parameters and
//! return everything, and respond with 404 to the new endpoints such as `/totals`.

use super::{Call, Client, page::Page, pins::local};
use crate::{ClientError, Lines, Scope};
use cluster_api_types::{BulkChange, BulkOutcome, Event, GlobalPinInfo, Pin, Timestamp, Totals};
use http::Method;
use std::collections::BTreeMap;

/// Search filters. An unset field matches every pin.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Search {
    /// Comma-separated pin types (when listing pins) or statuses (when listing statuses).
    pub filter: Option<String>,
    /// The exact name of the pin.
    pub name: Option<String>,
    /// The beginning of the pin's name.
    pub name_prefix: Option<String>,
    /// Key-value pairs that the pin's metadata must contain.
    pub metadata: Vec<(String, String)>,
    /// Matches only pins created at or after this time.
    pub created_from: Option<Timestamp>,
    /// Matches only pins created before this time.
    pub created_before: Option<Timestamp>,
    /// Sorts by the creation time.
    pub order: Option<Order>,
}

/// The sort order of search results, by creation time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// Newest first.
    Newest,
    /// Oldest first.
    Oldest,
}

impl Search {
    /// Returns whether a pin with this name, metadata and creation time matches, ignoring `filter` and `order`. Use
    /// this for client-side filtering with Go servers, which return every pin.
    pub fn finds(&self, name: &str, metadata: Option<&BTreeMap<String, String>>, created: Timestamp) -> bool {
        let has = |(key, value): &(String, String)| metadata.and_then(|all| all.get(key)) == Some(value);
        self.name.as_ref().is_none_or(|wanted| wanted == name)
            && self.name_prefix.as_ref().is_none_or(|prefix| name.starts_with(prefix.as_str()))
            && self.metadata.iter().all(has)
            && self.created_from.is_none_or(|from| instant(created) >= instant(from))
            && self.created_before.is_none_or(|before| instant(created) < instant(before))
    }

    pub(super) fn pairs(&self) -> Vec<(String, String)> {
        let text =
            |key: &str, value: &Option<String>| value.as_ref().map(|value| (key.to_owned(), value.clone()));
        let time =
            |key: &str, value: Option<Timestamp>| value.map(|value| (key.to_owned(), value.to_string()));
        let order = self.order.map(|order| match order {
            Order::Newest => "newest",
            Order::Oldest => "oldest",
        });
        let mut pairs: Vec<_> = [
            text("filter", &self.filter),
            text("name", &self.name),
            text("name-prefix", &self.name_prefix),
            time("created-from", self.created_from),
            time("created-before", self.created_before),
            order.map(|order| ("order".to_owned(), order.to_owned())),
        ]
        .into_iter()
        .flatten()
        .collect();
        pairs.extend(self.metadata.iter().map(|(key, value)| (format!("meta-{key}"), value.clone())));
        pairs
    }
}

impl Client {
    /// Lists the pins that a search finds (`GET /allocations`).
    ///
    /// # Errors
    /// [`ClientError`]; code 429 while the peer is still building an index that the search needs.
    pub async fn search_pins(&self, search: &Search) -> Result<Lines<Pin>, ClientError> {
        self.stream(searching("/allocations", search, Scope::Cluster)).await
    }

    /// Reads one page of a search for pins: at most `limit` (1 to 1,000) entries after `cursor`.
    ///
    /// # Errors
    /// As [`Client::search_pins`]; code 400 when the cursor belongs to another search.
    pub async fn page_of_pins(
        &self,
        search: &Search,
        limit: usize,
        cursor: Option<&str>,
    ) -> Result<Page<Pin>, ClientError> {
        self.page(searching("/allocations", search, Scope::Cluster), limit, cursor).await
    }

    /// Lists the statuses of the pins that a search finds (`GET /pins`).
    ///
    /// # Errors
    /// As [`Client::search_pins`].
    pub async fn search_statuses(
        &self,
        search: &Search,
        scope: Scope,
    ) -> Result<Lines<GlobalPinInfo>, ClientError> {
        self.stream(searching("/pins", search, scope)).await
    }

    /// Reads one page of a search for statuses: at most `limit` (1 to 1,000) entries after `cursor`.
    ///
    /// # Errors
    /// As [`Client::page_of_pins`].
    pub async fn page_of_statuses(
        &self,
        search: &Search,
        scope: Scope,
        limit: usize,
        cursor: Option<&str>,
    ) -> Result<Page<GlobalPinInfo>, ClientError> {
        self.page(searching("/pins", search, scope), limit, cursor).await
    }

    /// Lists a consistent snapshot of the pinset (`GET /allocations?at-once=true`), sorted by CID.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn pinset_at_once(&self) -> Result<Lines<Pin>, ClientError> {
        self.stream(Call::new(Method::GET, "/allocations").query([("at-once", "true")])).await
    }

    /// Returns how many pins there are (`GET /totals`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn totals(&self) -> Result<Totals, ClientError> {
        self.object(Call::new(Method::GET, "/totals")).await
    }

    /// Lists the changes after `cursor` (`GET /events`). Without a cursor only new changes are listed; with the cursor
    /// `oldest` the list starts at the oldest change that the peer keeps. With `follow` the stream does not end, but
    /// waits for further changes. A cursor is valid only at the peer that issued it: see [`Client::only`].
    ///
    /// # Errors
    /// [`ClientError`]; code 410 when the peer no longer keeps the changes after the cursor.
    pub async fn events(&self, cursor: Option<&str>, follow: bool) -> Result<Lines<Event>, ClientError> {
        let query = cursor.map(|cursor| ("cursor", cursor)).into_iter();
        self.stream(
            Call::new(Method::GET, "/events").query(query.chain((!follow).then_some(("follow", "false")))),
        )
        .await
    }

    /// Makes many changes and lists the outcome of each (`POST /pins`). Changes of the same CID are made in the order
    /// of `changes`.
    ///
    /// # Errors
    /// [`ClientError`] when the whole request fails. If a single change fails, its outcome says why.
    pub async fn change(&self, changes: &[BulkChange]) -> Result<Lines<BulkOutcome>, ClientError> {
        self.send_changes(changes, Call::new(Method::POST, "/pins")).await
    }

    /// Like [`Client::change`]. The outcome of a pin that replaces another also names the options that it has lost.
    ///
    /// # Errors
    /// As [`Client::change`].
    pub async fn replace_pins(&self, changes: &[BulkChange]) -> Result<Lines<BulkOutcome>, ClientError> {
        self.send_changes(changes, Call { reports_dropped: true, ..Call::new(Method::POST, "/pins") }).await
    }

    /// Like [`Client::replace_pins`], for lines of an export. Those that belong to tenants, names or MFS get the code 204, and
    /// are not pinned.
    ///
    /// # Errors
    /// As [`Client::change`].
    pub async fn pin_exported(&self, changes: &[BulkChange]) -> Result<Lines<BulkOutcome>, ClientError> {
        let call = Call::new(Method::POST, "/pins").query([("export", "true")]);
        self.send_changes(changes, Call { reports_dropped: true, ..call }).await
    }

    async fn send_changes(
        &self,
        changes: &[BulkChange],
        call: Call,
    ) -> Result<Lines<BulkOutcome>, ClientError> {
        let mut body = Vec::new();
        for change in changes {
            let start = body.len();
            // Serialization cannot fail, but discard the partial line just in case.
            if change.to_line(&mut body).is_err() {
                body.truncate(start);
            }
        }
        self.stream(Call { body: body.into(), ..call }).await
    }
}

fn instant(time: Timestamp) -> (i64, u32) {
    (time.unix_seconds(), time.subsec_nanos())
}

fn searching(path: &str, search: &Search, scope: Scope) -> Call {
    let pairs = search.pairs();
    Call::new(Method::GET, path)
        .query(pairs.iter().map(|(k, v)| (k.as_str(), v.as_str())).chain(local(scope)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_condition_of_a_search_is_sent() {
        let search = Search {
            filter: Some("pin".to_owned()),
            name: Some("a b".to_owned()),
            name_prefix: Some("a".to_owned()),
            metadata: vec![("k".to_owned(), "v".to_owned())],
            created_from: "2023-11-14T22:13:20Z".parse().ok(),
            created_before: "2023-11-14T22:13:21Z".parse().ok(),
            order: Some(Order::Newest),
        };
        let call = searching("/pins", &search, Scope::Local);
        assert_eq!(
            call.target,
            "/pins?filter=pin&name=a%20b&name-prefix=a&created-from=2023-11-14T22%3A13%3A20Z&created-before=2023-11-14T22%3A13%3A21Z&order=newest&meta-k=v&local=true"
        );
        assert_eq!(searching("/pins", &Search::default(), Scope::Cluster).target, "/pins");
        let page = searching("/pins", &Search::default(), Scope::Local).query([("limit", "7")]);
        assert_eq!(page.target, "/pins?local=true&limit=7");
    }
}
