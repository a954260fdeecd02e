//! The table of all endpoints of the REST API (reference/rest-api.md#endpoints).

use super::{add, bulk, cluster::Cluster, errors, events, health, openapi, peers, pins, statuses};
use crate::server::{
    admission::token,
    http_api::{Access, BodyUse},
    responder::request_body::BodyTimeout,
    routes::endpoint::{Endpoint, Route, at, delete, get, post},
};
use axum::{Extension, extract::Request};
use cluster_core::ports::ClusterApi;
use std::sync::Arc;

/// Returns the table of endpoints.
///
/// When two routes match a request, Go IPFS Cluster picks the first, whereas axum picks the more specific one. To match
/// Go's behaviour, some specific routes repeat the handlers of a more general route. These duplicates are marked
/// `undocumented`.
pub(crate) fn table() -> Vec<Route<Arc<dyn ClusterApi>>> {
    let uploads = add::Uploads::default();
    vec![
        at("/id", [get(peers::get_id)]),
        at("/version", [get(peers::get_version)]),
        at("/peers", [get(peers::list_peers), post(peers::post_peer).body(BodyUse::Whole)]),
        at("/peers/{peer}", [delete(peers::delete_peer)]),
        at("/peers/{peer}/promote", [post(peers::promote_peer)]),
        at("/peers/{peer}/demote", [post(peers::demote_peer)]),
        at(
            "/add",
            [post(move |cluster: Cluster, silence: Extension<BodyTimeout>, request: Request| {
                add::post_add(cluster, uploads.clone(), silence, request)
            })
            .body(BodyUse::Streamed)],
        ),
        at("/allocations", [get(pins::list_allocations)]).shows_pinset(),
        at("/allocations/{hash}", [get(pins::get_allocation)]),
        at(
            "/pins",
            [get(statuses::list_statuses), post(bulk::post_changes).body(BodyUse::Streamed).until_stop()],
        )
        .shows_pinset(),
        at("/pins/{hash}", [get(statuses::get_status), post(pins::post_pin), delete(pins::delete_pin)]),
        at("/pins/{hash}/recover", [post(statuses::recover_pin)]),
        at(
            "/pins/recover",
            [
                post(statuses::recover_all),
                get(statuses::get_status).undocumented(),
                delete(pins::delete_pin).undocumented(),
            ],
        ),
        at("/pins/ipfs/{*path}", [post(pins::post_path), delete(pins::delete_path)]),
        at("/pins/ipns/{*path}", [post(pins::post_path), delete(pins::delete_path)]),
        at("/pins/ipld/{*path}", [post(pins::post_path), delete(pins::delete_path)]),
        at("/pins/ipfs/recover", namespace_as_hash()),
        at("/pins/ipns/recover", namespace_as_hash()),
        at("/pins/ipld/recover", namespace_as_hash()),
        at("/ipfs/gc", [post(health::collect_garbage)]),
        at("/health", [get(health::get_health).access(Access::Everybody)]),
        at("/health/graph", [get(health::get_graph)]),
        at("/health/crdt", [get(health::get_crdt)]),
        at("/health/raft", [get(health::get_raft)]),
        at("/health/alerts", [get(health::list_alerts)]),
        at("/health/bandwidth", [get(health::get_bandwidth)]),
        at("/monitor/metrics", [get(health::list_metric_names)]),
        at("/monitor/metrics/{name}", [get(health::list_metrics)]),
        at("/totals", [get(health::get_totals)]).shows_pinset(),
        at("/events", [get(events::list_events).until_stop()]).shows_pinset(),
        at("/openapi.json", [get(openapi::get_document)]),
        at(
            "/token",
            [post(async |request: Request| token::post_token(&request, errors::answer))
                .access(Access::KnownUsers)],
        ),
    ]
}

/// Returns the endpoints of a path such as `/pins/ipfs/recover`. A POST matches both `/pins/{hash}/recover` and
/// `/pins/ipfs/{*path}`. Go IPFS Cluster uses the first, and so takes `ipfs` for a CID.
fn namespace_as_hash() -> [Endpoint<Arc<dyn ClusterApi>>; 2] {
    [post(statuses::recover_pin).undocumented(), delete(pins::delete_path).undocumented()]
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    const PAGE: &str = include_str!("../../../../docs/reference/rest-api.md");

    /// Replaces each `{name}` with `{}`, since the docs and the router name path parameters differently.
    fn nameless(method: &str, path: &str) -> String {
        let parts = path.split('/').map(|part| if part.starts_with('{') { "{}" } else { part });
        format!("{method} {}", parts.collect::<Vec<_>>().join("/"))
    }

    #[test]
    fn the_page_lists_exactly_the_served_endpoints() {
        let tables = PAGE.split("\n## ").find(|part| part.starts_with("Endpoints\n")).unwrap();
        let mut listed = BTreeSet::new();
        for row in tables.lines().filter_map(|line| line.strip_prefix("| `")) {
            let mut method = "";
            // A table row may list several paths, giving the HTTP method only for the first.
            for request in row.split(" |").next().unwrap().split('`').step_by(2) {
                let (first, path) = request.split_once(' ').unwrap_or((method, request));
                method = first;
                listed.insert(nameless(method, path));
            }
        }
        let served = table().into_iter().flat_map(|Route { path, endpoints, .. }| {
            let documented = endpoints.into_iter().filter(|endpoint| endpoint.is_documented);
            documented.map(move |endpoint| nameless(endpoint.method.as_str(), path))
        });
        assert_eq!(listed, served.collect::<BTreeSet<_>>());
    }
}
