//! Thousands of DHT servers in one process, for real nodes: TCP, Noise, yamux, identify and Kademlia.
//! It needs a network namespace of its own. Each server has full buckets and a /16 to itself, and is 100 ms away.

use crate::{
    closed_network::run,
    protobuf::{field, framed},
};
use anyhow::{Context, Result, bail};
use futures_util::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use libp2p::{
    Multiaddr, core::upgrade::InboundConnectionUpgrade, identity::Keypair, multiaddr::Protocol, noise,
};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use std::{
    collections::{HashMap, HashSet},
    future::poll_fn,
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
    time::Duration,
};
use tokio::{
    io::DuplexStream,
    net::{TcpSocket, TcpStream},
    runtime::Runtime,
    sync::mpsc,
    time::{Instant, sleep, sleep_until},
};
use tokio_util::compat::TokioAsyncReadCompatExt;

const ROUND_TRIP: Duration = Duration::from_millis(100);
const BUCKET: usize = 20;
const FIRST_IP: Ipv4Addr = Ipv4Addr::new(80, 0, 0, 1);
const PORT: u16 = 4101;

/// Its backlog is full, so the kernel drops every SYN.
const SILENT_PORT: u16 = 4102;

const KADEMLIA: &str = "/ipfs/kad/1.0.0";
const IDENTIFY: &str = "/ipfs/id/1.0.0";
const ADD_PROVIDER: u8 = 2;

/// The running servers.
pub struct MockDht {
    network: Arc<Network>,
    _runtime: Runtime,
}

struct Network {
    /// In the order of their places.
    servers: Vec<Server>,
    /// For the place of each announced key, the places of the servers that have its record.
    records: Mutex<HashMap<u64, HashSet<u64>>>,
}

struct Server {
    place: u64,
    key: Keypair,
    address: Multiaddr,
    is_silent: bool,
}

fn place_of(key: &[u8]) -> u64 {
    Sha256::digest(key).first_chunk().copied().map_or(0, u64::from_be_bytes)
}

impl MockDht {
    /// Starts up to 4,096 servers. The silent ones are still named by the others.
    pub fn start(count: u32, silent_percent: u32) -> Result<Self> {
        run("ip route replace local 80.0.0.0/4 dev lo");
        let mut servers = Vec::new();
        for number in 0..count {
            let key = Keypair::ed25519_from_bytes(Sha256::digest(number.to_be_bytes()))?;
            let place = place_of(&key.public().to_peer_id().to_bytes());
            let is_silent = number % 100 < silent_percent;
            servers.push(Server { place, key, address: Multiaddr::empty(), is_silent });
        }
        servers.sort_by_key(|server| server.place);
        for (number, server) in (0..).zip(&mut servers) {
            let ip = Ipv4Addr::from_bits(FIRST_IP.to_bits() + (number << 16));
            server.address =
                Multiaddr::from(ip).with(Protocol::Tcp(if server.is_silent { SILENT_PORT } else { PORT }));
        }
        let network = Arc::new(Network { servers, records: Mutex::default() });
        let runtime = Runtime::new()?;
        runtime.block_on(network.clone().listen())?;
        Ok(Self { network, _runtime: runtime })
    }

    /// Returns the addresses of a few servers that answer.
    pub fn bootstrap(&self) -> Vec<String> {
        let living = self.network.servers.iter().filter(|server| !server.is_silent).step_by(500);
        living.map(|server| format!("{}/p2p/{}", server.address, server.key.public().to_peer_id())).collect()
    }

    /// Counts the keys whose record is with most of those of their 20 closest servers that answer.
    pub fn announced<'a>(&self, multihashes: impl Iterator<Item = &'a Vec<u8>>) -> usize {
        let has_arrived = |key: &u64| {
            let Some(holders) = self.network.records.lock().get(key).cloned() else { return false };
            let mut living = self.network.named_by(*key, *key);
            living.retain(|server| !server.is_silent);
            2 * living.iter().filter(|server| holders.contains(&server.place)).count() > living.len()
        };
        multihashes.map(|multihash| place_of(multihash)).filter(has_arrived).count()
    }
}

impl Network {
    async fn listen(self: Arc<Self>) -> Result<()> {
        let listen = |port, backlog| {
            let socket = TcpSocket::new_v4()?;
            socket.set_reuseaddr(true)?;
            socket.bind((Ipv4Addr::UNSPECIFIED, port).into())?;
            socket.listen(backlog)
        };
        let listener = listen(PORT, 4096)?;
        let full = (listen(SILENT_PORT, 0)?, TcpStream::connect((FIRST_IP, SILENT_PORT)).await?);
        tokio::spawn(async move {
            let _full = full;
            while let Ok((socket, _)) = listener.accept().await {
                tokio::spawn(self.clone().serve(socket));
            }
        });
        Ok(())
    }

