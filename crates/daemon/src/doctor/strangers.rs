//! Finds out whether strangers can fetch a public peer's content, by being one (reference/public-network.md#the-doctor).

use super::Report;
use crate::{
    daemon::{PublicGuest, PublicState, STATE_TOPIC},
    visiting::visit,
};
use cluster_config::{Config, EmbeddedConfig};
use cluster_coordination::PeerQuery;
use cluster_core::{Cid, Multiaddr, PeerId, text::plain};
use cluster_ipns::PublicRouting;
use cluster_public_net::PublicConfig;
use futures_util::{
    StreamExt,
    future::{join, join_all, ready},
};
use multiaddr::Protocol;
use serde::Serialize;
use std::{fmt, path::Path, time::Duration};
use tokio::time::timeout;

const LOOKUP_LIMIT: Duration = Duration::from_secs(40);

/// The empty block, for a peer without pins.
const NO_CONTENT: &str = "bafkqaaa";

const BROWSERS: &str = "browsers";

/// What a stranger meets.
#[derive(Debug, Serialize)]
pub(super) struct Strangers {
    can_fetch: Answer,
    /// The CID that was looked up and fetched.
    cid: Option<String>,
    /// Whether the lookup has named this peer.
    is_found: bool,
    addresses: Vec<Way>,
    /// Kinds of clients that have no way in, and why.
    notes: Vec<String>,
}

#[derive(Debug, Serialize)]
struct Way {
    address: Multiaddr,
    clients: &'static [&'static str],
    works: Answer,
    why: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
enum Answer {
    No,
    Maybe,
    Yes,
}

impl Report {
    pub(super) async fn check_strangers(
        &mut self,
        base: &Path,
        config: &Config,
        node: &EmbeddedConfig,
        own: PeerId,
    ) {
        let Some((state, id)) = state_of(config, own).await else { return };
        // The doctor changes no file.
        let settings = PublicConfig { servers_file: None, ..PublicGuest::config(config, node, base) };
        let Ok(cid) = state.root.as_deref().unwrap_or(NO_CONTENT).parse() else { return };
        let refused = state.checked.iter().filter(|(address, _)| !state.announced.contains(address));
        let all = state.announced.iter().chain(refused.map(|(address, _)| address));
        let ways = join_all(all.map(|address| try_way(&settings, &state, id, address, cid)));
        let (addresses, is_found) = join(ways, look_up(&settings, &state, id, cid)).await;

        let best = addresses.iter().map(|way| way.works).max().unwrap_or(Answer::No);
        if best == Answer::No {
            self.found(
                "public-unreachable",
                "strangers have no way to this peer",
                "open the ports of ipfs_connector.embedded.public_listen_multiaddress in the firewall, or forward them",
            );
        }
        for way in addresses.iter().filter(|way| way.works == Answer::No && way.clients.contains(&BROWSERS)) {
            self.found(
                "public-https",
                format!("browsers cannot use {}: {}", way.address, way.why),
                "see that the name leads to this peer, that its port is open, and that the certificate is valid",
            );
        }
        match (is_found, &state.root) {
            (None, _) => self.found(
                "public-dht",
                "no server of the DHT answers, so nothing is announced",
                "check the connection, and name a living server in ipfs_connector.embedded.public_bootstrap",
            ),
            (Some(false), Some(root)) => self.found(
                "public-not-found",
                format!(
                    "a search for {root} does not lead to this peer; {} pins wait to be announced",
                    state.waiting
                ),
                "see that the peer has an address, and ask again when no pin waits",
            ),
            _ => {}
        }
        let mut notes = Vec::new();
        let is_offered = |last: &str| {
            addresses
                .iter()
                .any(|way| way.clients.contains(&BROWSERS) && way.address.to_string().contains(last))
        };
        match (&config.https, is_offered("/http"), is_offered("/ws")) {
            (None, false, false) => notes.push("browsers need a certificate: set api.https.domains"),
            (Some(_), false, false) => notes.push("browsers have no way in until a name in api.https.domains has its certificate, and is announced"),
            (Some(_), true, false) => notes.push("a WebSocket needs a name in api.https.domains that no other peer has"),
            _ => {}
        }
        let can_fetch = match is_found {
            Some(true) => best,
            Some(false) if state.root.is_none() => best.min(Answer::Maybe),
            _ => Answer::No,
        };
        let notes = notes.into_iter().map(str::to_owned).collect();
        self.strangers = Some(Strangers {
            can_fetch,
            cid: state.root,
            is_found: is_found == Some(true),
            addresses,
            notes,
        });
    }
}

