//! `ipfs move`: copies a stopped peer's content between Kubo and the embedded node, and then changes the configuration
//! (reference/embedded-node.md#moving-content).
//!
//! Nothing is deleted, and the configuration changes last. So the command can be interrupted, and goes on where it was.

mod transfer;

use crate::{BesideGo, OpenedState, StateError, content};
use cluster_config::{
    Config, ConsensusKind, EmbeddedConfig, Environment, GatewayConfig, IpfsKind, Prepared, RewriteError,
};
use cluster_core::{
    Cid,
    ports::{IpfsConnector, content::LongCid, ipfs_connector::IpfsError},
};
use cluster_datastore::EngineKind;
use cluster_kubo::KuboConfigError;
use transfer::Transfer;

/// Why content was not moved. The peer goes on as before.
#[derive(Debug, thiserror::Error)]
pub enum MoveError {
    /// The configuration comes from this URL.
    #[error("only a local configuration can be changed, but this peer downloads its configuration from {0}")]
    Sourced(String),
    /// The pinset cannot be read.
    #[error(transparent)]
    State(#[from] StateError),
    /// The configuration cannot be changed.
    #[error(transparent)]
    Configuration(#[from] RewriteError),
    /// Kubo's address cannot be used.
    #[error(transparent)]
    Kubo(#[from] KuboConfigError),
    /// Kubo or the node failed.
    #[error("{0}. The configuration is unchanged; run the command again to go on")]
    Ipfs(#[from] IpfsError),
    /// Pinned content cannot be read.
    #[error(
        "cannot read the block {block} of the pin {root} ({why}). The configuration is unchanged. Start the peer, and pin that CID \
         again or remove its pin; then run the command again"
    )]
    Incomplete {
        /// The pin.
        root: Box<Cid>,
        /// The block that it lacks.
        block: Box<LongCid>,
        /// What is wrong with the block.
        why: String,
    },
    /// No thread can be started.
    #[error("cannot start threads: {0}")]
    Runtime(std::io::Error),
}

/// Copies the content of a stopped peer between its Kubo and its embedded node, and has it use `to` from then on.
///
/// # Errors
/// If the content cannot be copied, or the configuration cannot be changed.
pub fn run(prepared: &Prepared, to: IpfsKind, environment: &Environment) -> Result<(), MoveError> {
    let config = &prepared.config;
    if (to == IpfsKind::Embedded) == config.embedded.is_some() {
        eprintln!("nothing to move: the peer's content is there already.");
        return Ok(());
    }
    if let Some(sourced) = &config.sourced {
        return Err(MoveError::Sourced(sourced.url.to_string()));
    }
    let embedded = config.embedded.clone().map_or_else(|| new_node(prepared, environment), Ok)?;
    let opened = OpenedState::open(prepared, BesideGo::Refuse)?;
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(MoveError::Runtime)?;
    let kubo = content::kubo(prepared)?;
    runtime.block_on(kubo.id())?;
    let node = content::node(prepared, &embedded)?;
    let transfer = Transfer::new(&*opened.store, kubo, node.clone(), to);
    let (left, pins) = (runtime.block_on(Box::pin(transfer.run()))?, transfer.pins.get());
    node.close()?;
    opened.store.close().map_err(StateError::from)?;

    let folder = prepared.base.join(&embedded.folder);
    Config::rewrite(&prepared.base, "what holds the content", |config| {
        config.embedded = (to == IpfsKind::Embedded).then_some(embedded);
        // Kubo has a gateway of its own on the same port.
        config.gateway.take_if(|gateway| to == IpfsKind::Kubo && *gateway == GatewayConfig::default());
    })?;
    let folder = folder.display();
    match (to, left.is_empty()) {
        (IpfsKind::Embedded, true) => eprintln!(
            "moved {pins} pins to {folder}. The peer needs Kubo no longer. Kubo still has its copy, and any blocks that \
             programs have stored there without a pin."
        ),
        (IpfsKind::Embedded, false) => {
            eprintln!("moved {pins} pins to {folder}. Keep Kubo, because this is left behind:")
        }
        (IpfsKind::Kubo, true) => {
            eprintln!("moved {pins} pins to Kubo. To free the space of the old copy, delete {folder}.")
        }
        (IpfsKind::Kubo, false) => {
            eprintln!("moved {pins} pins to Kubo. Keep {folder}, because this is left behind:")
        }
    }
    left.iter().for_each(|what| eprintln!("  > {what}"));
    if to == IpfsKind::Embedded && config.gateway.is_none() {
        eprintln!("To read content over HTTP, add the section [api.gateway].");
    }
    Ok(())
}

/// Returns the settings that `init` would write for a node.
fn new_node(prepared: &Prepared, environment: &Environment) -> Result<EmbeddedConfig, RewriteError> {
    let initial = Config::initial_with(
        EngineKind::Fjall,
        ConsensusKind::Crdt,
        IpfsKind::Embedded,
        &prepared.base,
        environment,
    );
    Ok(initial?.embedded.unwrap_or_default())
}
