//! A password or a token.

use base64::{Engine, prelude::BASE64_STANDARD};
use http::HeaderValue;

/// The `Authorization` header. `Debug` hides it.
#[derive(Clone)]
pub struct Credentials(HeaderValue);

impl Credentials {
    /// Creates credentials from user and password.
    pub fn basic(user: &str, password: &str) -> Self {
        Self::of(format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{password}"))))
    }

    /// Creates credentials from a token.
    pub fn bearer(token: &str) -> Self {
        Self::of(format!("Bearer {token}"))
    }

    fn of(text: String) -> Self {
        // A server refuses the fallback. Sending nothing might let the client do more than its token.
        let mut value = HeaderValue::try_from(text).unwrap_or(HeaderValue::from_static("Bearer ipfsc_"));
        value.set_sensitive(true);
        Self(value)
    }

    pub(crate) fn header(&self) -> HeaderValue {
        self.0.clone()
    }
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Credentials([hidden])")
    }
}
