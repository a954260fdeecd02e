//! Clients that send random requests to random peers, and record each with its outcome.

use super::{
    change::{cid, number_of, options},
    rest_apis::{Connections, RestApis},
    schedule::{PlannedRequest, Slots},
    summary::Tally,
};
use anyhow::{Context as _, Result, bail};
use cluster_sim::raft::{History, If, Name, Outcome, Request};
use cluster_testkit::{dice::Dice, http::Response};
use parking_lot::Mutex;
use serde_json::Value;
use std::{
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    time::Duration,
};

/// How long a client waits for an answer: longer than a peer should ever take.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of attempts for a change that has an idempotency key.
const ATTEMPTS: usize = 60;
/// Longest pause between two requests of a client, in milliseconds.
const MAX_DELAY: u64 = 30;

/// State shared by all clients.
#[derive(Debug)]
pub(super) struct Load<'a> {
    pub(super) seed: u64,
    pub(super) apis: &'a RestApis,
    pub(super) history: History,
    pub(super) slots: Slots,
    pub(super) tally: Mutex<Tally>,
    pub(super) is_over: AtomicBool,
    numbers: AtomicU64,
}

/// The outcome and entity tag parsed from a response.
struct Answer {
    outcome: Outcome,
    etag: Option<String>,
}

impl<'a> Load<'a> {
    pub(super) fn new(seed: u64, apis: &'a RestApis) -> Self {
        Self {
            seed,
            apis,
            history: History::default(),
            slots: Slots::default(),
            tally: Mutex::default(),
            is_over: AtomicBool::new(false),
            numbers: AtomicU64::new(1),
        }
    }

    pub(super) fn count(&self, what: impl FnOnce(&mut Tally)) {
        what(&mut self.tally.lock());
    }

    fn number(&self) -> u64 {
        self.numbers.fetch_add(1, Ordering::SeqCst)
    }

    /// Sends requests until `is_over` is set.
    pub(super) fn work(&self, client: usize) {
        let dice = Dice::part(self.seed, 10 + client as u64);
        let mut worker = Worker { load: self, client, dice, connections: self.connections() };
        while !self.is_over.load(Ordering::SeqCst) {
            worker.one();
            std::thread::sleep(Duration::from_millis(worker.dice.below(MAX_DELAY)));
        }
    }

    fn connections(&self) -> Connections<'a> {
        Connections::new(self.apis, TIMEOUT)
    }
}

struct Worker<'l, 'a> {
    load: &'l Load<'a>,
    client: usize,
    dice: Dice,
    connections: Connections<'a>,
}

impl Worker<'_, '_> {
    /// Performs one random pin, unpin or read. A change with an idempotency key is retried until its outcome is known.
    fn one(&mut self) {
        let load = self.load;
        let (key, known) = load.slots.choose(self.client, &mut self.dice);
        let planned = PlannedRequest::draw(&mut self.dice, known.as_ref().map(|(name, _)| *name));
        let number = load.number();
        let request = planned.request(number);
        let id = planned.has_id.then_some(number);
        let tag = known.map(|(_, tag)| tag);
        let mut was_unknown = false;
        for _ in 0..ATTEMPTS {
            let peer = self.dice.index(load.apis.count());
            let Some(answer) = self.send(peer, key, request, tag.as_deref(), was_unknown) else {
                // The peer is not running.
                std::thread::sleep(Duration::from_millis(5));
                continue;
            };
            load.slots.note(key, request, answer.outcome, answer.etag.as_deref());
            match answer.outcome {
                Outcome::Nothing if id.is_some() && request != Request::Read => was_unknown = true,
                Outcome::NotDone if id.is_some() => {}
                Outcome::Done { .. } if id.is_some() && self.dice.chance(10) => {
                    return self.once_more(key, request, tag.as_deref(), &answer);
                }
                _ => return,
            }
            std::thread::sleep(Duration::from_millis(self.dice.below(200)));
            if load.is_over.load(Ordering::SeqCst) {
                return;
            }
        }
    }