    async fn serve(self: Arc<Self>, socket: TcpStream) -> Result<()> {
        let IpAddr::V4(ip) = socket.local_addr()?.ip() else { bail!("not IPv4") };
        let number = ((ip.to_bits() - FIRST_IP.to_bits()) >> 16) as usize;
        socket.set_nodelay(true)?;
        // The handshake of TCP.
        sleep(ROUND_TRIP).await;
        let mut socket = delayed(socket).compat();
        let name = negotiate(&mut socket, &["/noise"]).await?;
        let (_, mut socket) =
            noise::Config::new(&self.servers[number].key)?.upgrade_inbound(socket, name).await?;
        negotiate(&mut socket, &["/yamux/1.0.0"]).await?;
        let mut connection = yamux::Connection::new(socket, yamux::Config::default(), yamux::Mode::Server);
        while let Some(stream) = poll_fn(|context| connection.poll_next_inbound(context)).await {
            tokio::spawn(self.clone().answer(number, stream?));
        }
        Ok(())
    }

    async fn answer(self: Arc<Self>, number: usize, mut stream: yamux::Stream) -> Result<()> {
        let Server { place, key, address, .. } = &self.servers[number];
        if negotiate(&mut stream, &[KADEMLIA, IDENTIFY]).await? == IDENTIFY {
            let fields = [
                field(1, &key.public().encode_protobuf()),
                field(2, address.as_ref()),
                field(3, KADEMLIA.as_bytes()),
            ];
            send(&mut stream, &fields.concat()).await?;
            return Ok(stream.close().await?);
        }
        loop {
            let message = receive(&mut stream).await?;
            let [0x08, kind, 0x12, length, ref rest @ ..] = message[..] else { bail!("no type and key") };
            let target = place_of(rest.get(..length.into()).context("no key")?);
            if kind == ADD_PROVIDER {
                self.records.lock().entry(target).or_default().insert(*place);
                continue;
            }
            let peer = |it: &Server| {
                field(
                    8,
                    &[field(1, &it.key.public().to_peer_id().to_bytes()), field(2, it.address.as_ref())]
                        .concat(),
                )
            };
            let reply = Vec::from_iter(
                [0x08, kind].into_iter().chain(self.named_by(*place, target).into_iter().flat_map(peer)),
            );
            send(&mut stream, &reply).await?;
        }
    }

    /// Returns what a server at `place` knows near `target`: some of the target's bucket, or all servers nearby.
    fn named_by(&self, place: u64, target: u64) -> Vec<&Server> {
        let zone = |bits| {
            let rest = u64::MAX.checked_shr(bits).unwrap_or(0);
            let start = self.servers.partition_point(|server| server.place < target & !rest);
            &self.servers[start..self.servers.partition_point(|server| server.place <= target | rest)]
        };
        let bucket = zone((place ^ target).leading_zeros() + 1);
        if bucket.len() > BUCKET {
            return (0..BUCKET)
                .map(|at| &bucket[(place as u32 as usize + at * bucket.len() / BUCKET) % bucket.len()])
                .collect();
        }
        let mut near =
            Vec::from_iter((0..12).rev().map(zone).find(|zone| zone.len() > BUCKET).unwrap_or(&self.servers));
        near.sort_by_key(|server| server.place ^ target);
        near.into_iter().filter(|server| server.place != place).take(BUCKET).collect()
    }
}

/// Holds back what is written for a round trip.
fn delayed(socket: TcpStream) -> tokio::io::Join<tokio::net::tcp::OwnedReadHalf, DuplexStream> {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let (reader, mut writer) = socket.into_split();
    let (near, mut far) = tokio::io::duplex(64 << 10);
    let (sent, mut arriving) = mpsc::channel(1024);
    tokio::spawn(async move {
        let mut bytes = [0; 4096];
        while let Ok(count @ 1..) = far.read(&mut bytes).await {
            _ = sent.send((Instant::now() + ROUND_TRIP, bytes[..count].to_vec())).await;
        }
    });
    tokio::spawn(async move {
        while let Some((due, bytes)) = arriving.recv().await {
            sleep_until(due).await;
            _ = writer.write_all(&bytes).await;
        }
    });
    tokio::io::join(reader, near)
}

/// Answers multistream-select until the other side proposes one of `protocols`.
async fn negotiate(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    protocols: &[&'static str],
) -> Result<&'static str> {
    loop {
        let line = receive(stream).await?;
        let agreed = protocols.iter().find(|name| name.as_bytes() == line.trim_ascii_end());
        send(stream, if agreed.is_some() || line.starts_with(b"/multistream/") { &line } else { b"na\n" })
            .await?;
        if let Some(agreed) = agreed {
            return Ok(agreed);
        }
    }
}

async fn send(stream: &mut (impl AsyncWrite + Unpin), message: &[u8]) -> Result<()> {
    stream.write_all(&framed(message)).await?;
    Ok(stream.flush().await?)
}

async fn receive(stream: &mut (impl AsyncRead + Unpin)) -> Result<Vec<u8>> {
    let mut length = 0;
    let mut byte = [0];
    for shift in [0, 7, 14] {
        stream.read_exact(&mut byte).await?;
        length |= usize::from(byte[0] & 0x7f) << shift;
        if byte[0] < 0x80 {
            break;
        }
    }
    let mut message = vec![0; length];
    stream.read_exact(&mut message).await?;
    Ok(message)
}
