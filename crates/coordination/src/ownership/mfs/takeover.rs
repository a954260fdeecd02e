//! Lists the roots that the cluster keeps, takes their files over, and gives them up.

use super::{MfsService, impossible};
use crate::pins::block_reader::read_block;
use cluster_core::{
    Cid, PeerId, UnixMillis,
    access::Caller,
    claims::{self, Claim, Owner, read},
    ports::{
        cluster_api::ApiError,
        datastore::Durability,
        files_api::{ClaimedRoot, FilesSource, Untaken},
    },
    tables::Tenants,
};
use cluster_mfs::{Dag, FilesError, Source, Tree};
use cluster_unixfs::cid_format::lengthen;

use std::time::Duration;
use tokio::time::{sleep, timeout};

fn root_of(claim: Claim) -> Option<ClaimedRoot> {
    let claims::Source::Mfs(peer) = claim.source else { return None };
    Some(ClaimedRoot {
        peer,
        owner: claim.owner,
        cid: claim.pin.cid,
        size: claim.size?,
        changed: UnixMillis(claim.request),
    })
}

fn has_none(peer: PeerId) -> ApiError {
    ApiError::NotFound(format!(
        "the cluster keeps no such file system of {peer}: `cluster-ctl files ls` lists them"
    ))
}

impl MfsService {
    pub(super) async fn claimed(
        &self,
        owner: Option<Owner>,
        peer: Option<PeerId>,
    ) -> Result<Vec<ClaimedRoot>, ApiError> {
        let claims = self.claims.pinset.view(move |view| read::of_mfs(view, owner.as_ref())).await?;
        let mut roots = Vec::from_iter(claims.into_iter().filter_map(root_of));
        roots.retain(|root| peer.is_none_or(|peer| peer == root.peer));
        roots.sort_by_key(|root| (root.owner.clone(), root.peer, root.changed));
        Ok(roots)
    }

    pub(super) async fn take_over(&self, owner: Owner, source: FilesSource) -> Result<Cid, ApiError> {
        if let FilesSource::Peer(peer) = source
            && self.claims.tables.sync_rows().await.is_err()
        {
            // Otherwise this might take an old root, and `files rm` would then unpin the newest.
            self.claims.tables.sync_rows_except(peer).await?;
        }
        let roots = self.claimed(Some(owner.clone()), None).await?;
        let (cid, earlier, since) = match source {
            FilesSource::Root(cid) => (cid, None, None),
            FilesSource::Changes { root, since } => (root, None, Some(lengthen(&since))),
            FilesSource::Peer(peer) => {
                let mut its = roots.iter().filter(|root| root.peer == peer).map(|root| root.cid);
                (its.next_back().ok_or_else(|| has_none(peer))?, its.next_back(), None)
            }
        };
        let is_admitted = roots.iter().any(|root| root.cid == cid);
        let is_charged = !owner.is_operator();
        let mut dag =
            Dag::new(self.blocks(), Some(self.begin_change(owner.clone(), None, is_admitted).await?));
        let taken = Box::pin(async move {
            let folder = dag.fetch(&lengthen(&cid), is_charged).await?;
            let mut tree = Tree::lock(dag).await?;
            tree.merge(folder, since).await?;
            tree.commit(Durability::Flushed).await
        });
        let taken = taken.await;
        if taken.is_ok() && is_admitted {
            self.local.taken.lock().insert((owner, cid));
        }
        taken.map_err(|error| match (error, earlier) {
            (FilesError::Api(error), _) => *error,
            (FilesError::Source(error), Some(earlier)) => {
                impossible(format!("{error}. If it is lost, take the root before: --root {earlier}"))
            }
            (error, _) => ApiError::BadImport(error.to_string()),
        })
    }

    fn blocks(&self) -> Source {
        let session = self.content.session(None).uncached();
        Box::new(move |cid| {
            let session = session.clone();
            Box::pin(async move {
                read_block(&session, cid).await.map_err(|error| FilesError::Source(error.into()))
            })
        })
    }

