//! Health of the cluster and its IPFS daemons (reference/rest-api.md#health).

use crate::{
    cluster::Cluster,
    consistency::Readable,
    errors::{Answer, answer},
    request::path,
};
use axum::extract::Request;
use cluster_api_server::{
    query::Query,
    reply::{Reply, empty, object},
};
use cluster_api_types::{
    Alert, Bandwidth, ConnectGraph, CrdtHealth, GlobalRepoGc, Metric, RaftHealth, Totals,
};
use cluster_core::ports::cluster_api::Scope;
use http::StatusCode;
use std::collections::BTreeMap;

pub(crate) async fn get_health() -> Reply {
    empty(StatusCode::NO_CONTENT)
}

pub(crate) async fn get_graph(Cluster(api): Cluster) -> Answer {
    Ok(object(StatusCode::OK, &ConnectGraph::from(&api.connect_graph().await?)))
}

pub(crate) async fn get_crdt(Cluster(api): Cluster) -> Answer {
    Ok(object(StatusCode::OK, &CrdtHealth::from(&api.crdt_health().await?)))
}

pub(crate) async fn get_raft(Cluster(api): Cluster) -> Answer {
    Ok(object(StatusCode::OK, &RaftHealth::from(&api.raft_health()?)))
}

pub(crate) async fn get_bandwidth(Cluster(api): Cluster) -> Reply {
    let by_protocol: BTreeMap<String, Bandwidth> = api
        .traffic()
        .iter()
        .map(|(protocol, traffic)| (protocol.clone(), Bandwidth::from(traffic)))
        .collect();
    object(StatusCode::OK, &by_protocol)
}

pub(crate) async fn list_alerts(Cluster(api): Cluster) -> Reply {
    let alerts: Vec<Alert> = api.alerts().iter().map(Alert::from).collect();
    object(StatusCode::OK, &alerts)
}

pub(crate) async fn list_metric_names(Cluster(api): Cluster) -> Reply {
    object(StatusCode::OK, &api.metric_names())
}

pub(crate) async fn list_metrics(Cluster(api): Cluster, request: Request) -> Answer {
    let name = path::segment(request.uri(), 2)?;
    let metrics: Vec<Metric> = api.metrics(&name).iter().map(Metric::from).collect();
    Ok(object(StatusCode::OK, &metrics))
}

pub(crate) async fn get_totals(Readable(api): Readable) -> Answer {
    Ok(object(StatusCode::OK, &Totals::from(&api.totals().await?)))
}

pub(crate) async fn collect_garbage(Cluster(api): Cluster, request: Request) -> Answer {
    let scope = Query::parse(request.uri().query()).scope();
    let outcomes = api.collect_garbage(scope).await?;
    // A local GC failure becomes an HTTP error. A cluster-wide GC reports failures per peer in a 200 response.
    Ok(match outcomes.iter().find(|gc| scope == Scope::Local && !gc.error.is_empty()) {
        Some(failed) => answer(StatusCode::INTERNAL_SERVER_ERROR, &failed.error),
        None => object(StatusCode::OK, &GlobalRepoGc::from(&outcomes[..])),
    })
}
