//! A stand-in IPFS daemon. It answers the RPC calls that a cluster peer makes (reference/behaviour.md#calls-to-ipfs),
//! after a fixed delay. Unlike the mock Kubo of the tests, it is built to cost little, since it shares the processor with the peer.
//!
//! These control endpoints respond without delay:
//!
//! - `GET /stats` returns the number of pins and of each call.
//! - `POST /delay?micros=N` changes the delay.
//! - `POST /preload?seed=S&first=F&count=N` makes it treat these generated CIDs as recursively pinned.
//! - `POST /blocks?seed=S&count=N` gives it the blocks of these generated CIDs, for `block/get` and the progress of `pin/add`.

mod delay;
mod pins;

use super::server::{Answer, Handler, Request, listen, serve};
use anyhow::{Context, Result};
use cluster_client::PeerId;
use cluster_testkit::cids;
use delay::DelayLine;
use parking_lot::Mutex;
use pins::{Mode, Pins};
use std::{
    collections::{BTreeMap, HashMap},
    io::Write,
    sync::Arc,
    time::Duration,
};

/// Size of one chunk of a streamed pin list.
const CHUNK: usize = 64 * 1024;

/// Runs the stub, with a delay of so many milliseconds, until its process is ended; prints its address first.
pub(crate) async fn run(delay: &str) -> Result<()> {
    let (listener, address) = listen().await?;
    let delay = DelayLine::start(Duration::try_from_secs_f64(delay.parse::<f64>()? / 1e3)?)?;
    println!("listening on {address}");
    serve(listener, Stub { id: PeerId::random(), state: Arc::default(), delay }).await
}

#[derive(Debug, Default)]
struct State {
    pins: Pins,
    calls: BTreeMap<String, u64>,
    blocks: HashMap<Box<[u8]>, [u8; 16]>,
}

#[derive(Debug, Clone)]
struct Stub {
    id: PeerId,
    state: Arc<Mutex<State>>,
    delay: DelayLine,
}

impl Handler for Stub {
    async fn handle(&self, request: &Request, answer: &mut Answer) -> Result<()> {
        let Some(call) = request.path().strip_prefix("/api/v0/") else {
            return self.control(request, answer);
        };
        self.delay.pass().await;
        self.count(call);
        self.answer(call, request, answer).await
    }
}

impl Stub {
    fn count(&self, call: &str) {
        let mut state = self.state.lock();
        if let Some(count) = state.calls.get_mut(call) {
            *count += 1;
        } else {
            state.calls.insert(call.to_owned(), 1);
        }
    }

    fn control(&self, request: &Request, answer: &mut Answer) -> Result<()> {
        let number = |name: &str| -> Result<u64> {
            let text = request.parameter(name).with_context(|| format!("parameter {name} is missing"))?;
            text.parse().with_context(|| format!("parameter {name}"))
        };
        match request.path() {
            "/stats" => {
                let state = self.state.lock();
                let report = serde_json::json!({"pins": state.pins.len(), "calls": state.calls});
                answer.json("200 OK", report.to_string().as_bytes())
            }
            "/delay" => {
                self.delay.set(Duration::from_micros(number("micros")?));
                answer.json("200 OK", b"{}")
            }
            "/preload" => {
                self.state.lock().pins.preload(number("seed")?, number("first")?, number("count")?);
                answer.json("200 OK", b"{}")
            }
            "/blocks" => {
                let seed = number("seed")?;
                let block = |index| (cids::text(seed, index).into(), cids::block(seed, index));
                self.state.lock().blocks = (0..number("count")?).map(block).collect();
                answer.json("200 OK", b"{}")
            }
            _ => answer.json("404 Not Found", b"{}"),
        }
    }

