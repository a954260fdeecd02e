//! The transport, layer by layer (internals/wire-protocol.md#connections).

use super::{
    header_check::{self, HeaderCheck},
    link_error::{HANDSHAKE_TIMEOUT, LinkError},
    named_tcp::NamedTcp,
    private_stream::PrivateStream,
    secrets::Secrets,
    socket_counters::SocketCounters,
};
use cluster_core::PeerId;
use cluster_net_common::{
    addresses::split,
    counted_streams::{ByteCounter, CountedMuxer},
    multiplexer::Multiplexer,
    open_streams::BoxedStream,
};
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

/// Limit on the connections to one peer. Usually there is one, or two if both peers dialled at the same time.
pub const MAX_PER_PEER: u32 = 8;

/// What a transport is built from.
pub struct TransportParts<'a> {
    /// Makes connections through relays.
    pub circuits: Boxed<BoxedStream>,
    /// The identity of the host.
    pub keypair: &'a Keypair,
    /// The secrets of the private network, if the host is in one.
    pub secrets: Option<Arc<Secrets>>,
    /// How long connecting to one address may take.
    pub dial_timeout: Duration,
    /// Counts the bytes of each socket.
    pub sockets: Arc<SocketCounters>,
    /// Counts the bytes of all streams together.
    pub all_streams: Arc<ByteCounter>,
}

/// The host's key cannot sign the key that encrypts its connections.
#[derive(Debug, thiserror::Error)]
#[error("cannot set up encryption: {0}")]
pub struct EncryptionError(#[from] noise::Error);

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

/// Builds the transport: direct connections and circuits, with the cluster secret, encryption and multiplexing.
///
/// # Errors
/// When the key cannot sign.
pub fn build(parts: TransportParts<'_>) -> Result<Boxed<(PeerId, StreamMuxerBox)>, EncryptionError> {
    let TransportParts { circuits, keypair, secrets, dial_timeout, sockets, all_streams } = parts;
    let security = noise::Config::new(keypair)?;
    let admission = secrets.clone();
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
        .map(move |stream, end| HeaderCheck::new(sockets.count(stream, end.get_remote_address())))
        .upgrade(Version::V1)
        .authenticate(security)
        .multiplex(Multiplexer::ROOMY)
        .map(move |(peer, muxer), _| {
            let counted = CountedMuxer::new(StreamMuxerBox::new(muxer), all_streams);
            (peer, StreamMuxerBox::new(counted))
        })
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
