//! The `files` commands (reference/files.md#taking-over).

use crate::{
    failure::Failure,
    parse::parse_cid,
    peer_names::find_peer,
    session::Session,
    table::Row,
    text::{Text, si_size},
};
use clap::Subcommand;
use cluster_client::{FilesSource, api_types::FilesRoot};
use std::io::{self, Write};

#[derive(Debug, Subcommand)]
pub(crate) enum FilesCommand {
    /// List the roots of the file systems of all peers
    #[command(after_help = "files ls")]
    Ls {
        /// List only those of this tenant
        #[arg(long)]
        tenant: Option<String>,
    },
    /// Copy another peer's files into the file system of this peer, and print its new root
    ///
    /// If a name in the top folder is taken by other content, nothing changes.
    #[command(after_help = "files take beta\n\
        files take --root $CID")]
    Take {
        /// The ID or name of the other peer
        #[arg(required_unless_present = "root")]
        peer: Option<String>,
        /// Take this folder instead
        #[arg(long, value_name = "CID", conflicts_with = "peer")]
        root: Option<String>,
        /// Act for this tenant
        #[arg(long)]
        tenant: Option<String>,
    },
    /// Unpin the file system of a peer that is gone
    #[command(after_help = "files rm beta")]
    Rm {
        /// The ID or name of that peer
        peer: String,
        /// Also unpin files that were not taken
        #[arg(long)]
        force: bool,
        /// Act for this tenant
        #[arg(long)]
        tenant: Option<String>,
    },
}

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
        FilesCommand::Rm { peer, tenant, force: true } => {
            Ok(client.force_remove_files(tenant.as_deref(), &find(&peer).await?).await?)
        }
        FilesCommand::Rm { peer, tenant, force: false } => {
            Ok(client.remove_files(tenant.as_deref(), &find(&peer).await?).await?)
        }
    }
}

impl Text for FilesRoot {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let Self { peer, tenant, cid, size, changed } = self;
        let label = if tenant.is_empty() { "" } else { " | Tenant: " };
        writeln!(out, "{peer} | {cid} | {} | Changed: {changed}{label}{tenant}", si_size(*size))
    }

    fn rows(&self) -> Vec<Row> {
        vec![
            Row::default()
                .peers("PEER", [self.peer.as_str()])
                .identifier("ROOT", &self.cid)
                .text("TENANT", &self.tenant)
                .size("SIZE", self.size)
                .time("CHANGED", self.changed),
        ]
    }
}
