//! Maps `ApiError` to HTTP status codes for all APIs. Errors raised by the HTTP server itself, such as too many
//! uploads, are mapped where they occur.

use crate::{
    api_name::{self, ApiName},
    reply::{ErrorForm, Reply},
};
use cluster_core::{
    ErrorChain, ErrorKind,
    ports::{cluster_api::ApiError, consensus::SubmitError},
};
use http::{HeaderValue, StatusCode, header};

/// Returns the HTTP status for an error of the peer.
pub fn status(error: &ApiError) -> StatusCode {
    // Failures of the IPFS daemon or of another peer are 500 in Go IPFS Cluster, and clients check for that.
    if matches!(error, ApiError::Ipfs(_) | ApiError::Call(_) | ApiError::Connect(_)) {
        return StatusCode::INTERNAL_SERVER_ERROR;
    }
    match error.kind() {
        _ if matches!(error, ApiError::NotAllowed(_) | ApiError::NotForTenant(_) | ApiError::Denied(_))
            || error.is_over_quota() =>
        {
            StatusCode::FORBIDDEN
        }
        ErrorKind::Invalid => StatusCode::BAD_REQUEST,
        ErrorKind::NotFound => StatusCode::NOT_FOUND,
        ErrorKind::Gone => StatusCode::GONE,
        ErrorKind::Conflict => StatusCode::PRECONDITION_FAILED,
        ErrorKind::Mismatch => StatusCode::UNPROCESSABLE_ENTITY,
        ErrorKind::Busy => StatusCode::TOO_MANY_REQUESTS,
        ErrorKind::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        ErrorKind::Timeout => StatusCode::GATEWAY_TIMEOUT,
        ErrorKind::Unsupported => StatusCode::NOT_IMPLEMENTED,
        // Use 500 to match Go IPFS Cluster, which returns it even when a peer in follower mode refuses a write
        // (`Forbidden`) or a pinset change fails validation (one cause of `Internal`).
        ErrorKind::Forbidden | ErrorKind::Unknown | ErrorKind::Fatal | ErrorKind::Internal => {
            StatusCode::INTERNAL_SERVER_ERROR
        }
    }
}

/// Builds the response for an error, in the format of the API. Logs the error if something is wrong with this peer.
pub fn answer(error: &ApiError, name: ApiName, form: ErrorForm) -> Reply {
    let status = status(error);
    if status.is_server_error() && !is_refusal(error) {
        api_name::log!(name, warn, error = %ErrorChain(error), status = status.as_u16(), "a request failed");
    }
    refusal(error, form)
}

/// Like [`answer`], but logs nothing.
pub fn refusal(error: &ApiError, form: ErrorForm) -> Reply {
    let status = status(error);
    let mut response = form(status, &ErrorChain(error).to_string());
    if status == StatusCode::TOO_MANY_REQUESTS {
        response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
    }
    response
}

/// Returns whether the error is a deliberate rejection, by a rule or the configuration, rather than a fault in this
/// peer.
fn is_refusal(error: &ApiError) -> bool {
    matches!(
        error,
        ApiError::Submit(SubmitError::Rejected(_))
            | ApiError::FollowerMode
            | ApiError::CannotRemovePeers
            | ApiError::Unsupported { .. }
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_core::{
        PeerId,
        pinset::search::SearchError,
        ports::{
            consensus::Rejection, datastore::StoreError, ipfs_connector::IpfsError,
            pinset_api::EventPosition, rpc::CallError, swarm::ConnectError,
        },
    };

    #[test]
    fn every_kind_has_its_status() {
        let rejected = |r| ApiError::Submit(SubmitError::Rejected(r));
        let text = || "x".to_owned();
        for (error, expected) in [
            (ApiError::NotPinned, 404),
            (rejected(Rejection::NotPinned), 404),
            (rejected(Rejection::PreconditionFailed), 412),
            (rejected(Rejection::RequestMismatch), 422),
            (rejected(Rejection::TooLarge { size: 2, limit: 1 }), 400),
            (rejected(Rejection::AlreadyExpired), 500),
            (ApiError::FollowerMode, 500),
            (ApiError::Submit(SubmitError::Busy { cause: text() }), 429),
            (ApiError::Submit(SubmitError::Unknown { cause: text() }), 500),
            (ApiError::Submit(SubmitError::Stopping), 503),
            (ApiError::Stopping, 503),
            (ApiError::Store(StoreError::Busy), 429),
            (ApiError::Unsupported { what: "this" }, 501),
            (
                ApiError::Ipfs(IpfsError::Timeout {
                    node: text(),
                    path: text(),
                    after: std::time::Duration::ZERO,
                }),
                500,
            ),
            (ApiError::Ipfs(IpfsError::Http { path: text(), status: 500, body: text() }), 500),
            (ApiError::Ipfs(IpfsError::UnpinDisabled), 500),
            (ApiError::Call(CallError::Unreachable { cause: text() }), 500),
            (ApiError::Connect(ConnectError::NoAddress { peer: PeerId::random() }), 500),
            (ApiError::CannotRemovePeers, 500),
            (ApiError::Forgotten { cause: text() }, 500),
            (ApiError::ForgetSelf, 400),
            (ApiError::BadPosition, 400),
            (ApiError::EventsGone { oldest: EventPosition::end_of(1, 1) }, 410),
            (ApiError::Search(SearchError::NotReady { index: "name", done: 1, pins: 2 }), 429),
        ] {
            assert_eq!(status(&error).as_u16(), expected, "{error}");
        }
    }
}
