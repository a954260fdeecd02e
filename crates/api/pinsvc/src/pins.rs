//! Pins: requesting, listing, replacing and removing them (reference/pinning-service-api.md#endpoints).

use crate::{
    delegates::Delegates,
    error::PinningError,
    list_query::{ListQuery, is_listed},
    listing,
    pin_status::describe,
    requested::Requested,
    requests::{self, Requests},
    service::{Port, Service},
    status,
};
use axum::extract::State;
use bytes::Bytes;
use cluster_api_server::{
    admission::auth::caller,
    reply::{Reply, empty, object},
};
use cluster_api_types::pinsvc::Status;
use cluster_core::{
    Cid, Pin, PinKey,
    ports::{
        ConsistencyApi, PeerApi, PinApi, PinsetApi, StatusApi,
        cluster_api::{ApiError, PinRequest, Scope},
        consensus::{Precondition, Rejection, SubmitError},
    },
};
use http::{StatusCode, Uri, request::Parts};
use std::sync::Arc;

type Answer = Result<Reply, PinningError>;

pub(crate) async fn list_pins(
    State(service): State<Arc<Service>>,
    Port(consistency): Port<dyn ConsistencyApi>,
    tenant: Option<Requests>,
    uri: Uri,
) -> Answer {
    consistency.check_readable().await?;
    let query = ListQuery::parse(uri.query().unwrap_or_default())?;
    match tenant {
        Some(requests) => requests.list(&query).await,
        None => Ok(object(StatusCode::OK, &listing::list(&service, query).await?)),
    }
}

pub(crate) async fn post_pin(
    Port(pins): Port<dyn PinApi>,
    Port(peers): Port<dyn PeerApi>,
    tenant: Option<Requests>,
    head: Parts,
    body: Bytes,
) -> Answer {
    let pin = Requested::read(&body)?.pin();
    match tenant {
        Some(requests) => requests.add(pin, None, &head).await,
        None => request(&*pins, &*peers, pin, None, &head).await,
    }
}

pub(crate) async fn get_pin(
    Port(consistency): Port<dyn ConsistencyApi>,
    Port(pinset): Port<dyn PinsetApi>,
    Port(statuses): Port<dyn StatusApi>,
    Port(peers): Port<dyn PeerApi>,
    tenant: Option<Requests>,
    head: Parts,
) -> Answer {
    consistency.check_readable().await?;
    if let Some(requests) = tenant {
        return requests.get(&head).await;
    }
    let pin = find(&*pinset, request_id(&head.uri)?).await?;
    let found = statuses.status(pin.key(), Scope::Cluster).await?;
    let delegates = Delegates::read(&*peers);
    Ok(object(StatusCode::OK, &describe(&pin, status::of_pin(&found), &found.peers, &delegates)))
}

pub(crate) async fn replace_pin(
    Port(pins): Port<dyn PinApi>,
    Port(pinset): Port<dyn PinsetApi>,
    Port(peers): Port<dyn PeerApi>,
    tenant: Option<Requests>,
    head: Parts,
    body: Bytes,
) -> Answer {
    if let Some(requests) = tenant {
        return requests.replace(&head, &body).await;
    }
    let key = request_id(&head.uri)?;
    let requested = Requested::read(&body)?;
    find(&*pinset, key.clone()).await?;
    let (old, _) = pinset.own_pin(key.clone()).await?;
    let is_other = requested.cid != old.cid;
    let reply =
        request(&*pins, &*peers, requested.in_place_of(&old), is_other.then_some(old.cid), &head).await?;
    if is_other {
        match pins.unpin(key, Precondition::None, None, caller(&head)).await {
            // Another request may have removed the old pin already.
            Ok(_) | Err(ApiError::Submit(SubmitError::Rejected(Rejection::NotPinned))) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(reply)
}

pub(crate) async fn delete_pin(
    Port(pins): Port<dyn PinApi>,
    Port(pinset): Port<dyn PinsetApi>,
    tenant: Option<Requests>,
    head: Parts,
) -> Answer {
    if let Some(requests) = tenant {
        return requests.delete(&head).await;
    }
    let pin = find(&*pinset, request_id(&head.uri)?).await?;
    pins.unpin(pin.key(), Precondition::None, None, caller(&head)).await?;
    Ok(empty(StatusCode::ACCEPTED))
}

/// Submits `pin` to the cluster. The response always has status `queued`, even if the content is already pinned.
async fn request(
    pins: &dyn PinApi,
    peers: &dyn PeerApi,
    pin: Pin,
    replaces: Option<Cid>,
    head: &Parts,
) -> Answer {
    let pin_request = PinRequest {
        pin,
        expires_in: None,
        precondition: Precondition::None,
        request_id: None,
        replaces,
        by: caller(head),
    };
    let (pin, _) = pins.pin(pin_request).await?;
    Ok(object(StatusCode::ACCEPTED, &describe(&pin, Status::Queued, &[], &Delegates::read(peers))))
}

/// Parses the request ID from `/pins/{requestid}`. For the operator, that is the pin's CID.
fn request_id(uri: &Uri) -> Result<PinKey, PinningError> {
    let text = uri.path().split('/').nth(2).unwrap_or_default();
    match requests::parse_id(text).map_err(PinningError::RequestId)? {
        (key, 0) => Ok(key),
        _ => Err(ApiError::NotPinned.into()),
    }
}

/// Looks up a pin. One that listings leave out is reported as not found.
async fn find(pinset: &dyn PinsetApi, key: PinKey) -> Result<Pin, ApiError> {
    let (pin, _) = pinset.allocation(key).await?;
    if is_listed(&pin) { Ok(pin) } else { Err(ApiError::NotPinned) }
}
