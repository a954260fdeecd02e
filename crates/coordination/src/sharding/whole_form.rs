//! Conversions between a whole pin and shards. A form is given up only once the other has its copies.

use super::Sharding;
use crate::pins::service::SoleCopy;
use cluster_core::{
    Pin, PinDepth, PinKey, PinKind,
    claims::{Claim, End, Owner},
    pinset::removed,
    ports::cluster_api::ApiError,
    shards::{Record, State, read},
};
use cluster_runtime::now;
use std::time::Duration;

/// A conversion that has no whole pin after this time was interrupted, or that pin has expired.
const JOIN_LIMIT: Duration = Duration::from_mins(1);

impl Sharding {
    /// Replaces the operator's whole pin of the root, if there is one, by a claim of `record`.
    pub(super) async fn take_over_whole_pin(&self, record: &Record) -> Result<(), ApiError> {
        let Some(root) = record.root.as_ref().map(PinKey::from_cid) else { return Ok(()) };
        let whole = self.pinset.requested_by(Owner::Operator, root.clone()).await?;
        let Some((whole, _)) = whole.filter(|(pin, _)| pin.kind == PinKind::Data) else { return Ok(()) };
        self.put_claim(record.claim_on_whole_form(&whole)).await?;
        self.end_whole_pin(root).await
    }

    /// Takes over a whole pin that the request for `record` has not: one of another peer, of an import, or of 0.6.0.
    pub(super) async fn take_over_late_pin(&self, record: &Record) -> Result<(), ApiError> {
        let Some(root) = record.root.as_ref().filter(|_| !record.is_derived).map(PinKey::from_cid) else {
            return Ok(());
        };
        if self.pinset.requested_by(Owner::Operator, root.clone()).await?.is_none() {
            return Ok(());
        }
        // It may come from `--shard=false`, whose wish is written first.
        let has_wishes = self.tables.sync_public_rows().await;
        let _changing = self.local.changing.lock().await;
        let is_current = self.current(root).await?.is_some_and(|current| current.is_same_version(record));
        if has_wishes && is_current && !self.has_missed_a_pin(record).await? {
            self.take_over_whole_pin(record).await?;
        }
        Ok(())
    }

    /// Makes the claims again that a removal has ended, before a conversion goes on.
    pub(super) async fn reclaim(&self, record: &Record) -> Result<(), ApiError> {
        self.reclaim_whole_form(record).await?;
        match record.layout {
            Some(layout) => self.claim_parts(record, layout).await.map(drop),
            None => Ok(()),
        }
    }

    pub(super) async fn reclaim_whole_form(&self, record: &Record) -> Result<(), ApiError> {
        let own = record.clone();
        match self.pinset.view(move |view| read::released_whole_form(view, &own)).await? {
            Some(whole) => self.claim_released_form(record, whole).await,
            None => Ok(()),
        }
    }

    /// Claims the `whole` form, which comes from a claim and so has no holders. It gets those that it had last.
    pub(super) async fn claim_released_form(&self, record: &Record, mut whole: Pin) -> Result<(), ApiError> {
        let key = whole.key();
        let removed = self.pinset.view(move |view| removed::get(view, &key, now())).await?;
        whole.allocations = removed.map(|removed| removed.pin.allocations).unwrap_or_default();
        self.put_claim(record.claim_on_whole_form(&whole)).await
    }

    /// Ends the claim on the whole form, and lets the versions of names rely on the shards.
    pub(super) async fn drop_whole_form(&self, record: &Record) -> Result<(), ApiError> {
        let wanted = self.wanted(record).await?;
        let parts = self.parts(record).await?;
        if !self.await_safe_copies(&record.with_factors(wanted.factors), &parts).await? {
            return Ok(());
        }
        // Meanwhile, the operator may have asked for the whole pin, or a name for more copies.
        let has_heard_all = self.has_every_writer().await && self.has_newest_records().await;
        let _changing = self.local.changing.lock().await;
        if !has_heard_all || !self.is_unchanged(record).await? || self.wanted(record).await? != wanted {
            return Ok(());
        }
        self.set_depth(wanted.versions_to_convert, PinDepth::DIRECT).await?;
        self.give_up_whole_form(record).await
    }

