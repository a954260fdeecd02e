//! Handles the `consistency` query parameter of requests that read the pinset (reference/rest-api.md#consistency).

use crate::errors::{RestError, bad_request};
use axum::extract::FromRequestParts;
use cluster_api_server::{admission::auth::cluster_for, query::Query};
use cluster_core::ports::ClusterApi;
use http::request::Parts;
use std::sync::Arc;

/// The extractor that gives the peer to handlers that read the pinset, once the pinset meets the requested consistency.
/// `local`, the default, never waits. `strong` waits for every change that any peer acknowledged before this request.
pub(crate) struct Readable(pub(crate) Arc<dyn ClusterApi>);

impl FromRequestParts<Arc<dyn ClusterApi>> for Readable {
    type Rejection = RestError;

    async fn from_request_parts(head: &mut Parts, api: &Arc<dyn ClusterApi>) -> Result<Self, RestError> {
        api.check_readable().await?;
        match Query::parse(head.uri.query().filter(|query| query.contains("consistency"))).get("consistency")
        {
            None | Some("" | "local") => {}
            Some("strong") => {
                api.read_barrier().await?;
                // The peer may have started installing a Raft snapshot meanwhile, which makes the pinset unreadable.
                api.check_readable().await?;
            }
            Some(other) => {
                return Err(bad_request(format!(
                    "consistency must be \"local\" or \"strong\", not {other:?}"
                )));
            }
        }
        Ok(Self(cluster_for(head, api)))
    }
}
