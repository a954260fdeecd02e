//! Decides which peers to request a block from, and when. This is the client side of bitswap, as a sans-I/O state
//! machine. A *want* is either a WANT_BLOCK or a WANT_HAVE request.
//!
//! 1. A fetch may name the peer that should have the block. Only that peer gets a want at first, for the block itself.
//! 2. If that peer lacks the block or does not send it within [`FIRST_PEER_WAIT`], other peers are asked whether they
//!    have it.
//! 3. The block itself is requested from one of the peers that have it. If the block does not come within
//!    [`PROVIDER_WAIT`], it is requested from the next one.
//! 4. Each [`ROUND`], the peers that did not help are asked again, and up to [`PEERS_PER_ROUND`] further ones.

use super::{message::WantKind, ordered_map::OrderedMap};
use cid::Cid;
use cluster_core::{Backoff, PeerId};
use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    time::{Duration, Instant},
};

/// How long to wait for a block's expected provider before asking other peers.
pub(super) const FIRST_PEER_WAIT: Duration = Duration::from_secs(1);

/// How long a peer that replied HAVE has to deliver the block before we request it from another peer.
pub(super) const PROVIDER_WAIT: Duration = Duration::from_secs(5);

/// Interval at which an unfulfilled want is resent to peers.
pub(super) const ROUND: Duration = Duration::from_secs(10);

/// Maximum number of additional peers asked for a block in each [`ROUND`]. Go uses the same limit.
pub(super) const PEERS_PER_ROUND: usize = 64;

/// Back-off before resending wants to a peer whose stream broke.
const RETRIES: Backoff = Backoff { first: Duration::from_millis(250), max: Duration::from_secs(10) };

/// An event that changes the wants, or what is known about a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WantInput {
    /// A block is wanted.
    Want {
        /// The block's CID.
        cid: Cid,
        /// The block's expected provider, which is asked before any other peer.
        first: Option<PeerId>,
    },
    /// A block is no longer wanted.
    Release {
        /// The block's CID.
        cid: Cid,
        /// The peer that delivered the block, if any. No cancel is sent to this peer.
        from: Option<PeerId>,
    },
    /// A peer is connected.
    Connected(PeerId),
    /// A peer is disconnected.
    Disconnected(PeerId),
    /// A peer sent a message.
    MessageReceived(PeerId),
    /// A peer said that it has a block or lacks it.
    Presence {
        /// The peer.
        peer: PeerId,
        /// The block's CID.
        cid: Cid,
        /// True for HAVE, false for DONT_HAVE.
        have: bool,
    },
    /// Our outbound stream to a peer broke, so the most recently sent wants may not have arrived.
    StreamLost(PeerId),
    /// Opening an outbound stream to a peer failed.
    Unreachable(PeerId),
    /// A peer does not speak bitswap.
    Unsupported(PeerId),
    /// The timer fired: process any expired deadlines.
    Tick,
}

/// The subject of a scheduled timeout.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Alarm {
    Want(Cid),
    Peer(PeerId),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reachability {
    /// Wants are sent to the peer. Holds the number of stream failures since the peer's last message.
    Reachable(u32),
    /// No wants are sent to the peer until its back-off expires. Holds the same failure count as `Reachable`.
    BackingOff(u32),
    /// The peer does not support bitswap. No wants are sent to it until it sends us a message.
    Unsupported,
}

