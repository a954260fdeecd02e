//! The `files` commands (reference/files.md#taking-over).

use super::{parse::parse_cid, peer_names::find_peer};
use crate::{cli::FilesCommand, failure::Failure, session::Session};
use cluster_client::FilesSource;

pub(super) async fn files(session: &mut Session, command: FilesCommand) -> Result<(), Failure> {
    let Session { client, output, .. } = session;
    let find = async |peer: &str| {
        find_peer(client, peer).await.map_err(|why| Failure::client("finding the peer", why))
    };
    match command {
        FilesCommand::Ls { tenant } => Ok(output.array(&client.files(tenant.as_deref()).await?)?),
        FilesCommand::Take { peer, root, tenant } => {
            let source = match peer {
                Some(peer) => FilesSource::Peer(find(&peer).await?),
                None => FilesSource::Root(parse_cid(&root.unwrap_or_default())?),
            };
            Ok(output.object(&client.take_files_of(tenant.as_deref(), source).await?.cid.to_string())?)
        }
        FilesCommand::Rm { peer, tenant } => {
            Ok(client.remove_files(tenant.as_deref(), &find(&peer).await?).await?)
        }
    }
}
