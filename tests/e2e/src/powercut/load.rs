//! Sends random pins and unpins over many connections at once. A seed always gives the same requests.

use super::content;
use crate::disk_replay::{Answer, Effect, Operation};
use anyhow::{Context as _, Result};
use cluster_testkit::{cids, dice::Dice, http::Connection};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

/// Number of concurrent client connections.
pub(super) const CLIENTS: usize = 16;
/// How many CIDs all connections share, so that some operations conflict.
const SHARED: u64 = 6;

/// A pin or an unpin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Request {
    pub(super) cid: String,
    /// `Some(name)` to pin the CID under that name, or `None` to unpin it.
    pub(super) name: Option<String>,
}

/// Generates an endless sequence of random requests for one connection.
#[derive(Debug)]
pub(super) struct Plan {
    dice: Dice,
    client: usize,
    seed: u64,
    made: u64,
    own: Vec<String>,
}

impl Plan {
    pub(super) fn new(seed: u64, client: usize) -> Self {
        Self { dice: Dice::part(seed, client as u64), client, seed, made: 0, own: Vec::new() }
    }

    /// Sends the next request. With the `proxy` of an embedded node, each pin is for a file that the client stores first, and
    /// it may collect garbage.
    fn send_next(
        &mut self,
        connection: &mut Connection,
        proxy: Option<u16>,
        before: &mut impl FnMut(&Request),
    ) -> Result<()> {
        let mut send = |request: Request, connection: &mut Connection| {
            before(&request);
            let (method, path) = request.parts();
            connection.send(method, &path)
        };
        let Some(proxy) = proxy else { return send(self.next_request(), connection) };
        connection.reopen()?;
        if self.dice.chance(10) {
            content::collect_garbage(connection)?;
        }
        if self.dice.chance(40) && !self.own.is_empty() {
            let cid = self.own.swap_remove(self.dice.index(self.own.len()));
            return send(Request { cid, name: None }, connection);
        }
        let (cid, bytes) = content::new_file(&mut self.dice)?;
        self.own.push(cid.clone());
        // The name tells a reader of the recorded request which CID the upload has.
        let request = Request { name: Some(format!("n{cid}")), cid };
        if self.dice.chance(25) {
            content::send_add(connection, "no-pin=true", &bytes)?;
            content::read_success(connection)?;
            connection.reopen()?;
            return send(request, connection);
        }
        if self.dice.chance(33) {
            content::put_blocks(proxy, &bytes)?;
            // On a busy machine, the unused connection has run into `read_header_timeout` by now.
            connection.reopen()?;
            return send(request, connection);
        }
        before(&request);
        content::send_add(connection, &format!("name=n{}", request.cid), &bytes)
    }

    pub(super) fn next_request(&mut self) -> Request {
        self.made += 1;
        let name = format!("n{:08x}-{}-{}", self.seed & 0xffff_ffff, self.client, self.made);
        let drawn = self.dice.below(100);
        if drawn < 8 {
            let key = self.dice.below(SHARED);
            let cid = cid_text(&Dice::part(self.seed, 1_000_000 + key).bytes());
            return Request { cid, name: self.dice.chance(60).then_some(name) };
        }
        if drawn < 35 && !self.own.is_empty() {
            let index = self.dice.index(self.own.len());
            if self.dice.chance(40) {
                return Request { cid: self.own[index].clone(), name: Some(name) };
            }
            return Request { cid: self.own.swap_remove(index), name: None };
        }
        let cid = cid_text(&self.dice.bytes());
        self.own.push(cid.clone());
        Request { cid, name: Some(name) }
    }
}

impl Request {
    fn parts(&self) -> (&'static str, String) {
        match &self.name {
            Some(name) => ("POST", format!("/pins/{}?name={name}", self.cid)),
            None => ("DELETE", format!("/pins/{}", self.cid)),
        }
    }

    /// Combines the request and its outcome into an [`Operation`], against which the pinset is later checked.
    pub(super) fn operation(&self, requested: u64, answer: Answer) -> Result<Operation> {
        let mut needles = vec![self.cid.parse::<cluster_client::Cid>()?.hash().digest().to_vec()];
        needles.extend(self.name.as_ref().map(|name| name.clone().into_bytes()));
        let effect = self.name.clone().map_or(Effect::Remove, Effect::Put);
        let label = if self.name.is_some() { "pin" } else { "unpin" }.to_owned();
        Ok(Operation { label, key: self.cid.clone(), effect, requested, answer, needles })
    }
}

