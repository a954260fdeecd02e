//! Handlers for the endpoints about this peer and cluster membership (reference/rest-api.md#peers).

use crate::{
    cluster::Cluster,
    errors::{Answer, RestError, bad_request},
    ndjson,
    request::path,
};
use axum::extract::Request;
use bytes::Bytes;
use cluster_api_server::{
    query::Query,
    reply::{Reply, empty, object, push_line},
};
use cluster_api_types::{
    Id, PeerAddBody, PeerAddress, PeerAddressError, RaftHealth, Version, json, parse_peer_id,
};
use cluster_core::{Multiaddr, PeerId, ports::cluster_api::Removal};
use futures_util::StreamExt;
use http::StatusCode;

pub(crate) async fn get_id(Cluster(api): Cluster) -> Reply {
    let raft = api.raft_health().ok().map(|health| RaftHealth::from(&health));
    object(StatusCode::OK, &Id { raft, ..Id::from(&api.id().await) })
}

pub(crate) async fn get_version() -> Reply {
    object(StatusCode::OK, &Version { version: env!("CARGO_PKG_VERSION").to_owned() })
}

pub(crate) async fn list_peers(Cluster(api): Cluster, request: Request) -> Reply {
    let with_silent = Query::parse(request.uri().query()).switch("all") == Some("true");
    let pages = api.peers(with_silent).map(|peer| peer.map(|peer| vec![peer]));
    ndjson::answer(pages, |peer, lines| push_line(&Id::from(peer), lines)).await
}

pub(crate) async fn post_peer(Cluster(api): Cluster, body: Bytes) -> Answer {
    let PeerAddBody { peer_id, addresses } =
        json::from_slice(&body).map_err(|_| bad_request("error decoding request body"))?;
    let peer = parse_peer_id(&peer_id).map_err(|_| bad_request("error decoding peer_id"))?;
    let addresses: Result<Vec<Multiaddr>, PeerAddressError> =
        addresses.iter().flatten().map(|text| text.as_str().parse::<PeerAddress>()?.of(peer)).collect();
    let addresses = addresses.map_err(|error| bad_request(format!("error decoding addresses: {error}")))?;
    Ok(object(StatusCode::OK, &Id::from(&api.add_peer(peer, addresses).await?)))
}

pub(crate) async fn delete_peer(Cluster(api): Cluster, request: Request) -> Answer {
    let peer = peer_in(&request)?;
    // Require exactly `true`, so that a typo can neither revoke trust in the removed peer nor lose its copies.
    let query = Query::parse(request.uri().query());
    let [forget, force] = ["forget", "force"].map(|name| query.get(name) == Some("true"));
    api.remove_peer(peer, Removal { forget, force }).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

pub(crate) async fn promote_peer(Cluster(api): Cluster, request: Request) -> Answer {
    api.set_voter(peer_in(&request)?, true).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

pub(crate) async fn demote_peer(Cluster(api): Cluster, request: Request) -> Answer {
    api.set_voter(peer_in(&request)?, false).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

pub(crate) fn peer_in(request: &Request) -> Result<PeerId, RestError> {
    parse_peer_id(&path::segment(request.uri(), 1)?)
        .map_err(|error| bad_request(format!("error decoding Peer ID: {error}")))
}
