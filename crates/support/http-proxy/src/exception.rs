//! One entry of `NO_PROXY`.

use ipnet::IpNet;
use reqwest::Url;
use std::net::IpAddr;

pub(crate) struct Exception {
    hosts: Hosts,
    /// `None` stands for all ports.
    port: Option<u16>,
}

enum Hosts {
    All,
    Network(IpNet),
    DomainAndBelow(String),
    Below(String),
}

impl Exception {
    /// Returns `None` for an entry that can match nothing.
    pub(crate) fn parse(entry: &str) -> Option<Self> {
        let entry = entry.trim();
        if entry == "*" {
            return Some(Self { hosts: Hosts::All, port: None });
        }
        if let Some(network) = entry.parse().ok().or_else(|| ip_of(entry).map(IpNet::from)) {
            return Some(Self { hosts: Hosts::Network(network), port: None });
        }
        let (host, port) = entry.rsplit_once(':').unwrap_or((entry, ""));
        let port = if port.is_empty() { None } else { Some(port.parse().ok()?) };
        let hosts = match (ip_of(host), host.strip_prefix("*.").or(host.strip_prefix('.'))) {
            (Some(ip), _) => Hosts::Network(ip.into()),
            (None, Some(domain)) => Hosts::Below(normalize(domain)?),
            (None, None) => Hosts::DomainAndBelow(normalize(host)?),
        };
        Some(Self { hosts, port })
    }

    /// A name is never resolved, so it matches no network.
    pub(crate) fn matches(&self, url: &Url) -> bool {
        let is_below = |domain: &str| {
            url.domain().and_then(|name| name.strip_suffix(domain)).is_some_and(|rest| rest.ends_with('.'))
        };
        let has_host = match &self.hosts {
            Hosts::All => true,
            Hosts::Network(network) => url.host_str().and_then(ip_of).is_some_and(|ip| network.contains(&ip)),
            Hosts::DomainAndBelow(domain) => url.domain() == Some(domain.as_str()) || is_below(domain),
            Hosts::Below(domain) => is_below(domain),
        };
        has_host && (self.port.is_none() || self.port == url.port_or_known_default())
    }
}

fn ip_of(host: &str) -> Option<IpAddr> {
    host.trim_matches(['[', ']']).parse::<IpAddr>().ok().map(|ip| ip.to_canonical())
}

/// Writes a domain as a parsed URL has it: in lower case and Punycode.
fn normalize(domain: &str) -> Option<String> {
    let url = Url::parse(&format!("http://{domain}")).ok().filter(|_| !domain.contains(['/', '@', ':']))?;
    url.domain().map(str::to_owned)
}
