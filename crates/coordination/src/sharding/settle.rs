//! The steps that make claims and other pins follow a record. Each releases content only once its replacement has copies.

use super::Sharding;
use cluster_core::{
    Pin, PinDepth, PinKey,
    claims::{self, Claim, Owner, exports::is_imported},
    ports::cluster_api::ApiError,
    shards::{
        Part, Record, State,
        read::{self, NameUse},
    },
};
use std::{
    collections::{BTreeSet, HashMap},
    time::Duration,
};

/// A conversion that has no whole pin after this time was interrupted, or that pin has expired.
const JOIN_LIMIT: Duration = Duration::from_mins(1);

impl Sharding {
    pub(super) async fn settle(&self, record: &Record) -> Result<(), ApiError> {
        let (Some(root), Some(layout)) = (record.root.as_ref().map(PinKey::from_cid), record.layout) else {
            return Ok(());
        };
        if self.inherit_from_unseen_pin(record).await? {
            return Ok(());
        }
        let (own, options) = (record.clone(), record.options.clone());
        let is_current = move |claim: &Claim| claim.pin.options.replication == options.replication;
        let claimed = self
            .pinset
            .view(move |view| read::claims_of(view, &own, |it| Some((Part::of(it), is_current(it)))));
        let claimed: HashMap<_, _> = claimed.await?.into_iter().map(|it| (it.0.cid, it)).collect();
        // New factors apply even if the manifest is lost.
        let listed = self.read_manifest(&layout.manifest).await;
        let mut parts =
            listed.as_ref().map_or_else(|_| claimed.values().map(|(part, _)| *part).collect(), Vec::clone);
        // Imported shards whose old claims have ended would be unpinned while the manifest is out of reach.
        if listed.is_err() && (parts.len() as u64) < layout.parts {
            let own = record.clone();
            let former = self.pinset.view(move |view| read::former_parts(view, &own)).await?;
            parts.extend(former.into_iter().filter(|part| !claimed.contains_key(&part.cid)));
        }
        let lacks_claim = |part: &&Part| claimed.get(&part.cid).is_none_or(|(_, is_current)| !is_current);
        let unclaimed = Vec::from_iter(parts.iter().filter(lacks_claim).copied());
        if !unclaimed.is_empty() {
            self.claim_stored(record, &unclaimed, &mut self.measure_rooms().await).await?;
        }
        let listed = BTreeSet::from_iter(listed?.into_iter().map(|part| part.cid));

        let (keys, wanted) = (Vec::from_iter(listed.iter().map(PinKey::from_cid)), root.clone());
        let found = self.pinset.view(move |view| {
            let (own_pin, mut imported) =
                (|key| claims::read::own_pin(view, key, &Owner::Operator), Vec::new());
            for key in &keys {
                imported.extend(own_pin(key)?.filter(|(pin, _)| is_imported(pin)).map(|(pin, _)| pin.key()));
            }
            Ok((
                imported,
                own_pin(&wanted)?.is_some(),
                read::of_root(view, &wanted)?,
                read::name_claims(view, &wanted)?,
            ))
        });
        let (imported, has_whole, mut older, mut names) = found.await?;
        for key in imported {
            self.end_whole_pin(key).await?;
        }
        older.retain(|other| other.is_live() && record.is_later_than(other));
        names.retain(|(claim, _)| claim.pin.depth != PinDepth::DIRECT);
        let unlisted = Vec::from_iter(claimed.into_keys().filter(|cid| !listed.contains(cid)));
        if has_whole || !older.is_empty() || !names.is_empty() || !unlisted.is_empty() {
            self.await_copies(record, &parts).await?;
        }
        self.end_claims(record, unlisted).await?;
        for other in older {
            self.advance(&other, State::Replaced).await?;
        }
        // Meanwhile, the operator may have asked for the whole pin.
        let changing = self.local.changing.lock().await;
        if self
            .current(root.clone())
            .await?
            .is_some_and(|it| (it.id, it.changed) == (record.id, record.changed))
        {
            self.set_depth(names.into_iter().map(|(claim, _)| claim).collect(), PinDepth::DIRECT).await?;
            if has_whole {
                self.end_whole_pin(root).await?;
            }
        }
        drop(changing);
        self.mark_settled(record).await
    }

    async fn mark_settled(&self, record: &Record) -> Result<(), ApiError> {
        let is_due = |newest: &Record| newest.changed == record.changed && !newest.is_settled;
        self.update(record.id, |it| is_due(&it).then(|| Record { is_settled: true, ..it })).await.map(drop)
    }

    async fn set_depth(&self, claims: Vec<Claim>, depth: PinDepth) -> Result<(), ApiError> {
        for claim in claims {
            self.put_claim(Claim { pin: Pin { depth, ..claim.pin }, size: None, ..claim }).await?;
        }
        Ok(())
    }

    pub(super) async fn join(&self, record: &Record) -> Result<(), ApiError> {
        let Some(root) = record.root.as_ref().map(PinKey::from_cid) else { return Ok(()) };
        let whole = self.pinset.requested_by(Owner::Operator, root.clone()).await?;
        match whole.filter(|(pin, _)| pin.depth != PinDepth::DIRECT) {
            Some((pin, _)) if self.can_replace_shards(&pin, record).await => {
                let records = self.pinset.view(move |view| read::of_root(view, &root)).await?;
                // The earlier ones first, or one of them would count again.
                for other in records.iter().rev().filter(|it| it.is_live() && !it.is_later_than(record)) {
                    self.advance(if other.id == record.id { record } else { other }, State::Replaced).await?;
                }
                Ok(())
            }
            None if self.roster.expiry_time().since(record.changed) >= JOIN_LIMIT
                && self.sync_status.has_heard_all().await =>
            {
                self.advance(record, if record.layout.is_some() { State::Complete } else { State::Removed })
                    .await
            }
            _ => Ok(()),
        }
    }

    pub(super) async fn release(&self, record: &Record) -> Result<(), ApiError> {
        let own = record.clone();
        let found = self.pinset.view(move |view| {
            Ok((
                read::claims_of(view, &own, |claim| Some(claim.pin.cid))?,
                read::stranded_versions(view, &own)?,
            ))
        });
        let (cids, versions) = found.await?;
        if let Some((claim, _)) = versions.first() {
            let has_whole = self.pinset.requested_by(Owner::Operator, claim.pin.key()).await?.is_some();
            if has_whole || record.state != State::Removed || record.layout.is_none() {
                self.set_depth(versions.into_iter().map(|(claim, _)| claim).collect(), PinDepth::RECURSIVE)
                    .await?;
            } else if versions.iter().any(|(_, used)| *used == NameUse::Current) {
                // As of two concurrent changes of a pin, the one that keeps the content wins.
                tracing::warn!(target: "cluster", root = %claim.pin.cid, "a sharded root was unpinned while it was being published; it stays");
                self.revive(record).await?;
            } else {
                self.withdraw(versions).await?;
            }
        }
        self.end_claims(record, cids).await?;
        self.mark_settled(record).await
    }

    /// Returns whether a whole pin has so many copies that the shards can go.
    async fn can_replace_shards(&self, pin: &Pin, record: &Record) -> bool {
        // The minimum of a pin on every peer is one, which may be fewer than the shards have.
        let mut holders = self.roster.running_holders(pin);
        holders.retain(|peer| {
            pin.is_everywhere() && self.roster.may_confirm(peer) && self.roster.holds_all(peer)
        });
        let had = usize::try_from(record.options.replication.min).unwrap_or(usize::MAX);
        self.confirmed(pin).await.len() >= pin.options.replication.needed().max(holders.len().min(had))
    }
}
