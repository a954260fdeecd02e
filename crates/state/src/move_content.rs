//! `ipfs move`: copies a stopped peer's content between Kubo and the embedded node, and then changes the configuration
//! (reference/embedded-node.md#moving-content).
//!
//! Nothing is deleted, and the configuration changes last. So the command can be interrupted, and goes on where it was.

use crate::{BesideGo, OpenedState, StateError, content, progress::Progress};
use cluster_config::{
    Config, ConsensusKind, EmbeddedConfig, Environment, GatewayConfig, IpfsKind, Prepared, RewriteError,
};
use cluster_content::{Unavailable, copy_content};
use cluster_core::{
    Cid, Pin,
    pinset::{TrackedState, counters::Counters, read::TrackedCursor},
    ports::{
        Datastore, IpfsConnector,
        content::LongCid,
        ipfs_connector::{IpfsError, PinRequest},
    },
};
use cluster_datastore::EngineKind;
use cluster_kubo::KuboConfigError;
use futures_util::{StreamExt, TryStreamExt, stream};
use std::sync::Arc;

/// Number of pins that are copied at once.
const AT_ONCE: usize = 4;

/// Number of pins that are read from the store at a time.
const PAGE: usize = 1024;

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
    let kubo: Arc<dyn IpfsConnector> = Arc::new(content::kubo(prepared)?);
    runtime.block_on(kubo.id())?;
    let node = content::node(prepared, &embedded)?;
    let inside: Arc<dyn IpfsConnector> = Arc::new(node.clone());
    let (from, target) = if to == IpfsKind::Embedded { (kubo, inside) } else { (inside, kubo) };
    let pins = runtime.block_on(copy_all(&*opened.store, &from, &target))?;
    node.close()?;
    opened.store.close().map_err(StateError::from)?;

    let folder = prepared.base.join(&embedded.folder);
    Config::rewrite(&prepared.base, "what holds the content", |config| {
        config.embedded = (to == IpfsKind::Embedded).then_some(embedded);
        // Kubo has a gateway of its own on the same port.
        config.gateway.take_if(|gateway| to == IpfsKind::Kubo && *gateway == GatewayConfig::default());
    })?;
    match to {
        IpfsKind::Embedded => eprintln!(
            "moved {pins} pins to {}. The peer needs Kubo no longer. Kubo still has its copy, and any pins that are not the \
             cluster's.{}",
            folder.display(),
            if config.gateway.is_none() {
                " To read content over HTTP, add the section [api.gateway]."
            } else {
                ""
            }
        ),
        IpfsKind::Kubo => eprintln!(
            "moved {pins} pins to Kubo. To free the space of the old copy, delete {}.",
            folder.display()
        ),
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

/// Copies the pins that are allocated to this peer, and returns how many are whole.
async fn copy_all(
    store: &dyn Datastore,
    from: &Arc<dyn IpfsConnector>,
    to: &Arc<dyn IpfsConnector>,
) -> Result<u64, MoveError> {
    let counters = store.snapshot().and_then(|view| Counters::load(&*view)).map_err(StateError::from)?;
    let progress = Progress::of_pins_to_store("moving", counters.pins());
    let (mut cursor, mut whole) = (TrackedCursor::all(), 0);
    loop {
        let page = cursor.next_page(store, PAGE).map_err(StateError::from)?;
        if page.is_empty() {
            return Ok(whole);
        }
        let copies = page.into_iter().map(async |tracked| {
            let state = tracked.row.state;
            let is_whole = match tracked.pin.filter(|_| state == TrackedState::Pinned || state.wants_pin()) {
                Some(pin) => {
                    let is_whole = copy(&pin, state, from, to).await?;
                    if !is_whole {
                        tracing::warn!(target: "node", cid = %pin.cid, "this pin is not complete yet; the peer will fetch the rest");
                    }
                    is_whole
                }
                None => false,
            };
            progress.advance(1);
            Ok::<_, MoveError>(u64::from(is_whole))
        });
        whole = stream::iter(copies)
            .buffer_unordered(AT_ONCE)
            .try_fold(whole, async |sum, one| Ok(sum + one))
            .await?;
    }
}

/// Copies what there is of a pin, and pins it if it is whole. A pin that was still waiting need not be.
async fn copy(
    pin: &Pin,
    state: TrackedState,
    from: &Arc<dyn IpfsConnector>,
    to: &Arc<dyn IpfsConnector>,
) -> Result<bool, MoveError> {
    if to.pin_status(pin.cid, pin.depth).await?.satisfies(pin.depth) {
        return Ok(true);
    }
    match copy_content(pin.cid, pin.depth, from.clone(), to.clone()).await? {
        Some(Unavailable { cid, failure }) if state == TrackedState::Pinned || failure.is_some() => {
            let why = failure.map_or_else(|| "it is not stored".to_owned(), |failure| failure.0);
            Err(MoveError::Incomplete { root: pin.cid.into(), block: cid.into(), why })
        }
        Some(_) => Ok(false),
        None => {
            let request =
                PinRequest { cid: pin.cid, depth: pin.depth, origins: Vec::new(), update_from: None };
            match to.pin(request, Arc::new(drop)).await {
                Err(IpfsError::BadContent { .. } | IpfsError::Api { .. })
                    if state != TrackedState::Pinned =>
                {
                    Ok(false)
                }
                pinned => Ok(pinned.map(|()| true)?),
            }
        }
    }
}
