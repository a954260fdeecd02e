//! The transport, layer by layer (internals/wire-protocol.md#connections).

use super::{
    counters::SwarmCounters,
    error::SwarmError,
    header_check::{self, HeaderCheck},
    link_error::{HANDSHAKE_TIMEOUT, LinkError},
    multiplexer::Multiplexer,
    named_tcp::NamedTcp,
    private_stream::PrivateStream,
    secrets::Secrets,
};
use cluster_core::PeerId;
use cluster_net_common::addresses::split;
use futures_util::{
    future::Either,
    io::{AsyncRead, AsyncWrite},
};
use libp2p::{
    Transport,
    core::{
        ConnectedPoint,
        muxing::StreamMuxerBox,
        transport::{
            Boxed,
            timeout::{TransportTimeout, TransportTimeoutError},
        },
        upgrade::Version,
    },
    identity::Keypair,
    noise,
    swarm::derive_prelude::Either as Layered,
    websocket,
};
use std::{fmt::Display, sync::Arc, time::Duration};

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

/// Builds the transport: direct connections and `circuits`, with the cluster secret, encryption and multiplexing.
pub(super) fn build<T>(
    circuits: T,
    keypair: &Keypair,
    secrets: Option<Arc<Secrets>>,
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
    let admission = secrets.clone();
    let below_noise = counters.clone();
    let base = circuits.or_transport(direct()).map_err(LinkError::unreachable);

    let secured = TransportTimeout::new(base, dial_timeout)
        .map_err(|error| timeout_or(error, LinkError::unreachable("no answer in time")))
        .and_then(move |stream, end| async move {
            let Some(secrets) = secrets else { return Ok::<_, LinkError>(Either::Right(stream)) };
            let candidates = match &end {
                // In hole punching, both sides dial, and one of them then acts as the listener.
                ConnectedPoint::Dialer { address, role_override, .. } if role_override.is_dialer() => {
                    vec![secrets.for_dial(split(address).map(|(peer, _)| peer))]
                }
                _ => secrets.accepted(),
            };
            let opened = PrivateStream::open(stream, &candidates).await;
            let (mut stream, secret) =
                opened.map_err(|error| LinkError::from_nonce_exchange(error, end.is_listener()))?;
            stream.registration = Some(secrets.register(end.get_remote_address(), secret));
            Ok(Either::Left(stream))
        })
        .map_err(Layered::into_inner)
        .map(move |stream, end| HeaderCheck::new(below_noise.sockets.count(stream, end.get_remote_address())))
        .upgrade(Version::V1)
        .authenticate(security)
        .multiplex(Multiplexer::ROOMY)
        .map(move |(peer, muxer), _| counters.bandwidth.count_connection(peer, StreamMuxerBox::new(muxer)))
        .map_err(|error| match error {
            Layered::Left(Layered::Left(link)) => link,
            other if header_check::has_failed(&other) => LinkError::OtherSecret,
            other => LinkError::handshake_failed(other),
        })
        // The swarm checks the ID too, but only after it has dropped the dials of the peer's other addresses.
        .and_then(move |(peer, muxer), end| {
            let remote = end.get_remote_address();
            std::future::ready(if split(remote).is_some_and(|(expected, _)| expected != peer) {
                Err(LinkError::OtherPeer)
            } else if admission.is_some_and(|secrets| !secrets.admits(remote, &peer)) {
                Err(LinkError::ReplacedSecret(peer.into()))
            } else {
                Ok((peer, muxer))
            })
        })
        .map_err(Layered::into_inner);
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
