//! Judges the removal of a peer that cannot be asked (reference/copies.md#removing-a-peer). Removing it is how the operator
//! declares it lost, so only evidence stands in the way: that it runs, or of a loss that the pinset hides.

use super::Membership;
use crate::roster::inventory_query::{InventoryQuery, Root};
use cluster_core::{
    Cid, PeerId, Pin,
    inventory::StateKind,
    peer_state::{Ping, Reachability},
    ports::{cluster_api::ApiError, files_api::FilesApi},
    tables::Tenants,
};
use futures_util::future::join_all;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, sleep};

const CHECK_PING_EVERY: Duration = Duration::from_millis(200);

impl Membership {
    /// Just after its start, this peer cannot tell a dead writer from one that it has yet to find. Waits until that one is
    /// heard or overdue, or another writer can probe it.
    pub(super) async fn until_judgeable(&self, peer: PeerId) {
        let is_alone = |writers: BTreeMap<PeerId, bool>| {
            writers.contains_key(&peer) && !writers.values().any(|is_present| *is_present)
        };
        while self.roster.state(&peer).ping == Ping::Awaited && is_alone(self.sync_status.writers().await) {
            sleep(CHECK_PING_EVERY).await;
        }
    }

    /// Returns why `peer` should not be removed, and otherwise logs what is not known.
    pub(super) async fn obstacle_if_silent(&self, peer: PeerId) -> Result<Option<String>, ApiError> {
        if let Some(evidence) = Box::pin(self.evidence_that_it_runs(peer)).await {
            return Ok(Some(format!(
                "this peer cannot call it, so its content cannot be copied first, but {evidence}. \
                 `cluster-ctl health network` shows the paths"
            )));
        }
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

    async fn evidence_that_it_runs(&self, peer: PeerId) -> Option<String> {
        let roster = &*self.roster;
        let last_ping = self.metrics.last_heard(&peer);
        // No verdict counts its copies.
        if roster.is_volunteer(&peer) {
            return None;
        }
        let probes = roster.probe_indirectly(peer).await;
        if let Some((other, _)) = probes.iter().find(|(_, has_reached)| *has_reached == Some(true)) {
            return Some(format!(
                "it is running, and {} reaches it: run the command there",
                roster.name_of(other)
            ));
        }
        // Its pings may come through a peer that could not be asked. They stay valid for a day if its clock is ahead.
        let is_renewed = || self.metrics.last_heard(&peer) > last_ping;
        let began = Instant::now();
        while probes.iter().any(|(_, has_reached)| has_reached.is_none())
            && roster.state(&peer).reachability() != Reachability::Silent
            && !is_renewed()
            && began.elapsed() < 2 * self.ping_interval
        {
            sleep(CHECK_PING_EVERY).await;
        }
        is_renewed().then(|| "it is running, and its pings still arrive".to_owned())
    }

    async fn root_without_copy(&self, peer: PeerId) -> Result<Option<String>, ApiError> {
        let mut roots = self.files.list(None).await?;
        let rows = self.roster.rows();
        // A removed tenant's files are given up already, but ending their claims may have to wait for this removal.
        roots.retain(|root| {
            root.peer == peer
                && rows.get::<Tenants>(&root.owner).is_none_or(|tenant| tenant.removed.is_none())
        });
        roots.sort_by_key(|root| root.changed);
        let mut newest = BTreeMap::new();
        newest.extend(roots.into_iter().map(|root| (root.owner, root.cid)));
        for cid in newest.into_values() {
            if !self.has_copy(cid).await {
                return Ok(Some(format!(
                    "it does not answer, and no running peer has a copy of its latest files (MFS root {cid}). Start it, or \
                     give them up with `cluster-ctl files rm --force`"
                )));
            }
        }
        Ok(None)
    }

    /// A surplus copy counts too, as on a disk that was taken over from the dead peer.
    async fn has_copy(&self, cid: Cid) -> bool {
        let pin = Pin::new(cid);
        let staying = self.roster.staying();
        let surplus_on = |peer: &PeerId| {
            InventoryQuery::Surplus(Some(vec![Root::of(&pin)])).put::<Vec<Root>>(&self.roster, *peer)
        };
        !self.pin_service.copies.complete_among(&staying, &pin).await.is_empty()
            || join_all(staying.iter().map(surplus_on))
                .await
                .iter()
                .flatten()
                .flatten()
                .any(|roots| !roots.is_empty())
    }
}
