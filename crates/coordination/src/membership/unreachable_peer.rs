//! Judges the removal of a peer that cannot be asked (reference/copies.md#removing-a-peer). Removing it is how the operator
//! declares it lost, so only evidence of a loss that the pinset hides stands in the way.

use super::Membership;
use crate::roster::inventory_query::{InventoryQuery, Root};
use cluster_core::{
    Cid, PeerId, Pin,
    inventory::StateKind,
    ports::{cluster_api::ApiError, files_api::FilesApi},
};
use futures_util::future::join_all;
use std::collections::BTreeMap;

impl Membership {
    /// Returns why `peer` should not be removed, and otherwise logs what is not known.
    pub(super) async fn obstacle_if_silent(&self, peer: PeerId) -> Result<Option<String>, ApiError> {
        let mut not_known = Vec::new();
        for kind in StateKind::ALL {
            not_known.push(match kind {
                // They stay in the pinset, where `health content` counts what they lack.
                StateKind::Pins | StateKind::SurplusCopies => continue,
                StateKind::UnsentChanges => "unsent changes",
                StateKind::UnpinnedUploads => "unpinned uploads",
                StateKind::MfsRoots => match self.root_without_copy(peer).await? {
                    None => "unclaimed MFS roots",
                    obstacle => return Ok(obstacle),
                },
                StateKind::GuardedTables => "unsynced tokens, tenants and keys",
                // Kubo is a program of its own, and keeps them.
                StateKind::KuboMfs | StateKind::KuboKeys => continue,
            });
        }
        let not_known = not_known.join("; ");
        tracing::warn!(target: "cluster", %peer, not_known, "removing a peer that does not answer; what only it has is left behind");
        Ok(None)
    }

    async fn root_without_copy(&self, peer: PeerId) -> Result<Option<String>, ApiError> {
        let mut roots = self.files.list(None).await?;
        roots.retain(|root| root.peer == peer);
        roots.sort_by_key(|root| root.changed);
        let mut newest = BTreeMap::new();
        newest.extend(roots.into_iter().map(|root| (root.owner, root.cid)));
        for cid in newest.into_values() {
            if !self.has_copy(cid).await {
                return Ok(Some(format!(
                    "it does not answer, and no running peer has a copy of its latest files (MFS root {cid}). Start it, or \
                     give them up with `cluster-ctl files rm`"
                )));
            }
        }
        Ok(None)
    }

    /// A surplus copy counts too, as on a disk that was taken over from the dead peer.
    async fn has_copy(&self, cid: Cid) -> bool {
        let (pin, staying) = (Pin::new(cid), self.roster.staying());
        let surplus_on = |peer: &PeerId| {
            InventoryQuery::Surplus(Some(vec![Root::of(&pin)])).put::<Vec<Root>>(&self.roster, *peer)
        };
        !self.pin_service.copies.complete_among(&staying, &pin.key()).await.is_empty()
            || join_all(staying.iter().map(surplus_on))
                .await
                .iter()
                .flatten()
                .flatten()
                .any(|roots| !roots.is_empty())
    }
}
