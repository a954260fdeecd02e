//! The arguments of the `files` commands.

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum FilesCommand {
    /// List the roots of the file systems of all peers
    Ls {
        /// List only those of this tenant
        #[arg(long)]
        tenant: Option<String>,
    },
    /// Copy another peer's files into the file system of this peer, and print its new root
    ///
    /// If a name in the top folder is taken by other content, nothing changes.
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
    Rm {
        /// The ID or name of that peer
        peer: String,
        /// Act for this tenant
        #[arg(long)]
        tenant: Option<String>,
    },
}
