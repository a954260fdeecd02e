//! Lists a page of pins with their statuses, newest first (reference/pinning-service-api.md#listing).

use super::{
    created::Created,
    delegates::Delegates,
    list_query::ListQuery,
    pin_status::describe,
    selection::{LOOKUPS, Selection},
    service::Service,
    status,
};
use cluster_api_types::pinsvc::{PinResults, PinStatus};
use cluster_core::ports::cluster_api::{ApiError, Scope};
use futures_util::{StreamExt, stream};

pub(super) async fn list(service: &Service, query: &ListQuery) -> Result<PinResults, ApiError> {
    let (pins, mut count) = Selection::find(service, query).await?;
    let times: Vec<Created> = pins.iter().map(|(created, _)| *created).collect();
    let delegates = Delegates::read(&*service.cluster);
    let lookups = pins.into_iter().map(|(created, pin)| {
        let api = service.cluster.clone();
        async move { api.status(pin.key(), Scope::Cluster).await.map(|found| (created, pin, found.peers)) }
    });
    let mut lookups = stream::iter(lookups).buffered(LOOKUPS.min(query.limit));
    let (mut page, mut looked_at) = (Vec::new(), 0);
    while page.len() < query.limit
        && let Some(found) = lookups.next().await
    {
        let (created, pin, peers) = found?;
        looked_at += 1;
        let status = status::of(&peers);
        if query.wants(status) {
            page.push((created, describe(&pin, status, &peers, &delegates)));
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

/// Shortens a page so that it does not end between two pins of the same millisecond.
///
/// Clients request the next page by passing the last timestamp they saw as `before`. A client that truncates it to
/// milliseconds would skip the remaining pins in that millisecond, so the whole group moves to the next page.
fn end_between_times(page: &mut Vec<(Created, PinStatus)>, next: Created) {
    let is_other = |(created, _): &(Created, PinStatus)| !created.is_same_millisecond(next);
    if let Some(last) = page.iter().rposition(is_other) {
        page.truncate(last + 1);
    }
}
