//! Opens and accepts the streams of one connection.

use super::{
    Activity,
    budget::{PeerBudget, Place},
    inbound_streams::InboundStreams,
};
use crate::{
    counted_streams::Counted,
    open_streams::{BoxedStream, OpenError},
};
use cluster_core::PeerId;
use libp2p::{
    StreamProtocol,
    core::{
        Endpoint,
        upgrade::{InboundUpgrade, OutboundUpgrade, UpgradeInfo},
    },
    swarm::{
        ConnectionHandler, ConnectionHandlerEvent, Stream, StreamUpgradeError, SubstreamProtocol,
        handler::{ConnectionEvent, DialUpgradeError, FullyNegotiatedInbound, FullyNegotiatedOutbound},
    },
};
use std::{
    collections::VecDeque,
    convert::Infallible,
    future::{Ready, ready},
    iter::Cloned,
    slice,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};
use tokio::sync::oneshot;

/// How long the two sides may take to agree on the protocol of a stream.
pub const NEGOTIATION_TIMEOUT: Duration = Duration::from_secs(10);

/// The outcome of opening a stream.
pub type Opened = Result<(StreamProtocol, BoxedStream), OpenError>;

/// A stream to open.
#[derive(Debug)]
pub struct Request {
    pub(super) protocols: &'static [StreamProtocol],
    pub(super) reply: oneshot::Sender<Opened>,
    pub(super) place: Place,
}

/// The streams of one connection.
pub struct Handler {
    peer: PeerId,
    inbound: Arc<dyn InboundStreams>,
    budget: Arc<PeerBudget>,
    pub(super) activity: Arc<Activity>,
    /// Queued requests to open a stream. Each holds a permit (`Place`), so the outbound stream limit bounds this queue.
    requests: VecDeque<Request>,
}

impl Handler {
    pub(super) fn new(peer: PeerId, inbound: Arc<dyn InboundStreams>, budget: Arc<PeerBudget>) -> Self {
        Self { peer, inbound, budget, activity: Arc::default(), requests: VecDeque::new() }
    }

    fn track(&self, stream: Stream, protocol: &StreamProtocol, role: Endpoint, place: Place) -> BoxedStream {
        let open = self.activity.track((protocol.clone(), role));
        Box::pin(Counted::new(stream, self.budget.byte_counter(protocol), (place, open)))
    }
}

/// A stream whose protocol is being negotiated, and the caller that waits for it.
pub struct Pending {
    offered: &'static [StreamProtocol],
    reply: oneshot::Sender<Opened>,
    place: Place,
}

impl ConnectionHandler for Handler {
    type FromBehaviour = Request;
    type ToBehaviour = Infallible;
    type InboundProtocol = OneOf;
    type OutboundProtocol = OneOf;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = Pending;

    fn listen_protocol(&self) -> SubstreamProtocol<OneOf> {
        SubstreamProtocol::new(OneOf(self.inbound.protocols()), ()).with_timeout(NEGOTIATION_TIMEOUT)
    }

    fn connection_keep_alive(&self) -> bool {
        true
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ConnectionHandlerEvent<OneOf, Pending, Infallible>> {
        // No waker is needed: requests come only through `on_behaviour_event`, after which this is polled.
        let Some(Request { protocols, reply, place }) = self.requests.pop_front() else {
            return Poll::Pending;
        };
        let pending = Pending { offered: protocols, reply, place };
        let protocol = SubstreamProtocol::new(OneOf(protocols), pending).with_timeout(NEGOTIATION_TIMEOUT);
        Poll::Ready(ConnectionHandlerEvent::OutboundSubstreamRequest { protocol })
    }

    fn on_behaviour_event(&mut self, request: Request) {
        self.requests.push_back(request);
    }

    fn on_connection_event(&mut self, event: ConnectionEvent<'_, OneOf, OneOf, (), Pending>) {
        match event {
            ConnectionEvent::FullyNegotiatedInbound(FullyNegotiatedInbound {
                protocol: (stream, protocol),
                ..
            }) => {
                if let Some(place) = self.budget.take_inbound() {
                    let stream = self.track(stream, &protocol, Endpoint::Listener, place);
                    self.inbound.on_stream(self.peer, protocol, stream);
                }
            }
            ConnectionEvent::FullyNegotiatedOutbound(FullyNegotiatedOutbound {
                protocol: (stream, protocol),
                info,
            }) => {
                let stream = self.track(stream, &protocol, Endpoint::Dialer, info.place);
                _ = info.reply.send(Ok((protocol, stream)));
            }
            ConnectionEvent::DialUpgradeError(DialUpgradeError { info, error }) => {
                _ = info.reply.send(Err(match error {
                    StreamUpgradeError::NegotiationFailed => {
                        OpenError::Unsupported(info.offered.first().map_or("", |first| first.as_ref()))
                    }
                    StreamUpgradeError::Timeout => {
                        OpenError::Refused(format!("no answer within {}s", NEGOTIATION_TIMEOUT.as_secs()))
                    }
                    StreamUpgradeError::Io(error) => OpenError::NotConnected(error.to_string()),
                    StreamUpgradeError::Apply(never) => match never {},
                }));
            }
            _ => {}
        }
    }
}

/// Negotiates one of several protocols; the earlier ones are preferred.
#[derive(Debug, Clone, Copy)]
pub struct OneOf(&'static [StreamProtocol]);

impl UpgradeInfo for OneOf {
    type Info = StreamProtocol;
    type InfoIter = Cloned<slice::Iter<'static, StreamProtocol>>;

    fn protocol_info(&self) -> Self::InfoIter {
        self.0.iter().cloned()
    }
}

impl InboundUpgrade<Stream> for OneOf {
    type Output = (Stream, StreamProtocol);
    type Error = Infallible;
    type Future = Ready<Result<Self::Output, Infallible>>;

    fn upgrade_inbound(self, stream: Stream, protocol: StreamProtocol) -> Self::Future {
        ready(Ok((stream, protocol)))
    }
}

impl OutboundUpgrade<Stream> for OneOf {
    type Output = (Stream, StreamProtocol);
    type Error = Infallible;
    type Future = Ready<Result<Self::Output, Infallible>>;

    fn upgrade_outbound(self, stream: Stream, protocol: StreamProtocol) -> Self::Future {
        ready(Ok((stream, protocol)))
    }
}
