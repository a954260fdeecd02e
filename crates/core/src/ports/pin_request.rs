//! A client's request for a pin.

use super::consensus::{Precondition, RequestId};
use crate::{Cid, Pin, access::Caller};
use std::time::Duration;

/// A request to pin.
#[derive(Debug, Clone)]
pub struct PinRequest {
    /// The requested pin, with the user's CID and options but no allocations yet.
    pub pin: Pin,
    /// The pin's lifetime, if the user gave a relative expiry. The pin's `expire_at` has already been set accordingly.
    pub expires_in: Option<Duration>,
    /// The condition under which to pin.
    pub precondition: Precondition,
    /// Idempotency key: of several requests with the same key, only the first is carried out.
    pub request_id: Option<RequestId>,
    /// A pin that this one replaces without copying its options, unlike the option `pin_update`.
    pub replaces: Option<Cid>,
    /// Who asks.
    pub by: Caller,
}