async fn state_of(config: &Config, own: PeerId) -> Option<(PublicState, PeerId)> {
    let (calls, _) =
        visit(config.cluster.secret.as_ref(), own, &config.cluster.listen_multiaddress).await.ok()?;
    let question =
        PeerQuery::Counterpart { topic: STATE_TOPIC.name.to_owned(), question: Default::default() };
    let state: PublicState = question.ask(own, &*calls).await.ok()?;
    let id = state.id.parse().ok()?;
    Some((state, id))
}

/// Returns whether a search names the peer as a provider; `None` if no server of the DHT answers.
async fn look_up(settings: &PublicConfig, state: &PublicState, id: PeerId, cid: Cid) -> Option<bool> {
    let guest = PublicGuest::start(settings.clone()).await.ok()?;
    guest.network.add_servers(state.servers.clone()).await;
    guest.joined().await.then_some(())?;
    let is_named = || guest.network.providers(cid).any(|provider| ready(provider.id == id));
    Some(state.root.is_some() && timeout(LOOKUP_LIMIT, is_named()).await.unwrap_or(false))
}

async fn try_way(
    settings: &PublicConfig,
    state: &PublicState,
    id: PeerId,
    address: &Multiaddr,
    cid: Cid,
) -> Way {
    let has = |wanted: fn(&Protocol<'_>) -> bool| address.iter().any(|part| wanted(&part));
    let is_relayed = has(|part| *part == Protocol::P2pCircuit);
    let clients: &[_] = match () {
        () if is_relayed || has(|part| *part == Protocol::QuicV1) => &["Kubo"],
        () if has(|part| matches!(part, Protocol::Tls | Protocol::Wss(_) | Protocol::Https)) => {
            &[BROWSERS, "Kubo", "Helia in Node.js"]
        }
        () => &["Kubo", "Helia in Node.js"],
    };
    // HTTPS shares its port with the WebSocket, which is what other peers can dial.
    let outside = state.checked.iter().find(|(checked, _)| checked.iter().take(2).eq(address.iter().take(2)));
    let from_here = async {
        // A host of its own, so that no connection to another address is used.
        let (bootstrap, routers) = Default::default();
        let guest = PublicGuest::start(PublicConfig { bootstrap, routers, ..settings.clone() })
            .await
            .map_err(|error| error.to_string())?;
        guest.network.try_address(id, address.clone(), cid).await
    };
    let (works, why) = if is_relayed {
        (
            Answer::Maybe,
            "through a relay, it takes a stranger who can be called back, or routers that allow a hole"
                .to_owned(),
        )
    } else {
        match (outside.map(|(_, is_reached)| *is_reached), from_here.await) {
            (Some(true), Ok(())) => (Answer::Yes, "another peer has reached it".to_owned()),
            (Some(true), Err(cause)) => {
                (Answer::Yes, format!("another peer has reached it, though this machine cannot ({cause})"))
            }
            (Some(false), Ok(())) => (
                Answer::No,
                "it works from this machine, but other peers cannot reach it: see the firewall".to_owned(),
            ),
            (None, Ok(())) => (
                Answer::Maybe,
                "it works from this machine; no Kubo has checked it from outside yet".to_owned(),
            ),
            (_, Err(cause)) => (Answer::No, cause),
        }
    };
    Way { address: address.clone(), clients, works, why: plain(&why).to_string() }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(["no", "maybe", "yes"][*self as usize])
    }
}

impl fmt::Display for Strangers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "can strangers fetch this peer's content? {}", self.can_fetch)?;
        match &self.cid {
            Some(cid) if self.is_found => writeln!(f, "  a search for {cid} leads to this peer")?,
            Some(cid) => writeln!(f, "  a search for {cid} does not lead to this peer")?,
            None => writeln!(f, "  it has no pin to search for")?,
        }
        for Way { address, clients, works, why } in &self.addresses {
            writeln!(f, "  {address}\n    for {}: {works} ({why})", clients.join(", "))?;
        }
        self.notes.iter().try_for_each(|note| writeln!(f, "  {note}"))
    }
}
