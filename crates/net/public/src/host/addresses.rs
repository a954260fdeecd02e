//! Makes something to dial of the addresses that others name.

use super::web_socket::Endpoint;
use cluster_core::{Multiaddr, PeerId};
use cluster_ipns::FoundPeer;
use cluster_kubo::GatewayUrl;
use cluster_net_common::{
    addresses::{ip, is_dns, is_dnsaddr, is_plain, is_public_ip, split},
    dnsaddr, names,
};
use futures_util::future::join_all;
use libp2p::multiaddr::Protocol;
use std::net::IpAddr;

/// The most addresses that are kept of one peer.
const MAX_ADDRESSES: usize = 12;

/// The longest address that is kept, in bytes.
const MAX_LENGTH: usize = 256;

/// The most names that are resolved to dial one peer.
const MAX_NAMES: usize = 3;

/// Keeps those of a peer's addresses that a stranger may name: public ones, and only a few.
pub(crate) fn of_stranger(id: PeerId, addresses: impl Iterator<Item = Multiaddr>) -> FoundPeer {
    let is_public = |address: &Multiaddr| ip(address).map_or_else(|| is_dns(address), is_public_ip);
    let mut addresses: Vec<_> = addresses
        .take(8 * MAX_ADDRESSES)
        .filter(|address| address.len() <= MAX_LENGTH && is_public(address) && is_plain(address))
        .map(|address| split(&address).map_or(address, |(_, place)| place))
        .collect();
    // Kubo lists many addresses for browsers, which must not crowd out the others.
    addresses.sort_by_cached_key(|address| !is_dialable(address) && http_url(address).is_none());
    addresses.truncate(MAX_ADDRESSES);
    FoundPeer { id, addresses }
}

/// Returns whether an address is one of TCP, QUIC or WebSocket, or leads to a relay by these.
pub(super) fn is_dialable(address: &Multiaddr) -> bool {
    use Protocol::{P2p, P2pCircuit, QuicV1, Tcp, Udp};
    let parts: Vec<_> = address.iter().collect();
    let length = match (Endpoint::of(address), &parts[..]) {
        (Some((_, length)), _) => length,
        (_, [_, Tcp(_), ..]) => 2,
        (_, [_, Udp(_), QuicV1, ..]) => 3,
        _ => return is_dnsaddr(address),
    };
    matches!(parts[length..], [] | [P2p(_), P2pCircuit])
}

/// Returns the addresses of `peer` that can be dialled, with IP addresses in place of names.
pub(super) async fn resolve(peer: &FoundPeer) -> Vec<Multiaddr> {
    // Names are resolved at once, so that a silent one does not use up the time of the others.
    let expand = |address: Multiaddr| async move {
        if !is_dnsaddr(&address) {
            return vec![address];
        }
        let found = dnsaddr::look_up(&address.with(Protocol::P2p(peer.id))).await;
        found.unwrap_or_default().into_iter().map(|(_, address)| address).collect()
    };
    let addresses = join_all(worth_trying(peer.addresses.clone()).map(expand)).await.concat();
    let mut resolved = join_all(worth_trying(addresses).map(with_ips)).await.concat();
    // A WebSocket costs more round trips and copies.
    resolved.sort_by_key(|address| Endpoint::of(address).is_some());
    resolved.truncate(MAX_ADDRESSES);
    resolved
}

fn worth_trying(mut addresses: Vec<Multiaddr>) -> impl Iterator<Item = Multiaddr> {
    // A machine may have only one version of IP, so /dns6/ has places of its own.
    let mut places = [0..MAX_NAMES, 0..MAX_NAMES];
    let mut has_place = |address: &Multiaddr| {
        places[usize::from(matches!(address.iter().next(), Some(Protocol::Dns6(_))))].next().is_some()
    };
    addresses.retain(|address| is_dialable(address) && (!is_dns(address) || has_place(address)));
    addresses.into_iter()
}

async fn with_ips(address: Multiaddr) -> Vec<Multiaddr> {
    let (name, is_wanted): (_, fn(&IpAddr) -> bool) = match address.iter().next() {
        Some(Protocol::Dns(name)) => (name, |_| true),
        Some(Protocol::Dns4(name)) => (name, IpAddr::is_ipv4),
        Some(Protocol::Dns6(name)) => (name, IpAddr::is_ipv6),
        _ => return vec![address],
    };
    let at = |ip| match Endpoint::of(&address) {
        Some((endpoint, length)) => {
            Some(endpoint.at(ip, &name).iter().chain(address.iter().skip(length)).collect())
        }
        None => address.replace(0, |_| Some(ip.into())),
    };
    names::ips(&name).await.into_iter().filter(is_wanted).take(4).filter_map(at).collect()
}

