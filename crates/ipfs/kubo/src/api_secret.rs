//! Credentials for a Kubo daemon whose RPC API is protected by the `API.Authorizations` setting.

use base64::{Engine, engine::general_purpose::STANDARD};
use http::HeaderValue;

/// A secret in the notation of Kubo's own setting `API.Authorizations.<name>.AuthSecret`: `bearer:<token>`,
/// `basic:<user>:<password>`, `basic:<base64 of user:password>`, or a token alone. It never appears in logs or errors.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiSecret(HeaderValue);

/// An error from [`ApiSecret::parse`]. The message is phrased to follow the word "expected", and omits the input, which
/// may be a real secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "a secret in Kubo's notation: bearer:<token>, basic:<user>:<password> or a token without colons and line breaks"
)]
pub struct NotAnApiSecret;

impl ApiSecret {
    /// Parses a secret in Kubo's `AuthSecret` format.
    ///
    /// # Errors
    /// If the text is in none of the notations of [`ApiSecret`], or cannot be sent in a header.
    pub fn parse(text: &str) -> Result<Self, NotAnApiSecret> {
        let header = match text.split_once(':') {
            None => format!("Bearer {text}"),
            Some(("bearer", token)) => format!("Bearer {token}"),
            Some(("basic", pair)) if pair.contains(':') => format!("Basic {}", STANDARD.encode(pair)),
            Some(("basic", encoded)) => format!("Basic {encoded}"),
            Some(_) => return Err(NotAnApiSecret),
        };
        let mut header = HeaderValue::from_str(&header).map_err(|_| NotAnApiSecret)?;
        header.set_sensitive(true);
        Ok(Self(header))
    }

    /// Returns the value for the header `Authorization`.
    pub fn header(&self) -> HeaderValue {
        self.0.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_read_as_by_kubo_and_never_shown() {
        for (text, header) in [
            ("token", "Bearer token"),
            ("bearer:token", "Bearer token"),
            ("basic:user:pass:word", "Basic dXNlcjpwYXNzOndvcmQ="),
            ("basic:dXNlcjpwYXNz", "Basic dXNlcjpwYXNz"),
        ] {
            let secret = ApiSecret::parse(text).unwrap();
            assert_eq!(secret.header(), header);
            assert!(!format!("{secret:?}").contains("oken"), "{secret:?}");
        }
        for text in ["digest:token", "to\nken"] {
            assert_eq!(ApiSecret::parse(text), Err(NotAnApiSecret));
        }
    }
}
