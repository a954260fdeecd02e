//! Troubleshooting hints for failed requests.

use cluster_client::{AnswerProblem, ClientError, ContactProblem, Host, TlsProblem};

/// Returns a hint to append to the message of a connection or TLS error.
pub(crate) fn for_connection(error: &ClientError) -> Option<&'static str> {
    match error.tls_problem() {
        Some(TlsProblem::PlainHttp) => {
            return Some(" (leave out --https or write http://; with --basic-auth add --force-http)");
        }
        Some(problem) if problem.is_about_the_certificate() => {
            return Some(" (or add --no-check-certificate if you are sure that this address is the peer's)");
        }
        Some(_) => return None,
        None => {}
    }
    if matches!(error, ClientError::Transport { host: Host::Libp2p { .. }, .. }) {
        return Some(
            ". Check that the peer is running and serves its API at this address, and whether its network needs --secret",
        );
    }
    Some(match error.contact_problem()? {
        // Scripts grep for lowercase "connection refused", but the OS error capitalizes it, so the hint repeats the
        // phrase.
        ContactProblem::Refused => {
            ". Nothing listens at this address (connection refused): start the peer (cluster-service daemon), or give \
             the address of its REST API with --host"
        }
        ContactProblem::UnknownName => UNKNOWN_NAME,
        ContactProblem::TimedOut => {
            ". Check the address given with --host, and whether a firewall blocks it; --timeout allows more time"
        }
        ContactProblem::Unreachable => {
            ". Check the address given with --host, and the network of this machine"
        }
    })
}

/// The hint for a host name that does not resolve.
pub(crate) const UNKNOWN_NAME: &str = ". Check the name given with --host";

/// Returns a hint for a request that the server rejected. The hint is printed separately, to keep the server's message
/// verbatim.
pub(crate) fn of_refusal(error: &ClientError) -> Option<&'static str> {
    match error {
        ClientError::Server(error) if error.message.starts_with(r#"{"error":"#) => Some(PINNING_SERVICE),
        ClientError::Answer { problem: AnswerProblem::Json(problem), .. }
            if problem.contains("Pinning Service API") =>
        {
            Some(PINNING_SERVICE)
        }
        ClientError::Server(error)
            if error.message.starts_with("404 page not found")
                || error.message.starts_with(r#"{"Message":"#) =>
        {
            Some("this is not the REST API of a peer: check the port in --host, which is 9094 by default")
        }
        ClientError::Server(error) if error.code == 401 && error.message.contains("revoked") => None,
        ClientError::Server(error) if error.code == 401 => Some(
            "give the user and password of the API with --basic-auth <user>:<password> or in CLUSTER_CREDENTIALS",
        ),
        // Go peers answer with this text if the request was plain HTTP but the port expects HTTPS.
        ClientError::Server(error) if error.message.contains("HTTP request to an HTTPS server") => {
            Some("add --https")
        }
        ClientError::Server(error) if error.message == "crdt consensus component cannot remove peers" => {
            Some("`peers rm --forget` removes a peer for good, on all peers")
        }
        ClientError::Server(error) if error.message.contains("not enough peers to allocate") => Some(
            "the replication factor asks for more peers than are running and have space: lower it, or see `peers ls --all` \
             and `health metrics freespace`",
        ),
        ClientError::Server(error) if matches!(error.code, 414 | 431) => Some(TOO_LONG),
        ClientError::Server(error) if error.code == 413 && error.message.contains("65536") => Some(
            "the name and the metadata are too large for one edit: set the keys in several, or pin with `pin add --from`",
        ),
        _ if is_unknown_request(error) => {
            Some("this peer does not know the request: it may run Go IPFS Cluster, or an earlier release")
        }
        ClientError::Request(error) if error.to_string() == "uri too long" => Some(TOO_LONG),
        _ => None,
    }
}

/// Returns whether the peer lacks the route, and not the thing that was asked for.
pub(crate) fn is_unknown_request(error: &ClientError) -> bool {
    matches!(error, ClientError::Server(error) if error.code == 405 || (error.code == 404 && error.message == "not found"))
}

const PINNING_SERVICE: &str =
    "this is the port of the Pinning Service API: give --host that of the REST API, which is 9094 by default";

const TOO_LONG: &str = "the name and the metadata are too large: they travel in the URL, which the peer's max_header_bytes \
    limits to about 8 KiB by default. Pin without them, and set them with `pin edit`";
