//! Translates between the IDs and the names of peers.

use cluster_client::{Client, PeerAddress, PeerId, api_types::Id, parse_peer_id};
use futures_util::{TryStreamExt, future::join};
use std::{collections::HashMap, time::Duration};
use tokio::time::timeout;

/// Names are a convenience, so a listing waits no longer for them.
const NAMES_LIMIT: Duration = Duration::from_secs(1);

/// Returns the names that can be had quickly, by ID. A name that several peers have gets the end of the ID.
pub(crate) async fn all(client: &Client) -> HashMap<String, String> {
    // The pings name Go peers and followers, and the network's health also the writers that are off.
    let (pings, network) =
        join(timeout(NAMES_LIMIT, client.metrics("ping")), timeout(NAMES_LIMIT, client.network_health()))
            .await;
    let pinging = pings.into_iter().flatten().flatten().filter_map(|ping| {
        let value: serde_json::Value = serde_json::from_str(&ping.value).ok()?;
        Some((ping.peer.to_string(), value["peer_name"].as_str()?.to_owned()))
    });
    let writers = network.into_iter().flatten().flat_map(|health| health.peers);
    let all = writers.map(|peer| (peer.peer.to_string(), peer.peername)).chain(pinging);
    let names: HashMap<_, _> = all.filter(|(_, name)| !name.is_empty()).collect();
    let unique = |(id, name): (&String, &String)| match names.values().filter(|other| *other == name).count()
    {
        1 => (id.clone(), name.clone()),
        _ => (id.clone(), format!("{name}#{}", id.get(id.len().saturating_sub(4)..).unwrap_or_default())),
    };
    names.iter().map(unique).collect()
}

/// Only a text that is no ID makes a request. The error is a sentence.
pub(crate) async fn find_peer(client: &Client, text: &str) -> Result<PeerId, String> {
    let no_id = match parse_peer_id(text) {
        Ok(peer) => return Ok(peer),
        Err(_) if text.starts_with('/') => return Err(is_an_address(text)),
        Err(error) => error,
    };
    let peers = match async { client.all_peers().await?.try_collect::<Vec<Id>>().await }.await {
        Ok(peers) => peers,
        Err(error) => return Err(format!("{no_id}. The names of the peers cannot be looked up: {error}")),
    };
    match Vec::from_iter(peers.iter().filter(|peer| !text.is_empty() && peer.peername == text))[..] {
        [peer] => parse_peer_id(&peer.id).map_err(|error| error.to_string()),
        [] => Err(format!("{no_id}. Nor is it the name of a peer: `peers ls --all` lists them")),
        ref several => {
            let ids = Vec::from_iter(several.iter().map(|peer| peer.id.as_str())).join(", ");
            Err(format!("{} peers have the name {text:?}: give one of the IDs {ids}", several.len()))
        }
    }
}

fn is_an_address(text: &str) -> String {
    let end = text.parse::<PeerAddress>().ok().and_then(|address| address.peer());
    let hint = end.map_or_else(
        || "a peer ID looks like \"12D3KooW…\" or \"Qm…\"".to_owned(),
        |peer| format!("give the peer ID at its end, {peer}"),
    );
    format!("\"{text}\" is a multiaddress: {hint}")
}
