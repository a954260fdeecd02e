//! The `ipfs` commands.

use super::scope;
use crate::{
    failure::Failure,
    session::Session,
    text::{Text, cid},
};
use clap::Subcommand;
use cluster_client::api_types::GlobalRepoGc;
use std::io::{self, Write};

/// Commands about IPFS daemons.
#[derive(Debug, Subcommand)]
pub(crate) enum IpfsCommand {
    /// Collect garbage on the daemons of all peers
    #[command(after_help = "ipfs gc\n\
        ipfs gc --local")]
    Gc {
        /// Only on the daemon of the contacted peer
        #[arg(long)]
        local: bool,
    },
}

pub(super) async fn ipfs(session: &mut Session, command: IpfsCommand) -> Result<(), Failure> {
    let IpfsCommand::Gc { local } = command;
    session.output.progress().set_message("collecting garbage");
    Ok(session.output.object(&session.client.collect_garbage(scope(local)).await?)?)
}

impl Text for GlobalRepoGc {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        for (peer, gc) in self.peer_map.iter().flatten() {
            let name = if gc.peername.is_empty() { peer } else { gc.peername.as_str() };
            if !gc.error.is_empty() {
                writeln!(out, "{name:<15} | ERROR: {}", gc.error)?;
            } else {
                writeln!(out, "{name:<15}")?;
            }
            writeln!(out, "  > CIDs:")?;
            for key in gc.keys.iter().flatten() {
                if key.error.is_empty() {
                    writeln!(out, "    - {}", cid(&key.key))?;
                } else {
                    writeln!(out, "    - ERROR: {}", key.error)?;
                }
            }
        }
        Ok(())
    }
}