    /// Ends the claim on the whole form in a way that does not look like a removal, after which it would be made again.
    async fn give_up_whole_form(&self, record: &Record) -> Result<(), ApiError> {
        let Some(root) = record.root else { return Ok(()) };
        let Some(form) = self.claims.get(&record.owner(), (root, 0)).await? else { return Ok(()) };
        let end = Some(End { at: self.roster.dating_time(), failure: None });
        self.write(vec![Claim { end, is_given_up: true, ..form }.to_write()]).await
    }

    /// Ends `record` once the operator's whole pin has its copies. Without such a pin, the root stays in shards.
    pub(super) async fn join(&self, record: &Record) -> Result<(), ApiError> {
        let Some(root) = record.root.as_ref().map(PinKey::from_cid) else { return Ok(()) };
        if self.local.in_requests.lock().contains(&record.id) {
            return Ok(());
        }
        let has_whole = self.has_whole_pin(&root).await?;
        let is_due = if has_whole {
            self.prepare_whole_form(record, &root).await?
        } else {
            // Only the worker knows that its request has ended. For other peers, the whole pin may be yet to arrive.
            record.worker == self.roster.local
                || self.roster.expiry_time().since(record.changed) >= JOIN_LIMIT
        };
        if !is_due || !self.has_newest_records().await {
            return Ok(());
        }
        // What another writer has done meanwhile can make or end the whole pin.
        self.tables.sync_rows().await?;
        if self.has_whole_pin(&root).await? != has_whole || !self.is_unchanged(record).await? {
            return Ok(());
        }
        if !has_whole {
            return self.update_unchanged(record, Record::kept_in_shards).await.map(drop);
        }
        let records = self.pinset.view(move |view| read::of_root(view, &root)).await?;
        // The earlier ones first, or one of them would count again.
        for other in records.iter().rev().filter(|it| it.is_live() && !it.is_later_than(record)) {
            self.end(if other.id == record.id { record } else { other }, State::Replaced).await?;
        }
        Ok(())
    }

    async fn has_whole_pin(&self, root: &PinKey) -> Result<bool, ApiError> {
        let own = self.pinset.requested_by(Owner::Operator, root.clone()).await?;
        Ok(own.is_some_and(|(pin, _)| pin.depth != PinDepth::DIRECT))
    }

    /// Leaves the whole pin of `root` to the operator and the names. Returns whether it has the copies that they ask for.
    async fn prepare_whole_form(&self, record: &Record, root: &PinKey) -> Result<bool, ApiError> {
        // The claim of an earlier conversion would keep its own factors, and hide the expiry.
        if self.wanted(record).await?.has_whole_form && self.has_newest_records().await {
            let _changing = self.local.changing.lock().await;
            if self.is_unchanged(record).await? && self.has_whole_pin(root).await? {
                self.give_up_whole_form(record).await?;
            }
        }
        self.make_versions_whole(root).await?;
        let Some((whole, _)) = self.pinset.pin_of(root.clone()).await? else { return Ok(false) };
        Ok(self.can_replace_shards(&whole, record).await)
    }

    pub(super) async fn make_versions_whole(&self, root: &PinKey) -> Result<(), ApiError> {
        let mut versions = self.pinset.claims_on(root.clone(), Some(Owner::Operator)).await?;
        versions.retain(|claim| claim.is_live() && claim.is_sharded_version());
        self.set_depth(versions, PinDepth::RECURSIVE).await
    }

    /// Returns whether a whole pin has so many copies that the shards can go.
    pub(super) async fn can_replace_shards(&self, pin: &Pin, record: &Record) -> bool {
        // The minimum of a pin on every peer is one, which may be fewer than the shards have.
        let mut holders = self.roster.running_holders(pin);
        holders.retain(|peer| {
            pin.is_everywhere() && self.roster.may_confirm(peer) && self.roster.holds_all(peer)
        });
        let had = usize::try_from(record.options.replication.min).unwrap_or(usize::MAX);
        let confirmed = self.confirmed(pin).await;
        let has_copies = confirmed.len() >= pin.options.replication.needed().max(holders.len().min(had));
        has_copies && self.unread(Vec::from_iter(SoleCopy::among(&confirmed, pin)), record).await.is_empty()
    }
}
