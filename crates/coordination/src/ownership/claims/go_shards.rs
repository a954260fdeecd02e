//! Removes the parts of a root that Go IPFS Cluster has sharded (reference/behaviour.md#shards-of-go-ipfs-cluster).

use super::{ClaimService, unless_outdated};
use crate::pins::service::CHANGED_AT_ONCE;
use cluster_core::{
    Pin, PinKey, PinKind, PinKindFilter,
    access::{Caller, Scopes},
    claims::Action,
    ports::{
        PinsetApi,
        cluster_api::ApiError,
        consensus::{Etag, Precondition, Rejection, SubmitError},
    },
    release::Release,
};
use cluster_unixfs::{
    cid_format::{lengthen, shorten},
    links::links,
};
use futures_util::{TryStreamExt, future::try_join_all};
use std::collections::BTreeMap;

impl ClaimService {
    /// Unpins the parts of `ended`, if it was a meta-pin. `by` is `None` after an expiry.
    pub(crate) async fn end_go_parts(&self, ended: &Pin, by: Option<&Caller>) {
        if ended.kind != PinKind::Meta {
            return;
        }
        // The meta-pin is gone, and a client that repeated its request after an error would get 404.
        if let Err(error) = Box::pin(self.unpin_go_parts(ended, by)).await {
            tracing::warn!(
                target: "cluster", cid = %ended.cid, %error,
                "the shards of an unpinned meta-pin stay pinned; `pin rm --force` removes them"
            );
        }
    }

    /// Unpins the cluster DAG of `meta`, and the shards that no other cluster DAG lists.
    async fn unpin_go_parts(&self, meta: &Pin, by: Option<&Caller>) -> Result<(), ApiError> {
        let Some(reference) = meta.reference else { return Ok(()) };
        let found = self.pinset.pin_of(PinKey::from_cid(&reference)).await?;
        let Some((dag, dag_etag)) = found.filter(|(pin, _)| pin.kind == PinKind::ClusterDag) else {
            return Ok(());
        };
        let mut shards = self.shards_listed_by(&dag).await?;
        let mut pages = self.pinset.allocations(PinKindFilter::parse("meta-pin,clusterdag-pin").0);
        while let Some(page) = pages.try_next().await? {
            for other in page {
                // The answer to a repeated request names a meta-pin that may have been pinned again since.
                if other.kind == PinKind::Meta && other.reference == Some(dag.cid) {
                    return Ok(());
                }
                if other.kind == PinKind::ClusterDag && other.cid != dag.cid {
                    let shared = self.shards_listed_by(&other).await?;
                    shards.retain(|key, _| !shared.contains_key(key));
                }
            }
        }
        let shards = Vec::from_iter(shards);
        for batch in shards.chunks(CHANGED_AT_ONCE) {
            let removals =
                Vec::from_iter(batch.iter().map(|(key, etag)| self.remove_unchanged(key, *etag, by)));
            try_join_all(removals).await?;
        }
        // Last, so that after a failure it still tells the operator which shards are left.
        self.remove_unchanged(&dag.key(), dag_etag, by).await
    }

    /// Fails unless all links of the cluster DAG are shard pins: any other may be a node that lists further shards.
    async fn shards_listed_by(&self, dag: &Pin) -> Result<BTreeMap<PinKey, Etag>, ApiError> {
        let unknown = |cause: &str| ApiError::Impossible {
            what: "list the shards",
            cause: format!("the cluster DAG {} {cause}", dag.cid),
        };
        let cid = lengthen(&dag.cid);
        let block = self.ipfs.get_block(cid).await?.ok_or_else(|| unknown("is not stored on this peer"))?;
        let listed = links(&cid, &block).map_err(|_| unknown("is malformed"))?;
        let mut shards = BTreeMap::new();
        for link in listed {
            let shard = shorten(&link).ok_or_else(|| unknown("has a link that is no shard"))?;
            let found = self.pinset.pin_of(PinKey::from_cid(&shard)).await?;
            let Some((pin, etag)) = found.filter(|(pin, _)| pin.kind == PinKind::Shard) else {
                return Err(unknown("has a link that is no shard"));
            };
            shards.insert(pin.key(), etag);
        }
        Ok(shards)
    }

    /// A part that has changed since it was read may belong to a new upload, and stays.
    async fn remove_unchanged(&self, key: &PinKey, etag: Etag, by: Option<&Caller>) -> Result<(), ApiError> {
        unless_outdated(self.remove_go_part(key.clone(), Precondition::IfMatch(etag), by).await)
    }

    /// Like an unpin, but also takes a shard or a cluster DAG, whoever lists it.
    pub(crate) async fn unpin_any_type(&self, key: PinKey, by: Caller) -> Result<Pin, ApiError> {
        match self.unpin(key.clone(), Precondition::None, None, by.clone()).await {
            Err(ApiError::Submit(SubmitError::Rejected(
                Rejection::UnpinShard | Rejection::UnpinClusterDag,
            ))) if by.tenant.is_none() => {
                by.check(Scopes::ADMIN, "unpin a part of sharded content")?;
                self.remove_go_part(key, Precondition::None, Some(&by)).await
            }
            outcome => outcome,
        }
    }

    async fn remove_go_part(
        &self,
        key: PinKey,
        precondition: Precondition,
        by: Option<&Caller>,
    ) -> Result<Pin, ApiError> {
        // A member of 0.6.0 would refuse the entry that the others apply.
        if self.roster.is_raft {
            self.roster.require(Release::V0_7).await?;
        }
        let pin = self.apply(key, Action::Force, precondition).await?;
        if let Some(by) = by {
            self.pin_service.audit.record_pin(by, "unpin", &pin);
        }
        Ok(pin)
    }
}
