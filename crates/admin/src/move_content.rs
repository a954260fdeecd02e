//! `ipfs move`: copies a stopped peer's content between Kubo and the embedded node, and then changes the configuration
//! (reference/embedded-node.md#moving-content).
//!
//! Nothing is deleted, and the configuration changes last. So the command can be interrupted, and goes on where it was.

mod transfer;

use crate::kubo_setup::{KuboSetup, SetupError, SetupPlan, import_settings};
use crate::{BesideGo, OpenedState, StateError, content};
use cluster_config::{
    Config, ConsensusKind, EmbeddedConfig, Environment, GatewayConfig, IpfsKind, Prepared, RewriteError,
};
use cluster_core::{
    Cid,
    ports::{IpfsConnector, content::LongCid, ipfs_connector::IpfsError},
};
use cluster_datastore::EngineKind;
use cluster_kubo::Kubo;
use cluster_kubo::KuboConfigError;
use serde_json::Value;
use std::path::Path;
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
    /// Kubo's settings or denylists cannot be taken over.
    #[error(transparent)]
    Setup(#[from] SetupError),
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
pub fn run(
    prepared: &Prepared,
    to: IpfsKind,
    allow_public: bool,
    environment: &Environment,
) -> Result<(), MoveError> {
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
    let mut setup = match to {
        IpfsKind::Embedded => runtime.block_on(plan_setup(prepared, &embedded, &kubo, allow_public))?,
        IpfsKind::Kubo => setup_of_node(prepared, &embedded),
    };
    let node = content::node(prepared, &embedded, &*opened.store)?;
    if let Some(disk) =
        node.disks().into_iter().find(|disk| disk.status == cluster_core::disk::DiskStatus::Failed)
    {
        return Err(IpfsError::Storage {
            cause: format!("the disk {} has failed: {}", disk.path, disk.fault),
        }
        .into());
    }
    let transfer = Transfer::new(&*opened.store, kubo, node.clone(), to);
    let left = runtime.block_on(Box::pin(transfer.run()))?;
    let pins = transfer.pins.get();
    if to == IpfsKind::Embedded {
        setup.left.extend(runtime.block_on(transfer.blocks_only_in_kubo()));
    }
    setup.apply()?;
    node.close()?;
    opened.store.close().map_err(StateError::from)?;

    let folder = Vec::from_iter(node.disks().into_iter().map(|disk| disk.path)).join(" and ");
    Config::rewrite(&prepared.base, "what holds the content", |config| {
        config.embedded = (to == IpfsKind::Embedded).then_some(embedded);
        // Kubo has a gateway of its own on the same port.
        config.gateway.take_if(|gateway| to == IpfsKind::Kubo && *gateway == GatewayConfig::default());
    })?;

    match (to, left.is_empty()) {
        (IpfsKind::Embedded, true) => eprintln!(
            "moved {pins} pins to {folder}. The peer needs Kubo no longer. Kubo still has its copy."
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
    setup.carried.iter().for_each(|what| eprintln!("The peer has taken over {what}"));
    if !setup.left.is_empty() {
        eprintln!("Before you delete the old copy, check whether you need any of this, which stays behind:");
    }
    setup.left.iter().for_each(|what| eprintln!("  - {what}"));
    if to == IpfsKind::Embedded && config.gateway.is_none() {
        eprintln!("To read content over HTTP, add the section [api.gateway].");
    }
    Ok(())
}

async fn plan_setup(
    prepared: &Prepared,
    node: &EmbeddedConfig,
    kubo: &Kubo,
    allow_public: bool,
) -> Result<SetupPlan, MoveError> {
    // A token for Kubo's API may allow only what the peer needs.
    let (config, folder) = kubo.config_and_folder().await.unwrap_or_default();
    // In a container, Kubo may name a path at which this machine has another Kubo.
    let in_folder =
        |folder: &Path| serde_json::from_slice::<Value>(&std::fs::read(folder.join("config")).ok()?).ok();
    let whole = folder
        .as_deref()
        .and_then(in_folder)
        .filter(|it| it["Identity"]["PeerID"] == config["Identity"]["PeerID"]);
    let setup = KuboSetup {
        config: whole.as_ref().unwrap_or(&config),
        folder: whole.as_ref().and(folder.as_deref()),
    };
    if setup.is_private() && (node.public || prepared.config.serves_strangers()) && !allow_public {
        return Err(SetupError::Private("the node would serve the public".to_owned()).into());
    }
    let mut plan = setup.plan(&prepared.base, &prepared.config, node)?;
    plan.left.extend(config.is_null().then(|| "all settings of Kubo, which does not show them".to_owned()));
    Ok(plan)
}

fn setup_of_node(Prepared { base, config, .. }: &Prepared, node: &EmbeddedConfig) -> SetupPlan {
    let mut plan = SetupPlan::default();
    let lists = base.join(&config.cluster.denylist_folder);
    plan.left.extend(
        import_settings(base, node)
            .iter()
            .map(|(key, value)| format!("Import.{key} = {value}: set it in Kubo")),
    );
    plan.left.extend(
        lists.exists().then(|| format!("the denylists in {}: Kubo reads only its own", lists.display())),
    );
    plan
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
