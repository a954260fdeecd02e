//! `ipfs adopt`: a running peer takes over the pins, files and names of a running Kubo (moving-from-kubo.md).
//!
//! The peer gets the blocks first and the pin second, so it never has to search for them. Each step can be repeated.

mod copier;
mod error;
mod files;
mod folder;
mod journal;
mod names;
mod peer_id;
mod pins;
mod unpinned;

pub use error::AdoptError;
pub use peer_id::adopted_key;

use crate::kubo_setup::{KuboSetup, SetupError};
use crate::running_peer;
use cluster_client::{Client, ClientError};
use cluster_config::EmbeddedConfig;
use cluster_config::{Config, Environment};
use cluster_core::inventory::StateKind;
use cluster_kubo::{Kubo, NamedPin};
use cluster_runtime::say;
use copier::Copier;
use folder::{Key, KuboFolder};
use indicatif::HumanBytes;
use journal::Journal;
use std::{
    cell::{Cell, RefCell},
    fmt::Display,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

/// The longest call is a publication, which waits for its copies.
const CALL_LIMIT: Duration = Duration::from_hours(6);

/// Within this time, the peer reads a new denylist.
const DENYLIST_DELAY: Duration = Duration::from_secs(3);

/// The arguments of `ipfs adopt`.
#[derive(Debug, Clone)]
pub struct AdoptOptions {
    /// Kubo's folder.
    pub folder: PathBuf,
    /// The address of its RPC API, instead of the one in that folder.
    pub api: Option<String>,
    /// Only read, verify and count.
    pub dry_run: bool,
    /// Also take its peer ID.
    pub peer_id: bool,
    /// Also make the pins of which it has lost blocks.
    pub fetch_lost: bool,
    /// Also pin its blocks that nothing keeps.
    pub keep_unpinned: bool,
    /// Go on although a private Kubo's content becomes public.
    pub allow_public: bool,
}

#[derive(PartialEq)]
struct Holdings {
    pins: Vec<NamedPin>,
    files: Option<String>,
    keys: Vec<Key>,
}

struct Adoption<'a> {
    options: &'a AdoptOptions,
    kubo: &'a Arc<Kubo>,
    peer: &'a Client,
    copier: Copier<'a>,
    journal: Journal,
    /// How many pins, names and file systems are not safe in the cluster.
    problems: Cell<u64>,
    /// How many were adopted earlier, and have been removed since.
    removed: Cell<u64>,
    /// What only Kubo has, and the user may not need.
    left: RefCell<Vec<String>>,
}

/// Lets the running peer of the folder `base` take over a Kubo.
///
/// # Errors
/// Unless the cluster holds all that Kubo does.
pub fn adopt(
    base: &Path,
    config: &Config,
    options: &AdoptOptions,
    environment: &Environment,
) -> Result<(), AdoptError> {
    let node = config.embedded.as_ref().ok_or(AdoptError::HasKubo)?;
    let folder = KuboFolder::open(&options.folder)?;
    if options.peer_id {
        peer_id::check(base, node, &folder)?;
    }
    cluster_runtime::choose_tls_cryptography();
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(AdoptError::Runtime)?;
    runtime.block_on(Box::pin(async {
        let kubo = &Arc::new(folder.connect(options.api.as_deref()).await?);
        let peer = &connect(config, environment).await?;
        let left = Box::pin(adopt_setup(&folder.setup(), (base, config, node), peer, options)).await?.into();
        let copier = Copier::new(kubo, (!options.dry_run).then_some(peer));
        let journal = Journal::open(base, folder.id)?;
        Box::pin(
            Adoption { options, kubo, peer, copier, journal, problems: 0.into(), removed: 0.into(), left }
                .run(base, &folder),
        )
        .await
    }))
}

async fn connect(config: &Config, environment: &Environment) -> Result<Client, AdoptError> {
    let client = running_peer::client(config, environment).ok_or(AdoptError::NoApi)?;
    Ok(client.timeout(CALL_LIMIT).build().await?)
}

/// Comes before any content, which a denylist or a swarm key may forbid to serve. Returns what is left behind.
async fn adopt_setup(
    setup: &KuboSetup<'_>,
    (base, config, node): (&Path, &Config, &EmbeddedConfig),
    peer: &Client,
    options: &AdoptOptions,
) -> Result<Vec<String>, AdoptError> {
    let own = peer.id().await?;
    let mut lines = peer.all_peers().await?;
    let mut others = 0;
    while let Some(member) = lines.next().await.transpose()? {
        others += usize::from(member.id != own.id);
    }
    if setup.is_private() && !options.allow_public {
        // The running peer may have other variables than this command.
        let session = peer.session().await?;
        let has_open_gateway = !session.gateway_url.is_empty()
            || session.gateway.parse().is_ok_and(|address| !cluster_config::is_local(&address));
        if config.serves_strangers() || has_open_gateway || own.ipfs.id != Some(own.id) {
            return Err(SetupError::Private("this peer serves the public".to_owned()).into());
        } else if others > 0 {
            return Err(SetupError::Private("any of the other peers may serve the public".to_owned()).into());
        }
    }
    let mut plan = setup.plan(base, config, node)?;
    plan.carried.iter().for_each(|what| say!("this peer takes over {what}"));
    if others > 0 && !plan.carried.is_empty() {
        plan.left.push(
            "on the other peers, any denylists and Import settings: copy them from this peer's folder"
                .to_owned(),
        );
    }
    if !options.dry_run && plan.apply()? {
        tokio::time::sleep(DENYLIST_DELAY).await;
    }
    Ok(plan.left)
}

