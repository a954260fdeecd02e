//! The WebSocket transport (reference/public-network.md#websocket).
//!
//! libp2p's own trusts only its built-in authorities, has no limit on a message from a peer that it has dialled, and cannot
//! take over a connection from the port of HTTPS.

use cluster_core::{Multiaddr, ports::BoxFuture};
use cluster_net_common::{open_streams::BoxedStream, own_port::OwnPortTcp, stream_io::within};
use futures_util::{FutureExt, TryFutureExt};
use libp2p::{
    Transport,
    core::transport::{DialOpts, ListenerId, PortUse, TransportError, TransportEvent},
    multiaddr::Protocol,
};
use rustls_platform_verifier::ConfigVerifierExt;
use soketto::{
    connection::Builder,
    handshake::{self, ServerResponse, server::Response},
};
use std::{
    io,
    net::IpAddr,
    pin::Pin,
    sync::{Arc, LazyLock},
    task::{Context, Poll, ready},
    time::Duration,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    sync::mpsc,
};
use tokio_rustls::{
    TlsConnector,
    rustls::{ClientConfig, pki_types::ServerName},
};
use tokio_util::compat::{FuturesAsyncReadCompatExt, TokioAsyncReadCompatExt};

/// The longest message. Kubo and Helia send one for each frame of Noise or TLS, which has up to 64 KiB.
const MAX_MESSAGE: usize = 256 << 10;

/// How many bytes may wait in each direction between a socket and libp2p.
const BUFFER: usize = 64 << 10;

/// How long the other side may take to read a message.
const WRITE_LIMIT: Duration = Duration::from_secs(30);

/// The authorities of this machine; `None` if it has none. Loading them takes a while, so it waits for the first use.
static TLS: LazyLock<Option<Arc<ClientConfig>>> = LazyLock::new(|| {
    cluster_runtime::choose_tls_cryptography();
    ClientConfig::with_platform_verifier().ok().map(Arc::new)
});

/// A connection to the port of HTTPS, and where it comes from. Its request for a WebSocket is still to be read.
pub(crate) type HandedOver = (BoxedStream, IpAddr);

/// What follows the host in the address of a WebSocket.
pub(super) struct Endpoint {
    port: u16,
    is_secure: bool,
    /// The name of the server, if it is not the host.
    name: Option<String>,
}

impl Endpoint {
    /// Also returns how many parts of `address` are the WebSocket's.
    pub(super) fn of(address: &Multiaddr) -> Option<(Self, usize)> {
        use Protocol::{Sni, Tcp, Tls, Ws, Wss};
        let parts: Vec<_> = address.iter().take_while(|part| !matches!(part, Protocol::P2p(_))).collect();
        let [_, Tcp(port), between @ .., last @ (Ws(path) | Wss(path))] = &parts[..] else { return None };
        let (has_tls, name) = match between {
            [] => (false, None),
            [Tls] => (true, None),
            [Sni(name)] => (false, Some(name.to_string())),
            [Tls, Sni(name)] => (true, Some(name.to_string())),
            _ => return None,
        };
        let endpoint = Self { port: *port, is_secure: has_tls || matches!(last, Wss(_)), name };
        (path == "/").then_some((endpoint, parts.len()))
    }

    /// Returns the address at `ip` of the server that has the name `host`.
    pub(super) fn at(&self, ip: IpAddr, host: &str) -> Multiaddr {
        let name = Protocol::Sni(self.name.as_deref().unwrap_or(host).into());
        let front = [ip.into(), Protocol::Tcp(self.port)].into_iter();
        front.chain(self.is_secure.then_some(Protocol::Tls)).chain([name, Protocol::Ws("/".into())]).collect()
    }
}

pub(super) struct WebSockets {
    tcp: OwnPortTcp,
    handed_over: mpsc::Receiver<HandedOver>,
}

impl WebSockets {
    pub(super) fn new(handed_over: mpsc::Receiver<HandedOver>) -> Self {
        Self { tcp: OwnPortTcp::default(), handed_over }
    }
}

type Opening = BoxFuture<'static, io::Result<BoxedStream>>;

impl Transport for WebSockets {
    type Output = BoxedStream;
    type Error = io::Error;
    type ListenerUpgrade = Opening;
    type Dial = Opening;

    fn listen_on(&mut self, id: ListenerId, address: Multiaddr) -> Result<(), TransportError<io::Error>> {
        match Endpoint::of(&address) {
            Some((Endpoint { is_secure: true, .. }, _)) => Err(TransportError::Other(io::Error::other(
                "secure WebSocket needs no address here: it is served on the port of api.https",
            ))),
            Some(_) => self.tcp.listen_on(id, address.iter().take(2).collect()),
            None => Err(TransportError::MultiaddrNotSupported(address)),
        }
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.tcp.remove_listener(id)
    }