#[derive(Debug)]
struct Peer {
    /// The wants and cancels queued for this peer, at most one per block.
    outbox: OrderedMap<Cid, WantKind>,
    reachability: Reachability,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RequestState {
    /// The peer was asked whether it has the block.
    HaveRequested,
    /// The peer has the block.
    Has,
    /// The block itself was requested from the peer. Until this time, the block is not requested from another peer.
    BlockRequested(Instant),
    /// The peer lacks the block.
    Lacks,
}

#[derive(Debug)]
struct Request {
    peer: PeerId,
    state: RequestState,
    /// Whether the peer may have received the want, and so needs a cancel once the block is no longer wanted.
    needs_cancel: bool,
}

#[derive(Debug)]
struct Want {
    requests: Vec<Request>,
    /// When the want is next rebroadcast; `None` while only the block's expected provider has been asked.
    round: Option<Instant>,
    alarm: Instant,
}

/// All wants of this peer, and what must be sent to other peers about them.
#[derive(Debug, Default)]
pub(super) struct WantList {
    peers: BTreeMap<PeerId, Peer>,
    wants: HashMap<Cid, Want>,
    alarms: BTreeSet<(Instant, Alarm)>,
}

impl WantList {
    /// Handles an event, and returns the peers that now have wants or cancels queued.
    pub(super) fn handle(&mut self, input: WantInput, now: Instant) -> Vec<PeerId> {
        let mut ready = Vec::new();
        match input {
            WantInput::Want { cid, first } => self.on_want(cid, first, now, &mut ready),
            WantInput::Release { cid, from } => self.on_release(&cid, from, &mut ready),
            WantInput::Connected(peer) => {
                self.on_reachable(peer, Reachability::Reachable(0), now, &mut ready)
            }
            WantInput::Disconnected(peer) => {
                self.drop_requests_to(&peer, now, &mut ready);
                self.peers.remove(&peer);
            }
            WantInput::MessageReceived(peer) => self.on_message(peer, now, &mut ready),
            WantInput::Presence { peer, cid, have } => self.on_presence(peer, cid, have, now, &mut ready),
            WantInput::StreamLost(peer) => self.on_stream_lost(peer, now, &mut ready),
            WantInput::Unreachable(peer) => self.on_unreachable(peer, now, &mut ready),
            WantInput::Unsupported(peer) => {
                if let Some(known) = self.peers.get_mut(&peer) {
                    known.reachability = Reachability::Unsupported;
                    self.drop_requests_to(&peer, now, &mut ready);
                }
            }
            WantInput::Tick => self.on_tick(now, &mut ready),
        }
        ready
    }

    /// Returns the time at which the next [`WantInput::Tick`] is due.
    pub(super) fn next_alarm(&self) -> Option<Instant> {
        self.alarms.first().map(|(at, _)| *at)
    }

    /// Returns whether any wants or cancels are queued for `peer`.
    pub(super) fn has_outgoing(&self, peer: &PeerId) -> bool {
        self.peers.get(peer).is_some_and(|peer| !peer.outbox.is_empty())
    }

    /// Takes up to `most` entries for the next message to a peer.
    pub(super) fn take_outgoing(&mut self, peer: &PeerId, most: usize) -> Vec<(Cid, WantKind)> {
        let Some(known) = self.peers.get_mut(peer) else { return Vec::new() };
        let mut taken = Vec::with_capacity(most.min(known.outbox.len()));
        while taken.len() < most
            && let Some((cid, kind)) = known.outbox.pop_oldest()
        {
            if let Some(request) = self.wants.get_mut(&cid).and_then(|want| want.request_to(peer)) {
                request.needs_cancel = true;
            }
            taken.push((cid, kind));
        }
        taken
    }

    fn on_want(&mut self, cid: Cid, first: Option<PeerId>, now: Instant, ready: &mut Vec<PeerId>) {
        let is_new = !self.wants.contains_key(&cid);
        let want =
            self.wants.entry(cid).or_insert_with(|| Want { requests: Vec::new(), round: None, alarm: now });
        if let Some(first) = first
            && want.request_to(&first).is_none()
            && let Some(peer) = self.peers.get_mut(&first)
            && matches!(peer.reachability, Reachability::Reachable(_))
        {
            // If the want is not new, other peers have probably been asked for the block already. So only ask `first`
            // whether it has the block.
            let state = if is_new {
                RequestState::BlockRequested(now + FIRST_PEER_WAIT)
            } else {
                RequestState::HaveRequested
            };
            want.add_request(cid, first, peer, state, ready);
        }
        if is_new {
            self.advance(cid, now, ready);
        }
    }

    fn on_release(&mut self, cid: &Cid, from: Option<PeerId>, ready: &mut Vec<PeerId>) {
        let Some(want) = self.wants.remove(cid) else { return };
        self.alarms.remove(&(want.alarm, Alarm::Want(*cid)));
        for request in want.requests {
            let Some(peer) = self.peers.get_mut(&request.peer) else { continue };
            peer.outbox.remove(cid);
            if request.needs_cancel && from != Some(request.peer) {
                peer.outbox.insert(*cid, WantKind::Cancel);
                ready.push(request.peer);
            }
        }
    }