impl Adoption<'_> {
    async fn run(&self, base: &Path, folder: &KuboFolder) -> Result<(), AdoptError> {
        let id = self.peer.id().await?.id;
        let held = self.holdings(folder).await?;
        let files = if held.files.is_some() { "a" } else { "an empty" };
        say!(
            "Kubo {} has {} pins, {} keys and {files} file system.",
            folder.id,
            held.pins.len(),
            held.keys.len()
        );
        let mut pinned = 0;
        let mut kinds = StateKind::ALL;
        // They are what remains after all others.
        kinds.sort_by_key(|kind| *kind == StateKind::UnpinnedUploads);
        for kind in kinds {
            match kind {
                StateKind::Pins => pinned = Box::pin(self.adopt_pins(&held.pins, &id)).await?,
                // To Kubo, they are pins like any other.
                StateKind::SurplusCopies => {}
                StateKind::UnpinnedUploads => {
                    let left = Box::pin(self.adopt_unpinned(&held, &id)).await?;
                    self.left.borrow_mut().extend(left);
                }
                // Only a cluster peer has them.
                StateKind::UnsentChanges | StateKind::MfsRoots | StateKind::GuardedTables => {}
                StateKind::KuboMfs => {
                    if let Some(root) = &held.files {
                        Box::pin(self.adopt_files(root, &id)).await?;
                    }
                }
                StateKind::KuboKeys => Box::pin(self.adopt_names(&held.keys)).await?,
            }
        }
        match folder.secret.as_ref().filter(|secret| cluster_ipns::key_file::keypair(secret).is_ok()) {
_ if !self.options.peer_id => {}
Some(_) if self.options.dry_run => {}
Some(secret) => peer_id::take(base, folder, secret)?,
None => self.problem("the peer ID", "its key cannot secure connections. RSA needs 2048, 3072 or 4096 bits, and an exponent from 65537"), }
        let (blocks, bytes) = self.copier.totals();
        if self.options.dry_run {
            say!("verified {blocks} blocks. Each copy needs {} ({bytes} bytes).", HumanBytes(bytes));
            let metrics = self.peer.metrics("freespace").await?;
            if let Some(free) =
                metrics.iter().find(|metric| metric.peer == id).and_then(|own| own.value.parse::<u64>().ok())
            {
                say!("this peer has room for {}.", HumanBytes(free));
                if free < bytes {
                    self.problem("the content", "it does not fit on this peer");
                }
            }
        } else {
            say!(
                "verified and copied {blocks} blocks, {}. {pinned} pins have their copies.",
                HumanBytes(bytes)
            );

            if self.holdings(folder).await? != held {
                return Err(AdoptError::Changed);
            }
        }
        self.conclude()
    }

    async fn holdings(&self, folder: &KuboFolder) -> Result<Holdings, AdoptError> {
        Ok(Holdings {
            pins: self.kubo.named_pins().await?,
            files: self.kubo.files_root().await?,
            keys: folder.keys(self.kubo).await?,
        })
    }

    fn conclude(&self) -> Result<(), AdoptError> {
        let left = self.left.borrow();
        left.iter().for_each(|what| say!("left behind: {what}."));
        match (self.problems.get(), self.removed.get()) {
            (0, _) if self.options.dry_run => say!("nothing was changed."),
            (0, 0) if left.is_empty() => {
                say!("the cluster holds everything. Kubo may be stopped and deleted.")
            }
            (0, 0) => say!(
                "the cluster holds all pins, files and keys. Unless you need what is left behind, Kubo may be stopped and deleted."
            ),
            (0, removed) => say!(
                "the cluster holds everything but {removed} pins, keys or files that were removed from it since their adoption. To bring them back, \
                 delete {}, and run the command again.",
                self.journal.path.display()
            ),
            (problems, _) => return Err(AdoptError::Incomplete(problems)),
        }
        Ok(())
    }

    fn problem(&self, what: &str, why: impl Display) {
        self.problems.update(|count| count + 1);
        say!("cannot adopt {what}: {why}");
    }

    /// What the peer refuses does not hold up the rest.
    fn unless_refused<T>(&self, what: &str, answer: Result<T, ClientError>) -> Result<Option<T>, AdoptError> {
        if let Err(ClientError::Server(refusal)) = &answer {
            self.problem(what, &refusal.message);
            return Ok(None);
        }
        Ok(Some(answer?))
    }
}
