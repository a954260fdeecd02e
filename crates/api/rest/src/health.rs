//! Health of the cluster and its IPFS daemons (reference/rest-api.md#health).

use crate::{
    errors::{Answer, answer},
    parameters::{CONSISTENCY, Kind::Text, LOCAL, in_path},
    ports::{Port, Readable},
    request::path,
    route::{Operation, Own, Permission, Refused, Route, Shared, delete, get, post},
};
use axum::extract::Request;
use cluster_api_server::{
    query::Query,
    reply::{Reply, empty, object},
};
use cluster_api_types::{
    Alert, Bandwidth, BandwidthByProtocol, ConnectGraph, CrdtHealth, Discarded, GlobalRepoGc, Metric,
    NetworkHealth, RaftHealth, Totals,
};
use cluster_core::ports::{HealthApi, PeerApi, StatusApi, cluster_api::Scope};
use http::StatusCode;
use std::collections::BTreeMap;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/totals", Permission::READ, Own, get_totals)
            .operation("getTotals", "Count pins without listing them")
            .details(
                "It says how many have each type, have each status on this peer, and are allocated to \
                 each peer. This is fast even with many pins.",
            )
            .tag("pins")
            .takes(&[CONSISTENCY])
            .json::<Totals>("The numbers.")
            .fails(&[501]),
        get("/health", Permission::Open, Shared, get_health)
            .operation("getHealth", "Check that the peer answers")
            .nothing("The peer answers."),
        get("/health/ready", Permission::Open, Shared, get_ready)
            .operation("getReady", "Check that the peer can serve requests")
            .details(
                "It is for load balancers. It gets 503 while the peer joins, after its removal, and with Raft \
                 without a leader or a majority.",
            )
            .nothing("The peer is ready.")
            .fails(&[503]),
        post("/ipfs/gc", Permission::ADMIN, Refused, collect_garbage)
            .operation("collectGarbage", "Collect garbage on the IPFS daemons")
            .details("They run one after another, and the response comes when all have finished.")
            .tag("ipfs")
            .takes(&[LOCAL])
            .json::<GlobalRepoGc>("The removed blocks, by peer."),
        delete("/ipfs/unclaimed", Permission::ADMIN, Refused, discard_unclaimed)
            .operation("discardUnclaimed", "Turn the unclaimed blocks of the embedded nodes into garbage")
            .details(
                "The next collection deletes these [blocks](embedded-node.md#unclaimed-blocks). It returns an array with \
                 `peer`, `peername`, `bytes` and, if that peer has failed, `error`.",
            )
            .tag("ipfs")
            .takes(&[LOCAL])
            .json::<Vec<Discarded>>("How much that is, by peer."),
        get("/health/graph", Permission::READ, Refused, get_graph)
            .operation("getGraph", "Get the graph of connections")
            .details("It says which peers and IPFS daemons are connected to each other.")
            .json::<ConnectGraph>("The graph."),
        get("/health/network", Permission::READ, Refused, get_network)
            .operation("getNetworkHealth", "Get the paths between the peers")
            .details("It says for each pair of writers whether it is direct, relayed or cut.")
            .json::<NetworkHealth>("The peers and their paths."),
        get("/health/crdt", Permission::READ, Refused, get_crdt)
            .operation("getCrdtHealth", "Get the state of the Merkle-CRDT")
            .details("With Raft, it gets 501.")
            .json::<CrdtHealth>("The state.")
            .fails(&[501]),
        get("/health/raft", Permission::READ, Refused, get_raft)
            .operation("getRaftHealth", "Get the state of Raft")
            .details("With the Merkle-CRDT, it gets 501.")
            .json::<RaftHealth>("The state.")
            .fails(&[501]),
        get("/health/alerts", Permission::READ, Refused, list_alerts)
            .operation("listAlerts", "List alerts, newest first")
            .details(
                "These are the last 1000 metrics that expired. On a follower, the array is always \
                 empty.",
            )
            .json::<Vec<Alert>>("The alerts."),
        get("/health/bandwidth", Permission::READ, Refused, get_bandwidth)
            .operation("getBandwidth", "Get traffic by protocol")
            .json::<BandwidthByProtocol>(
                "Traffic by protocol: one entry for calls between peers, one for the exchange of \
                 blocks, and libp2p for everything else.",
            ),
        get("/monitor/metrics", Permission::READ, Refused, list_metric_names)
            .operation("listMetricNames", "List names of metrics")
            .json::<Vec<String>>("The names."),
        get("/monitor/metrics/{name}", Permission::READ, Refused, list_metrics)
            .operation("listMetrics", "List the last metric of each peer")
            .details("Expired ones are left out. For an unknown name, the array is empty.")
            .takes(&[in_path("name", Text, "Name of a metric.")])
            .json::<Vec<Metric>>("The metrics."),
    ]
}