    /// Repeats a successful request with the same idempotency key: the answer must be the same.
    fn once_more(&mut self, key: usize, request: Request, tag: Option<&str>, first: &Answer) {
        let peer = self.dice.index(self.load.apis.count());
        let Some(answer) = self.send(peer, key, request, tag, true) else { return };
        let is_same = match (first.outcome, answer.outcome) {
            (Outcome::Done { name: one, .. }, Outcome::Done { name: other, .. }) => {
                one == other && first.etag == answer.etag
            }
            (_, outcome) => matches!(outcome, Outcome::Nothing | Outcome::NotDone),
        };
        self.load.count(|tally| {
            tally.repeated += 1;
            if !is_same {
                let was = (first.outcome, &first.etag);
                let now = (answer.outcome, &answer.etag);
                tally
                    .failures
                    .push(format!("{request:?} of pin {key}: first answer {was:?}, repeated {now:?}"));
            }
        });
    }

    /// Sends a request to a peer. Returns `None` if the request definitely never reached the peer.
    fn send(
        &mut self,
        peer: usize,
        key: usize,
        request: Request,
        tag: Option<&str>,
        is_repeated: bool,
    ) -> Option<Answer> {
        let load = self.load;
        let (kills, mut connection) = self.connections.to(peer).ok()?;
        let cid = cid(load.seed, key);
        let (method, path) = match request {
            Request::Pin(number, ..) => ("POST", format!("/pins/{cid}?{}", options(number))),
            Request::Unpin(..) => ("DELETE", format!("/pins/{cid}")),
            Request::Read => ("GET", format!("/allocations/{cid}?consistency=strong")),
        };
        let headers = headers(request, tag);
        let call = load.history.begin(self.client, peer, key, request);
        let answer = match connection.request_with_headers(method, &path, &headers, &[]) {
            Ok(response) => {
                self.connections.keep(peer, (kills, connection));
                let understood = understand(request, &response, is_repeated);
                load.count(|tally| tally.answered(method, &response));
                understood.unwrap_or_else(|error| {
                    load.count(|tally| {
                        let place = format!("peer {peer}, pin {key}, {request:?}");
                        tally.failures.push(format!("{place}: {error:#}"));
                    });
                    Answer { outcome: Outcome::Nothing, etag: None }
                })
            }
            Err(_) => Answer { outcome: Outcome::Nothing, etag: None },
        };
        load.history.end(call, answer.outcome);
        load.count(|tally| tally.note(request, answer.outcome));
        Some(answer)
    }
}

fn headers(request: Request, tag: Option<&str>) -> Vec<(&'static str, String)> {
    let (condition, id) = match request {
        Request::Pin(_, condition, id) | Request::Unpin(condition, id) => (condition, id),
        Request::Read => (If::Always, None),
    };
    let mut headers = Vec::new();
    match (condition, tag) {
        (If::Absent, _) => headers.push(("If-None-Match", "*".to_owned())),
        (If::Is(_), Some(tag)) => headers.push(("If-Match", tag.to_owned())),
        _ => {}
    }
    headers.extend(id.map(|id| ("Idempotency-Key", format!("storm-{id}"))));
    headers
}

/// Interprets an HTTP response as the outcome of `request`.
///
/// # Errors
/// When the response is one that a correct peer never sends.
fn understand(request: Request, response: &Response, repeated: bool) -> Result<Answer> {
    let etag = response.headers.iter().find(|(name, _)| name == "etag").map(|(_, value)| value.clone());
    let text = String::from_utf8_lossy(&response.body);
    let name = || -> Result<Name> {
        let pin: Value = serde_json::from_slice(&response.body).context("the answer is not a pin")?;
        number_of(&pin)
    };
    let outcome = match (response.status, request) {
        (200, Request::Read) => Outcome::Is(Some(name()?)),
        (404, Request::Read) => Outcome::Is(None),
        (_, Request::Read) => Outcome::Nothing,
        (200, Request::Pin(number, ..)) => {
            let name = name()?;
            if name != number {
                bail!("the answer to pin {number} describes another pin: {text}");
            }
            Outcome::Done { name, repeated }
        }
        (200, Request::Unpin(..)) => Outcome::Done { name: name()?, repeated },
        (404, Request::Unpin(..)) => Outcome::NotPinned,
        (412, _) => Outcome::Differs,
        (429 | 503 | 504, _) => Outcome::NotDone,
        (500, _) if text.contains("the outcome is not known") => Outcome::Nothing,
        // Any other 500 means that the pinset rejected the change as invalid.
        (500, _) => Outcome::NotDone,
        (status, _) => bail!("unexpected answer: {status} {text}"),
    };
    Ok(Answer { outcome, etag })
}
