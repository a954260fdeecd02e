//! The file systems on this peer's embedded node (reference/files.md, ADR 0027).
//!
//! A `change` replaces the root of a `system` on this peer's disk. A job moves the claim after it (`root_claims`), from which
//! another peer can go on (`takeover`), and this one after a loss (`recovery`).

mod change;
mod progress;
mod recovery;
mod root_claims;
mod system;
mod takeover;

use crate::{SyncStatus, ownership::claims::ClaimService};
use cluster_core::{
    Cid, PeerId, UnixMillis,
    access::Caller,
    claims::Owner,
    ports::{
        BoxFuture, IpfsConnector,
        cluster_api::{Answer, ApiError},
        files_api::{ClaimedRoot, FilesApi, FilesChange, FilesRequest, FilesSource, Untaken},
        kept_roots::KeptRoots,
    },
};
use cluster_fetch::ContentReader;
use cluster_mfs::is_empty_root;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use system::{Root, System};
use tokio::sync::OnceCell;

/// Ordered, so that a simulation takes the same course each time.
type ByOwner = Mutex<BTreeMap<Owner, Arc<System>>>;

/// Implements [`FilesApi`].
#[derive(Clone)]
pub struct MfsService {
    pub(crate) claims: Arc<ClaimService>,
    pub(crate) sync_status: Arc<SyncStatus>,
    pub(crate) content: Arc<ContentReader>,
    pub(crate) local: Arc<LocalFiles>,
}

pub(crate) use progress::Copying;

/// An MFS root that is not claimed yet, or lacks copies.
#[derive(Serialize, Deserialize)]
pub(crate) struct FreshRoot {
    /// The ID of the tenant; empty for the operator.
    pub(crate) owner: String,
    pub(crate) cid: String,
    /// Why copies do not come.
    pub(crate) problem: Option<String>,
    /// The number of the change that has made this root.
    #[serde(default)]
    pub(crate) change: u64,
    /// Whether only the changes of the last seconds lack copies, and nothing holds those up.
    #[serde(default)]
    pub(crate) is_keeping_up: bool,
}

impl FreshRoot {
    pub(crate) fn tenant(&self) -> Option<Owner> {
        self.owner.parse().ok().filter(|_| !self.owner.is_empty())
    }

    /// Says what is wrong. `peer` is the name of the peer that has the root.
    pub(crate) fn describe(&self, peer: &str) -> String {
        let whose = self.tenant().map_or_else(|| "the operator".to_owned(), |tenant| tenant.to_string());
        let cause = self.problem.as_ref().map(|cause| format!(": {cause}")).unwrap_or_default();
        format!("the latest files of {whose} on {peer} lack copies (MFS root {}){cause}", self.cid)
    }
}

/// The file systems that this peer has.
pub(crate) struct LocalFiles {
    ipfs: Arc<dyn IpfsConnector>,
    systems: OnceCell<ByOwner>,
    /// Each running change holds a clone.
    changes: Arc<()>,
    /// The claimed roots that were taken over since the start. Their files may have been moved or changed since.
    taken: Mutex<BTreeSet<(Owner, Cid)>>,
}

fn impossible(cause: impl ToString) -> ApiError {
    ApiError::Impossible { what: "use the file system", cause: cause.to_string() }
}

impl LocalFiles {
    pub(crate) fn new(ipfs: Arc<dyn IpfsConnector>) -> Self {
        Self { ipfs, systems: OnceCell::new(), changes: Arc::default(), taken: Mutex::default() }
    }

    fn node(&self) -> Result<&dyn KeptRoots, ApiError> {
        let roots = self.ipfs.kept_blocks().and_then(|kept| kept.roots());
        roots.ok_or_else(|| impossible("this peer has no embedded IPFS node"))
    }

    async fn stored(&self) -> Result<BTreeMap<Owner, Root>, ApiError> {
        let Ok(node) = self.node() else { return Ok(BTreeMap::new()) };
        let roots = node
            .all()
            .await?
            .into_iter()
            .map(|(name, kept)| Some((Owner::read(name.as_bytes())?, Root::decode(&kept)?)));
        roots.collect::<Option<_>>().ok_or_else(|| impossible("a newer release has written its root"))
    }

    async fn by_owner(&self) -> Result<&ByOwner, ApiError> {
        let read = || async {
            let stored = self.stored().await?.into_iter();
            Ok(Mutex::new(
                stored.map(|(owner, root)| (owner.clone(), System::new(owner, Some(root)))).collect(),
            ))
        };
        self.systems.get_or_try_init(read).await
    }

