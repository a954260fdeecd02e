//! A change of a file system, and what it may take of a tenant's quota.

use super::{
    Answer, MfsService, impossible,
    system::{Root, System, Turn},
};
use cluster_core::{
    Cid, PinKey, PinOptions, UnixMillis,
    claims::{Claim, Owner, read, usage},
    ports::{
        BoxFuture,
        cluster_api::ApiError,
        content::ContentBlock,
        datastore::Durability,
        files_api::{FilesChange, FilesRequest},
        kept_roots::StagedRoot,
    },
    tables::Tenants,
    tenant::Tenant,
};
use cluster_mfs::is_empty_root;
use cluster_runtime::now;
use std::{collections::BTreeSet, sync::Arc};

/// Copies of copies cost nothing, and must not overflow the sums of usage.
const MAX_SIZE: u64 = 1 << 52;

/// The action that works beyond the quota. Another one could swap content that the tenant has pinned for new content.
const REMOVAL: &str = "files rm";

struct Change {
    files: MfsService,
    system: Arc<System>,
    /// Without limits for the operator.
    tenant: Tenant,
    request: Option<FilesRequest>,
    staged: Box<dyn StagedRoot>,
    staged_bytes: u64,
    /// Whether it takes over a root that the owner has on another peer, and that was admitted there.
    is_admitted: bool,
    turn: Option<Turn>,
    _running: (Arc<()>, Option<Turn>),
}

impl MfsService {
    /// A suspension is checked where a token is, so the operator can still move a suspended tenant's files.
    fn tenant(&self, owner: &Owner) -> Result<Tenant, ApiError> {
        let exists = owner.is_operator() || self.claims.roster.rows().has::<Tenants>(owner);
        let tenant = Some(self.claims.settings(owner)).filter(|tenant| exists && tenant.removed.is_none());
        tenant.ok_or_else(|| ApiError::NotForTenant(format!("the tenant {owner} does not exist")))
    }

    pub(super) async fn begin_change(
        &self,
        owner: Owner,
        request: Option<FilesRequest>,
        is_admitted: bool,
    ) -> Result<Box<dyn FilesChange>, ApiError> {
        // First, so that a drain either sees this change or refuses it.
        let running = self.local.changes.clone();
        let staged = self.local.node()?.stage();
        if self.claims.roster.is_departing() {
            return Err(impossible(
                "this peer is leaving the cluster; `cluster-ctl files take` moves its files to another",
            ));
        }
        if request.as_ref().is_none_or(|request| request.action != REMOVAL) {
            self.claims.roster.check_may_store_here(&PinOptions::default())?;
        }
        self.claims.tables.prepare_for_claims().await?;
        let tenant = self.tenant(&owner)?;
        let system = self.open(owner).await?;
        let at_paths = match &request {
            Some(request) => Some(system.turns_at(&request.paths).lock_owned().await),
            None => None,
        };
        let files = self.clone();
        Ok(Box::new(Change {
            files,
            system,
            tenant,
            request,
            staged,
            staged_bytes: 0,
            is_admitted,
            turn: None,
            _running: (running, at_paths),
        }))
    }
}

