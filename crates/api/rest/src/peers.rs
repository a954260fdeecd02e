//! Handlers for the endpoints about this peer and cluster membership (reference/rest-api.md#peers).

use crate::{
    errors::{Answer, RestError, bad_request},
    ndjson,
    parameters::{
        FORCE_RESTRICTION,
        Kind::{Flag, Text},
        PEER, flags, in_query,
    },
    ports::Port,
    request::path,
    route::{Operation, Permission, Refused, Route, Shared, Whole, body_of, delete, get, post},
    tokens::secret,
};
use axum::extract::Request;
use bytes::Bytes;
use cluster_api_server::{
    query::Query,
    reply::{Reply, empty, object, push_line},
};
use cluster_api_types::{
    Id, Invitation, PeerAddBody, PeerAddress, PeerAddressError, RaftHealth, Version, json, parse_peer_id,
};
use cluster_core::{
    Multiaddr, PeerId,
    ports::{InvitationApi, MembershipApi, PeerApi, membership_api::Removal},
};
use futures_util::StreamExt;
use http::{StatusCode, request::Parts};

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/id", Permission::READ, Shared, get_id)
            .operation("getId", "Get information about the peer")
            .details(
                "It returns its [description](objects.md#peers-and-health), even if its IPFS daemon \
                 does not reply.",
            )
            .json::<Id>("The peer."),
        get("/version", Permission::READ, Shared, get_version)
            .operation("getVersion", "Get the version")
            .details("For example `{\"version\":\"1.1.6\"}`.")
            .json::<Version>("The version."),
        get("/peers", Permission::READ, Shared, list_peers)
            .operation("listPeers", "List the members")
            .details(
                "One that does not reply within 15 s has an `error`. `all=true` adds the peers that \
                 have fallen silent, with an `error` too.",
            )
            .takes(&[in_query(
                "all",
                Text,
                "With the exact value \"true\", peers that have fallen silent are listed too.",
            )])
            .lines::<Id>("The members."),
        post("/peers", Permission::ADMIN, Refused, post_peer)
            .body(Whole)
            .operation("addPeer", "Add a member")
            .details("It connects to the peer, and returns its description.")
            .request_body("The peer.", body_of::<PeerAddBody>("application/json"))
            .json::<Id>("Information about the new member.")
            .fails(&[404, 412]),
        delete("/peers/{peer}", Permission::ADMIN, Refused, delete_peer)
            .operation("removePeer", "Remove a peer")
            .details(
                "Unless `force=true`, the copies that pins need are [first made \
                 elsewhere](copies.md#removing-a-peer). With `forget=true`, all peers refuse its \
                 connections afterwards.",
            )
            .takes(&[
                PEER,
                in_query(
                    "forget",
                    Text,
                    "With the exact value \"true\", the peer is no longer trusted, and its connections are \
                 refused until it is added again.",
                ),
                in_query(
                    "force",
                    Text,
                    "With the exact value \"true\", a running peer is removed even if it has copies that \
                 pins need. Otherwise these are first made on other peers, or the request fails with \
                 412.",
                ),
            ])
            .nothing("Done.")
            .fails(&[404, 412]),
        post("/peers/{peer}/promote", Permission::ADMIN, Refused, promote_peer)
            .operation("promotePeer", "Make a member a voter")
            .details("Only with Raft.")
            .takes(&[PEER])
            .nothing("Done.")
            .fails(&[404, 412, 501]),
        post("/peers/{peer}/demote", Permission::ADMIN, Refused, demote_peer)
            .operation("demotePeer", "Make a member a learner, which does not vote")
            .details("Only with Raft.")
            .takes(&[PEER])
            .nothing("Done.")
            .fails(&[404, 412, 501]),
        post("/peers/invite", Permission::ADMIN, Refused, post_invitation)
            .operation("invite", "Invite a peer")
            .details("It returns an [invitation](access.md#invitations).")
            .tag("access")
            .takes(&[in_query("follower", Flag, "Invite somebody who may only follow."), FORCE_RESTRICTION])
            .json::<Invitation>("The invitation.")
            .fails(&[404, 412]),
    ]
}

async fn get_id(Port(peers): Port<dyn PeerApi>) -> Reply {
    let raft = peers.raft_health().ok().map(|health| RaftHealth::from(&health));
    object(StatusCode::OK, &Id { raft, ..Id::from(&peers.id().await) })
}

async fn get_version() -> Reply {
    object(StatusCode::OK, &Version { version: cluster_core::go_cluster_version!().to_owned() })
}

async fn list_peers(Port(peers): Port<dyn PeerApi>, request: Request) -> Reply {
    let with_silent = Query::parse(request.uri().query()).switch("all") == Some("true");
    let pages = peers.peers(with_silent).map(|peer| peer.map(|peer| vec![peer]));
    ndjson::answer(pages, |peer, lines| push_line(&Id::from(peer), lines)).await
}

async fn post_peer(Port(membership): Port<dyn MembershipApi>, body: Bytes) -> Answer {
    let PeerAddBody { peer_id, addresses } =
        json::from_slice(&body).map_err(|_| bad_request("error decoding request body"))?;
    let peer = parse_peer_id(&peer_id).map_err(|_| bad_request("error decoding peer_id"))?;
    let addresses: Result<Vec<Multiaddr>, PeerAddressError> =
        addresses.iter().flatten().map(|text| text.as_str().parse::<PeerAddress>()?.of(peer)).collect();
    let addresses = addresses.map_err(|error| bad_request(format!("error decoding addresses: {error}")))?;
    Ok(object(StatusCode::OK, &Id::from(&membership.add_peer(peer, addresses).await?)))
}

async fn delete_peer(Port(membership): Port<dyn MembershipApi>, request: Request) -> Answer {
    let peer = peer_in(&request)?;
    // Require exactly `true`, so that a typo can neither revoke trust in the removed peer nor lose its copies.
    let query = Query::parse(request.uri().query());
    let [forget, force] = ["forget", "force"].map(|name| query.get(name) == Some("true"));
    membership.remove_peer(peer, Removal { forget, force }).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

async fn promote_peer(Port(membership): Port<dyn MembershipApi>, request: Request) -> Answer {
    membership.set_voter(peer_in(&request)?, true).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

async fn demote_peer(Port(membership): Port<dyn MembershipApi>, request: Request) -> Answer {
    membership.set_voter(peer_in(&request)?, false).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

async fn post_invitation(Port(invitations): Port<dyn InvitationApi>, head: Parts) -> Answer {
    let [follower, force] = flags(&head.uri, ["follower", "force"])?;
    let invited = invitations.invite(follower, force).await?;
    Ok(secret(&Invitation { word: invited.word.to_string(), notes: invited.notes }))
}

pub(crate) fn peer_in(request: &Request) -> Result<PeerId, RestError> {
    parse_peer_id(&path::segment(request.uri(), 1)?)
        .map_err(|error| bad_request(format!("error decoding Peer ID: {error}")))
}
