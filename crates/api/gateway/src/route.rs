//! Decides what a request is for, by its host and its path (reference/gateway.md#hosts).

use crate::{
    address::{Address, Host, Origin, Root, Route},
    error::GatewayError,
    subdomain,
    url_path::{names_of, rest_of_url},
};
use cluster_ipns::{Domain, IpnsName};
use http::{StatusCode, request::Parts};
use percent_encoding::{CONTROLS, utf8_percent_encode};

impl Route {
    /// Reads a request for one of the gateway's own hosts, or for a host without a DNSLink.
    pub(crate) fn of(head: &Parts, subdomain_hosts: &[String]) -> Result<Self, GatewayError> {
        let host = Host::of(head);
        let mut names = names_of(head.uri.path());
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
    pub(crate) fn of_website(head: &Parts, host: &Host<'_>, domain: Domain) -> Self {
        let origin = Origin::Website(host.whole.to_owned());
        let root = Root::Name(IpnsName::Domain(domain));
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
