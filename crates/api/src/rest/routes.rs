//! The table of all endpoints of the REST API (reference/rest-api.md#endpoints).

use super::{add, bulk, cluster::Cluster, errors, events, health, openapi, peers, pins, repairs, statuses};
use crate::server::{
    admission::{Permission::Open, token},
    request_body::BodyUse::{Streamed, Whole},
    routes::{Endpoint, delete, get, post},
};
use axum::extract::Request;
use cluster_core::ports::ClusterApi;
use std::sync::Arc;

/// Returns the table of endpoints. They need a login unless they name another permission.
pub(crate) fn table() -> Vec<Endpoint<Arc<dyn ClusterApi>>> {
    let uploads = add::Uploads::default();
    let post_add = move |cluster: Cluster, request: Request| add::post_add(cluster, uploads.clone(), request);
    let post_token = async |request: Request| token::post_token(&request, errors::answer);
    let mut table = vec![
        get("/id", peers::get_id).operation("getId"),
        get("/version", peers::get_version).operation("getVersion"),
        get("/peers", peers::list_peers).operation("listPeers"),
        post("/peers", peers::post_peer).operation("addPeer").body(Whole),
        delete("/peers/{peer}", peers::delete_peer).operation("removePeer"),
        post("/peers/{peer}/promote", peers::promote_peer).operation("promotePeer"),
        post("/peers/{peer}/demote", peers::demote_peer).operation("demotePeer"),
        get("/peers/{peer}/drain", repairs::get_drain).operation("getDrain"),
        post("/peers/{peer}/drain", repairs::post_drain).operation("drainPeer"),
        delete("/peers/{peer}/drain", repairs::delete_drain).operation("undrainPeer"),
        get("/rebalance/plan", repairs::get_rebalance_plan).operation("planRebalance"),
        post("/rebalance", repairs::post_rebalance).operation("rebalance"),
        delete("/rebalance", repairs::delete_rebalance).operation("stopRebalance"),
        post("/repair/pause", repairs::post_pause).operation("pauseRepairs"),
        post("/repair/resume", repairs::post_resume).operation("resumeRepairs"),
        post("/add", post_add).operation("addContent").body(Streamed),
        get("/allocations", pins::list_allocations).operation("listAllocations"),
        get("/allocations/{hash}", pins::get_allocation).operation("getAllocation"),
        get("/pins", statuses::list_statuses).operation("listStatuses"),
        post("/pins", bulk::post_changes).operation("change").body(Streamed),
        get("/pins/{hash}", statuses::get_status).operation("getStatus"),
        post("/pins/{hash}", pins::post_pin).operation("pin"),
        delete("/pins/{hash}", pins::delete_pin).operation("unpin"),
        post("/pins/{hash}/recover", statuses::recover_pin).operation("recover"),
        post("/pins/recover", statuses::recover_all).operation("recoverAll"),
        post("/pins/ipfs/{*path}", pins::post_path).operation("pinIpfsPath"),
        post("/pins/ipns/{*path}", pins::post_path).operation("pinIpnsPath"),
        post("/pins/ipld/{*path}", pins::post_path).operation("pinIpldPath"),
        delete("/pins/ipfs/{*path}", pins::delete_path).operation("unpinIpfsPath"),
        delete("/pins/ipns/{*path}", pins::delete_path).operation("unpinIpnsPath"),
        delete("/pins/ipld/{*path}", pins::delete_path).operation("unpinIpldPath"),
        post("/ipfs/gc", health::collect_garbage).operation("collectGarbage"),
        get("/health", health::get_health).operation("getHealth").permission(Open),
        get("/health/content", repairs::get_content_health).operation("getContentHealth"),
        get("/health/graph", health::get_graph).operation("getGraph"),
        get("/health/crdt", health::get_crdt).operation("getCrdtHealth"),
        get("/health/raft", health::get_raft).operation("getRaftHealth"),
        get("/health/alerts", health::list_alerts).operation("listAlerts"),
        get("/health/bandwidth", health::get_bandwidth).operation("getBandwidth"),
        get("/monitor/metrics", health::list_metric_names).operation("listMetricNames"),
        get("/monitor/metrics/{name}", health::list_metrics).operation("listMetrics"),
        get("/totals", health::get_totals).operation("getTotals"),
        get("/events", events::list_events).operation("listEvents"),
        get("/openapi.json", openapi::get_document).operation("getOpenApi"),
        post("/token", post_token).operation("makeToken"),
    ];
    // When two routes match a request, Go IPFS Cluster picks the first, whereas axum picks the more specific one. So
    // these specific routes repeat the handlers that Go picks, which take `recover` or `ipfs` for a CID or a path.
    table.extend([get("/pins/recover", statuses::get_status), delete("/pins/recover", pins::delete_pin)]);
    for path in ["/pins/ipfs/recover", "/pins/ipns/recover", "/pins/ipld/recover"] {
        table.extend([post(path, statuses::recover_pin), delete(path, pins::delete_path)]);
    }
    table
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
        let documented = table().into_iter().filter(|endpoint| endpoint.operation.is_some());
        let served = documented.map(|endpoint| nameless(endpoint.method.as_str(), endpoint.path));
        assert_eq!(listed, served.collect::<BTreeSet<_>>());
    }
}
