//! The requests of a tenant. Each is a claim, with an ID of its own (reference/pinning-service-api.md#tenants).

use crate::{
    created::Created, delegates::Delegates, error::PinningError, list_query::ListQuery,
    listing::end_between_times, pin_status::describe, requested::Requested, service::Service, status,
};
use axum::extract::OptionalFromRequestParts;
use cluster_api_server::{
    admission::auth::{caller, cluster_for},
    reply::{Reply, empty, object},
};
use cluster_api_types::pinsvc::{PinResults, PinStatus, Status};
use cluster_core::{
    NotACid, Pin, PinKey,
    claims::Claim,
    parse_cid,
    ports::{
        ClaimApi,
        cluster_api::{ApiError, GlobalPinStatus},
    },
};
use futures_util::TryStreamExt;
use http::{StatusCode, request::Parts};
use std::{convert::Infallible, sync::Arc};

/// From this many requests on, a list asks the peers for their unfinished pins, and not about each request.
const MANY: usize = 256;

type Answer = Result<Reply, PinningError>;

/// Splits a request ID into the CID and the number after its dash, which is 0 if there is none.
pub(crate) fn parse_id(text: &str) -> Result<(PinKey, u64), NotACid> {
    let split = text.rsplit_once('-').filter(|(_, number)| number.len() == 16);
    let numbered =
        split.and_then(|(cid, number)| Some((parse_cid(cid).ok()?, u64::from_str_radix(number, 16).ok()?)));
    let (cid, number) = numbered.map_or_else(|| parse_cid(text).map(|cid| (cid, 0)), Ok)?;
    Ok((PinKey::from_cid(&cid), number))
}

fn status_of(claim: &Claim, found: &GlobalPinStatus) -> Status {
    if claim.is_live() { status::of_pin(found) } else { Status::Failed }
}

pub(crate) struct Requests {
    claims: Arc<dyn ClaimApi>,
    delegates: Delegates,
}

/// `None` for the operator.
impl OptionalFromRequestParts<Arc<Service>> for Requests {
    type Rejection = Infallible;

    async fn from_request_parts(
        head: &mut Parts,
        service: &Arc<Service>,
    ) -> Result<Option<Self>, Infallible> {
        let api = cluster_for(head, &service.cluster);
        Ok(api
            .optional
            .own_claims
            .clone()
            .map(|claims| Self { claims, delegates: Delegates::read(&*api.peers) }))
    }
}

impl Requests {
    fn describe(&self, claim: &Claim, status: Status, found: Option<&GlobalPinStatus>) -> PinStatus {
        let (pin, peers) = found.map_or((&claim.pin, &[][..]), |found| (&found.pin, &found.peers));
        let mut described = describe(pin, status, peers, &self.delegates);
        if claim.request != 0 {
            described.requestid = format!("{}-{:016x}", claim.pin.cid, claim.request);
        }
        described.info.remove("warning1");
        described.info.extend(claim.failure().map(|cause| ("status_details".to_owned(), cause.to_owned())));
        described
    }

    async fn find(&self, head: &Parts) -> Result<Claim, PinningError> {
        let (key, request) = parse_id(head.uri.path().split('/').nth(2).unwrap_or_default())
            .map_err(PinningError::RequestId)?;
        let claims = self.claims.claims(vec![key]).try_concat().await?;
        Ok(claims.into_iter().find(|claim| claim.request == request).ok_or(ApiError::NotPinned)?)
    }

    pub(crate) async fn add(&self, pin: Pin, replaces: Option<Claim>, head: &Parts) -> Answer {
        let claim = self.claims.claim(pin, replaces, caller(head)).await?;
        Ok(object(StatusCode::ACCEPTED, &self.describe(&claim, Status::Queued, None)))
    }

    pub(crate) async fn get(&self, head: &Parts) -> Answer {
        let claim = self.find(head).await?;
        let found = self.claims.statuses(vec![claim.clone()]).await?.pop().ok_or(ApiError::NotPinned)?;
        Ok(object(StatusCode::OK, &self.describe(&claim, status_of(&claim, &found), Some(&found))))
    }

    pub(crate) async fn replace(&self, head: &Parts, body: &[u8]) -> Answer {
        let requested = Requested::read(body)?;
        let old = self.find(head).await?;
        let mut pin = requested.after(&old.pin);
        // The holders then keep the old content until the new one is complete.
        pin.options.pin_update = Some(old.pin.cid).filter(|old| *old != pin.cid);
        self.add(pin, Some(old), head).await
    }

    pub(crate) async fn delete(&self, head: &Parts) -> Answer {
        self.claims.release(self.find(head).await?, caller(head)).await?;
        Ok(empty(StatusCode::ACCEPTED))
    }

    /// Reads all requests of the tenant, because the answer says how many match.
    pub(crate) async fn list(&self, query: &ListQuery) -> Answer {
        let mut pages = self.claims.claims(query.cids.iter().cloned().collect());
        let mut count = 0;
        let mut first = Vec::new();
        let mut judged = 0;
        let mut unfinished = None;
        while let Some(mut claims) = pages.try_next().await? {
            claims.retain(|claim| query.matches(&claim.pin));
            judged += claims.len();
            if judged >= MANY && query.is_about_status() && unfinished.is_none() {
                unfinished = Some(self.claims.unfinished().await?);
            }
            let is_surely_pinned = |claim: &Claim| {
                let is_complete = claim.is_live() && claim.size.is_some() && !claim.is_sharded();
                is_complete && unfinished.as_ref().is_some_and(|keys| !keys.contains(&claim.pin.key()))
            };
            let needs_asking = |claim: &Claim, place: usize| {
                !is_surely_pinned(claim) && (query.is_about_status() || place <= query.limit)
            };
            let asked =
                Vec::from_iter((count..).zip(&claims).map(|(place, claim)| needs_asking(claim, place)));
            let open = claims.iter().zip(&asked).filter(|(_, asked)| **asked).map(|(claim, _)| claim.clone());
            let mut answers = self.claims.statuses(open.collect()).await?.into_iter();
            for (claim, is_asked) in claims.iter().zip(asked) {
                let found = if is_asked { answers.next() } else { None };
                let status = found.as_ref().map_or(Status::Pinned, |found| status_of(claim, found));
                if query.wants(status) {
                    first
                        .extend((count <= query.limit).then(|| {
                            (Created::of(&claim.pin), self.describe(claim, status, found.as_ref()))
                        }));
                    count += 1;
                }
            }
        }
        if let Some((next, _)) = first.pop_if(|_| count > query.limit) {
            end_between_times(&mut first, next);
        }
        let results = first.into_iter().map(|(_, status)| status).collect();
        Ok(object(StatusCode::OK, &PinResults { count: count as u64, results }))
    }
}
