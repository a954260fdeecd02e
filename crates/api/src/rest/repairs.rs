//! The health of the content, drains, and rebalancing (reference/rest-api.md#copies).

use super::{
    cluster::Cluster,
    errors::{Answer, bad_request},
    peers::peer_in,
    request::query::Query,
};
use crate::server::reply::{empty, object};
use axum::extract::{Request, State};
use cluster_api_types::{ContentHealth, Drain, RebalancePlan};
use cluster_core::ports::repair_api::Order;
use http::StatusCode;

pub(crate) async fn get_content_health(State(api): Cluster) -> Answer {
    Ok(object(StatusCode::OK, &ContentHealth::from(api.content_health().await?)))
}

pub(crate) async fn get_drain(State(api): Cluster, request: Request) -> Answer {
    let peer = peer_in(&request)?;
    Ok(object(StatusCode::OK, &Drain::from(api.drain(peer).await?)))
}

pub(crate) async fn post_drain(cluster: Cluster, request: Request) -> Answer {
    let peer = peer_in(&request)?;
    give(cluster, Order::Drain(peer)).await
}

pub(crate) async fn delete_drain(cluster: Cluster, request: Request) -> Answer {
    let peer = peer_in(&request)?;
    give(cluster, Order::Undrain(peer)).await
}

pub(crate) async fn get_rebalance_plan(State(api): Cluster) -> Answer {
    Ok(object(StatusCode::OK, &RebalancePlan::from(api.plan_rebalance().await?)))
}

pub(crate) async fn post_rebalance(cluster: Cluster, request: Request) -> Answer {
    // Whoever guesses this parameter must not set terabytes in motion.
    if Query::parse(request.uri().query()).get("dry-run").is_some() {
        return Err(bad_request("a dry run is GET /rebalance/plan"));
    }
    give(cluster, Order::Rebalance).await
}

pub(crate) async fn delete_rebalance(cluster: Cluster) -> Answer {
    give(cluster, Order::StopRebalance).await
}

pub(crate) async fn post_pause(cluster: Cluster) -> Answer {
    give(cluster, Order::Pause).await
}

pub(crate) async fn post_resume(cluster: Cluster) -> Answer {
    give(cluster, Order::Resume).await
}

async fn give(State(api): Cluster, order: Order) -> Answer {
    api.order(order).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}
