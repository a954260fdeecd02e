//! The URL from which a remote configuration is downloaded.

use reqwest::Url;
use std::fmt;

/// The URL of a remote configuration. Formatting it redacts the password and the query string, which may hold a
/// token.
#[derive(Clone, PartialEq, Eq)]
pub struct SourceUrl {
    text: String,
    url: Url,
}

/// An error from parsing a [`SourceUrl`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SourceUrlError {
    /// Not a URL.
    #[error("{0}")]
    Form(String),
    /// Neither HTTP nor HTTPS.
    #[error("the URL scheme must be http or https, not {scheme}")]
    Scheme {
        /// The scheme.
        scheme: String,
    },
}

impl SourceUrl {
    /// Reads a URL.
    ///
    /// # Errors
    /// It is not a URL, or its scheme is neither `http` nor `https`.
    pub fn parse(text: &str) -> Result<Self, SourceUrlError> {
        Self::parse_among(text, &["http", "https"])
    }

    /// Reads a URL that may also name a file in IPFS.
    pub fn parse_or_in_ipfs(text: &str) -> Result<Self, SourceUrlError> {
        Self::parse_among(text, &["http", "https", "ipfs", "ipns"])
    }

    fn parse_among(text: &str, schemes: &[&str]) -> Result<Self, SourceUrlError> {
        let text = text.trim().to_owned();
        let url = Url::parse(&text).map_err(|error| SourceUrlError::Form(error.to_string()))?;
        match url.scheme() {
            scheme if schemes.contains(&scheme) => Ok(Self { text, url }),
            scheme => Err(SourceUrlError::Scheme { scheme: scheme.to_owned() }),
        }
    }

    /// Returns the scheme, the root and the path of a file in IPFS.
    pub fn in_ipfs(&self) -> Option<(&str, &str, &str)> {
        let scheme = Some(self.url.scheme()).filter(|scheme| matches!(*scheme, "ipfs" | "ipns"))?;
        let rest = self.text[scheme.len()..].trim_start_matches([':', '/']);
        let (root, path) = rest.split_once('/').unwrap_or((rest, ""));
        Some((scheme, root, path))
    }

    /// Returns the original, unredacted URL. It may be written to the configuration file and the cached copy, but must
    /// never be logged.
    pub fn expose(&self) -> &str {
        &self.text
    }

    pub(super) fn url(&self) -> &Url {
        &self.url
    }
}

impl fmt::Display for SourceUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.url.password().is_none() && self.url.query().is_none() {
            return f.write_str(&self.text);
        }
        let mut shown = self.url.clone();
        if shown.password().is_some() {
            // `set_password` fails only for URLs without a host, and HTTP URLs always have one.
            let _ = shown.set_password(Some("XXX_hidden_XXX"));
        }
        let has_query = shown.query().is_some();
        shown.set_query(None);
        write!(f, "{shown}{}", if has_query { "?XXX_hidden_XXX" } else { "" })
    }
}

impl fmt::Debug for SourceUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SourceUrl({self})")
    }
}

/// The origin of a remote configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sourced {
    /// The URL.
    pub url: SourceUrl,
    /// The fetch error, if the cached copy was used as a fallback.
    pub unavailable: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_and_queries_are_not_shown() {
        for (text, shown) in [
            ("http://127.0.0.1:8080/ipns/example.org", "http://127.0.0.1:8080/ipns/example.org"),
            ("https://example.org", "https://example.org"),
            ("https://me:5ec5ec@example.org/a", "https://me:XXX_hidden_XXX@example.org/a"),
            ("https://example.org/a?token=5ec5ec", "https://example.org/a?XXX_hidden_XXX"),
        ] {
            let url = SourceUrl::parse(text).unwrap();
            assert_eq!(url.to_string(), shown);
            assert_eq!(url.expose(), text);
            assert!(!format!("{url:?}").contains("5ec5ec"));
        }
        for text in ["", "example.org", "ftp://example.org/a", "/etc/passwd", "http://"] {
            assert!(SourceUrl::parse(text).is_err(), "{text}");
        }
    }
}
