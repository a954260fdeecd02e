//! `POST /add/offer`: says which blocks an incremental upload can leave out (reference/rest-api.md#incremental-uploads).

use crate::{
    errors::{Answer, RestError, bad_request},
    parameters::UPLOAD_ID,
    ports::Port,
    route::{Operation, Own, Permission, Route, Whole, body_of, post},
};
use bytes::Bytes;
use cluster_api_server::{admission::auth::caller, query::Query, reply::object};
use cluster_api_types::{Offer, OfferAnswer, json};
use cluster_core::{
    access::Scopes,
    ports::{
        AddApi,
        add_api::{Asked, MAX_OFFERED},
        cluster_api::ApiError,
    },
};
use cluster_unixfs::cid_format;
use http::{StatusCode, request::Parts};

pub(super) fn route() -> Route {
    post("/add/offer", Permission::PIN, Own, post_offer)
        .body(Whole)
        .operation("offerBlocks", "Ask which blocks an upload can leave out")
        .details("See [incremental uploads](#incremental-uploads).")
        .needs_pin_and_read()
        .takes(&[UPLOAD_ID])
        .request_body("Up to 1,024 CIDs.", body_of::<Offer>("application/json"))
        .json::<OfferAnswer>("Whether the cluster stores each block.")
        .fails(&[501])
}

async fn post_offer(Port(adder): Port<dyn AddApi>, head: Parts, body: Bytes) -> Answer {
    // The answer tells what others have stored.
    caller(&head).check(Scopes::READ, "ask which blocks are stored").map_err(ApiError::from)?;
    let upload = Query::parse(head.uri.query()).get("upload").and_then(|id| id.parse().ok());
    let upload = upload.ok_or_else(|| bad_request("upload must be a number"))?;
    let Offer { cids, quick, shard } = json::from_slice(&body).map_err(bad_request)?;
    if cids.len() > MAX_OFFERED {
        return Err(bad_request(format!("an offer has at most {MAX_OFFERED} CIDs")));
    }
    let cids = cids.iter().map(|cid| cid_format::parse(cid)).collect::<Option<_>>();
    let asked = match (shard, quick) {
        (true, _) => Asked::AllHolders,
        (_, true) => Asked::ThisPeer,
        _ => Asked::Receivers,
    };
    let cids = cids.ok_or_else(|| bad_request("the offer has an invalid CID"))?;
    let stored = adder.offer(upload, cids, asked).await.map_err(RestError::Upload)?;
    Ok(object(StatusCode::OK, &OfferAnswer { stored, idle_seconds: adder.starved_for(upload).as_secs() }))
}
