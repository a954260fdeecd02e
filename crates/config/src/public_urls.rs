//! Under which URLs other machines reach a peer (reference/https.md#links). Every link that is printed or shown comes from here.

use crate::Config;
use multiaddr::{Multiaddr, Protocol};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, TcpListener};

pub(crate) fn port_of(listen: &[Multiaddr]) -> Option<u16> {
    listen.iter().flatten().find_map(|part| if let Protocol::Tcp(port) = part { Some(port) } else { None })
}

impl Config {
    /// Returns the name for links: the first domain of `api.https`, or else its first IP address.
    pub fn public_host(&self) -> Option<&str> {
        let names =
            self.https.as_ref()?.domains.iter().map(String::as_str).filter(|name| !name.starts_with('*'));
        names.min_by_key(|name| name.parse::<IpAddr>().is_ok())
    }

    fn https_url(&self, port: u16) -> Option<String> {
        let host = self.public_host()?;
        let port = if port == 443 { String::new() } else { format!(":{port}") };
        Some(if host.contains(':') {
            format!("https://[{host}]{port}")
        } else {
            format!("https://{host}{port}")
        })
    }

    /// Returns where browsers reach a gateway, if that is known.
    pub fn gateway_url(&self) -> Option<String> {
        self.cluster.gateway_url.clone().or_else(|| self.https_url(self.https.as_ref()?.port()?))
    }

    /// Returns the hosts of such links. A site that gets one of them must leave `/ipfs/` and `/ipns/` to the gateway.
    pub fn gateway_hosts(&self) -> Vec<String> {
        let configured = self.cluster.gateway_url.as_ref().and_then(|url| url.split(['/', ':']).nth(3));
        configured.into_iter().chain(self.public_host()).map(str::to_ascii_lowercase).collect()
    }

    /// Returns whether `api.https.apis` names this API.
    pub fn has_https(&self, api: &str) -> bool {
        self.https.iter().flat_map(|https| &https.apis).any(|listed| listed == api)
    }

    /// Returns the URL of "restapi", "pinsvcapi" or "ipfsproxy", if it has the certificates of `api.https`.
    pub fn api_url(&self, api: &str) -> Option<String> {
        let listen = match api {
            "restapi" => &self.restapi.as_ref()?.http_listen_multiaddress,
            "pinsvcapi" => &self.pinsvcapi.as_ref()?.http_listen_multiaddress,
            _ => &self.ipfsproxy.as_ref()?.listen_multiaddress,
        };
        self.https_url(port_of(listen)?).filter(|_| self.has_https(api))
    }

    /// Serves the three APIs over HTTPS, and on all addresses those that listen only on the default one.
    pub fn open_console(&mut self) {
        self.https
            .iter_mut()
            .for_each(|https| https.apis = ["restapi", "pinsvcapi", "ipfsproxy"].map(str::to_owned).into());
        let all: [IpAddr; 2] = [Ipv4Addr::UNSPECIFIED.into(), Ipv6Addr::UNSPECIFIED.into()];
        let apis =
            self.restapi.iter_mut().chain(&mut self.pinsvcapi).map(|api| &mut api.http_listen_multiaddress);
        for listen in apis.chain(self.ipfsproxy.iter_mut().map(|proxy| &mut proxy.listen_multiaddress)) {
            if let Some(port) =
                port_of(listen).filter(|port| *listen == [crate::address::tcp(Ipv4Addr::LOCALHOST, *port)])
            {
                let usable = all.into_iter().filter(|ip| TcpListener::bind((*ip, 0)).is_ok());
                *listen = usable.map(|ip| Multiaddr::from(ip).with(Protocol::Tcp(port))).collect();
            }
        }
    }
}
