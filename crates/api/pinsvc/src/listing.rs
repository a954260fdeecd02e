//! Lists a page of pins with their statuses, newest first (reference/pinning-service-api.md#listing).

use crate::{
    created::Created,
    delegates::Delegates,
    list_query::ListQuery,
    pin_status::describe,
    selection::{LOOKUPS, Selection},
    service::Service,
    status,
};
use cluster_api_types::pinsvc::{PinResults, PinStatus};
use cluster_core::{
    Pin,
    ports::cluster_api::{ApiError, Scope},
};
use futures_util::{StreamExt, stream};
use std::time::Duration;

/// How long a pin is given to get into the pinset before a later one is listed, if this peer is alone.
const ARRIVAL_ALONE: Duration = Duration::from_millis(100);

/// The same if the pin may come from another peer.
const ARRIVAL: Duration = Duration::from_secs(1);

/// How far the time of a new pin can be ahead of the clock.
const AHEAD: Duration = Duration::from_secs(1);

pub(crate) async fn list(service: &Service, mut query: ListQuery) -> Result<PinResults, ApiError> {
    let (pins, mut count) = find_settled(service, &mut query).await?;
    let times: Vec<Created> = pins.iter().map(|(created, _)| *created).collect();
    let delegates = Delegates::read(&*service.cluster.peers);
    let lookups = pins.into_iter().map(|(created, pin)| {
        let api = service.cluster.clone();
        async move { api.statuses.status(pin.key(), Scope::Cluster).await.map(|found| (created, pin, found)) }
    });
    let mut lookups = stream::iter(lookups).buffered(LOOKUPS.min(query.limit));
    let mut page = Vec::new();
    let mut looked_at = 0;
    while page.len() < query.limit
        && let Some(found) = lookups.next().await
    {
        let (created, pin, found) = found?;
        looked_at += 1;
        let status = status::of_pin(&found);
        if query.wants(status) {
            page.push((created, describe(&pin, status, &found.peers, &delegates)));
        } else {
            count = count.saturating_sub(1);
        }
    }
    if let Some(next) = times.get(looked_at) {
        end_between_times(&mut page, *next);
    }
    // Some clients report a failure if the count is not 0 but the page is empty.
    let count = if page.is_empty() { 0 } else { count };
    Ok(PinResults { count, results: page.into_iter().map(|(_, status)| status).collect() })
}

/// Finds the pins for a query. A client that polls with `after` never asks again for pins older than the newest that it
/// has seen. So if that one is fresh, this waits for earlier ones that may still be on their way.
async fn find_settled(
    service: &Service,
    query: &mut ListQuery,
) -> Result<(Vec<(Created, Pin)>, u64), ApiError> {
    if query.after.is_none() {
        return Selection::find(service, query).await;
    }
    // A pin from a peer whose clock is fast would make the client skip the pins of the others.
    let began = Created::now();
    let latest = began.plus(AHEAD);
    query.before = Some(query.before.map_or(latest, |before| before.min(latest)));
    let found = Selection::find(service, query).await?;
    let Some(&(newest, _)) = found.0.first() else { return Ok(found) };
    let arrival = if service.cluster.peers.pings().len() > 1 { ARRIVAL } else { ARRIVAL_ALONE };
    if newest.plus(arrival) < began {
        return Ok(found);
    }
    tokio::time::sleep(newest.plus(arrival).time_left()).await;
    query.before = Some(newest.plus(Duration::from_nanos(1)));
    Selection::find(service, query).await
}

/// Shortens a page so that it does not end between two pins of the same millisecond.
///
/// Clients request the next page by passing the last timestamp they saw as `before`. A client that truncates it to
/// milliseconds would skip the remaining pins in that millisecond, so the whole group moves to the next page.
pub(crate) fn end_between_times(page: &mut Vec<(Created, PinStatus)>, next: Created) {
    let is_other = |(created, _): &(Created, PinStatus)| !created.is_same_millisecond(next);
    if let Some(last) = page.iter().rposition(is_other) {
        page.truncate(last + 1);
    }
}
