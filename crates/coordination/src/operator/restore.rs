//! Lists and restores removed pins, and asks the peers whether their content is still there (reference/copies.md#restoring-pins).

use super::disks::DiskService;
use crate::{
    SyncStatus,
    ownership::claims::ClaimService,
    pinset_reader::{PinsetReader, pages},
    roster::{
        Roster,
        inventory_query::{InventoryQuery, Root},
    },
};
use cluster_core::{
    PeerId, Pin, PinKey,
    access::Caller,
    claims::{Owner, ended::Listing},
    disk::DiskStatus,
    pinset::{
        read,
        removed::{self, KEPT_FOR, Removed},
    },
    ports::{
        DiskApi, RestoreApi,
        cluster_api::{Answer, ApiError, Pages},
        restore_api::Presence,
    },
    tables::Tenants,
};
use cluster_runtime::now;
use futures_util::future::join_all;
use std::sync::Arc;

pub(crate) struct RestoreService {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) claims: Arc<ClaimService>,
    pub(crate) sync_status: Arc<SyncStatus>,
    pub(crate) disks: DiskService,
}

impl RestoreApi for RestoreService {
    fn removed(&self, tenant: Option<Owner>) -> Pages<Removed> {
        let mut listing = match tenant {
            Some(tenant) => Listing::of_tenant(tenant),
            None => {
                let rows = self.roster.rows();
                let is_recent = |removed| now().since(removed) < KEPT_FOR;
                let removed =
                    rows.list::<Tenants>().filter(|(_, tenant)| tenant.removed.is_some_and(is_recent));
                Listing::of_operator(removed.map(|(owner, _)| owner))
            }
        };
        let store = self.pinset.store.clone();
        pages::stream(move || Ok(listing.next_page(&*store.snapshot()?, now())?))
    }

    fn restore(&self, key: PinKey, by: Caller) -> Answer<'_, Pin> {
        Box::pin(self.claims.restore(key, by))
    }

    fn presence(&self, keys: Vec<PinKey>) -> Answer<'_, Vec<Presence>> {
        Box::pin(async move {
            let pins = self.pinset.read(move |store| {
                let view = store.snapshot()?;
                let find = |key: &PinKey| -> Result<Pin, ApiError> {
                    let pinned = read::pin(&*view, key)?.map(|(pin, _)| pin);
                    let known = pinned.or(removed::get(&*view, key, now())?.map(|removed| removed.pin));
                    Ok(known.unwrap_or_else(|| Pin::new(key.cid())))
                };
                keys.iter().map(find).collect::<Result<Vec<_>, _>>()
            });
            let pins = pins.await?;
            let roster = &self.roster;
            let roots = Vec::from_iter(pins.iter().map(Root::of));
            let ask = async |peer| {
                (peer, InventoryQuery::Presence(roots.clone()).put::<Vec<Presence>>(roster, peer).await)
            };
            let answers = join_all(roster.peers_to_call().into_iter().map(ask)).await;
            let answers: Vec<(PeerId, Vec<Presence>)> =
                answers.into_iter().filter_map(|(peer, answer)| Some((peer, answer.ok()??))).collect();
            let mut everybody = roster.members();
            everybody.extend(self.sync_status.writers().await.into_keys());
            let mut failed = self.disks.list(false).await;
            failed.retain(|disk| disk.status == DiskStatus::Failed);
            let is_silent =
                |peer: &PeerId| roster.is_admitted(peer) && answers.iter().all(|(asked, _)| asked != peer);
            let may_have_more =
                |peer: &PeerId| is_silent(peer) || failed.iter().any(|disk| disk.peer == peer.to_string());
            let judge = |(place, pin): (usize, &Pin)| {
                let holders = if pin.allocations.is_empty() { &everybody } else { &pin.allocations };
                let least =
                    if holders.iter().any(may_have_more) { Presence::Unknown } else { Presence::Gone };
                answers.iter().filter_map(|(_, answer)| answer.get(place).copied()).fold(least, Presence::max)
            };
            Ok(pins.iter().enumerate().map(judge).collect())
        })
    }
}