    fn dial(&mut self, address: Multiaddr, options: DialOpts) -> Result<Opening, TransportError<io::Error>> {
        let (Some(ip), Some((endpoint, _))) =
            (cluster_net_common::addresses::ip(&address), Endpoint::of(&address))
        else {
            return Err(TransportError::MultiaddrNotSupported(address));
        };
        let options = DialOpts { port_use: PortUse::New, ..options };
        let connecting = self.tcp.dial(address.iter().take(2).collect(), options)?;
        Ok(connecting.and_then(move |socket| open(Box::pin(socket), ip, endpoint)).boxed())
    }

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<TransportEvent<Opening, io::Error>> {
        let suffix = |address: &mut Multiaddr| address.push(Protocol::Ws("/".into()));
        if let Poll::Ready(Some((socket, remote))) = self.handed_over.poll_recv(cx) {
            let mut send_back_addr = Multiaddr::from(remote).with(Protocol::Tcp(0)).with(Protocol::Tls);
            suffix(&mut send_back_addr);
            return Poll::Ready(TransportEvent::Incoming {
                listener_id: ListenerId::next(),
                upgrade: accept(socket).boxed(),
                local_addr: Multiaddr::empty(),
                send_back_addr,
            });
        }
        let mut event = ready!(Pin::new(&mut self.tcp).poll(cx));
        match &mut event {
            TransportEvent::NewAddress { listen_addr, .. }
            | TransportEvent::AddressExpired { listen_addr, .. } => suffix(listen_addr),
            TransportEvent::Incoming { local_addr, send_back_addr, .. } => {
                [local_addr, send_back_addr].into_iter().for_each(suffix);
            }
            _ => {}
        }
        Poll::Ready(event.map_upgrade(|socket| socket.and_then(|socket| accept(Box::pin(socket))).boxed()))
    }
}

async fn open(mut socket: BoxedStream, ip: IpAddr, endpoint: Endpoint) -> io::Result<BoxedStream> {
    // This also keeps line breaks out of the request.
    let name = endpoint.name.map_or(Ok(ip.into()), ServerName::try_from).map_err(io::Error::other)?;
    let host = match name.to_str() {
        ip if ip.contains(':') => format!("[{ip}]:{}", endpoint.port),
        name => format!("{name}:{}", endpoint.port),
    };
    if endpoint.is_secure {
        let tls = TLS.clone().ok_or_else(|| io::Error::other("this machine has no CA certificates"))?;
        socket = Box::pin(TlsConnector::from(tls).connect(name, socket.compat()).await?.compat());
    }
    let mut client = handshake::Client::new(socket, &host, "/");
    match client.handshake().await.map_err(io::Error::other)? {
        ServerResponse::Accepted { .. } => Ok(as_bytes(client.into_builder())),
        ServerResponse::Redirect { status_code, .. } | ServerResponse::Rejected { status_code } => {
            Err(io::Error::other(format!("the request for a WebSocket got status {status_code}")))
        }
    }
}

async fn accept(socket: BoxedStream) -> io::Result<BoxedStream> {
    let mut server = handshake::Server::new(socket);
    let key = server.receive_request().await.map_err(io::Error::other)?.key();
    server.send_response(&Response::Accept { key, protocol: None }).await.map_err(io::Error::other)?;
    Ok(as_bytes(server.into_builder()))
}

/// Makes a stream of bytes of the messages. A task moves them until either side ends.
fn as_bytes(mut builder: Builder<BoxedStream>) -> BoxedStream {
    builder.set_max_message_size(MAX_MESSAGE);
    builder.set_max_frame_size(MAX_MESSAGE);
    let (mut sender, mut receiver) = builder.finish();
    let (ours, theirs) = tokio::io::duplex(BUFFER);
    let (mut from_host, mut to_host) = tokio::io::split(ours);
    let receiving = async move {
        let mut message = Vec::new();
        while receiver.receive_data(&mut message).await.is_ok() && to_host.write_all(&message).await.is_ok() {
            message.clear();
        }
    };
    let sending = async move {
        let mut bytes = Vec::with_capacity(BUFFER);
        while let Ok(1..) = from_host.read_buf(&mut bytes).await {
            let send = async { sender.send_binary_mut(&mut bytes).await.and(sender.flush().await) };
            within(WRITE_LIMIT, send.map_err(io::Error::other)).await?;
            bytes.clear();
        }
        within(WRITE_LIMIT, sender.close().map_err(io::Error::other)).await
    };
    tokio::spawn(async move {
        tokio::select! {
            () = receiving => {}
            _ = sending => {}
        }
    });
    Box::pin(theirs.compat())
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::io::{AsyncReadExt as _, AsyncWriteExt as _};

    #[tokio::test]
    async fn bytes_pass_both_ways_and_a_message_above_the_limit_ends_the_connection() {
        let (near, far) = tokio::io::duplex(1024);
        let mut client = handshake::Client::new(near.compat(), "a.example", "/");
        let (stream, answer) = tokio::join!(accept(Box::pin(far.compat())), client.handshake());
        assert!(matches!(answer.unwrap(), ServerResponse::Accepted { .. }));
        let mut stream = stream.unwrap();
        let (mut sender, mut receiver) = client.into_builder().finish();
        let mut bytes = Vec::new();
        stream.write_all(b"out").await.unwrap();
        receiver.receive_data(&mut bytes).await.unwrap();
        sender.send_binary(b" and in").await.unwrap();
        _ = sender.send_binary(vec![0; MAX_MESSAGE + 1]).await;
        stream.read_to_end(&mut bytes).await.unwrap();
        assert_eq!(bytes, b"out and in");
    }
}
