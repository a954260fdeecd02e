//! The transports: QUIC, and TCP, WebSocket or a relay with TLS or Noise.

use super::{
    dial_filter::{DialFilter, Vouched},
    web_socket::WebSockets,
};
use crate::PublicError;
use cluster_core::{PeerId, ports::BoxFuture};
use cluster_net_common::{multiplexer::Multiplexer, open_streams::BoxedStream, own_port::OwnPortTcp};
use futures_util::{
    FutureExt,
    io::{AsyncRead, AsyncWrite},
};
use libp2p::core::transport::timeout::TransportTimeout;
use libp2p::{
    Transport,
    core::{
        muxing::StreamMuxerBox,
        transport::Boxed,
        upgrade::{InboundConnectionUpgrade, OutboundConnectionUpgrade, UpgradeInfo, Version},
    },
    identity::Keypair,
    noise, relay,
};
use std::{io, time::Duration};

/// How long connecting and the handshake may take together.
const HANDSHAKE_LIMIT: Duration = Duration::from_secs(8);

/// Enough for three SYNs. Most dead servers answer none.
const CONNECT_LIMIT: Duration = Duration::from_secs(4);

/// Limit on the streams of one connection. Kubo opens one for each message with blocks, and they take a while to close.
const MAX_STREAMS: u32 = 256;

/// Limit on the bytes that one connection may have sent, and this peer not read.
const MAX_UNREAD: u32 = 80 << 20;

/// The same for QUIC, whose window is that large from the start, and does not grow with what is read.
const QUIC_UNREAD: u32 = 4 << 20;

/// How long a QUIC connection may be silent, in milliseconds.
const QUIC_IDLE: u32 = 30_000;

const TLS: &str = "/tls/1.0.0";

/// Builds the transport, and the behaviour that libp2p needs for relays.
pub(super) fn build(
    key: &Keypair,
    vouched: &Vouched,
    web_sockets: WebSockets,
) -> Result<(Boxed<(PeerId, StreamMuxerBox)>, relay::client::Behaviour), PublicError> {
    let (relay, relay_behaviour) = relay::client::new(key.public().to_peer_id());
    let security = Security {
        tls: libp2p_tls::Config::new(key).map_err(PublicError::encryption)?,
        noise: noise::Config::new(key).map_err(PublicError::encryption)?,
    };
    let streams = relay
        .or_transport(DialFilter::new(
            TransportTimeout::with_outgoing_timeout(OwnPortTcp::default(), CONNECT_LIMIT)
                .or_transport(web_sockets),
            vouched.clone(),
        ))
        .upgrade(Version::V1)
        .authenticate(security)
        .multiplex(Multiplexer { max_streams: MAX_STREAMS as usize, max_unread: MAX_UNREAD as usize })
        .timeout(HANDSHAKE_LIMIT)
        .boxed();
    let mut quic = libp2p_quic::Config::new(key);
    quic.max_concurrent_stream_limit = MAX_STREAMS;
    quic.max_connection_data = QUIC_UNREAD;
    quic.max_stream_data = QUIC_UNREAD / 2;
    quic.max_idle_timeout = QUIC_IDLE;
    quic.keep_alive_interval = Duration::from_millis(u64::from(QUIC_IDLE) / 3);
    let quic = DialFilter::new(libp2p_quic::tokio::Transport::new(quic), vouched.clone())
        .map(|(peer, connection), _| (peer, StreamMuxerBox::new(connection)));
    // QUIC comes second: it would take an address that leads to a relay by QUIC for its own.
    Ok((streams.or_transport(quic).map(|either, _| either.into_inner()).boxed(), relay_behaviour))
}

/// Offers TLS and Noise. TLS comes first, because processors have instructions for its cipher.
#[derive(Clone)]
struct Security {
    tls: libp2p_tls::Config,
    noise: noise::Config,
}

type Securing = BoxFuture<'static, io::Result<(PeerId, BoxedStream)>>;

fn boxed<S, E>(handshake: impl Future<Output = Result<(PeerId, S), E>> + Send + 'static) -> Securing
where
    S: AsyncRead + AsyncWrite + Send + 'static,
    E: std::error::Error + Send + Sync + 'static,
{
    Box::pin(handshake.map(|done| match done {
        Ok((peer, stream)) => Ok((peer, Box::pin(stream) as BoxedStream)),
        Err(error) => Err(io::Error::other(error)),
    }))
}

impl UpgradeInfo for Security {
    type Info = &'static str;
    type InfoIter = [&'static str; 2];

    fn protocol_info(&self) -> Self::InfoIter {
        [TLS, "/noise"]
    }
}

impl<S: AsyncRead + AsyncWrite + Send + Unpin + 'static> InboundConnectionUpgrade<S> for Security {
    type Output = (PeerId, BoxedStream);
    type Error = io::Error;
    type Future = Securing;

    fn upgrade_inbound(self, socket: S, name: Self::Info) -> Securing {
        match name {
            TLS => boxed(self.tls.upgrade_inbound(socket, name)),
            _ => boxed(self.noise.upgrade_inbound(socket, name)),
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Send + Unpin + 'static> OutboundConnectionUpgrade<S> for Security {
    type Output = (PeerId, BoxedStream);
    type Error = io::Error;
    type Future = Securing;

    fn upgrade_outbound(self, socket: S, name: Self::Info) -> Securing {
        match name {
            TLS => boxed(self.tls.upgrade_outbound(socket, name)),
            _ => boxed(self.noise.upgrade_outbound(socket, name)),
        }
    }
}
