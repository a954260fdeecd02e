//! The header of a reply.

use super::{
    decoder::{DecodeError, Number, Raw, decode},
    encoder::Encoder,
    service_id::ServiceId,
};
use serde::{Deserialize, de::IgnoredAny};

/// Error messages are truncated to this many bytes, because an IPFS daemon error may quote an entire HTTP response.
const MAX_ERROR: usize = 16 << 10;

/// What caused an error (internals/wire-protocol.md#rpc-errors).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ErrorType {
    /// The method failed.
    Method = 0,
    /// The server found the call invalid, for example because no such method exists.
    Server = 1,
    /// The caller is not authorized to call this method. Cluster-wide queries omit peers that return this error.
    Authorization = 3,
}

/// The header of a reply, or of one item of a stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Response {
    /// The error text; empty on success.
    pub(super) error: String,
    /// The error type as sent. Peers of other versions may use types that [`ErrorType`] lacks.
    pub(super) error_type: i64,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase", expecting = "a map")]
struct Fields<'a> {
    service: IgnoredAny,
    #[serde(borrow)]
    error: Raw<'a>,
    err_type: Number,
}

impl Response {
    /// Reads a header. Ignores the names of service and method in it, which are the same as in the call.
    pub(super) fn read(value: &[u8]) -> Result<Self, DecodeError> {
        let Fields { service: IgnoredAny, error, err_type } = decode(value)?;
        Ok(Self { error: error.text(), error_type: err_type.0 })
    }

    /// Says whether the call failed.
    pub(super) fn is_failure(&self) -> bool {
        !self.error.is_empty() || self.error_type != 0
    }
}

/// Writes the header of a successful reply. The caller must write the value after it.
pub(super) fn write_success(to: &mut Encoder, service: &ServiceId<'_>) {
    to.structure(|fields| service.write(fields.value("Service")));
}

/// Writes a complete error reply. An empty `error` becomes "unknown error", because a Go peer would treat an empty
/// message as success and crash on the nil value that follows.
pub(super) fn write_failure(to: &mut Encoder, service: Option<&ServiceId<'_>>, error: &str, kind: ErrorType) {
    let error = if error.is_empty() { "unknown error" } else { error };
    to.structure(|fields| {
        if let Some(service) = service {
            service.write(fields.value("Service"));
        }
        fields.text("Error", &error[..error.floor_char_boundary(MAX_ERROR)]);
        fields.int("ErrType", kind as i64);
    });
    to.nil();
}

/// Returns the "permission denied" message in Go's wording.
pub(super) fn not_allowed(id: &ServiceId<'_>) -> String {
    format!("client does not have permissions to call {}.{}", id.name, id.method)
}