    /// Marks a peer as reachable and queues the current wants for it, except wants that are still waiting on their
    /// expected provider alone.
    fn on_reachable(
        &mut self,
        id: PeerId,
        reachability: Reachability,
        now: Instant,
        ready: &mut Vec<PeerId>,
    ) {
        let peer =
            self.peers.entry(id).or_insert_with(|| Peer { outbox: OrderedMap::default(), reachability });
        peer.reachability = reachability;
        self.alarms.retain(|(_, alarm)| *alarm != Alarm::Peer(id));
        let mut requested = Vec::new();
        for (cid, want) in &mut self.wants {
            if want.round.is_some() && want.request_to(&id).is_none() {
                want.add_request(*cid, id, peer, RequestState::HaveRequested, ready);
                requested.push(*cid);
            }
        }
        for cid in requested {
            self.advance(cid, now, ready);
        }
    }

    /// Forgets all outstanding block requests to a peer.
    fn drop_requests_to(&mut self, id: &PeerId, now: Instant, ready: &mut Vec<PeerId>) {
        if let Some(peer) = self.peers.get_mut(id) {
            peer.outbox.clear();
        }
        self.alarms.retain(|(_, alarm)| *alarm != Alarm::Peer(*id));
        let mut changed = Vec::new();
        for (cid, want) in &mut self.wants {
            let before = want.requests.len();
            want.requests.retain(|request| request.peer != *id);
            if want.requests.len() < before {
                changed.push(*cid);
            }
        }
        for cid in changed {
            self.advance(cid, now, ready);
        }
    }

    fn on_message(&mut self, id: PeerId, now: Instant, ready: &mut Vec<PeerId>) {
        match self.peers.get_mut(&id).map(|peer| &mut peer.reachability) {
            Some(Reachability::Reachable(failures)) => *failures = 0,
            Some(Reachability::Unsupported) => self.on_reachable(id, Reachability::Reachable(0), now, ready),
            Some(Reachability::BackingOff(_)) | None => {}
        }
    }

    fn on_presence(&mut self, peer: PeerId, cid: Cid, have: bool, now: Instant, ready: &mut Vec<PeerId>) {
        let Some(request) = self.wants.get_mut(&cid).and_then(|want| want.request_to(&peer)) else { return };
        match (have, request.state) {
            // Nothing new: the block was requested from this peer already, or it said HAVE before.
            (true, RequestState::BlockRequested(_) | RequestState::Has) => return,
            (true, _) => request.state = RequestState::Has,
            (false, _) => request.state = RequestState::Lacks,
        }
        self.advance(cid, now, ready);
    }

    fn on_stream_lost(&mut self, id: PeerId, now: Instant, ready: &mut Vec<PeerId>) {
        let Some(peer) = self.peers.get_mut(&id) else { return };
        match peer.reachability {
            // On the first failure, resend the wants without back-off. Most likely a duplicate connection was
            // closed and the peer is still reachable.
            Reachability::Reachable(0) => {
                peer.reachability = Reachability::Reachable(1);
                for (cid, want) in &mut self.wants {
                    let Some(request) = want.request_to(&id) else { continue };
                    match request.state {
                        RequestState::HaveRequested => enqueue(*cid, id, peer, WantKind::Have, ready),
                        RequestState::BlockRequested(_) => enqueue(*cid, id, peer, WantKind::Block, ready),
                        RequestState::Has | RequestState::Lacks => false,
                    };
                }
            }
            Reachability::Reachable(_) | Reachability::BackingOff(_) => self.on_unreachable(id, now, ready),
            Reachability::Unsupported => {}
        }
    }

    fn on_unreachable(&mut self, id: PeerId, now: Instant, ready: &mut Vec<PeerId>) {
        let Some(peer) = self.peers.get_mut(&id) else { return };
        let failures = match peer.reachability {
            Reachability::Reachable(failures) | Reachability::BackingOff(failures) => failures,
            Reachability::Unsupported => return,
        };
        peer.reachability = Reachability::BackingOff(failures + 1);
        self.drop_requests_to(&id, now, ready);
        self.alarms.insert((now + RETRIES.after(failures + 1), Alarm::Peer(id)));
    }

