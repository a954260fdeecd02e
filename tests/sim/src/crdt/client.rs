//! The requests of simulated clients.

use super::{
    chance::Chance,
    queue::{Peer, Request},
};
use cluster_core::{
    Cid, PeerId, Pin, PinDepth, PinKey, ReplicationFactors, UnixMillis, UnixSeconds,
    ports::consensus::{Etag, Operation, OperationKind, Precondition, RequestId},
};

/// Maximum number of retries of a request whose outcome is unknown.
const REPEATS: u32 = 6;

/// Number of CIDs that are moved between the peers, but never unpinned.
const LASTING: usize = 2;

/// Generates requests.
pub(super) struct Clients {
    keys: Vec<Cid>,
    lasting: Vec<Cid>,
    peers: Vec<PeerId>,
    made: u64,
    /// How many moves per thousand are of the second lasting pin.
    share_of_second: u32,
    /// How often each lasting pin was moved.
    moved: [usize; LASTING],
    /// Earlier requests that have a request ID, kept so that they can be sent again.
    past: Vec<(Peer, Request)>,
}

impl Clients {
    pub(super) fn new(keys: usize, peers: Vec<PeerId>, chance: &mut Chance) -> Self {
        // Identity CIDs, each with one byte of inline content.
        let cid = |n: usize| PinKey::from_bytes(&[1, 0x55, 0, 1, n as u8]).map(|key| key.cid());
        let share_of_second = if chance.permille(300) { 800 } else { 50 };
        let mut lasting: Vec<Cid> = (0..LASTING + keys).filter_map(|n| cid(n).ok()).collect();
        Self {
            keys: lasting.split_off(LASTING),
            lasting,
            peers,
            made: 0,
            share_of_second,
            moved: [0; LASTING],
            past: Vec::new(),
        }
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = PinKey> + '_ {
        self.keys.iter().chain(&self.lasting).map(PinKey::from_cid)
    }

    /// Generates a request that moves a lasting pin, or changes its factors. The pin with number `n` needs at least `n + 1`
    /// copies. It mostly moves among few peers, so that it often comes back to one that has just lost it.
    pub(super) fn next_move(&mut self, chance: &mut Chance) -> Request {
        self.made += 1;
        let number = usize::from(chance.permille(self.share_of_second));
        let mut pin = Pin::new(self.lasting[number]);
        pin.options.name = format!("move {}", self.made);
        let min = number + 1 + usize::from(chance.permille(30));
        let max = min + usize::from(chance.permille(30));
        pin.options.replication = ReplicationFactors { min: min as i32, max: max as i32 };
        let among = if chance.permille(30) { self.peers.len() } else { max + 1 };
        self.moved[number] += 1;
        pin.allocations =
            self.peers[..among].iter().cycle().skip(self.moved[number]).take(max).copied().collect();
        Request { operation: Operation::new(OperationKind::Pin(Box::new(pin))), repeats: 0 }
    }

    /// Generates the next request to `peer`. `tag` looks up a pin's current ETag.
    pub(super) fn next(
        &mut self,
        chance: &mut Chance,
        peer: Peer,
        now: UnixMillis,
        tag: impl Fn(&PinKey) -> Option<Etag>,
    ) -> Request {
        self.made += 1;
        let mine: Vec<usize> =
            (0..self.past.len()).filter(|n| self.past.get(*n).is_some_and(|(p, _)| *p == peer)).collect();
        if !mine.is_empty() && chance.permille(80) {
            let (_, mut request) = self.past[mine[chance.index(mine.len())]].clone();
            if chance.permille(300) {
                // Reuse the request ID for a different change, as a buggy client might.
                request.operation.kind = self.kind(chance, now);
            }
            return request;
        }
        let kind = self.kind(chance, now);
        let key = kind.key();
        let mut operation = Operation::new(kind);
        operation.precondition = match chance.index(8) {
            0 => Precondition::IfAbsent,
            1 => tag(&key).map_or(Precondition::None, Precondition::IfMatch),
            2 if chance.permille(200) => Precondition::IfMatch(Etag([7; 16])),
            _ => Precondition::None,
        };
        let mut request = Request { operation, repeats: 0 };
        if chance.permille(400) {
            request.operation.request_id = RequestId::new(&format!("request {}", self.made));
            request.repeats = REPEATS;
            self.past.push((peer, request.clone()));
        }
        request
    }

    fn kind(&mut self, chance: &mut Chance, now: UnixMillis) -> OperationKind {
        let cid = self.keys[chance.index(self.keys.len())];
        match chance.index(10) {
            0..=3 => OperationKind::Unpin(PinKey::from_cid(&cid)),
            4 => {
                let from = self.keys[chance.index(self.keys.len())];
                let mut pin = Pin::new(cid);
                pin.options.name = format!("update {}", self.made);
                if from == cid {
                    return OperationKind::Pin(Box::new(pin));
                }
                OperationKind::PinUpdate { pin: Box::new(pin), from }
            }
            _ => OperationKind::Pin(Box::new(self.pin(cid, chance, now))),
        }
    }

    fn pin(&self, cid: Cid, chance: &mut Chance, now: UnixMillis) -> Pin {
        let mut pin = Pin::new(cid);
        pin.options.name = format!("{} of {}", "pin".repeat(1 + chance.index(3)), self.made);
        if chance.permille(200) {
            pin.depth = PinDepth::DIRECT;
        }
        if chance.permille(200) {
            pin.options.expire_at = Some(UnixSeconds(now.0 / 1000 + 100_000));
        }
        if chance.permille(400) {
            let copies = 1 + chance.index(2);
            pin.options.replication = ReplicationFactors { min: 1, max: copies as i32 };
            let first = chance.index(self.peers.len());
            pin.allocations = self.peers.iter().cycle().skip(first).take(copies).copied().collect();
        }
        pin
    }
}
