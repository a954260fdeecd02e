//! Search, pagination, totals and events, which are extensions to the Go API. Go servers ignore search parameters and
//! return everything, and respond with 404 to the new endpoints such as `/totals`.

use super::{Call, Client, page::Page, pins::local};
use crate::{ClientError, Lines, Scope};
use cluster_api_types::{BulkChange, BulkOutcome, Event, GlobalPinInfo, OwnedPin, Pin, Search, Totals};
use http::Method;

impl Client {
    /// Lists the pins that a search finds (`GET /allocations`).
    ///
    /// # Errors
    /// [`ClientError`]; code 429 while the peer is still building an index that the search needs.
    pub async fn search_pins(&self, search: &Search) -> Result<Lines<OwnedPin>, ClientError> {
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
    ) -> Result<Page<OwnedPin>, ClientError> {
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

fn searching(path: &str, search: &Search, scope: Scope) -> Call {
    let pairs = search.to_query();
    Call::new(Method::GET, path)
        .query(pairs.iter().map(|(k, v)| (k.as_str(), v.as_str())).chain(local(scope)))
}
