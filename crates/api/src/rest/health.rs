//! Health of the cluster and its IPFS daemons (reference/rest-api.md#health).

use super::{
    cluster::Cluster,
    errors::{answer, of_api},
    request::{path, query::Query},
};
use crate::server::reply::{Reply, empty, object};
use axum::extract::{Request, State};
use cluster_api_types::{
    Alert, Bandwidth, ConnectGraph, CrdtHealth, GlobalRepoGc, Metric, RaftHealth, Totals,
};
use cluster_core::ports::cluster_api::Scope;
use http::StatusCode;
use std::collections::BTreeMap;

pub(crate) async fn get_health() -> Reply {
    empty(StatusCode::NO_CONTENT)
}

pub(crate) async fn get_graph(State(api): Cluster) -> Reply {
    match api.connect_graph().await {
        Ok(graph) => object(StatusCode::OK, &ConnectGraph::from(&graph)),
        Err(error) => of_api(&error),
    }
}

pub(crate) async fn get_crdt(State(api): Cluster) -> Reply {
    match api.crdt_health().await {
        Ok(health) => object(StatusCode::OK, &CrdtHealth::from(&health)),
        Err(error) => of_api(&error),
    }
}

pub(crate) async fn get_raft(State(api): Cluster) -> Reply {
    match api.raft_health() {
        Ok(health) => object(StatusCode::OK, &RaftHealth::from(&health)),
        Err(error) => of_api(&error),
    }
}

pub(crate) async fn get_bandwidth(State(api): Cluster) -> Reply {
    let by_protocol: BTreeMap<String, Bandwidth> = api
        .traffic()
        .iter()
        .map(|(protocol, traffic)| (protocol.clone(), Bandwidth::from(traffic)))
        .collect();
    object(StatusCode::OK, &by_protocol)
}

pub(crate) async fn list_alerts(State(api): Cluster) -> Reply {
    let alerts: Vec<Alert> = api.alerts().iter().map(Alert::from).collect();
    object(StatusCode::OK, &alerts)
}

pub(crate) async fn list_metric_names(State(api): Cluster) -> Reply {
    object(StatusCode::OK, &api.metric_names())
}

pub(crate) async fn list_metrics(State(api): Cluster, request: Request) -> Reply {
    let name = match path::segment(request.uri(), 2) {
        Ok(name) => name,
        Err(reply) => return *reply,
    };
    let metrics: Vec<Metric> = api.metrics(&name).iter().map(Metric::from).collect();
    object(StatusCode::OK, &metrics)
}

pub(crate) async fn get_totals(State(api): Cluster) -> Reply {
    match api.totals().await {
        Ok(totals) => object(StatusCode::OK, &Totals::from(&totals)),
        Err(error) => of_api(&error),
    }
}

pub(crate) async fn collect_garbage(State(api): Cluster, request: Request) -> Reply {
    let scope = Query::parse(request.uri().query()).scope();
    let outcomes = match api.collect_garbage(scope).await {
        Ok(outcomes) => outcomes,
        Err(error) => return of_api(&error),
    };
    // A local GC failure becomes an HTTP error. A cluster-wide GC reports failures per peer in a 200 response.
    match outcomes.iter().find(|gc| scope == Scope::Local && !gc.error.is_empty()) {
        Some(failed) => answer(StatusCode::INTERNAL_SERVER_ERROR, &failed.error),
        None => object(StatusCode::OK, &GlobalRepoGc::from(&outcomes[..])),
    }
}
