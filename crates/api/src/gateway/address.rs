//! Which content a request names, by its host and its path (reference/gateway.md#hosts).

use super::{error::GatewayError, headers::in_path, subdomain};
use cluster_names::{Domain, IpnsName};
use cluster_unixfs::LongCid;
use http::{StatusCode, header, request::Parts};
use percent_encoding::{CONTROLS, percent_decode_str, utf8_percent_encode};
use std::fmt;

/// A root and a path below it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Address {
    pub(super) origin: Origin,
    pub(super) root: Root,
    pub(super) names: Vec<Vec<u8>>,
}

/// The kind of host under which content is served.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Origin {
    /// All content is below `/ipfs/` and `/ipns/`.
    Shared,
    /// The root has a subdomain of this host, which may have a port.
    Subdomain(String),
    /// The root is the DNSLink of this host, which may have a port.
    Website(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Root {
    Cid(LongCid),
    Name(IpnsName),
}

/// What a request is for.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Route {
    Content(Box<Address>),
    Redirect(StatusCode, String),
    /// The names after `/routing/v1/`.
    Routing(Vec<String>),
}

/// The host that a request names. Its characters are safe in URLs and in HTML.
pub(super) struct Host<'a> {
    /// With the port, if it has one.
    pub(super) whole: &'a str,
    pub(super) name: &'a str,
}

impl<'a> Host<'a> {
    /// Returns `None` for anything but a name or an IPv4 address.
    pub(super) fn of(head: &'a Parts) -> Option<Self> {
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

impl Route {
    /// Reads a request for one of the gateway's own hosts, or for a host without a DNSLink.
    pub(super) fn of(head: &Parts, subdomain_hosts: &[String]) -> Result<Self, GatewayError> {
        let (host, mut names) = (Host::of(head), names_of(head.uri.path()));
        if let Some(subdomain) = host.as_ref().and_then(|host| subdomain::split(host, subdomain_hosts)) {
            return subdomain.route(head, names);
        }
        let texts: Vec<_> =
            names.iter().take(5).map(|name| String::from_utf8_lossy(name).into_owned()).collect();
        let (namespace, text) = match texts.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            ["routing", "v1", ..] => return Ok(Self::Routing(texts[2..].to_vec())),
            ["ipfs" | "ipns"] => return of_link(head).ok_or(GatewayError::NoContentPath),
            [namespace @ ("ipfs" | "ipns"), text, ..] => (namespace, text),
            _ => return Err(GatewayError::NoContentPath),
        };
        let root = Root::read(namespace, text)?;
        names.drain(..2);
        if let Some(host) = host.filter(|host| subdomain::is_listed(host.name, subdomain_hosts)) {
            return subdomain::redirect(head, &root, host.whole, &names);
        }
        // A peer ID is case-sensitive and too long for a subdomain, so its CID is the usual form.
        if matches!(root, Root::Name(IpnsName::Key(_))) && text.starts_with(['1', 'Q']) {
            return Ok(Self::Redirect(StatusCode::FOUND, format!("{root}{}", rest_of_url(head, &names))));
        }
        if names.is_empty() && !head.uri.path().ends_with('/') && head.headers.contains_key("service-worker")
        {
            return Err(GatewayError::ServiceWorker);
        }
        Ok(Self::Content(Address { origin: Origin::Shared, root, names }.into()))
    }

    /// Reads a request for a host that has a DNSLink. All paths belong to the site.
    pub(super) fn of_website(head: &Parts, host: &Host<'_>, domain: Domain) -> Self {
        let (origin, root) = (Origin::Website(host.whole.to_owned()), Root::Name(IpnsName::Domain(domain)));
        Self::Content(Address { origin, root, names: names_of(head.uri.path()) }.into())
    }
}

/// Answers `/ipfs/?uri=ipfs://…`, which a browser asks for if the gateway handles its `ipfs:` links.
fn of_link(head: &Parts) -> Option<Route> {
    let (_, link) = form_urlencoded::parse(head.uri.query()?.as_bytes()).find(|(key, _)| key == "uri")?;
    let (scheme, rest) = link.split_once("://").filter(|(scheme, _)| matches!(*scheme, "ipfs" | "ipns"))?;
    let location = format!("/{scheme}/{}", utf8_percent_encode(rest, CONTROLS));
    Some(Route::Redirect(StatusCode::MOVED_PERMANENTLY, location))
}

/// Decodes a path, and returns its names without `.` and `..`. So a path has one form, which denylists rely on.
pub(super) fn names_of(path: &str) -> Vec<Vec<u8>> {
    let mut names = Vec::new();
    for name in percent_decode_str(path).collect::<Vec<u8>>().split(|byte| *byte == b'/') {
        match name {
            b"" | b"." => {}
            b".." => drop(names.pop()),
            _ => names.push(name.to_vec()),
        }
    }
    names
}

/// Returns `/a/b` for two names, and nothing for none.
pub(super) fn path_of(names: &[Vec<u8>]) -> String {
    names.iter().map(|name| format!("/{}", in_path(name))).collect()
}

/// Returns the path of `names` with the request's final slash and query.
pub(super) fn rest_of_url(head: &Parts, names: &[Vec<u8>]) -> String {
    let slash = if head.uri.path().ends_with('/') { "/" } else { "" };
    let query = head.uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    format!("{}{slash}{query}", path_of(names))
}

impl Root {
    pub(super) fn read(namespace: &str, text: &str) -> Result<Self, GatewayError> {
        let (root, expected) = match namespace {
            "ipfs" => (text.parse().ok().map(Self::Cid), "a CID"),
            _ => {
                (text.parse().ok().or_else(|| subdomain::name_in(text)).map(Self::Name), "a key or a domain")
            }
        };
        root.ok_or_else(|| GatewayError::Path { path: format!("/{namespace}/{text}"), expected })
    }

    pub(super) fn namespace(&self) -> &'static str {
        if matches!(self, Self::Cid(_)) { "ipfs" } else { "ipns" }
    }

    /// Returns what follows the namespace.
    pub(super) fn text(&self) -> String {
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
    /// Returns the path of the URL on this origin, without a final slash.
    pub(super) fn url(&self) -> String {
        match self.origin {
            Origin::Shared => format!("{}{}", self.root, path_of(&self.names)),
            _ => path_of(&self.names),
        }
    }
}
