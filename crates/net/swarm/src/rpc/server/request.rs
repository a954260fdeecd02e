//! Reads a request and checks whether the caller may make it.

use super::unary_call::UnaryCall;
use crate::rpc::{
    call_stream::{CallStream, ReadError},
    decoder::{DecodeError, Number, decode},
    encoder::Encoder,
    limits::Limits,
    method::Method,
    response::{ErrorType, not_allowed, write_failure},
    service_id::ServiceId,
    statuses_after::StatusesAfter,
    wire::Wire,
};
use cluster_core::{PeerId, PinKey, StatusFilter, TrackerStatus};
use std::io;

/// A permitted call, with its argument.
pub(super) enum Request {
    /// One argument, one reply.
    Unary(Method, UnaryCall),
    /// `Cluster.IDStream`
    Id,
    /// `Cluster.Peers`
    Peers,
    /// `Cluster.RecoverAllLocal`
    RecoverAll,
    /// `Upload.Session` or `IPFSConnector.BlockStream`; the messages are still to be read.
    Upload(Method),
    /// `PinTracker.StatusAll`; `None` if no status can match the filter.
    StatusAll(Option<StatusFilter>),
    /// `PinTracker.StatusAllAfter`
    StatusAllAfter(StatusFilter, PinKey),
    /// `PinTracker.StatusOf`
    StatusOf(Vec<PinKey>),
}

/// Why a call is not run.
pub(super) enum Refusal {
    /// The call is invalid or not permitted: reply with these bytes.
    Answer(Vec<u8>),
    /// The stream broke, so no reply can be sent.
    Broken(io::Error),
}

/// Reads a request. Authorization (`allows`) is checked before the argument is read, so that an unauthorized peer
/// cannot make us buffer a large argument.
pub(super) async fn read_request(
    peer: &PeerId,
    ours: bool,
    allows: impl Fn(Method) -> bool,
    stream: &mut CallStream,
) -> Result<Request, Refusal> {
    let id = read_service_id(stream).await?;
    let refuse = |text: &str, kind| {
        let mut answer = Encoder::default();
        write_failure(&mut answer, Some(&id), text, kind);
        Refusal::Answer(answer.into_bytes())
    };
    let forbid = || refuse(&not_allowed(&id), ErrorType::Authorization);
    let method = Method::find(&id, ours).map_err(|text| refuse(&text, ErrorType::Server))?;
    if !allows(method) {
        tracing::debug!(%peer, method = method.full_name(), "refused a call: the peer has no permission for this method");
        return Err(forbid());
    }
    let read_argument = match method {
        Method::ClusterIdStream => return Ok(Request::Id),
        Method::ClusterPeers => return Ok(Request::Peers),
        Method::ClusterRecoverAllLocal => return Ok(Request::RecoverAll),
        Method::IpfsBlockStream | Method::UploadSession => return Ok(Request::Upload(method)),
        Method::TrackerStatusAll | Method::TrackerStatusAllAfter | Method::TrackerStatusOf => None,
        // Report unimplemented methods as an authorization error, which callers ignore. Any other error would make them
        // report this peer as failed.
        _ => Some(UnaryCall::reader(method).ok_or_else(forbid)?),
    };
    let argument = match stream.read_value(method.argument_limits()).await {
        Ok(argument) => argument,
        Err(ReadError::Broken(error)) => return Err(Refusal::Broken(error)),
        Err(error) => return Err(refuse(&error.to_string(), ErrorType::Server)),
    };
    let request = match (method, argument, read_argument) {
        // A Go peer may close the stream without sending a filter. Treat that as filter 0, which matches every status.
        (Method::TrackerStatusAll, None, _) => Ok(Request::StatusAll(filter_of(0))),
        (_, None, _) => Err(DecodeError::Truncated),
        (_, Some(value), Some(read)) => read(value).map(|call| Request::Unary(method, call)),
        (Method::TrackerStatusOf, Some(value), None) => Wire::read(value).map(Request::StatusOf),
        (Method::TrackerStatusAllAfter, Some(value), None) => {
            StatusesAfter::read(value).map(|wanted| match filter_of(wanted.filter) {
                Some(filter) => Request::StatusAllAfter(filter, PinKey::from_cid(&wanted.after)),
                None => Request::StatusAll(None),
            })
        }
        (_, Some(value), None) => decode(value).map(|Number(bits)| Request::StatusAll(filter_of(bits))),
    };
    request.map_err(|error| refuse(&error.to_string(), ErrorType::Server))
}

/// Reads the service and method names. If they cannot be decoded, replies with two errors, as Go does: the decoding
/// error, then an unknown-service error for the empty name.
async fn read_service_id(stream: &mut CallStream) -> Result<ServiceId<'static>, Refusal> {
    let error = match stream.read_value(Limits::SERVICE_ID).await {
        Ok(Some(value)) => match ServiceId::read(value) {
            Ok(id) => return Ok(id),
            Err(error) => error.to_string(),
        },
        Ok(None) => "EOF".to_owned(),
        Err(ReadError::Broken(error)) => return Err(Refusal::Broken(error)),
        Err(error) => error.to_string(),
    };
    let mut answer = Encoder::default();
    write_failure(&mut answer, None, &format!("error reading service ID: {error}"), ErrorType::Server);
    write_failure(&mut answer, None, "rpc: can't find service ", ErrorType::Server);
    Err(Refusal::Answer(answer.into_bytes()))
}

/// Converts status bits to a filter; `None` if only unknown bits are set, because no status matches those.
fn filter_of(bits: i64) -> Option<StatusFilter> {
    let known: Vec<TrackerStatus> =
        TrackerStatus::ALL.into_iter().filter(|status| bits & i64::from(status.bit()) != 0).collect();
    (bits == 0 || !known.is_empty()).then(|| StatusFilter::of(&known))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_with_only_unknown_bits_matches_nothing() {
        assert_eq!(filter_of(0), Some(StatusFilter::ALL));
        assert_eq!(filter_of(1), None);
        assert_eq!(filter_of(17), Some(StatusFilter::of(&[TrackerStatus::Pinned])));
    }
}