async fn get_health() -> Reply {
    empty(StatusCode::NO_CONTENT)
}

async fn get_ready(Port(peer): Port<dyn PeerApi>) -> Reply {
    match peer.why_not_ready() {
        Some(cause) => answer(StatusCode::SERVICE_UNAVAILABLE, &cause),
        None => empty(StatusCode::NO_CONTENT),
    }
}

async fn get_network(Port(health): Port<dyn HealthApi>) -> Reply {
    object(StatusCode::OK, &NetworkHealth::from(&health.network_health().await))
}

async fn get_graph(Port(health): Port<dyn HealthApi>) -> Answer {
    Ok(object(StatusCode::OK, &ConnectGraph::from(&health.connect_graph().await?)))
}

async fn get_crdt(Port(health): Port<dyn HealthApi>) -> Answer {
    Ok(object(StatusCode::OK, &CrdtHealth::from(&health.crdt_health().await?)))
}

async fn get_raft(Port(peers): Port<dyn PeerApi>) -> Answer {
    Ok(object(StatusCode::OK, &RaftHealth::from(&peers.raft_health()?)))
}

async fn get_bandwidth(Port(health): Port<dyn HealthApi>) -> Reply {
    let by_protocol: BTreeMap<String, Bandwidth> = health
        .traffic()
        .iter()
        .map(|(protocol, traffic)| (protocol.clone(), Bandwidth::from(traffic)))
        .collect();
    object(StatusCode::OK, &by_protocol)
}

async fn list_alerts(Port(health): Port<dyn HealthApi>) -> Reply {
    let alerts: Vec<Alert> = health.alerts().iter().map(Alert::from).collect();
    object(StatusCode::OK, &alerts)
}

async fn list_metric_names(Port(health): Port<dyn HealthApi>) -> Reply {
    object(StatusCode::OK, &health.metric_names())
}

async fn list_metrics(Port(health): Port<dyn HealthApi>, request: Request) -> Answer {
    let name = path::segment(request.uri(), 2)?;
    let metrics: Vec<Metric> = health.metrics(&name).iter().map(Metric::from).collect();
    Ok(object(StatusCode::OK, &metrics))
}

async fn get_totals(Readable(statuses): Readable<dyn StatusApi>) -> Answer {
    Ok(object(StatusCode::OK, &Totals::from(&statuses.totals().await?)))
}

async fn collect_garbage(Port(health): Port<dyn HealthApi>, request: Request) -> Answer {
    let scope = Query::parse(request.uri().query()).scope();
    let outcomes = health.collect_garbage(scope).await?;
    // A local GC failure becomes an HTTP error. A cluster-wide GC reports failures per peer in a 200 response.
    Ok(match outcomes.iter().find(|gc| scope == Scope::Local && !gc.error.is_empty()) {
        Some(failed) => answer(StatusCode::INTERNAL_SERVER_ERROR, &failed.error),
        None => object(StatusCode::OK, &GlobalRepoGc::from(&outcomes[..])),
    })
}

async fn discard_unclaimed(Port(health): Port<dyn HealthApi>, request: Request) -> Answer {
    let scope = Query::parse(request.uri().query()).scope();
    let outcomes = health.discard_unclaimed(scope).await;
    Ok(object(StatusCode::OK, &Vec::from_iter(outcomes.into_iter().map(Discarded::from))))
}
