//! The transport, layer by layer (reference/wire-protocol.md#connections).

use super::{
    counters::SwarmCounters,
    error::SwarmError,
    link_error::{HANDSHAKE_TIMEOUT, LinkError},
    multiplexer::Multiplexer,
    named_tcp::NamedTcp,
    private_stream::PrivateStream,
};
use cluster_core::{ClusterSecret, PeerId};
use futures_util::{
    future::Either,
    io::{AsyncRead, AsyncWrite},
};
use libp2p::{
    Transport,
    core::{
        muxing::StreamMuxerBox,
        transport::{
            Boxed,
            timeout::{TransportTimeout, TransportTimeoutError},
        },
        upgrade::Version,
    },
    identity::Keypair,
    noise, relay,
    swarm::derive_prelude::Either as Layered,
    websocket,
};
use std::{fmt::Display, sync::Arc, time::Duration};

/// Builds the transport, which can also connect through relays, and the behaviour that libp2p needs for relays.
pub(super) fn build(
    keypair: &Keypair,
    secret: Option<&ClusterSecret>,
    dial_timeout: Duration,
    counters: Arc<SwarmCounters>,
) -> Result<(Boxed<(PeerId, StreamMuxerBox)>, relay::client::Behaviour), SwarmError> {
    let (relay, relay_behaviour) = relay::client::new(keypair.public().to_peer_id());
    let transport = secured(relay.or_transport(direct()), keypair, secret, dial_timeout, counters)?;
    Ok((transport, relay_behaviour))
}

/// Builds the transport without relays.
pub(super) fn build_direct(
    keypair: &Keypair,
    secret: Option<&ClusterSecret>,
    dial_timeout: Duration,
    counters: Arc<SwarmCounters>,
) -> Result<Boxed<(PeerId, StreamMuxerBox)>, SwarmError> {
    secured(direct(), keypair, secret, dial_timeout, counters)
}

/// Builds the base for direct connections: WebSocket and TCP. Host names are resolved by the TCP layer below WebSocket,
/// because WebSocket itself needs the name to check certificates.
fn direct() -> impl Transport<
    Output = impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    Error = impl Display + Send + Sync + 'static,
    Dial = impl Send,
    ListenerUpgrade = impl Send,
> + Send
+ Unpin
+ 'static {
    websocket::Config::new(NamedTcp::default()).or_transport(NamedTcp::default())
}

/// Adds the cluster secret, encryption and multiplexing to a base transport.
fn secured<T>(
    base: T,
    keypair: &Keypair,
    secret: Option<&ClusterSecret>,
    dial_timeout: Duration,
    counters: Arc<SwarmCounters>,
) -> Result<Boxed<(PeerId, StreamMuxerBox)>, SwarmError>
where
    T: Transport + Send + Unpin + 'static,
    T::Output: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    T::Error: Display + Send + Sync + 'static,
    T::Dial: Send,
    T::ListenerUpgrade: Send,
{
    let security = noise::Config::new(keypair)
        .map_err(|error| SwarmError::Setup { part: "encryption", cause: error.to_string() })?;
    let secret = secret.cloned();
    let base = base.map_err(LinkError::unreachable);

    let secured = TransportTimeout::new(base, dial_timeout)
        .map_err(|error| timeout_or(error, LinkError::unreachable("no answer in time")))
        .and_then(move |stream, end| async move {
            match secret {
                Some(secret) => PrivateStream::open(stream, &secret)
                    .await
                    .map(Either::Left)
                    .map_err(|error| LinkError::from_nonce_exchange(error, end.is_listener())),
                None => Ok(Either::Right(stream)),
            }
        })
        .map_err(Layered::into_inner)
        .upgrade(Version::V1)
        .authenticate(security)
        .multiplex(Multiplexer::ROOMY)
        .map(move |(peer, muxer), _| counters.bandwidth.count_connection(peer, StreamMuxerBox::new(muxer)))
        .map_err(|error| match error {
            Layered::Left(Layered::Left(link)) => link,
            other => LinkError::handshake_failed(other),
        });
    // This timeout covers both connecting and the handshake. It must exceed `dial_timeout`, so that a dead address is
    // reported as `LinkError::Unreachable` rather than `LinkError::Silent`.
    let dial_limit = HANDSHAKE_TIMEOUT.max(dial_timeout + Duration::from_secs(1));
    let dialled = TransportTimeout::with_outgoing_timeout(secured, dial_limit)
        .map_err(|error| timeout_or(error, LinkError::Silent));
    // Give incoming connections a longer timeout, so that the dialler times out first and reports a stalled handshake
    // rather than a closed connection.
    Ok(TransportTimeout::with_ingoing_timeout(dialled, HANDSHAKE_TIMEOUT + Duration::from_secs(2))
        .map_err(|error| timeout_or(error, LinkError::Silent))
        .boxed())
}

fn timeout_or(error: TransportTimeoutError<LinkError>, timeout: LinkError) -> LinkError {
    match error {
        TransportTimeoutError::Timeout => timeout,
        TransportTimeoutError::TimerError(error) => LinkError::unreachable(error),
        TransportTimeoutError::Other(error) => error,
    }
}