    async fn answer(&self, call: &str, request: &Request, answer: &mut Answer) -> Result<()> {
        let argument = request.parameter("arg").unwrap_or_default();
        let cid = argument.strip_prefix("/ipfs/").unwrap_or(&argument);
        match call {
            "id" => answer.json("200 OK", identity(self.id).as_bytes()),
            "version" => answer.json("200 OK", br#"{"Version":"0.40.0","Commit":"","Repo":"18","System":"amd64/linux","Golang":"go1.25"}"#),
            "config/show" => answer.json("200 OK", br#"{"Datastore":{"StorageMax":"100GB"},"Pinning":{}}"#),
            "repo/stat" => answer.json("200 OK", br#"{"RepoSize":0,"StorageMax":100000000000,"NumObjects":0,"RepoPath":"/stub","Version":"fs-repo@18"}"#),
            "repo/gc" => answer.json("200 OK", b""),
            "swarm/peers" => answer.json("200 OK", br#"{"Peers":[]}"#),
            "swarm/connect" => answer.json("200 OK", br#"{"Strings":["connect success"]}"#),
            "resolve" => answer.json("200 OK", format!("{{\"Path\":\"/ipfs/{cid}\"}}\n").as_bytes()),
            "pin/add" => {
                let recursive = request.parameter("recursive").as_deref() != Some("false");
                let mode = if recursive { Mode::Recursive } else { Mode::Direct };
                let mut state = self.state.lock();
                state.pins.add(cid, mode);
                // Like Kubo since 0.40, it counts the content that it has.
                let count = |block: &[u8; 16]| format!("{{\"Progress\":1,\"Bytes\":{}}}\n", block.len());
                let count = state.blocks.get(cid.as_bytes()).map(count).unwrap_or_default();
                answer.json("200 OK", format!("{count}{{\"Pins\":[\"{cid}\"]}}\n").as_bytes())
            }
            "pin/update" => answer.json("200 OK", format!("{{\"Pins\":[\"{cid}\"]}}\n").as_bytes()),
            "pin/rm" => {
                if self.state.lock().pins.remove(cid) {
                    answer.json("200 OK", format!("{{\"Pins\":[\"{cid}\"]}}\n").as_bytes())
                } else {
                    failure(answer, "not pinned or pinned indirectly")
                }
            }
            "block/stat" if self.state.lock().pins.get(cid).is_some() => answer.json("200 OK", br#"{"Size":0}"#),
            "block/get" if let Some(block) = self.state.lock().blocks.get(cid.as_bytes()) => answer.json("200 OK", block),
            "pin/ls" if cid.is_empty() => self.list(request, answer).await,
            "pin/ls" => self.look_up(request, answer),
            _ => answer.json("404 Not Found", b"404 page not found"),
        }
    }

    fn look_up(&self, request: &Request, answer: &mut Answer) -> Result<()> {
        let wanted = request.parameter("type").and_then(|name| Mode::parse(&name));
        let mut body = Vec::new();
        for argument in request.parameters("arg") {
            let cid = argument.strip_prefix("/ipfs/").unwrap_or(&argument);
            let found =
                self.state.lock().pins.get(cid).filter(|mode| wanted.is_none_or(|wanted| wanted == *mode));
            let Some(mode) = found.map(Mode::name) else {
                return failure(answer, &format!("path '/ipfs/{cid}' is not pinned"));
            };
            if request.parameter("stream").as_deref() == Some("true") {
                writeln!(body, "{{\"Cid\":\"{cid}\",\"Type\":\"{mode}\"}}")?;
            } else {
                writeln!(body, "{{\"Keys\":{{\"{cid}\":{{\"Type\":\"{mode}\"}}}}}}")?;
            }
        }
        answer.json("200 OK", &body)
    }

    async fn list(&self, request: &Request, answer: &mut Answer) -> Result<()> {
        let wanted = request.parameter("type").and_then(|name| Mode::parse(&name));
        let snapshot = self.state.lock().pins.snapshot(wanted);
        answer.begin_stream();
        let mut chunk = Vec::with_capacity(CHUNK + 256);
        for (cid, mode) in snapshot {
            writeln!(chunk, "{{\"Cid\":\"{}\",\"Type\":\"{}\"}}", cid.text(), mode.name())?;
            if chunk.len() >= CHUNK {
                answer.chunk(&chunk).await?;
                chunk.clear();
            }
        }
        if !chunk.is_empty() {
            answer.chunk(&chunk).await?;
        }
        answer.end_stream();
        Ok(())
    }
}

fn failure(answer: &mut Answer, message: &str) -> Result<()> {
    let body = serde_json::json!({"Message": message, "Code": 0, "Type": "error"});
    answer.json("500 Internal Server Error", body.to_string().as_bytes())
}

fn identity(id: PeerId) -> String {
    format!(
        "{{\"ID\":\"{id}\",\"PublicKey\":\"\",\"Addresses\":[\"/ip4/127.0.0.1/tcp/4001/p2p/{id}\"],\
         \"AgentVersion\":\"kubo/0.40.0/\",\"Protocols\":[]}}\n"
    )
}

#[cfg(test)]
mod tests;
