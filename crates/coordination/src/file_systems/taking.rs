//! Lists the roots that the cluster keeps, takes their files over, and gives them up.

use super::{FileSystems, impossible};
use crate::any_block::read_block;
use cluster_core::{
    Cid, PeerId, UnixMillis,
    claims::{Claim, Owner, read},
    ports::{
        cluster_api::ApiError,
        datastore::{Durability, MAX_PAGE},
        files_api::{ClaimedRoot, FilesSource},
    },
};
use cluster_files::{Dag, FilesError, Source, Tree};
use cluster_unixfs::cid_format::lengthen;

fn root_of(claim: Claim) -> Option<ClaimedRoot> {
    let peer = claim.label.as_ref().filter(|_| claim.is_live())?.peer_of_files()?;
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

impl FileSystems {
    pub(super) async fn claimed(
        &self,
        owner: Option<Owner>,
        peer: Option<PeerId>,
    ) -> Result<Vec<ClaimedRoot>, ApiError> {
        let is_meant = move |root: &ClaimedRoot| {
            owner.as_ref().is_none_or(|owner| *owner == root.owner)
                && peer.is_none_or(|peer| peer == root.peer)
        };
        let roots = self.naming.pinset.read(move |store| {
            let (view, mut cursor, mut roots) = (store.snapshot()?, read::of_names(), Vec::new());
            while !cursor.is_done() {
                roots.extend(
                    read::next_of_names(&*view, &mut cursor, MAX_PAGE)?
                        .into_iter()
                        .filter_map(root_of)
                        .filter(&is_meant),
                );
            }
            roots.sort_by_key(|root| (root.owner.clone(), root.peer, root.changed));
            Ok(roots)
        });
        roots.await
    }

    pub(super) async fn take_over(&self, owner: Owner, source: FilesSource) -> Result<Cid, ApiError> {
        self.naming.tables.get_all_rows().await;
        let roots = self.claimed(Some(owner.clone()), None).await?;
        let (cid, earlier, since) = match source {
            FilesSource::Root(cid) => (cid, None, None),
            FilesSource::Changes { root, since } => (root, None, Some(lengthen(&since))),
            FilesSource::Peer(peer) => {
                let mut its = roots.iter().filter(|root| root.peer == peer).map(|root| root.cid);
                (its.next_back().ok_or_else(|| has_none(peer))?, its.next_back(), None)
            }
        };
        let paid = roots
            .iter()
            .find(|root| root.cid == cid && root.peer != self.naming.roster.local)
            .map_or(0, |root| root.size);
        let is_charged = !owner.is_operator();
        let mut dag = Dag::new(self.blocks(), Some(self.begin_change(owner, None, paid).await?));
        let taken = Box::pin(async move {
            let folder = dag.fetch(&lengthen(&cid), is_charged).await?;
            let mut tree = Tree::lock(dag).await?;
            tree.merge(folder, since).await?;
            tree.commit(Durability::Flushed).await
        });
        taken.await.map_err(|error| match (error, earlier) {
            (FilesError::Api(error), _) => *error,
            (FilesError::Source(error), Some(earlier)) => {
                impossible(format!("{error}. If it is lost, take the root before: --root {earlier}"))
            }
            (error, _) => ApiError::BadImport(error.to_string()),
        })
    }

    fn blocks(&self) -> Source {
        let places = (self.naming.ipfs.clone(), self.naming.others.clone());
        Box::new(move |cid| {
            let (ipfs, others) = places.clone();
            Box::pin(async move {
                read_block(&*ipfs, &*others, cid).await.map_err(|error| FilesError::Source(error.into()))
            })
        })
    }

    pub(super) async fn end_claims(&self, owner: Owner, peer: PeerId) -> Result<(), ApiError> {
        self.naming.tables.get_all_rows().await;
        let mut roots = self.claimed(Some(owner.clone()), Some(peer)).await?;
        if roots.is_empty() {
            return Err(has_none(peer));
        }
        if peer == self.naming.roster.local && self.local.node().is_ok() {
            let system = self.open(owner.clone()).await?;
            // A root that is lost can be neither read nor emptied.
            if let Some(root) = system.root()
                && let Err(ApiError::NotFound(_)) =
                    read_block(&*self.naming.ipfs, &*self.naming.others, lengthen(&root.cid)).await
            {
                self.release(&owner, root.id()).await?;
                return self.amend(&system, |now| _ = now.take_if(|now| now.cid == root.cid)).await.map(drop);
            }
            let in_use = system.root().map(|root| root.claims).unwrap_or_default();
            roots.retain(|root| !in_use.contains(&(root.cid, root.changed.0)));
        } else if self.naming.roster.connected().contains(&peer) {
            roots.clear();
        }
        if roots.is_empty() {
            let cause =
                "its peer runs, and would claim it again. Empty it there with `ipfs files rm`".to_owned();
            return Err(ApiError::Impossible { what: "remove the file system", cause });
        }
        for root in roots {
            self.release(&owner, (root.cid, root.changed.0)).await?;
        }
        Ok(())
    }
}
