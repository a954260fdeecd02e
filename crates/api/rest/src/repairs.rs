//! The health of the content, drains, and rebalancing (reference/rest-api.md#copies).

use crate::hosting;
use crate::{
    cluster::Cluster,
    errors::{Answer, bad_request},
    pages,
    peers::peer_in,
    request::path,
};
use axum::extract::Request;
use cluster_api_server::{
    query::Query,
    reply::{empty, object},
};
use cluster_api_types::{ContentHealth, Drain, RebalancePlan};
use cluster_core::{
    PinKey,
    ports::{
        cluster_api::ApiError,
        repair_api::{Figure, Order},
    },
};
use http::StatusCode;

pub(crate) async fn get_content_health(Cluster(api): Cluster) -> Answer {
    Ok(object(StatusCode::OK, &ContentHealth::from(api.content_health().await?)))
}

pub(crate) async fn list_counted_pins(Cluster(api): Cluster, request: Request) -> Answer {
    let (head, _) = request.into_parts();
    let figure = match &*path::segment(&head.uri, 2)? {
        "at_factor" => Figure::AtFactor,
        "below_factor" => Figure::BelowFactor,
        "below_minimum" => Figure::BelowMinimum,
        "single_copy" => Figure::SingleCopy,
        "no_copy" => Figure::NoCopy,
        "never_arrived" => Figure::NeverArrived,
        "stuck" => Figure::Stuck,
        _ => {
            return Err(bad_request(
                "expected at_factor, below_factor, below_minimum, single_copy, no_copy, never_arrived or stuck",
            ));
        }
    };
    let (write, wants_owners) = (hosting::pin_writer(), hosting::wants_owners(&head));
    let read = move |after: Option<Vec<u8>>, limit| {
        let api = api.clone();
        async move {
            let after =
                after.as_deref().map(PinKey::from_bytes).transpose().or(Err(ApiError::BadPosition))?;
            let found = api.counted_pins(figure, after, limit).await?;
            Ok((hosting::with_owners(api, found.pins, wants_owners).await?, found.next))
        }
    };
    pages::answer(&Query::parse(head.uri.query()), [figure as u8; 8], read, write).await
}

pub(crate) async fn get_drain(Cluster(api): Cluster, request: Request) -> Answer {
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

pub(crate) async fn get_rebalance_plan(Cluster(api): Cluster) -> Answer {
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

async fn give(Cluster(api): Cluster, order: Order) -> Answer {
    api.order(order).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}