/// Returns the URL of a provider that sends blocks over HTTPS, unless it names a private address.
pub(crate) fn http_url(address: &Multiaddr) -> Option<GatewayUrl> {
    use Protocol::{Dns, Dns4, Dns6, Http, Https, Ip4, Ip6, Sni, Tcp, Tls};
    let parts: Vec<_> = address.iter().collect();
    let (host, port, rest) = match &parts[..] {
        [host, Tcp(port), rest @ ..] => (host, *port, rest),
        [host, rest @ ..] => (host, 443, rest),
        [] => return None,
    };
    let host = match rest {
        [Https] | [Tls, Http] => host,
        // The certificate is for this name.
        [Tls, name @ Sni(_), Http] => name,
        _ => return None,
    };
    let is_in_name = |c: char| c.is_ascii_alphanumeric() || ".-".contains(c);
    let host = match host {
        Ip4(ip) => ip.to_string(),
        Ip6(ip) => format!("[{ip}]"),
        Dns(name) | Dns4(name) | Dns6(name) | Sni(name) if name.chars().all(is_in_name) => name.to_string(),
        _ => return None,
    };
    // A name such as 0x7f.1 is an IP address to the parser of URLs, and then no resolver would see it.
    let url: reqwest::Url = format!("https://{host}:{port}").parse().ok()?;
    let ip = url.host_str()?.trim_matches(['[', ']']).parse().ok();
    ip.is_none_or(is_public_ip).then(|| url.as_str().parse().ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn private_addresses_of_strangers_are_dropped_and_the_rest_is_bounded() {
        let id = PeerId::random();
        let relay = PeerId::random();
        let mut named: Vec<_> =
            (0..20).map(|port| format!("/ip6/3fff::1/udp/{port}/webrtc-direct")).collect();
        named.extend(["/ip4/10.0.0.1/tcp/1", "/ip6/::1/tcp/1", "/unix/socket"].map(String::from));
        named.push(format!("/ip4/127.0.0.1/tcp/1/p2p/{relay}/p2p-circuit"));
        named.push(format!("/ip6/3fff::1/tcp/1/p2p/{id}"));
        let kept = of_stranger(id, named.iter().map(|text| text.parse().unwrap())).addresses;
        assert_eq!((kept.len(), kept[0].to_string()), (MAX_ADDRESSES, "/ip6/3fff::1/tcp/1".to_owned()));
        assert!(kept.iter().all(|address| address.to_string().starts_with("/ip6/3fff::1/")));
    }

    #[tokio::test]
    async fn a_web_socket_keeps_its_name_when_that_is_resolved() {
        let named = ["/dns4/localhost/tcp/443/wss", "/ip4/127.0.0.1/tcp/1/tls/http", "/ip4/127.0.0.1/tcp/1"];
        let addresses = named.map(|text| text.parse().unwrap()).to_vec();
        let resolved = resolve(&FoundPeer { id: PeerId::random(), addresses }).await;
        let resolved = Vec::from_iter(resolved.iter().map(ToString::to_string));
        assert_eq!(resolved, [named[2], "/ip4/127.0.0.1/tcp/443/tls/sni/localhost/ws"]);
    }

    #[test]
    fn only_https_to_a_public_host_makes_a_url() {
        let url = |text: &str| http_url(&text.parse().unwrap()).map(|url| url.to_string());
        assert_eq!(url("/dns4/a.example/tcp/443/https").unwrap(), "https://a.example");
        assert_eq!(url("/ip6/3fff::1/tcp/8443/tls/http").unwrap(), "https://[3fff::1]:8443");
        assert_eq!(url("/dns/a.example/https").unwrap(), "https://a.example");
        assert_eq!(url("/ip6/3fff::1/tcp/8443/tls/sni/a.example/http").unwrap(), "https://a.example:8443");
        assert_eq!(url("/ip6/3fff::1/tcp/443/tls/sni/127.0.0.1/http"), None);
        for host in ["ip4/10.0.0.1", "ip6/::1", "dns/127.0.0.1", "dns/0x7f.1", "dns/2130706433", "dns/a@b"] {
            assert_eq!(url(&format!("/{host}/tcp/443/https")), None, "{host}");
        }
        assert_eq!(url("/dns/a.example/tcp/80/http"), None);
    }
}