impl Change {
    /// Checks that the file system may have `size` bytes. Returns how many of them must be reserved until it is claimed.
    async fn check_quota(&self, size: u64) -> Result<u64, ApiError> {
        let quota = self.tenant.quota;
        let service = &self.files.claims;
        if quota.max_bytes.or(quota.max_pins).is_none() {
            return Ok(0);
        }
        let owner = &self.system.owner;
        let system = self.system.clone();
        let counted = service.pinset.read(move |store| {
            // A claim is noted before it is made, and until it has ended.
            let noted = || system.root().map(|root| root.claims).unwrap_or_default();
            let before = noted();
            let view = store.snapshot()?;
            let mut own = 0;
            let ids = [before, noted()].concat();
            for cid in BTreeSet::from_iter(ids.iter().map(|(cid, _)| *cid)) {
                let mut claims = read::on(&*view, &PinKey::from_cid(&cid), Some(&system.owner))?;
                claims.retain(Claim::is_live);
                if claims.iter().all(|claim| ids.contains(&(cid, claim.request))) {
                    own += claims.iter().filter_map(|claim| claim.size).max().unwrap_or(0);
                }
            }
            Ok((usage::now(&*view, &system.owner, 0)?, own))
        });
        let (used, own) = counted.await?;
        if !self.is_admitted && self.request.as_ref().is_none_or(|request| request.action != REMOVAL) {
            let state = self.system.state.lock();
            if state.root.as_ref().is_none_or(|root| root.claims.is_empty() && is_empty_root(&root.cid)) {
                quota.check_pins(used.pins)?;
            }
            let ours = own + state.unclaimed.as_ref().map_or(0, |(bytes, _)| *bytes);
            let others = (used.bytes + service.pin_service.reservations.of(owner)).saturating_sub(ours);
            // Only the sum decides. The refusal of a change that grows names the growth.
            let before = if size > ours { ours } else { 0 };
            quota.check_bytes(others + before, size - before)?;
        }
        Ok(size.saturating_sub(own))
    }

    async fn finish(
        &self,
        blocks: Vec<ContentBlock>,
        (cid, size): (Cid, u64),
        durability: Durability,
    ) -> Result<(), ApiError> {
        let Self { files, system, staged, tenant, .. } = self;
        let old = system.root();
        let service = &files.claims;
        let is_new = old.as_ref().map_or_else(|| !is_empty_root(&cid), |old| old.cid != cid);
        if size > MAX_SIZE {
            return Err(impossible("it would be larger than 4 PiB"));
        } else if files.tenant(&system.owner)?.created != tenant.created {
            return Err(impossible("its tenant was removed meanwhile"));
        }
        let unclaimed = if is_new { self.check_quota(size).await? } else { 0 };
        if !blocks.is_empty() {
            staged.put(blocks).await?;
        }
        if !is_new {
            return files.store(system, &**staged, old, durability).await;
        }
        let (before, claims) = old.map(|old| (old.changed.0, old.claims)).unwrap_or_default();
        let root = Root {
            cid,
            size,
            changed: now().max(UnixMillis(before + 1)),
            owner_since: tenant.created,
            claims,
        };
        files.store(system, &**staged, Some(root), durability).await?;

        let mut state = system.state.lock();
        state.unclaimed = Some((
            unclaimed,
            service.pin_service.reservations.hold(&service.pinset, system.owner.clone(), unclaimed),
        ));
        state.is_written = true;
        state.progress.on_change();
        drop(state);
        if let Some(request) = &self.request {
            service.pin_service.audit.record_files(request, &cid);
        }
        // The request may have begun before `tenant rm` looked for files.
        match self.request.as_ref().and_then(|request| request.by.tenant.as_ref()) {
            Some(tenant) => service.roster.tenant(tenant).map(drop),
            None => Ok(()),
        }
    }
}

impl FilesChange for Change {
    fn put(&mut self, blocks: Vec<ContentBlock>) -> Answer<'_, ()> {
        let bytes: u64 = blocks.iter().map(|block| block.data.len() as u64).sum();
        self.staged_bytes += bytes;
        self.system.state.lock().staged += bytes;
        let of_all = self.system.state.lock().staged;
        Box::pin(async move {
            // Only the end shows what these blocks replace.
            self.check_quota(of_all).await?;
            Ok(self.staged.put(blocks).await?)
        })
    }

    fn lock(&mut self) -> BoxFuture<'_, Option<Cid>> {
        Box::pin(async move {
            if self.turn.is_none() {
                self.turn = Some(self.system.turn().await);
            }
            self.system.root().map(|root| root.cid)
        })
    }

    fn commit(
        self: Box<Self>,
        blocks: Vec<ContentBlock>,
        root: (Cid, u64),
        durability: Durability,
    ) -> Answer<'static, ()> {
        let finished = cluster_runtime::spawn(async move { self.finish(blocks, root, durability).await });
        Box::pin(async move { finished.await.map_err(impossible)? })
    }
}

impl Drop for Change {
    fn drop(&mut self) {
        self.system.state.lock().staged -= self.staged_bytes;
    }
}
