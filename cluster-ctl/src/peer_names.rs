//! Finds the peer that somebody means by an ID or a name.

use cluster_client::{Client, PeerAddress, PeerId, api_types::Id, parse_peer_id};
use futures_util::TryStreamExt;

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
