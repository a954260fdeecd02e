//! The names of one certificate.

use std::{fmt, net::IpAddr};

/// What one certificate is for: a domain, a wildcard, or all IP addresses. A client names no IP address in its handshake, so
/// these cannot be told apart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Subject(pub(crate) Vec<String>);

impl Subject {
    pub(crate) fn is_of_ips(&self) -> bool {
        self.0.iter().all(|name| name.parse::<IpAddr>().is_ok())
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.join(", "))
    }
}