/// Maps the HTTP status of a pin or unpin to its outcome.
pub(super) fn answer_of(status: u16, at: u64) -> Answer {
    match status {
        200 => Answer::Done(at),
        // A 4xx status guarantees that nothing was changed.
        400..=499 => Answer::Refused(at),
        _ => Answer::Unknown,
    }
}

/// A logical clock, which orders the events of all clients, and a count of acknowledged operations.
#[derive(Debug, Default)]
pub(super) struct Clock {
    now: AtomicU64,
    acknowledged: AtomicUsize,
}

impl Clock {
    pub(super) fn tick(&self) -> u64 {
        self.now.fetch_add(1, Ordering::SeqCst) + 1
    }

    /// Returns how many operations were acknowledged so far.
    pub(super) fn acknowledged(&self) -> usize {
        self.acknowledged.load(Ordering::SeqCst)
    }
}

/// The operations that one client performed, and the error that stopped the client, if any.
pub(super) type Done = (Vec<Operation>, Option<anyhow::Error>);

/// Sends `count` requests from `plan` over one connection, stopping at the first error.
pub(super) fn work(port: u16, proxy: Option<u16>, plan: &mut Plan, count: usize, clock: &Clock) -> Done {
    let mut operations = Vec::new();
    let mut connection = match Connection::open(port) {
        Ok(connection) => connection,
        Err(error) => return (operations, Some(error)),
    };
    for _ in 0..count {
        let mut begun = None;
        let sent = plan
            .send_next(&mut connection, proxy, &mut |request| begun = Some((request.clone(), clock.tick())));
        let Some((request, requested)) = begun else { return (operations, sent.err()) };
        let outcome = sent.and_then(|()| read_answer(&mut connection, &request, clock));
        let answer = *outcome.as_ref().unwrap_or(&Answer::Unknown);
        match request.operation(requested, answer) {
            Ok(operation) => operations.push(operation),
            Err(error) => return (operations, Some(error)),
        }
        if let Err(error) = outcome {
            return (operations, Some(error));
        }
    }
    (operations, None)
}

/// Sends requests from all clients at once and waits for the answers. Each client uses one of the peers at these ports.
pub(super) fn put_load(
    ports: &[u16],
    requests: usize,
    seed: u64,
    proxy: Option<u16>,
    clock: &Clock,
) -> Result<()> {
    let each = requests.div_ceil(CLIENTS);
    let done: Vec<Done> = std::thread::scope(|scope| {
        let start = |client: usize| {
            let port = ports[client % ports.len()];
            scope.spawn(move || work(port, proxy, &mut Plan::new(seed, client), each, clock))
        };
        let threads: Vec<_> = (0..CLIENTS).map(start).collect();
        threads.into_iter().map(|thread| thread.join()).collect::<Result<_, _>>()
    })
    .map_err(|_| anyhow::anyhow!("a client panicked"))?;
    done.into_iter().find_map(|(_, error)| error).map_or(Ok(()), Err).context("a request failed")
}

fn read_answer(connection: &mut Connection, request: &Request, clock: &Clock) -> Result<Answer> {
    let (method, path) = request.parts();
    let status = connection.read_status()?;
    let answer = answer_of(status, clock.tick());
    if matches!(answer, Answer::Done(_)) {
        clock.acknowledged.fetch_add(1, Ordering::SeqCst);
    }
    // The status line decides the outcome, even if the connection breaks during the rest of the response.
    let rest = connection.read_rest(status);
    match (answer, rest) {
        (Answer::Unknown, Ok(response)) => {
            anyhow::bail!("{method} {path}: {status} {}", String::from_utf8_lossy(&response.body))
        }
        _ => Ok(answer),
    }
}

/// Formats a SHA-256 digest as a raw CIDv1 string.
fn cid_text(digest: &[u8; 32]) -> String {
    cids::as_str(&cids::text_of(digest)).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_always_gives_the_same_requests() {
        let requests = |seed| {
            let mut plan = Plan::new(seed, 3);
            (0..100).map(|_| plan.next_request()).collect::<Vec<_>>()
        };
        assert_eq!(requests(5), requests(5));
        assert_ne!(requests(5), requests(6));
        assert!(requests(5).iter().any(|request| request.name.is_none()));
    }
}
