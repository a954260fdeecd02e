//! Records the clients' requests and their outcomes, in order.

use parking_lot::Mutex;

/// The name of a pin. Every pin request sets a new, unique name.
pub type Name = u64;

/// A client's request for one pin. The last field of `Pin` and `Unpin` is the optional request ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Request {
    /// Pin with this name, or rename the pin if it exists.
    Pin(Name, If, Option<u64>),
    /// Unpin.
    Unpin(If, Option<u64>),
    /// Read the pin's current name.
    Read,
}

/// The precondition of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum If {
    /// There is no precondition.
    Always,
    /// The pin must not exist.
    Absent,
    /// The pin must exist with this name.
    Is(Name),
}

/// The outcome of a request, as the client saw it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// The client got no response, or a response that leaves the outcome unknown.
    Nothing,
    /// The request certainly had no effect.
    NotDone,
    /// The request was carried out, now or by an earlier attempt with the same ID.
    Done {
        /// The name that was set or, for an unpin, the name of the removed pin.
        name: Name,
        /// Whether an earlier attempt with the same request ID had already applied the change.
        repeated: bool,
    },
    /// The request was rejected because its precondition did not hold.
    Differs,
    /// The pin does not exist.
    NotPinned,
    /// The result of a read: the pin's name, or `None` if the pin does not exist.
    Is(Option<Name>),
}

/// One request to one peer.
#[derive(Debug, Clone)]
pub struct Call {
    /// The index of the client that sent the request.
    pub client: usize,
    /// The peer that received the request.
    pub peer: usize,
    /// The index of the pin that the request targets.
    pub key: usize,
    /// What was requested.
    pub request: Request,
    /// The logical time at which the request started.
    pub began: u64,
    /// The logical time at which the client learned the outcome; `None` if it never did.
    pub ended: Option<u64>,
    /// The outcome, as the client saw it.
    pub outcome: Outcome,
}

/// The requests of all clients, in the order in which they started.
#[derive(Debug, Default)]
pub struct History(Mutex<Calls>);

#[derive(Debug, Default)]
struct Calls {
    events: u64,
    calls: Vec<Call>,
}

impl History {
    /// Records that a request starts now, and returns its number.
    pub fn begin(&self, client: usize, peer: usize, key: usize, request: Request) -> usize {
        let mut calls = self.0.lock();
        calls.events += 1;
        let began = calls.events;
        calls.calls.push(Call { client, peer, key, request, began, ended: None, outcome: Outcome::Nothing });
        calls.calls.len() - 1
    }

    /// Records the outcome of a request. A request with an unknown outcome gets no end time, because it may still take
    /// effect later.
    pub fn end(&self, number: usize, outcome: Outcome) {
        let mut calls = self.0.lock();
        calls.events += 1;
        let now = calls.events;
        let call = &mut calls.calls[number];
        call.ended = (outcome != Outcome::Nothing).then_some(now);
        call.outcome = outcome;
    }

    /// Returns the requests for one pin.
    pub fn of(&self, key: usize) -> Vec<Call> {
        self.0.lock().calls.iter().filter(|call| call.key == key).cloned().collect()
    }

    /// Returns all requests in order.
    pub fn all(&self) -> Vec<Call> {
        self.0.lock().calls.clone()
    }
}