    /// Returns whether there is a change that only this peer may have.
    pub(crate) async fn lack_copies(&self) -> Result<bool, ApiError> {
        // In this order, a change that ends meanwhile is seen.
        Ok(Arc::strong_count(&self.changes) > 1
            || self.by_owner().await?.lock().values().any(|system| !system.state.lock().is_settled()))
    }
}

impl MfsService {
    /// Runs the jobs.
    pub fn run(self) -> BoxFuture<'static, ()> {
        Box::pin(
            async move { _ = futures_util::future::join(self.keep_claiming(), self.keep_recovering()).await },
        )
    }

    async fn system(&self, owner: Owner) -> Result<Arc<System>, ApiError> {
        Ok(self
            .local
            .by_owner()
            .await?
            .lock()
            .entry(owner.clone())
            .or_insert_with(|| System::new(owner, None))
            .clone())
    }

    async fn open(&self, owner: Owner) -> Result<Arc<System>, ApiError> {
        let system = self.system(owner).await?;
        self.follow_owner(&system).await?;
        if !system.state.lock().has_searched {
            Box::pin(self.recover(&system)).await?;
        }
        Ok(system)
    }
}

impl FilesApi for MfsService {
    fn root(&self, owner: Owner) -> Answer<'_, Option<Cid>> {
        Box::pin(async move { Ok(self.open(owner).await?.root().map(|root| root.cid)) })
    }

    fn begin(&self, request: FilesRequest) -> Answer<'_, Box<dyn FilesChange>> {
        Box::pin(async move { self.begin_change(request.by.owner(), Some(request), false).await })
    }

    fn list(&self, owner: Option<Owner>) -> Answer<'_, Vec<ClaimedRoot>> {
        Box::pin(self.claimed(owner, None))
    }

    fn take(&self, owner: Owner, source: FilesSource) -> Answer<'_, Cid> {
        Box::pin(self.take_over(owner, source))
    }

    fn forget(&self, owner: Owner, peer: PeerId, untaken: Untaken, by: Caller) -> Answer<'_, ()> {
        Box::pin(self.end_claims(owner, peer, untaken, by))
    }
}

impl LocalFiles {
    /// Lists the owners with a running change.
    pub(crate) async fn changing(&self) -> Result<Vec<Owner>, ApiError> {
        let systems = self.by_owner().await?.lock();
        let changing = systems.iter().filter(|(_, system)| system.state.lock().is_changing());
        Ok(changing.map(|(owner, _)| owner.clone()).collect())
    }

    /// Returns a number that no change so far exceeds, in any file system, even if the clock was set back.
    pub(crate) async fn latest_change(&self) -> Result<UnixMillis, ApiError> {
        let systems = self.by_owner().await?.lock();
        let changes = systems.values().filter_map(|system| Some(system.state.lock().root.as_ref()?.changed));
        Ok(changes.max().unwrap_or_default())
    }

    /// Hurries the copies of a change of the file system of `owner`, which is empty for the operator.
    pub(crate) async fn hurry(&self, owner: &str, change: UnixMillis) -> Result<Copying, ApiError> {
        let systems = self.by_owner().await?.lock();
        let system = Owner::read(owner.as_bytes()).and_then(|owner| systems.get(&owner));
        Ok(system.map_or(Copying::Late, |system| system.state.lock().progress.hurry(change)))
    }

    /// Lists the roots that are not empty, each with whether it has got its copies.
    pub(crate) async fn roots(&self) -> Result<Vec<(FreshRoot, bool)>, ApiError> {
        let systems = self.by_owner().await?.lock();
        let mut roots = Vec::from_iter(systems.iter().filter_map(|(owner, system)| {
            let state = system.state.lock();
            let root = state.root.as_ref().filter(|root| !is_empty_root(&root.cid))?;
            let root = FreshRoot {
                owner: owner.as_str().to_owned(),
                cid: root.cid.to_string(),
                change: root.changed.0,
                problem: state.progress.problem.clone(),
                is_keeping_up: state.progress.is_keeping_up(),
            };
            Some((root, state.is_settled()))
        }));
        roots.sort_by(|(one, _), (other, _)| one.owner.cmp(&other.owner));
        Ok(roots)
    }
}
