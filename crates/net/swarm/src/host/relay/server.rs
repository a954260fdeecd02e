//! Relays connections between peers that are directly connected to this one.

use super::{
    REQUEST_TIMEOUT,
    admission::{Admission, Class, Slot},
    message::{Hop, HopKind, Limit, Peer, Reservation, Status, Stop, StopKind, read, write},
};
use crate::{
    BoxedStream, Trusted,
    host::{Host, SwarmConfig, protocols::STOP_PROTOCOL, routing},
    stream_io::within,
};
use cluster_core::{PeerId, rate_limit::Pacer};
use futures_util::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use libp2p::{StreamProtocol, multiaddr::Protocol};
use parking_lot::Mutex;
use std::{
    io,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::time::{sleep, sleep_until};

/// The limit of [`Class::Limited`], which is libp2p's default.
const LIMIT: Limit = Limit { seconds: 120, bytes: 128 << 10 };

/// Bytes per second for all circuits of [`Class::Throttled`] together.
const THROTTLED_RATE: u64 = 1 << 20;
const THROTTLED_BURST: Duration = Duration::from_millis(100);

/// The buffer for each direction of a circuit. Throttled circuits take turns, so theirs is small.
const BUFFER: usize = 62 << 10;
const SMALL_BUFFER: usize = 8 << 10;

const RESERVATION_LIFETIME: Duration = Duration::from_hours(1);

const STOP: &[StreamProtocol] = &[STOP_PROTOCOL];

pub(in crate::host) struct RelayServer {
    host: Host,
    is_enabled: bool,
    trusted: Trusted,
    admission: Mutex<Admission>,
    throttle: Mutex<Pacer>,
}

struct Circuit {
    ends: [PeerId; 2],
    slot: Arc<Slot>,
}

impl Circuit {
    fn limit(&self) -> Option<Limit> {
        (self.slot.class == Class::Limited).then_some(LIMIT)
    }
}

impl RelayServer {
    pub(in crate::host) fn new(host: Host, config: &SwarmConfig, trusted: Trusted) -> Self {
        // A volunteer's bandwidth is not the cluster's. Without a secret, any stranger may count as trusted.
        let trusted: Trusted =
            if config.follower || config.keyring.is_none() { Arc::new(|_| false) } else { trusted };
        Self {
            host,
            is_enabled: config.enable_relay_hop,
            trusted,
            admission: Mutex::default(),
            throttle: Mutex::default(),
        }
    }

    /// Answers a request of `source`. If that opens a circuit, returns when it has closed.
    pub(in crate::host) async fn serve(&self, source: PeerId, mut stream: BoxedStream) -> io::Result<()> {
        let request: Hop = within(REQUEST_TIMEOUT, read(&mut stream)).await?;
        let reply = match (request.kind(), request.peer.and_then(|peer| peer.id())) {
            _ if !self.is_enabled => status(Status::PermissionDenied),
            (HopKind::Reserve, _) => self.reserve(),
            (HopKind::Connect, Some(destination)) => match self.connect([source, destination]).await {
                Ok((circuit, onward)) => return self.run(&circuit, stream, onward).await,
                Err(refusal) => status(refusal),
            },
            _ => status(Status::Malformed),
        };
        within(REQUEST_TIMEOUT, write(&mut stream, reply)).await?;
        within(REQUEST_TIMEOUT, stream.close()).await
    }

    /// Nothing is stored, because circuits need no reservation here. It only gives the peer an address to advertise.
    fn reserve(&self) -> Hop {
        let state = self.host.shared.state.lock();
        let own = Protocol::P2p(self.host.local_peer());
        let public = state.advertised.iter().filter(|address| {
            routing::is_public(address) && (state.is_public || state.listening.contains(address))
        });
        let addresses = Vec::from_iter(public.map(|address| address.clone().with(own.clone()).to_vec()));
        if addresses.is_empty() {
            return status(Status::ReservationRefused);
        }
        let expires = cluster_runtime::now().plus(RESERVATION_LIFETIME).0 / 1000;
        Hop { reservation: Some(Reservation { expires, addresses }), ..status(Status::Ok) }
    }

    async fn connect(
        &self,
        ends @ [source, destination]: [PeerId; 2],
    ) -> Result<(Circuit, BoxedStream), Status> {
        let connections = self.host.shared.state.lock().links.working_direct(&destination);
        if connections.is_empty() {
            return Err(Status::NoReservation);
        }
        let slot = self
            .admission
            .lock()
            .admit(self.untrusted(ends).collect())
            .ok_or(Status::ResourceLimitExceeded)?;
        let circuit = Circuit { ends, slot };
        // A connection may be dead without having fallen silent yet.
        for connection in connections {
            let offer = async {
                let opened = self.host.open_on(destination, Some(connection), STOP).await;
                let (_, mut stream) = opened.map_err(io::Error::other)?;
                let kind = StopKind::Connect.into();
                let peer = Some(Peer::new(source));
                write(&mut stream, Stop { kind, peer, limit: circuit.limit(), status: None }).await?;
                Ok((read::<Stop>(&mut stream).await?.status(), stream))
            };
            if let Ok((Status::Ok, stream)) = within(REQUEST_TIMEOUT, offer).await {
                return Ok((circuit, stream));
            }
        }
        Err(Status::ConnectionFailed)
    }

    fn untrusted(&self, ends: [PeerId; 2]) -> impl Iterator<Item = PeerId> {
        ends.into_iter().filter(|end| !(self.trusted)(end))
    }

    async fn run(
        &self,
        circuit: &Circuit,
        mut source: BoxedStream,
        destination: BoxedStream,
    ) -> io::Result<()> {
        let limit = circuit.limit();
        within(REQUEST_TIMEOUT, write(&mut source, Hop { limit, ..status(Status::Ok) })).await?;
        let (from_source, to_source) = source.split();
        let (from_destination, to_destination) = destination.split();
        let bytes = limit.map_or(u64::MAX, |limit| limit.bytes);
        tokio::select! {
            ended = self.forward(circuit, from_source.take(bytes), to_destination) => ended,
            ended = self.forward(circuit, from_destination.take(bytes), to_source) => ended,
            () = sleep(Duration::from_secs(LIMIT.seconds.into())), if limit.is_some() => Ok(()),
        }
    }

    async fn forward(
        &self,
        circuit: &Circuit,
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin,
    ) -> io::Result<()> {
        let mut buffer = vec![0; if circuit.slot.class == Class::Unlimited { BUFFER } else { SMALL_BUFFER }];
        loop {
            let length = from.read(&mut buffer).await?;
            // Trust changes while a circuit is open, for example just after an invitation.
            let class = Class::of(self.untrusted(circuit.ends).count());
            if length == 0 || class < circuit.slot.class {
                return to.close().await;
            }
            if class == Class::Throttled {
                let turn =
                    self.throttle.lock().reserve(Instant::now(), length, THROTTLED_RATE, THROTTLED_BURST);
                sleep_until(turn.start.into()).await;
            }
            to.write_all(&buffer[..length]).await?;
            to.flush().await?;
            // A busy circuit may never have to wait, and other tasks share the thread.
            tokio::task::consume_budget().await;
        }
    }
}

fn status(status: Status) -> Hop {
    Hop { kind: HopKind::Status.into(), status: Some(status.into()), ..Hop::default() }
}
