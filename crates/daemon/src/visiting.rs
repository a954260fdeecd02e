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
    /// The handshake succeeds, but the visitor is not admitted.
    #[error("it closes the connection at {0}, as it does if this secret was rotated")]
    NotAdmitted(Multiaddr),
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
    let mut causes = Vec::new();
    let mut refusal = None;
    while let Some((outcome, address)) = attempts.next().await {
        match outcome {
            Ok(calls) => return Ok((calls, address)),
            Err(OpenError::OtherSecret) => refusal = Some(VisitError::OtherSecret(address)),
            Err(OpenError::Closed) => refusal = Some(VisitError::NotAdmitted(address)),
            Err(OpenError::NotConnected(cause)) => causes.push(format!("{address} ({cause})")),
            Err(other) => causes.push(format!("{address} ({other})")),
        }
    }
    Err(refusal.unwrap_or(VisitError::Unreachable(causes)))
}

async fn visit_at(
    secret: Option<&ClusterSecret>,
    peer: PeerId,
    address: &Multiaddr,
) -> Result<Arc<dyn PeerCalls>, OpenError> {
    // libp2p does not dial the wildcards on which a peer listens.
    let address = &Multiaddr::from_iter(address.iter().map(|part| match part {
        Protocol::Ip4(Ipv4Addr::UNSPECIFIED) => Ipv4Addr::LOCALHOST.into(),
        Protocol::Ip6(Ipv6Addr::UNSPECIFIED) => Ipv6Addr::LOCALHOST.into(),
        other => other,
    }));
    let failed = |cause: &dyn ToString| OpenError::NotConnected(cause.to_string());
    let target = host_and_port(address).ok_or_else(|| failed(&"not a TCP address"))?;
    let connected = timeout(CONNECT_LIMIT, TcpStream::connect(target)).await;
    connected.map_err(|_| failed(&"no answer"))?.map_err(|error| failed(&error.kind()))?;
    Visitor::new(secret.cloned(), address.clone()).await.map_err(|error| failed(&error))?.visit(peer).await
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
