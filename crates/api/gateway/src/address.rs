//! Which content a request names, and under which host (reference/gateway.md#hosts).

use crate::{error::GatewayError, url_path::path_of};
use cluster_core::{PeerId, parse_cid};
use cluster_ipns::IpnsName;
use cluster_unixfs::LongCid;
use http::{StatusCode, header, request::Parts};
use std::fmt;

/// The longest label that DNS allows.
pub(crate) const MAX_LABEL: usize = 63;

/// A root and a path below it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Address {
    pub(crate) origin: Origin,
    pub(crate) root: Root,
    pub(crate) names: Vec<Vec<u8>>,
}

/// The kind of host under which content is served.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Origin {
    /// All content is below `/ipfs/` and `/ipns/`.
    Shared,
    /// The root has a subdomain of this host, which may have a port.
    Subdomain(String),
    /// The root is the DNSLink of this host, which may have a port.
    Website(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Root {
    Cid(LongCid),
    Name(IpnsName),
}

/// What a request is for.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Route {
    Content(Box<Address>),
    Redirect(StatusCode, String),
    /// The names after `/routing/v1/`.
    Routing(Vec<String>),
}

/// The host that a request names. Its characters are safe in URLs and in HTML.
pub(crate) struct Host<'a> {
    /// With the port, if it has one.
    pub(crate) whole: &'a str,
    pub(crate) name: &'a str,
}

impl<'a> Host<'a> {
    /// Returns `None` for anything but a name or an IPv4 address.
    pub(crate) fn of(head: &'a Parts) -> Option<Self> {
        let text = |name| head.headers.get(name).and_then(|value| value.to_str().ok());
        let forwarded = text("x-forwarded-host").filter(|host| !host.is_empty());
        // HTTP/2, and a client that takes the gateway for a proxy, name the host in the URL.
        let whole =
            forwarded.or(head.uri.authority().map(|host| host.as_str())).or(text(header::HOST.as_str()))?;
        let (name, port) = whole.split_once(':').unwrap_or((whole, ""));
        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte));
        let name = name.strip_suffix('.').unwrap_or(name);
        (is_plain && port.bytes().all(|byte| byte.is_ascii_digit())).then_some(Self { whole, name })
    }
}

impl Root {
    pub(crate) fn read(namespace: &str, text: &str) -> Result<Self, GatewayError> {
        let (root, expected) = match namespace {
            "ipfs" => (text.parse().ok().map(Self::Cid), "a CID"),
            _ => (text.parse().ok().or_else(|| name_in(text)).map(Self::Name), "a key or a domain"),
        };
        root.ok_or_else(|| GatewayError::Path { path: format!("/{namespace}/{text}"), expected })
    }

    pub(crate) fn namespace(&self) -> &'static str {
        if matches!(self, Self::Cid(_)) { "ipfs" } else { "ipns" }
    }

    /// Returns what follows the namespace.
    pub(crate) fn text(&self) -> String {
        match self {
            Self::Cid(cid) => cid.to_string(),
            Self::Name(name) => name.to_string(),
        }
    }
}

impl fmt::Display for Root {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "/{}/{}", self.namespace(), self.text())
    }
}

impl Address {
    /// Returns the canonical `ipfs://` or `ipns://` URI (IPIP-548), unless it is too long for the headers of a reverse proxy.
    pub(crate) fn uri(&self, has_final_slash: bool) -> Option<String> {
        let root = match &self.root {
            Root::Cid(cid) => LongCid::new_v1(cid.codec(), *cid.hash()).to_string(),
            Root::Name(name) => name.to_string(),
        };
        let path =
            String::from_iter(self.names.iter().map(|name| format!("/{}", crate::headers::encoded(name))));
        let uri =
            format!("{}://{root}{path}{}", self.root.namespace(), if has_final_slash { "/" } else { "" });
        (uri.len() <= 8192).then_some(uri)
    }

    /// Returns the path of the URL on this origin, without a final slash.
    pub(crate) fn url(&self) -> String {
        match self.origin {
            Origin::Shared => format!("{}{}", self.root, path_of(&self.names)),
            _ => path_of(&self.names),
        }
    }
}

/// Reads a domain that is written as one label, or a key in a CID with the wrong codec.
fn name_in(label: &str) -> Option<IpnsName> {
    if label.len() > MAX_LABEL * 2 {
        return None;
    }
    let key = parse_cid(label).ok().and_then(|cid| PeerId::from_multihash(*cid.hash()).ok());
    let domain = || label.split("--").map(|part| part.replace('-', ".")).collect::<Vec<_>>().join("-");
    key.map(IpnsName::Key).or_else(|| domain().parse().ok())
}
