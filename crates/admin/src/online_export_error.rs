//! Errors that occur while exporting the pinset from a running peer.

/// An error while exporting the pinset through a running peer's REST API.
#[derive(Debug, thiserror::Error)]
pub enum OnlineExportError {
    /// The peer has no REST API, or none that is reachable from this machine.
    #[error(
        "cannot export from the running peer: it has no REST API that this machine can reach. To export directly \
         from disk, stop the peer and try again"
    )]
    NoApi,
    /// The API does not answer.
    #[error(
        "the peer's REST API does not answer at {place} ({cause}). If the peer has just started, try again. \
         Otherwise stop the peer, so that the export can read directly from disk"
    )]
    Unreachable {
        /// Address of the API.
        place: String,
        /// Why the API does not answer.
        cause: String,
    },
    /// The API requires a password, and the command has no valid credentials.
    #[error(
        "the peer's REST API at {place} needs a password: export again with \
         CLUSTER_RESTAPI_BASICAUTHCREDENTIALS=<user>:<password>. Or stop the peer first: the export then reads the store \
         directly"
    )]
    Password {
        /// Address of the API.
        place: String,
    },
    /// The API answers with an error.
    #[error(
        "the peer's REST API at {place} returned HTTP status {status}. To export directly from disk, stop the \
         peer and try again"
    )]
    Status {
        /// Address of the API.
        place: String,
        /// HTTP status of the answer.
        status: u16,
    },
    /// The response ended early.
    #[error("the response of the peer's REST API ended early: {cause}")]
    Broken {
        /// Why the response ended.
        cause: String,
    },
}
