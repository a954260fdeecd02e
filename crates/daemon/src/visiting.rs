//! Finds a peer at one of its addresses, without starting a peer, and says why that fails.

use cluster_core::{ClusterSecret, Multiaddr, PeerId, ports::PeerCalls};
use cluster_net::{OpenError, Visitor};
use futures_util::{StreamExt, stream::FuturesUnordered};
use multiaddr::Protocol;
use std::{
    net::{Ipv4Addr, Ipv6Addr},
    sync::Arc,
    time::Duration,
};
use tokio::{
    net::TcpStream,
    time::{sleep, timeout},
};

const CONNECT_LIMIT: Duration = Duration::from_secs(5);

/// The head start of direct addresses.
const RELAY_DELAY: Duration = Duration::from_secs(1);

/// Why a peer cannot be visited.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum VisitError {
    /// Each address with its cause.
    #[error("it cannot be reached at {}", if .0.is_empty() { "any known address".to_owned() } else { .0.join(", nor at ") })]
    Unreachable(Vec<String>),
    /// Something answers, but this secret does not decrypt it.
    #[error("the handshake at {0} fails, most likely because it has another cluster secret")]
    OtherSecret(Multiaddr),
}

/// Returns a handle for calls to `peer`, and the address at which it answered first.
pub(crate) async fn visit(
    secret: Option<&ClusterSecret>,
    peer: PeerId,
    addresses: &[Multiaddr],
) -> Result<(Arc<dyn PeerCalls>, Multiaddr), VisitError> {
    let attempt = async |address: &Multiaddr| {
        if address.iter().any(|part| part == Protocol::P2pCircuit) {
            sleep(RELAY_DELAY).await;
        }
        (visit_at(secret, peer, address).await, address.clone())
    };
    let mut attempts = FuturesUnordered::from_iter(addresses.iter().map(attempt));
    let (mut causes, mut other_secret) = (Vec::new(), None);
    while let Some((outcome, address)) = attempts.next().await {
        match outcome {
            Ok(calls) => return Ok((calls, address)),
            Err(Some(cause)) => causes.push(format!("{address} ({cause})")),
            Err(None) => other_secret = Some(address),
        }
    }
    Err(other_secret.map_or(VisitError::Unreachable(causes), VisitError::OtherSecret))
}

/// The error is `None` if the secrets differ.
async fn visit_at(
    secret: Option<&ClusterSecret>,
    peer: PeerId,
    address: &Multiaddr,
) -> Result<Arc<dyn PeerCalls>, Option<String>> {
    // libp2p does not dial the wildcards on which a peer listens.
    let address = &Multiaddr::from_iter(address.iter().map(|part| match part {
        Protocol::Ip4(Ipv4Addr::UNSPECIFIED) => Ipv4Addr::LOCALHOST.into(),
        Protocol::Ip6(Ipv6Addr::UNSPECIFIED) => Ipv6Addr::LOCALHOST.into(),
        other => other,
    }));
    let target = host_and_port(address).ok_or_else(|| "not a TCP address".to_owned())?;
    let connected = timeout(CONNECT_LIMIT, TcpStream::connect(target)).await;
    connected.map_err(|_| "no answer".to_owned())?.map_err(|error| error.kind().to_string())?;
    let visitor = Visitor::new(secret.cloned(), address.clone()).await.map_err(|error| error.to_string())?;
    visitor.visit(peer).await.map_err(|error| match error {
        OpenError::OtherSecret => None,
        OpenError::NotConnected(cause) => Some(cause),
        OpenError::Stopping => {
            Some("it closes the connection, as it does if this secret was rotated".to_owned())
        }
        other => Some(other.to_string()),
    })
}

pub(crate) fn host_and_port(address: &Multiaddr) -> Option<(String, u16)> {
    let mut parts = address.iter();
    let host = match parts.next()? {
        Protocol::Ip4(ip) => ip.to_string(),
        Protocol::Ip6(ip) => ip.to_string(),
        Protocol::Dns(name) | Protocol::Dns4(name) | Protocol::Dns6(name) => name.into_owned(),
        _ => return None,
    };
    let Protocol::Tcp(port) = parts.next()? else { return None };
    Some((host, port))
}
