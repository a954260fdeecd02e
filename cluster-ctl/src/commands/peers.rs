//! The `id`, `version` and `peers` commands.

use super::{access, repairs};
use crate::{cli::PeersCommand, domains::peers_at, failure::Failure, session::Session};
use cluster_client::{Multiaddr, PeerAddress, PeerId, parse_peer_id};

/// Prints the contacted peer and its IPFS daemon (`id`).
pub(super) async fn id(session: &mut Session) -> Result<(), Failure> {
    let id = session.client.id().await?;
    Ok(session.output.object(&id)?)
}

/// Prints the version of the contacted peer (`version`).
pub(super) async fn version(session: &mut Session) -> Result<(), Failure> {
    let version = session.client.version().await?;
    Ok(session.output.object(&version)?)
}

/// Runs one of the commands of `peers`.
pub(super) async fn peers(session: &mut Session, command: PeersCommand) -> Result<(), Failure> {
    match command {
        PeersCommand::Ls => {
            let peers = session.client.peers().await?;
            session.print_all(peers).await
        }
        PeersCommand::Invite { follower } => access::invite(session, follower).await,
        PeersCommand::Add { peer, addresses } => {
            let new_peers = match peers_at(&peer).await? {
                Some(peers) => peers.into_iter().collect(),
                None => vec![parse_new_peer(&peer, &addresses)?],
            };
            for (peer, addresses) in new_peers {
                let id = session.client.add_peer(&peer, &addresses).await?;
                session.output.object(&id)?;
            }
            Ok(())
        }
        PeersCommand::Rm { peer, forget, force: true } => {
            Ok(session.client.force_remove_peer(&parse_peer(&peer)?, forget).await?)
        }
        PeersCommand::Rm { peer, forget, force: false } => {
            Ok(session.client.remove_peer(&parse_peer(&peer)?, forget).await?)
        }
        PeersCommand::Drain { peer, wait } => repairs::drain(session, &parse_peer(&peer)?, wait).await,
        PeersCommand::Undrain { peer } => Ok(session.client.undrain(&parse_peer(&peer)?).await?),
        PeersCommand::Promote { peer } => Ok(session.client.set_voter(&parse_peer(&peer)?, true).await?),
        PeersCommand::Demote { peer } => Ok(session.client.set_voter(&parse_peer(&peer)?, false).await?),
    }
}

/// Parses a peer ID. If given a multiaddress instead, fails with a message that points out the peer ID in it.
fn parse_peer(text: &str) -> Result<PeerId, Failure> {
    if text.starts_with('/') {
        let end = text.parse::<PeerAddress>().ok().and_then(|address| address.peer());
        let hint = end.map_or_else(
            || "a peer ID looks like \"12D3KooW…\" or \"Qm…\"".to_owned(),
            |peer| format!("give the peer ID at its end, {peer}"),
        );
        let problem = format!("\"{text}\" is a multiaddress: {hint}");
        return Err(Failure::client("parsing peer ID", problem));
    }
    parse_peer_id(text).map_err(|e| Failure::client("parsing peer ID", e))
}

/// Parses the arguments of `peers add`. `text` is a peer ID or a multiaddress ending in `/p2p/<peer ID>`; `more` holds
/// additional addresses of the same peer.
fn parse_new_peer(text: &str, more: &[String]) -> Result<(PeerId, Vec<Multiaddr>), Failure> {
    const DOING: &str = "parsing address";
    let address = |text: &str| text.parse::<PeerAddress>().map_err(|e| Failure::client(DOING, e));
    let whole = |peer, address: PeerAddress| address.of(peer).map_err(|e| Failure::client(DOING, e));
    let mut addresses = Vec::new();
    let peer = if text.starts_with('/') {
        let first = address(text)?;
        let peer = first.peer().ok_or_else(|| {
            Failure::client(DOING, format!("\"{text}\" has no peer ID: add /p2p/<peer ID> at its end"))
        })?;
        if first.has_place() {
            addresses.push(whole(peer, first)?);
        }
        peer
    } else {
        parse_peer(text)?
    };
    for text in more {
        addresses.push(whole(peer, address(text)?)?);
    }
    Ok((peer, addresses))
}