    fn on_tick(&mut self, now: Instant, ready: &mut Vec<PeerId>) {
        while let Some((at, alarm)) = self.alarms.first().copied()
            && at <= now
        {
            self.alarms.pop_first();
            match alarm {
                Alarm::Want(cid) => self.advance(cid, now, ready),
                Alarm::Peer(id) => {
                    if let Some(Reachability::BackingOff(failures)) =
                        self.peers.get(&id).map(|peer| peer.reachability)
                    {
                        self.on_reachable(id, Reachability::Reachable(failures), now, ready);
                    }
                }
            }
        }
    }

    /// Advances the search for a block: starts a new round of asking peers, requests the block from the next peer that
    /// has it, or keeps waiting. Then schedules the want's next timeout.
    fn advance(&mut self, cid: Cid, now: Instant, ready: &mut Vec<PeerId>) {
        let Some(want) = self.wants.get_mut(&cid) else { return };
        self.alarms.remove(&(want.alarm, Alarm::Want(cid)));

        if want.round.is_some_and(|round| round <= now) {
            for request in &mut want.requests {
                let Some(peer) = self.peers.get_mut(&request.peer) else { continue };
                let is_awaited = matches!(request.state, RequestState::BlockRequested(until) if until > now);
                if request.state != RequestState::Has && !is_awaited {
                    request.state = RequestState::HaveRequested;
                    request.needs_cancel |= enqueue(cid, request.peer, peer, WantKind::Have, ready);
                }
            }
        }
        let is_awaited = |want: &Want| want.waits_until().is_some_and(|until| until > now);
        if !is_awaited(want)
            && let Some(request) = want.requests.iter_mut().find(|request| request.state == RequestState::Has)
            && let Some(peer) = self.peers.get_mut(&request.peer)
        {
            request.state = RequestState::BlockRequested(now + PROVIDER_WAIT);
            request.needs_cancel |= enqueue(cid, request.peer, peer, WantKind::Block, ready);
        }
        if want.round.map_or(!is_awaited(want), |round| round <= now) {
            want.round = Some(now + ROUND);
            let mut more = PEERS_PER_ROUND;
            for (id, peer) in &mut self.peers {
                if more > 0
                    && matches!(peer.reachability, Reachability::Reachable(_))
                    && want.request_to(id).is_none()
                {
                    want.add_request(cid, *id, peer, RequestState::HaveRequested, ready);
                    more -= 1;
                }
            }
        }

        let awaited_until = want.waits_until().filter(|until| *until > now);
        // `unwrap_or` never applies: `want.round` is always set when `awaited_until` is `None`.
        want.alarm = awaited_until.into_iter().chain(want.round).min().unwrap_or(now + ROUND);
        self.alarms.insert((want.alarm, Alarm::Want(cid)));
    }
}

impl Want {
    fn request_to(&mut self, peer: &PeerId) -> Option<&mut Request> {
        self.requests.iter_mut().find(|request| request.peer == *peer)
    }

    /// Returns the deadline of the outstanding WANT_BLOCK request, if any.
    fn waits_until(&self) -> Option<Instant> {
        let until = |request: &Request| {
            if let RequestState::BlockRequested(until) = request.state { Some(until) } else { None }
        };
        self.requests.iter().filter_map(until).max()
    }

    fn add_request(
        &mut self,
        cid: Cid,
        id: PeerId,
        peer: &mut Peer,
        state: RequestState,
        ready: &mut Vec<PeerId>,
    ) {
        let kind =
            if matches!(state, RequestState::BlockRequested(_)) { WantKind::Block } else { WantKind::Have };
        let needs_cancel = enqueue(cid, id, peer, kind, ready);
        self.requests.push(Request { peer: id, state, needs_cancel });
    }
}

/// Queues a want or cancel for a peer. Returns `true` if it overwrote an unsent cancel, in which case the peer still
/// holds the earlier want and will need a cancel later.
fn enqueue(cid: Cid, id: PeerId, peer: &mut Peer, kind: WantKind, ready: &mut Vec<PeerId>) -> bool {
    ready.push(id);
    peer.outbox.insert(cid, kind) == Some(WantKind::Cancel)
}

#[cfg(test)]
mod tests;
