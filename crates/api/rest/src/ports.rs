//! The extractors that give a handler the ports it uses, as the client sees them: the operator's, or its tenant's.

use crate::errors::{RestError, bad_request};
use axum::extract::FromRequestParts;
use cluster_api_server::{admission::auth::cluster_for, query::Query};
use cluster_core::ports::{ClusterApi, cluster_api::ApiPort};
use http::request::Parts;
use std::sync::Arc;

/// The state that the handlers share.
pub(crate) type State = Arc<ClusterApi>;

pub(crate) struct Port<P: ?Sized>(pub(crate) Arc<P>);

impl<P: ApiPort + ?Sized> FromRequestParts<State> for Port<P> {
    type Rejection = RestError;

    async fn from_request_parts(head: &mut Parts, whole: &State) -> Result<Self, RestError> {
        Ok(Self(P::of(&cluster_for(head, whole))?.clone()))
    }
}

/// Like [`Port`], once the pinset meets the parameter `consistency` (reference/rest-api.md#consistency). `local`, the
/// default, never waits. `strong` waits for every change that any peer acknowledged before this request.
pub(crate) struct Readable<P: ?Sized>(pub(crate) Arc<P>);

impl<P: ApiPort + ?Sized> FromRequestParts<State> for Readable<P> {
    type Rejection = RestError;

    async fn from_request_parts(head: &mut Parts, whole: &State) -> Result<Self, RestError> {
        whole.consistency.check_readable().await?;
        match Query::parse(head.uri.query().filter(|query| query.contains("consistency"))).get("consistency")
        {
            None | Some("" | "local") => {}
            Some("strong") => {
                whole.consistency.read_barrier().await?;
                // The peer may have started installing a Raft snapshot meanwhile, which makes the pinset unreadable.
                whole.consistency.check_readable().await?;
            }
            Some(other) => {
                return Err(bad_request(format!(
                    "consistency must be \"local\" or \"strong\", not {other:?}"
                )));
            }
        }
        Ok(Self(P::of(&cluster_for(head, whole))?.clone()))
    }
}
