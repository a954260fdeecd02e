//! Has another peer dial one address of this host (reference/public-network.md#addresses).
//!
//! libp2p's client of AutoNAT v2 checks each address once and never again, and that of v1 cannot tell addresses apart.

use super::{Host, reach::Witness};
use cluster_core::{Multiaddr, PeerId};
use cluster_net_common::{
    addresses::ip,
    bitswap::FrameReader,
    open_streams::{BoxedStream, OpenStreams},
};
use futures_util::{future::ready, io::AsyncWriteExt};
use libp2p::StreamProtocol;
use parking_lot::Mutex;
use prost::Message;
use std::{sync::Arc, time::Duration};
use tokio::time::timeout;

pub(super) const V1: &[StreamProtocol] = &[StreamProtocol::new("/libp2p/autonat/1.0.0")];
pub(super) const V2: &[StreamProtocol] = &[StreamProtocol::new("/libp2p/autonat/2/dial-request")];
pub(super) const DIAL_BACK: StreamProtocol = StreamProtocol::new("/libp2p/autonat/2/dial-back");

/// Kubo dials for up to 15 s.
const CHECK_LIMIT: Duration = Duration::from_secs(25);

const MAX_MESSAGE: usize = 1024;

/// The most bytes that a server may demand before it dials, so that it cannot be used to amplify traffic.
const MAX_PAYMENT: u64 = 100_000;

/// The most bytes of that in one message.
const PAYMENT_PIECE: usize = 4096;

const OK_V1: i32 = 0;
const OK_V2: i32 = 200;
const DIAL_ERROR: i32 = 100;

/// Makes one check at a time.
#[derive(Clone, Default)]
pub(super) struct AutoNat {
    /// The number that the awaited call must bring. The call takes it away.
    nonce: Arc<Mutex<Option<u64>>>,
}

impl AutoNat {
    /// Returns whether `witness` has reached `address`; `None` if it has not tried.
    pub(super) async fn check(&self, host: &Host, witness: &Witness, address: &Multiaddr) -> Option<bool> {
        if witness.has_v2
            && let Ok(Some(is_reached)) = timeout(CHECK_LIMIT, self.by_v2(host, witness.id, address)).await
        {
            return Some(is_reached);
        }
        // A Kubo refuses v2 for QUIC and IPv6 until it has dialled these 100 times, which it never does on a small network.
        // With v1, it dials only the IP address that it sees.
        (witness.has_v1 && ip(address) == ip(&witness.sees)).then_some(())?;
        timeout(CHECK_LIMIT, by_v1(host, witness.id, address)).await.ok()?
    }

    async fn by_v2(&self, host: &Host, server: PeerId, address: &Multiaddr) -> Option<bool> {
        let mut talk = Talk::new(host.open(server, V2).await.ok()?.1);
        let nonce = *self.nonce.lock().insert(rand::random());
        let request = Some(DialRequest { addresses: vec![address.to_vec()], nonce });
        talk.send(&MessageV2 { request, ..MessageV2::default() }).await?;
        let mut answer: MessageV2 = talk.receive().await?;
        if let Some(Demand { bytes }) = answer.demand.take() {
            let payment = Some(Payment { data: vec![0; PAYMENT_PIECE] });
            let payment = MessageV2 { payment, ..MessageV2::default() };
            for _ in 0..(bytes <= MAX_PAYMENT).then(|| bytes.div_ceil(PAYMENT_PIECE as u64))? {
                talk.send(&payment).await?;
            }
            answer = talk.receive().await?;
        }
        let was_called = self.nonce.lock().take().is_none();
        let response = answer.response.filter(|response| response.status == OK_V2)?;
        (was_called || response.dial_status == DIAL_ERROR).then_some(was_called)
    }

    /// Answers the call of a server.
    pub(super) fn on_dial_back(&self, stream: BoxedStream) {
        let Some(awaited) = *self.nonce.lock() else { return };
        let nonce = self.nonce.clone();
        tokio::spawn(timeout(CHECK_LIMIT, async move {
            let mut talk = Talk::new(stream);
            let call: DialBack = talk.receive().await?;
            nonce.lock().take_if(|now| [*now, call.nonce] == [awaited; 2])?;
            talk.send(&()).await?;
            talk.0.stream().close().await.ok()
        }));
    }
}

async fn by_v1(host: &Host, server: PeerId, address: &Multiaddr) -> Option<bool> {
    let mut talk = Talk::new(host.open(server, V1).await.ok()?.1);
    let peer = Some(PeerInfo { id: host.id.to_bytes(), addresses: vec![address.to_vec()] });
    talk.send(&MessageV1 { kind: Some(0), dial: Some(Dial { peer }), response: None }).await?;
    let response = talk.receive::<MessageV1>().await?.response?;
    match response.status? {
        // The server also tries the address that it sees, and names the one that has worked.
        OK_V1 => response.address?.starts_with(address.as_ref()).then_some(true),
        DIAL_ERROR => Some(false),
        _ => None,
    }
}

struct Talk(FrameReader<BoxedStream>);

impl Talk {
    fn new(stream: BoxedStream) -> Self {
        Self(FrameReader::limited(stream, MAX_MESSAGE))
    }

    async fn send(&mut self, message: &impl Message) -> Option<()> {
        self.0.stream().write_all(&message.encode_length_delimited_to_vec()).await.ok()?;
        self.0.stream().flush().await.ok()
    }

    async fn receive<M: Message + Default>(&mut self) -> Option<M> {
        M::decode(&self.0.next(|_| ready(())).await.ok()??.0[..]).ok()
    }
}

#[derive(Message)]
struct MessageV2 {
    #[prost(message, optional, tag = "1")]
    request: Option<DialRequest>,
    #[prost(message, optional, tag = "2")]
    response: Option<ResponseV2>,
    #[prost(message, optional, tag = "3")]
    demand: Option<Demand>,
    #[prost(message, optional, tag = "4")]
    payment: Option<Payment>,
}

#[derive(Message)]
struct DialRequest {
    #[prost(bytes = "vec", repeated, tag = "1")]
    addresses: Vec<Vec<u8>>,
    #[prost(fixed64, tag = "2")]
    nonce: u64,
}

#[derive(Message)]
struct ResponseV2 {
    #[prost(int32, tag = "1")]
    status: i32,
    #[prost(int32, tag = "3")]
    dial_status: i32,
}

#[derive(Message)]
struct Demand {
    #[prost(uint64, tag = "2")]
    bytes: u64,
}

#[derive(Message)]
struct Payment {
    #[prost(bytes = "vec", tag = "1")]
    data: Vec<u8>,
}

#[derive(Message)]
struct DialBack {
    #[prost(fixed64, tag = "1")]
    nonce: u64,
}

#[derive(Message)]
struct MessageV1 {
    #[prost(int32, optional, tag = "1")]
    kind: Option<i32>,
    #[prost(message, optional, tag = "2")]
    dial: Option<Dial>,
    #[prost(message, optional, tag = "3")]
    response: Option<ResponseV1>,
}

#[derive(Message)]
struct Dial {
    #[prost(message, optional, tag = "1")]
    peer: Option<PeerInfo>,
}

#[derive(Message)]
struct PeerInfo {
    #[prost(bytes = "vec", tag = "1")]
    id: Vec<u8>,
    #[prost(bytes = "vec", repeated, tag = "2")]
    addresses: Vec<Vec<u8>>,
}

#[derive(Message)]
struct ResponseV1 {
    #[prost(int32, optional, tag = "1")]
    status: Option<i32>,
    #[prost(bytes = "vec", optional, tag = "3")]
    address: Option<Vec<u8>>,
}
