//! The mock's default responses, which imitate Kubo's.

use super::{
    Endpoint, PinnedAs,
    import::{import, put_block},
    pins::Page,
    request::Call,
    shared::State,
};
use std::fmt::Write;

/// Maximum number of pins per chunk of a `pin/ls` response.
const LIST_PIECE: usize = 1024;

/// A chunk of a response body. `next` is the CID after which a pin listing resumes, or `None` for the last chunk.
pub(crate) struct Piece {
    pub(crate) bytes: Vec<u8>,
    pub(crate) next: Option<Box<str>>,
}

/// Imitates how Kubo starts a `pin/add` for an existing recursive pin: it removes the pin, and restores it only after
/// traversing the DAG. If the traversal fails, the pin is lost.
pub(crate) fn begin(call: &Call, state: &mut State) {
    if call.endpoint == Endpoint::PinAdd
        && call.recursive
        && let Ok(cid) = cid(&call.arg)
        && state.pins.get(&cid) == Some(PinnedAs::Recursive)
    {
        state.pins.remove(&cid);
    }
}

/// Applies an RPC call to the mock's state and returns the response that Kubo would send.
///
/// # Errors
/// If Kubo would refuse the call. The error is the message that Kubo would send.
pub(crate) fn perform(call: &Call, state: &mut State) -> Result<Piece, String> {
    let arg = call.arg.as_str();
    let text = match call.endpoint {
        Endpoint::Id => format!(
            "{{\"ID\":\"{id}\",\"PublicKey\":\"\",\"Addresses\":[\"/ip4/127.0.0.1/tcp/4001/p2p/{id}\"],\
             \"AgentVersion\":\"kubo/mock\",\"Protocols\":[]}}\n",
            id = state.id.0,
        ),
        Endpoint::Version => "{\"Version\":\"0.43.0\",\"Commit\":\"\",\"Repo\":\"18\"}\n".to_owned(),
        Endpoint::PinAdd => {
            let cid = cid(arg)?;
            let kind = if call.recursive { PinnedAs::Recursive } else { PinnedAs::Direct };
            if kind == PinnedAs::Direct && state.pins.get(&cid) == Some(PinnedAs::Recursive) {
                return Err(format!("{cid} already pinned recursively"));
            }
            state.pins.insert(&cid, kind);
            format!("{{\"Pins\":[\"{cid}\"]}}\n")
        }
        Endpoint::PinUpdate => {
            let (from, to) = arg.split_once(' ').ok_or("argument \"to-path\" is required")?;
            let from = cid(from)?;
            let to = cid(to)?;
            if state.pins.get(&from) != Some(PinnedAs::Recursive) {
                return Err("'from' cid was not recursively pinned already".to_owned());
            }
            if from != to && state.pins.get(&to) == Some(PinnedAs::Recursive) {
                return Err("'to' cid was already recursively pinned".to_owned());
            }
            state.pins.insert(&to, PinnedAs::Recursive);
            if call.unpin && from != to {
                state.pins.remove(&from);
            }
            format!("{{\"Pins\":[\"{from}\",\"{to}\"]}}\n")
        }
        Endpoint::PinRm => {
            let cid = cid(arg)?;
            if !state.pins.remove(&cid) {
                return Err("not pinned or pinned indirectly".to_owned());
            }
            format!("{{\"Pins\":[\"{cid}\"]}}\n")
        }
        Endpoint::PinLs => {
            let line = |arg| {
                let cid = cid(arg)?;
                match state.pins.get(&cid).filter(|is| call.kind.is_none_or(|kind| kind == *is)) {
                    Some(is) => Ok(format!("{{\"Cid\":\"{cid}\",\"Type\":\"{}\"}}\n", is.as_str())),
                    None => Err(format!("path '{arg}' is not pinned")),
                }
            };
            arg.split(' ').map(line).collect::<Result<_, _>>()?
        }
        Endpoint::PinLsAll => return Ok(list(call, None, state)),
        // The mock pins without fetching, and then claims to have the root.
        Endpoint::BlockStat if state.pins.get(arg).is_some() => format!("{{\"Key\":\"{arg}\",\"Size\":0}}\n"),
        Endpoint::BlockStat => format!("{{\"Key\":\"{arg}\",\"Size\":{}}}\n", block(arg, state)?.len()),
        Endpoint::BlockGet => return Ok(Piece { bytes: block(arg, state)?.to_vec(), next: None }),
        Endpoint::DagImport => import(&call.body, state)?,
        Endpoint::BlockPut => put_block(&call.body, state)?,
        Endpoint::Resolve => match state.paths.get(arg) {
            Some(target) => format!("{{\"Path\":\"{target}\"}}\n"),
            None => return Err(format!("no link for {arg}")),
        },
        Endpoint::RepoStat => {
            "{\"RepoSize\":1048576,\"StorageMax\":10000000000,\"NumObjects\":0,\"RepoPath\":\"\",\"Version\":\"\"}\n"
                .to_owned()
        }
        Endpoint::ConfigShow => state
            .config
            .clone()
            .unwrap_or_else(|| "{\"Datastore\":{\"StorageMax\":\"10GB\"}}\n".to_owned()),
        Endpoint::SwarmConnect => "{\"Strings\":[\"connect success\"]}\n".to_owned(),
        Endpoint::SwarmPeers => state.peers.clone().unwrap_or_else(|| "{\"Peers\":null}\n".to_owned()),
        Endpoint::RepoGc => state.garbage.clone(),
        Endpoint::FilesStat => r#"{"Hash":"bafyaabakaieac","Blocks":0}"#.to_owned(),
        Endpoint::KeyList => r#"{"Keys":[]}"#.to_owned(),
        Endpoint::Other => return Err(format!("the mock does not know {arg}")),
    };
    Ok(Piece { bytes: text.into(), next: None })
}

/// Returns the next chunk of a `pin/ls` response.
pub(crate) fn list(call: &Call, after: Option<&str>, state: &State) -> Piece {
    let Page { pins, next } = state.pins.page(call.kind, after, LIST_PIECE);
    let mut text = String::with_capacity(pins.len() * 100);
    for (cid, is) in pins {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{{\"Cid\":\"{cid}\",\"Type\":\"{}\"}}", is.as_str());
    }
    Piece { bytes: text.into(), next }
}

fn block<'a>(arg: &str, state: &'a State) -> Result<&'a [u8], String> {
    let stored = cid(arg)?.parse().ok().and_then(|cid| state.blocks.get(&cid));
    stored.ok_or_else(|| "block was not found locally (offline)".to_owned())
}

/// Checks a CID argument as Kubo does, with or without `/ipfs/` before it.
fn cid(arg: &str) -> Result<String, String> {
    let text = arg.strip_prefix("/ipfs/").unwrap_or(arg);
    match text.parse::<cid::Cid>() {
        Ok(_) => Ok(text.to_owned()),
        Err(error) => Err(format!("invalid path \"{arg}\": invalid cid: {error}")),
    }
}

/// Formats `message` as a Kubo JSON error object.
pub(crate) fn error_object(message: &str) -> String {
    let message = message.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
    format!("{{\"Message\":\"{message}\",\"Code\":0,\"Type\":\"error\"}}\n")
}
