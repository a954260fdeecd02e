//! Parsing and resolution of REST API addresses.

use cluster_api_types::core::{PeerId, is_reached_directly};
use multiaddr::Multiaddr;
use std::{
    fmt, io,
    net::{IpAddr, SocketAddr},
    path::PathBuf,
};

/// The address of a peer's REST API, parsed from a multiaddress as given to `cluster-ctl --host`
/// (reference/cluster-ctl.md#global-flags).
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub enum Host {
    /// An IP address with a TCP port.
    Tcp(SocketAddr),
    /// A DNS name. Resolved when the client is built, except with HTTPS.
    Dns {
        /// The name.
        name: String,
        /// The TCP port.
        port: u16,
        /// Whether to use the name's IPv4 addresses, IPv6 addresses, or both.
        family: Family,
    },
    /// A Unix socket.
    Unix(PathBuf),
    /// A libp2p host that serves HTTP. It needs a connector that speaks HTTP over libp2p.
    Libp2p {
        /// Its address, without the peer ID.
        address: Multiaddr,
        /// Its peer ID.
        peer: Box<PeerId>,
    },
}

/// Families of IP addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub enum Family {
    /// IPv4 and IPv6.
    Any,
    /// IPv4.
    V4,
    /// IPv6.
    V6,
}

/// Why a host cannot be parsed or resolved.
#[derive(Debug, thiserror::Error)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub enum HostError {
    /// Not a multiaddress.
    #[error("\"{text}\" is not a multiaddress such as /ip4/127.0.0.1/tcp/9094")]
    NotAnAddress {
        /// The text as the caller gave it.
        text: String,
    },
    /// The multiaddress lacks an address, a name or a TCP port.
    #[error(
        "\"{text}\" is incomplete: it needs an address or name and a TCP port, such as /dns4/example.com/tcp/9094"
    )]
    Incomplete {
        /// The text as the caller gave it.
        text: String,
    },
    /// The address ends in `/https` or `/tls`; HTTPS is an option of the client instead.
    #[error(
        "the host address \"{text}\" must not end in /https: remove that suffix and use the HTTPS option instead \
         (cluster-ctl --https)"
    )]
    Https {
        /// The text as the caller gave it.
        text: String,
    },
    /// A libp2p address that does not end in the host's peer ID.
    #[error("the libp2p address \"{text}\" is incomplete: it must end in /p2p/<peer ID>")]
    NoPeerId {
        /// The text as the caller gave it.
        text: String,
    },
    /// The host name does not resolve.
    #[error("cannot resolve {host}: {source}")]
    Resolve {
        /// The host that cannot be resolved.
        host: Host,
        /// The resolver's error.
        source: io::Error,
    },
}

impl Host {
    /// Parses `/ip4|ip6|dns|dns4|dns6/…/tcp/<port>`, `/unix/<path>`, or a libp2p address that ends in `/p2p/<peer ID>`.
    ///
    /// # Errors
    /// When the text has another form, for example ends in `/https`.
    pub fn parse(text: &str) -> Result<Self, HostError> {
        use multiaddr::Protocol as P;
        let text = text.trim();
        if let Some(path) = text.strip_prefix("/unix").filter(|p| p.len() > 1 && p.starts_with('/')) {
            return Ok(Self::Unix(PathBuf::from(path)));
        }
        let address: Multiaddr =
            text.parse().map_err(|_| HostError::NotAnAddress { text: text.to_owned() })?;
        if let Some(P::P2p(peer)) = address.iter().last() {
            let mut address = address;
            address.pop();
            return Ok(Self::Libp2p { address, peer: Box::new(peer) });
        }
        let mut place = None;
        let mut port = None;
        for part in &address {
            match part {
                P::Ip4(ip) => place = Some(Place::Ip(ip.into())),
                P::Ip6(ip) => place = Some(Place::Ip(ip.into())),
                P::Dns(name) => place = Some(Place::Name(name.into_owned(), Family::Any)),
                P::Dns4(name) => place = Some(Place::Name(name.into_owned(), Family::V4)),
                P::Dns6(name) => place = Some(Place::Name(name.into_owned(), Family::V6)),
                P::Tcp(number) => port = Some(number),
                P::P2p(_) | P::Dnsaddr(_) => return Err(HostError::NoPeerId { text: text.to_owned() }),
                P::Tls | P::Https => return Err(HostError::Https { text: text.to_owned() }),
                _ => {}
            }
        }
        match (place, port) {
            (Some(Place::Ip(ip)), Some(port)) => Ok(Self::Tcp(SocketAddr::new(ip, port))),
            (Some(Place::Name(name, family)), Some(port)) => Ok(Self::Dns { name, port, family }),
            _ => Err(HostError::Incomplete { text: text.to_owned() }),
        }
    }

    /// Returns whether requests to this host are known to stay on this machine.
    pub fn is_local(&self) -> bool {
        match self {
            Self::Tcp(address) => address.ip().is_loopback(),
            Self::Dns { .. } | Self::Libp2p { .. } => false,
            Self::Unix(_) => true,
        }
    }

    /// Returns whether requests to this host bypass any HTTP proxy set in the environment.
    pub(crate) fn is_reached_directly(&self) -> bool {
        match self {
            Self::Tcp(address) => is_reached_directly(&address.ip().to_string()),
            Self::Dns { name, .. } => is_reached_directly(name),
            Self::Unix(_) | Self::Libp2p { .. } => true,
        }
    }

    /// Turns a name into one host per address, in the resolver's order. Other hosts are returned unchanged.
    ///
    /// # Errors
    /// When the name has no address of the wanted family.
    pub(crate) async fn resolve(self) -> Result<Vec<Self>, HostError> {
        let Self::Dns { name, port, family } = &self else { return Ok(vec![self]) };
        let wanted = |address: &SocketAddr| match family {
            Family::Any => true,
            Family::V4 => address.is_ipv4(),
            Family::V6 => address.is_ipv6(),
        };
        let found: Result<Vec<Self>, io::Error> = tokio::net::lookup_host((name.as_str(), *port))
            .await
            .map(|addresses| addresses.filter(wanted).map(Self::Tcp).collect());
        match found {
            Ok(hosts) if !hosts.is_empty() => Ok(hosts),
            Ok(_) => {
                let source = io::Error::new(
                    io::ErrorKind::NotFound,
                    "the name has no address of the requested family (IPv4 or IPv6)",
                );
                Err(HostError::Resolve { host: self, source })
            }
            Err(source) => Err(HostError::Resolve { host: self, source }),
        }
    }
}

enum Place {
    Ip(IpAddr),
    Name(String, Family),
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp(SocketAddr::V4(a)) => write!(f, "/ip4/{}/tcp/{}", a.ip(), a.port()),
            Self::Tcp(SocketAddr::V6(a)) => write!(f, "/ip6/{}/tcp/{}", a.ip(), a.port()),
            Self::Dns { name, port, family } => {
                let protocol = match family {
                    Family::Any => "dns",
                    Family::V4 => "dns4",
                    Family::V6 => "dns6",
                };
                write!(f, "/{protocol}/{name}/tcp/{port}")
            }
            Self::Unix(path) => write!(f, "/unix{}", path.display()),
            Self::Libp2p { address, peer } => write!(f, "{address}/p2p/{peer}"),
        }
    }
}

#[cfg(test)]
mod tests;
