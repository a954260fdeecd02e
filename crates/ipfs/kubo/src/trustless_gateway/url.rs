//! The address of a gateway, and where it may redirect to.

use reqwest::Url;
use std::{fmt, net::IpAddr, str::FromStr};

/// The address of a gateway: HTTPS, or HTTP to this machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GatewayUrl(Url);

/// Why a text is not a [`GatewayUrl`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a URL such as https://gateway.example, without password or query; http only for this machine")]
pub struct BadGatewayUrl;

impl FromStr for GatewayUrl {
    type Err = BadGatewayUrl;

    fn from_str(text: &str) -> Result<Self, BadGatewayUrl> {
        // People often copy the address with the beginning of a content path.
        let text = text.trim().trim_end_matches('/');
        let url: Url = text.strip_suffix("/ipfs").unwrap_or(text).parse().map_err(|_| BadGatewayUrl)?;
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let is_local = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        let is_safe = url.scheme() == "https" || (url.scheme() == "http" && is_local);
        let is_plain =
            url.username().is_empty() && url.password().is_none() && url.query().or(url.fragment()).is_none();
        if is_safe && is_plain { Ok(Self(url)) } else { Err(BadGatewayUrl) }
    }
}

impl fmt::Display for GatewayUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.as_str().trim_end_matches('/'))
    }
}

impl GatewayUrl {
    pub(super) fn is_plain_http(&self) -> bool {
        self.0.scheme() == "http"
    }

    pub(super) fn is_localhost(&self) -> bool {
        self.0.host_str() == Some("localhost")
    }

    /// Following any redirect to plain HTTP would let a gateway aim this peer's requests at its own local services. So one on
    /// this machine may only redirect to itself, as Kubo does from `localhost` to `<CID>.ipfs.localhost`.
    pub(super) fn may_redirect_to(&self, target: &Url) -> bool {
        let is_subdomain =
            self.is_localhost() && target.host_str().is_some_and(|host| host.ends_with(".localhost"));
        let is_itself = target.port() == self.0.port() && (target.host() == self.0.host() || is_subdomain);
        target.scheme() == self.0.scheme() && (is_itself || !self.is_plain_http())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_http_is_only_for_this_machine() {
        let read = |text: &str| text.parse::<GatewayUrl>().map(|url| url.to_string()).ok();
        for same in ["https://gateway.example", " https://gateway.example/ ", "https://gateway.example/ipfs/"]
        {
            assert_eq!(read(same).as_deref(), Some("https://gateway.example"));
        }
        for local in ["http://127.0.0.1:8080", "http://localhost:8080", "http://[::1]:8080"] {
            assert_eq!(read(local).as_deref(), Some(local));
        }
        for refused in [
            "http://gateway.example",
            "gateway.example",
            "https://me:word@gateway.example",
            "https://a.example?key=1",
        ] {
            assert_eq!(read(refused), None, "{refused}");
        }
    }

    #[test]
    fn plain_http_is_only_redirected_to_the_gateway_itself() {
        for (from, to, is_followed) in [
            ("http://localhost:8080", "http://bafy.ipfs.localhost:8080/", true),
            ("http://localhost:8080", "http://bafy.ipfs.localhost:5001/", false),
            ("http://localhost:8080", "http://localhost.example:8080/", false),
            ("http://127.0.0.1:8080", "http://127.0.0.1:8080/other", true),
            ("http://127.0.0.1:8080", "http://bafy.ipfs.localhost:8080/", false),
            ("https://gateway.example", "https://other.example/", true),
            ("https://gateway.example", "http://gateway.example/", false),
        ] {
            let from: GatewayUrl = from.parse().unwrap();
            assert_eq!(from.may_redirect_to(&to.parse().unwrap()), is_followed, "{from} {to}");
        }
    }
}
