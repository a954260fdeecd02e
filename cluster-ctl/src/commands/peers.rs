//! The `id`, `version` and `peers` commands.

use super::{access, peer_names::find_peer, repairs};
use crate::{cli::PeersCommand, domains::peers_at, failure::Failure, session::Session};
use cluster_client::{Multiaddr, PeerAddress, PeerId};
use std::io::{IsTerminal, stdout};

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

/// As in Go, a peer whose ping has expired is not listed, and scripts wait for that. So only a person is told of it.
async fn list_members(Session { client, output }: &mut Session) -> Result<(), Failure> {
    let (mut members, mut listed) = (client.peers().await?, Vec::new());
    while let Some(member) = members.next().await.transpose()? {
        output.object(&member)?;
        listed.push(member.id);
    }
    if stdout().is_terminal()
        && !output.is_json()
        && let Ok(mut all) = client.all_peers().await
    {
        while let Some(Ok(peer)) = all.next().await {
            if !peer.error.is_empty() && !listed.contains(&peer.id) {
                output.note(&format!("silent, and not listed: {} {}", peer.id, peer.peername));
            }
        }
    }
    Ok(())
}

/// Runs one of the commands of `peers`.
pub(super) async fn peers(session: &mut Session, command: PeersCommand) -> Result<(), Failure> {
    let client = session.client.clone();
    let find =
        async |text: &str| find_peer(&client, text).await.map_err(|e| Failure::client("parsing peer ID", e));
    match command {
        PeersCommand::Ls { all: true } => session.print_all(client.all_peers().await?).await,
        PeersCommand::Ls { all: false } => list_members(session).await,
        PeersCommand::Invite { follower } => access::invite(session, follower).await,
        PeersCommand::Add { peer, addresses } => {
            let new_peers = match peers_at(&peer).await? {
                Some(peers) => peers.into_iter().collect(),
                None if peer.starts_with('/') => vec![parse_new_peer(&peer, &addresses)?],
                None => {
                    let peer = find(&peer).await?;
                    vec![(peer, addresses_of(peer, &addresses)?)]
                }
            };
            for (peer, addresses) in new_peers {
                let id = session.client.add_peer(&peer, &addresses).await?;
                session.output.object(&id)?;
            }
            Ok(())
        }
        PeersCommand::Rm { peer, forget, force } => remove(session, &find(&peer).await?, forget, force).await,
        PeersCommand::Drain { peer, wait } => repairs::drain(session, &find(&peer).await?, wait).await,
        PeersCommand::Undrain { peer } => Ok(session.client.undrain(&find(&peer).await?).await?),
        PeersCommand::Promote { peer } => Ok(session.client.set_voter(&find(&peer).await?, true).await?),
        PeersCommand::Demote { peer } => Ok(session.client.set_voter(&find(&peer).await?, false).await?),
    }
}

async fn remove(session: &mut Session, peer: &PeerId, forget: bool, force: bool) -> Result<(), Failure> {
    // First, because the contacted peer may be the one that goes. A Go peer has no such list.
    let roots = session.client.files(None).await.unwrap_or_default();
    match force {
        true => session.client.force_remove_peer(peer, forget).await?,
        false => session.client.remove_peer(peer, forget).await?,
    }
    if roots.iter().any(|root| root.peer.as_str() == peer.to_string()) {
        session.output.note(&format!(
            "the peer had files (MFS): `cluster-ctl files take {peer}` takes them over. If it was silent or removed by force, \
             it is not known whether newer files are left behind on its disk"
        ));
    }
    Ok(())
}

const PARSING: &str = "parsing address";

/// Parses the arguments of `peers add`. `text` is a multiaddress ending in `/p2p/<peer ID>`; `more` holds additional
/// addresses of the same peer.
fn parse_new_peer(text: &str, more: &[String]) -> Result<(PeerId, Vec<Multiaddr>), Failure> {
    let first = text.parse::<PeerAddress>().map_err(|e| Failure::client(PARSING, e))?;
    let peer = first.peer().ok_or_else(|| {
        Failure::client(PARSING, format!("\"{text}\" has no peer ID: add /p2p/<peer ID> at its end"))
    })?;
    let all = first.has_place().then(|| text.to_owned()).into_iter().chain(more.iter().cloned());
    Ok((peer, addresses_of(peer, &Vec::from_iter(all))?))
}

fn addresses_of(peer: PeerId, texts: &[String]) -> Result<Vec<Multiaddr>, Failure> {
    let whole = |text: &String| text.parse::<PeerAddress>()?.of(peer);
    texts.iter().map(|text| whole(text).map_err(|e| Failure::client(PARSING, e))).collect()
}
