//! Handles the `consistency` query parameter of requests that read the pinset (reference/rest-api.md#consistency).

use super::{
    errors::{bad_request, of_api},
    request::query::Query,
};
use crate::server::reply::Reply;
use cluster_core::ports::{ClusterApi, cluster_api::ApiError};
use http::Uri;

/// Waits until the local pinset meets the requested consistency. `local`, the default, never waits. `strong` waits for
/// every change that any peer acknowledged to a client before this request.
pub(crate) async fn prepare(api: &dyn ClusterApi, uri: &Uri) -> Result<(), Box<Reply>> {
    let refused = |error: &ApiError| Box::new(of_api(error));
    let ready = || if api.is_readable() { Ok(()) } else { Err(refused(&ApiError::NotReady)) };
    ready()?;
    let Some(query) = uri.query().filter(|query| query.contains("consistency")) else { return Ok(()) };
    match Query::parse(Some(query)).get("consistency") {
        None | Some("" | "local") => Ok(()),
        Some("strong") => {
            api.read_barrier().await.map_err(|error| refused(&error))?;
            // Recheck readiness: the peer may have started installing a Raft snapshot meanwhile, which makes the pinset
            // unreadable.
            ready()
        }
        Some(other) => {
            Err(Box::new(bad_request(&format!("consistency must be \"local\" or \"strong\", not {other:?}"))))
        }
    }
}