    /// Waits until what this peer has taken over has the copies that it can get, because the old claims end next.
    async fn until_copied(&self, owner: &Owner) -> Result<(), ApiError> {
        let system = self.local.by_owner().await?.lock().get(owner).cloned();
        let Some((taken, system)) = system.and_then(|it| Some((it.root()?.changed.0, it))) else {
            return Ok(());
        };
        let is_copied = || {
            let state = system.state.lock();
            let progress = &state.progress;
            let claims = state.root.as_ref().map_or(&[][..], |root| &root.claims);
            let is_stuck = progress.problem.is_some() && claims.iter().any(|(_, changed)| *changed >= taken);
            state.is_settled() || is_stuck || claims.first().is_some_and(|(_, changed)| *changed > taken)
        };
        let waiting = async {
            while !is_copied() {
                sleep(Duration::from_millis(100)).await;
            }
        };
        let cause = "the files on this peer are still being copied; try again soon".to_owned();
        timeout(Duration::from_mins(1), waiting)
            .await
            .or(Err(ApiError::Impossible { what: "remove the file system", cause }))
    }

    /// Fails if the newest of `roots` that can be taken has a file that the owner's other file systems lack.
    async fn require_taken(&self, owner: &Owner, roots: &[ClaimedRoot]) -> Result<(), ApiError> {
        let tenant = self.claims.roster.rows().get::<Tenants>(owner);
        if !owner.is_operator() && tenant.is_none_or(|tenant| tenant.removed.is_some()) {
            return Ok(());
        }
        let Some(root) = self.newest_with_copy(roots).await? else { return Ok(()) };
        if self.local.taken.lock().contains(&(owner.clone(), root)) {
            return Ok(());
        }
        let mut heirs = self.claimed(Some(owner.clone()), None).await?;
        heirs.retain(|heir| !roots.contains(heir));
        // This peer's root may not be claimed yet. Without one, it stands for an empty file system.
        let own = self.local.by_owner().await?.lock().get(owner).cloned();
        let own = own.and_then(|system| system.root()).map(|root| root.cid);
        let heirs = Vec::from_iter([own].into_iter().chain(heirs.iter().map(|heir| Some(heir.cid))));
        let mut example = None;
        for heir in heirs {
            let mut tree = Tree::at(Dag::new(self.blocks(), None), heir);
            match tree.first_lacking(lengthen(&root)).await {
                Ok(None) => return Ok(()),
                Ok(path) => example = example.or(path),
                // A file system that cannot be read keeps no files.
                Err(_) => {}
            }
        }
        let example = example.map(|path| format!(", such as {path}")).unwrap_or_default();
        let cause = format!(
            "it has files that no other file system has{example}. Take them with `cluster-ctl files take --root {root}`, \
             or give them up with `files rm --force`"
        );
        Err(ApiError::Impossible { what: "remove the file system", cause })
    }

    async fn newest_with_copy(&self, roots: &[ClaimedRoot]) -> Result<Option<Cid>, ApiError> {
        for root in roots.iter().rev() {
            if !self.claims.complete_holders(&root.cid).await?.is_empty() {
                return Ok(Some(root.cid));
            }
        }
        Ok(None)
    }

    pub(super) async fn end_claims(
        &self,
        owner: Owner,
        peer: PeerId,
        untaken: Untaken,
        by: Caller,
    ) -> Result<(), ApiError> {
        self.claims.tables.sync_rows_except(peer).await?;
        let mut roots = self.claimed(Some(owner.clone()), Some(peer)).await?;
        if roots.is_empty() {
            return Err(has_none(peer));
        }
        if peer == self.claims.roster.local && self.local.node().is_ok() {
            let system = self.open(owner.clone()).await?;
            // A root that is lost can be neither read nor emptied.
            if let Some(root) = system.root()
                && let Err(ApiError::NotFound(_)) =
                    read_block(&self.content.session(None).uncached(), lengthen(&root.cid)).await
            {
                self.claims.give_up_root(&by, &owner, root.id()).await?;
                return self.amend(&system, |now| _ = now.take_if(|now| now.cid == root.cid)).await.map(drop);
            }
            let in_use = system.root().map(|root| root.claims).unwrap_or_default();
            roots.retain(|root| !in_use.contains(&(root.cid, root.changed.0)));
        } else if self.claims.roster.state(&peer).link().is_some() {
            roots.clear();
        }
        if roots.is_empty() {
            let cause =
                "its peer runs, and would claim it again. Empty it there with `ipfs files rm`".to_owned();
            return Err(ApiError::Impossible { what: "remove the file system", cause });
        }
        if untaken == Untaken::Refuse {
            Box::pin(self.require_taken(&owner, &roots)).await?;
        }
        self.until_copied(&owner).await?;
        for root in roots {
            self.claims.give_up_root(&by, &owner, (root.cid, root.changed.0)).await?;
        }
        Ok(())
    }
}
