//! `PATCH /pins/{cid}`: changes the options that the body gives, and no others (reference/rest-api.md#editing-a-pin).

use crate::{
    errors::{Answer, RestError, bad_request},
    parameters::{CID, IF_MATCH, LIFETIME},
    pins::tagged,
    ports::Port,
    request::{conditions::Conditions, path},
    route::{ETAG, Operation, Own, Permission, Route, Whole, body_of, patch},
};
use bytes::Bytes;
use cluster_api_server::{admission::auth::caller, pin_options};
use cluster_api_types::{PinEdit, json};
use cluster_core::{
    Pin, PinKind,
    pin::ReplicationError,
    ports::{
        ConsistencyApi, PeerApi, PinApi, PinsetApi,
        cluster_api::{ApiError, PinRequest},
        consensus::{Precondition, Rejection, SubmitError},
    },
};
use cluster_runtime::now;
use http::request::Parts;

/// How often an edit is tried again because somebody else has changed the pin between the read and the write.
const ATTEMPTS: usize = 32;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        patch("/pins/{hash}", Permission::PIN, Own, patch_pin)
            .body(Whole)
            .operation("editPin", "Change some options of a pin")
            .details("See [editing a pin](#editing-a-pin).")
            .takes(&[CID, IF_MATCH, LIFETIME])
            .request_body("The options to change.", body_of::<PinEdit>("application/json"))
            .json::<cluster_api_types::Pin>("The pin. It is stored durably.")
            .header(ETAG)
            .fails(&[404, 412]),
    ]
}

async fn patch_pin(
    Port(consistency): Port<dyn ConsistencyApi>,
    Port(peers): Port<dyn PeerApi>,
    Port(pins): Port<dyn PinApi>,
    Port(pinset): Port<dyn PinsetApi>,
    head: Parts,
    body: Bytes,
) -> Answer {
    let key = path::pin_key(&head.uri)?;
    if body.is_empty() || head.uri.query().is_some_and(|query| !query.is_empty()) {
        return Err(bad_request(r#"give the options as JSON in the body, such as {"name": "report"}"#));
    }
    let mut edit: PinEdit =
        json::from_slice(&body).map_err(|error| bad_request(format!("error decoding the edit: {error}")))?;
    let lifetime = head.headers.get(PinEdit::LIFETIME_HEADER).map(|text| text.to_str().unwrap_or_default());
    let expires_in = lifetime.map(pin_options::lifetime).transpose().map_err(bad_request)?;
    if let Some(lifetime) = expires_in {
        edit.expire_at = Some(Some(now().plus(lifetime).seconds()).into());
    }
    let expected = Conditions::parse(&head.headers).map_err(bad_request)?.precondition;
    consistency.check_readable().await?;
    for _ in 0..ATTEMPTS {
        // With Raft, this peer may not have applied the latest version.
        if peers.raft_health().is_ok() {
            consistency.read_barrier().await?;
        }
        let (current, etag) = match pinset.own_pin(key.clone()).await {
            // Only others have pinned it, so the operator's claim begins with the defaults.
            Err(ApiError::NotPinned) => pinset
                .allocation(key.clone())
                .await
                .map(|(pin, etag)| (if pin.is_claimed { Pin::new(pin.cid) } else { pin }, etag))?,
            own => own?,
        };
        let precondition = Precondition::IfMatch(etag);
        if expected != Precondition::None && expected != precondition {
            break;
        }
        let mut pin = edited(&current, &edit)?;
        if pin == current {
            return Ok(tagged(&cluster_api_types::Pin::from(&current), &etag));
        }
        let minimum = usize::try_from(pin.options.replication.min).unwrap_or(0);
        let replaces = pin.options.pin_update.take();
        let pin_request =
            PinRequest { pin, expires_in, precondition, request_id: None, replaces, by: caller(&head) };
        match pins.pin(pin_request).await {
            // The allocator counts only the peers that are added, but an edit is about all copies.
            Err(ApiError::Submit(SubmitError::Rejected(Rejection::NotEnoughPeers {
                needed,
                wanted,
                available,
            }))) => {
                let held = minimum.saturating_sub(needed);
                let needed = needed + held;
                let wanted = wanted + held;
                let available = available + held;
                return Err(ApiError::Submit(SubmitError::Rejected(Rejection::NotEnoughPeers {
                    needed,
                    wanted,
                    available,
                }))
                .into());
            }
            Err(ApiError::Submit(SubmitError::Rejected(Rejection::PreconditionFailed))) => {}
            stored => {
                return Ok(stored.map(|(pin, etag)| tagged(&cluster_api_types::Pin::from(&pin), &etag))?);
            }
        }
    }
    Err(ApiError::Submit(SubmitError::Rejected(Rejection::PreconditionFailed)).into())
}

fn edited(current: &Pin, edit: &PinEdit) -> Result<Pin, RestError> {
    // Only the roots that this implementation has sharded have a time of creation and no holders.
    let is_our_root =
        current.kind == PinKind::Meta && current.created.is_some() && current.allocations.is_empty();
    if current.kind != PinKind::Data && !is_our_root {
        return Err(bad_request("the pins of content that Go IPFS Cluster has sharded cannot be edited"));
    }
    let mut pin = current.clone();
    edit.apply(&mut pin.options).map_err(bad_request)?;
    let factors = pin.options.replication;
    if factors == current.options.replication {
        if !pin.options.user_allocations.is_empty() {
            return Err(bad_request(
                "holders are chosen anew only if a replication factor changes: leave out the allocations",
            ));
        }
        return Ok(pin);
    }
    if let Err(error @ (ReplicationError::MinAboveMax | ReplicationError::HalfEverywhere)) = factors.policy()
    {
        let min = factors.min;
        let max = factors.max;
        let remedy = match (edit.replication_factor_min.and(edit.replication_factor_max), error) {
            (None, _) => "give both factors",
            (_, ReplicationError::MinAboveMax) => "the minimum cannot be above the maximum",
            _ => "for a copy on every peer, both must be -1",
        };
        return Err(bad_request(format!(
            "the pin would have a minimum of {min} copies and a maximum of {max}: {remedy}"
        )));
    }
    // The holders are then chosen as for any CID that is pinned again.
    pin.allocations.clear();
    Ok(pin)
}
