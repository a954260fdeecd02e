//! Finds the URL of a configuration. Users may also give a name or path in IPFS, which is fetched through a gateway or by a public node
//! (reference/cluster-follow.md#init).

use super::FollowError;
use cluster_config::{SourceUrl, SourceUrlError};

/// The gateway of an IPFS daemon on this machine.
const DEFAULT_GATEWAY: &str = "http://127.0.0.1:8080";

/// Where a configuration is fetched from.
#[derive(Debug, PartialEq)]
pub(super) struct ConfigLocation {
    pub(super) url: SourceUrl,
    /// Whether the user gave an IPNS name or IPFS path, in which case the URL points to a gateway.
    pub(super) by_gateway: bool,
}

/// Resolves `text` to the URL of a configuration. Accepts an HTTP URL, an IPNS name with an optional path
/// (`example.org`, `/ipns/example.org`, `ipns://example.org`), or an IPFS path (`/ipfs/…`, `ipfs://…`).
/// Without a gateway, the URL has the scheme `ipns` or `ipfs`.
pub(super) fn resolve(text: &str, gateway: Option<&str>) -> Result<ConfigLocation, FollowError> {
    let text = text.trim();
    if text.is_empty() {
        return Err(FollowError::NoUrl);
    }
    let expected = "https://example.org/service.json, or a name such as example.org";
    let refused = |reason| FollowError::Url { what: "the configuration's URL", reason, expected };
    if text.starts_with("http://") || text.starts_with("https://") {
        let url = SourceUrl::parse(text).map_err(refused)?;
        return Ok(ConfigLocation { url, by_gateway: false });
    }
    let path = match text.split_once("://") {
        Some((scheme @ ("ipns" | "ipfs"), name)) => format!("/{scheme}/{name}"),
        Some((scheme, _)) => return Err(refused(SourceUrlError::Scheme { scheme: scheme.to_owned() })),
        None if text.starts_with("/ipns/") || text.starts_with("/ipfs/") => text.to_owned(),
        None => format!("/ipns/{}", text.trim_start_matches('/')),
    };
    let Some(gateway) = gateway else {
        let url = SourceUrl::parse_or_in_ipfs(&path[1..].replacen('/', "://", 1)).map_err(refused)?;
        return Ok(ConfigLocation { url, by_gateway: false });
    };
    let gateway = match gateway.trim() {
        "" => DEFAULT_GATEWAY.to_owned(),
        gateway if gateway.contains("://") => gateway.to_owned(),
        // Accept a gateway without a scheme: Go's default has none, so existing `IPFS_GATEWAY` values may lack one too.
        gateway => format!("http://{gateway}"),
    };
    let url = SourceUrl::parse(&format!("{}{path}", gateway.trim_end_matches('/')));
    let expected = DEFAULT_GATEWAY;
    let url = url.map_err(|reason| FollowError::Url { what: "the gateway", reason, expected })?;
    Ok(ConfigLocation { url, by_gateway: true })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_go_through_the_gateway_and_urls_do_not() {
        for (text, gateway, expected) in [
            ("https://example.org/a", "", "https://example.org/a"),
            ("http://example.org", "gate:1", "http://example.org"),
            ("example.org", DEFAULT_GATEWAY, "http://127.0.0.1:8080/ipns/example.org"),
            ("example.org", "", "http://127.0.0.1:8080/ipns/example.org"),
            ("example.org", "127.0.0.1:8081", "http://127.0.0.1:8081/ipns/example.org"),
            ("example.org/deep", "https://gate/", "https://gate/ipns/example.org/deep"),
            ("ipns://example.org", "http://gate", "http://gate/ipns/example.org"),
            ("/ipns/example.org", "http://gate", "http://gate/ipns/example.org"),
            ("ipfs://bafkqaaa/x", "http://gate", "http://gate/ipfs/bafkqaaa/x"),
            ("/ipfs/bafkqaaa", "http://gate", "http://gate/ipfs/bafkqaaa"),
        ] {
            let place = resolve(text, Some(gateway)).unwrap();
            assert_eq!(place.url.expose(), expected, "{text}");
            assert_eq!(place.by_gateway, !text.starts_with("http"), "{text}");
        }
        assert_eq!(resolve("example.org/a", None).unwrap().url.in_ipfs(), Some(("ipns", "example.org", "a")));
        assert!(matches!(resolve(" ", None), Err(FollowError::NoUrl)));
        for (text, gateway, what) in [
            ("ftp://example.org", "", "the configuration's URL"),
            ("http://", "", "the configuration's URL"),
            ("example.org", "ftp://gate", "the gateway"),
        ] {
            let error = resolve(text, Some(gateway)).unwrap_err().to_string();
            assert!(error.starts_with(what), "{error}");
        }
    }
}
