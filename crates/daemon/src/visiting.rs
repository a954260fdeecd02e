//! Finds a peer at one of its addresses, without starting a peer, and says why that fails.

use cluster_core::{ClusterSecret, Multiaddr, PeerId, ports::PeerCalls};
use cluster_net::Visitor;
use futures_util::{StreamExt, stream::FuturesUnordered};
use multiaddr::Protocol;
use std::{sync::Arc, time::Duration};
use tokio::{net::TcpStream, time::timeout};

const CONNECT_LIMIT: Duration = Duration::from_secs(5);

/// Why a peer cannot be visited.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum VisitError {
    /// Each address with its cause.
    #[error("it cannot be reached at {}", .0.join(", nor at "))]
    Unreachable(Vec<String>),
    /// Something answers, but not in the language of this secret.
    #[error("the handshake at {0} fails, most likely because it has another cluster secret")]
    OtherSecret(Multiaddr),
}

/// Returns a handle for calls to `peer`, and the address at which it answered first.
pub(crate) async fn visit(
    secret: Option<&ClusterSecret>,
    peer: PeerId,
    addresses: &[Multiaddr],
) -> Result<(Arc<dyn PeerCalls>, Multiaddr), VisitError> {
    let attempt = async |address: &Multiaddr| (visit_at(secret, peer, address).await, address.clone());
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

/// The error is `None` if only the handshake has failed.
async fn visit_at(
    secret: Option<&ClusterSecret>,
    peer: PeerId,
    address: &Multiaddr,
) -> Result<Arc<dyn PeerCalls>, Option<String>> {
    let target = host_and_port(address).ok_or_else(|| "not a TCP address".to_owned())?;
    let connected = timeout(CONNECT_LIMIT, TcpStream::connect(target)).await;
    connected.map_err(|_| "no answer".to_owned())?.map_err(|error| error.kind().to_string())?;
    let visitor = Visitor::new(secret.cloned(), address.clone()).await.map_err(|error| error.to_string())?;
    let other_peer =
        |error: String| error.contains("Unexpected peer ID").then(|| "another peer is there".to_owned());
    visitor.visit(peer).await.map_err(|error| other_peer(error.to_string()))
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
