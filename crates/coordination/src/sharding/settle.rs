//! The steps that make claims follow a record. Each releases content only once its replacement has copies.

use super::Sharding;
use cluster_core::{
    Cid, Pin, PinDepth, PinKey, PinKind,
    claims::{self, Claim, Owner, exports::is_imported},
    ports::cluster_api::ApiError,
    release::Release,
    shards::{Layout, Part, PartKind, Record, State, exports, read},
};
use std::collections::HashMap;

/// The parts that a record claims, each with whether its claim has the wanted factors.
type Claimed = HashMap<Cid, (Part, bool)>;

impl Sharding {
    pub(super) async fn settle(&self, record: &Record) -> Result<(), ApiError> {
        let (Some(root), Some(layout)) = (record.root.as_ref().map(PinKey::from_cid), record.layout) else {
            return Ok(());
        };
        self.reclaim_whole_form(record).await?;
        if self.inherit_from_unseen_pin(record).await? {
            return Ok(());
        }
        let placing = self.wanted(record).await?.placing(record);
        let (parts, unlisted) = self.claim_parts(&placing, layout).await?;
        self.end_imported_pins(record, &parts).await?;
        self.label_manifest(record).await?;

        let whole = self.pinset.requested_by(Owner::Operator, root.clone()).await?;
        // No claim can take its place.
        let of_go = whole
            .filter(|(pin, _)| pin.kind == PinKind::Meta && !record.is_derived)
            .map(|(pin, _)| pin.key());
        let mut older = self.pinset.view(move |view| read::of_root(view, &root)).await?;
        older.retain(|other| other.is_live() && record.is_later_than(other));
        let replaces_pins = of_go.is_some() || !older.is_empty() || !unlisted.is_empty();
        if replaces_pins && !self.await_safe_copies(&placing, &parts).await? {
            return Ok(());
        }
        self.end_claims(record, unlisted).await?;
        for other in older {
            self.end(&other, State::Replaced).await?;
        }
        match of_go {
            Some(root) => self.end_whole_pin(root).await?,
            None => self.take_over_late_pin(record).await?,
        }
        self.mark_settled(record).await
    }

    /// Claims the parts that the manifest lists, with the factors of `record`. Returns them, and the others that it has claimed.
    pub(super) async fn claim_parts(
        &self,
        record: &Record,
        layout: Layout,
    ) -> Result<(Vec<Part>, Vec<Cid>), ApiError> {
        let mut claimed = self.claimed_parts(record).await?;
        let listed = match self.read_manifest(&layout.manifest).await {
            Ok(listed) => listed,
            Err(error) => {
                let known = self.parts_without_manifest(record, layout, &claimed).await?;
                self.claim_missing(record, &known, &claimed).await?;
                return Err(error);
            }
        };
        self.claim_missing(record, &listed, &claimed).await?;
        for part in &listed {
            claimed.remove(&part.cid);
        }
        Ok((listed, claimed.into_keys().collect()))
    }

    async fn claimed_parts(&self, record: &Record) -> Result<Claimed, ApiError> {
        let own = record.clone();
        let wanted = record.options.clone();
        let entry = move |claim: &Claim| {
            let has = &claim.pin.options;
            Part::of(claim).map(|part| {
                (part.cid, (part, has.replication == wanted.replication && has.policy() == wanted.policy()))
            })
        };
        Ok(self.pinset.view(move |view| read::claims_of(view, &own, entry)).await?.into_iter().collect())
    }

    /// New factors apply even if the manifest is out of reach, and shards whose claims have ended must not stay unpinned.
    async fn parts_without_manifest(
        &self,
        record: &Record,
        layout: Layout,
        claimed: &Claimed,
    ) -> Result<Vec<Part>, ApiError> {
        let mut parts = Vec::from_iter(claimed.values().map(|(part, _)| *part));
        if (parts.len() as u64) < layout.parts {
            let own = record.clone();
            let former = self.pinset.view(move |view| read::former_parts(view, &own)).await?;
            parts.extend(former.into_iter().filter(|part| !claimed.contains_key(&part.cid)));
        }
        Ok(parts)
    }

    /// The manifest comes last, because the backlog takes its factors for those of all shards.
    async fn claim_missing(
        &self,
        record: &Record,
        parts: &[Part],
        claimed: &Claimed,
    ) -> Result<(), ApiError> {
        let lacks_claim = |part: &&Part| claimed.get(&part.cid).is_none_or(|(_, has_factors)| !has_factors);
        let (manifests, shards): (Vec<Part>, Vec<Part>) =
            parts.iter().filter(lacks_claim).partition(|part| part.kind == PartKind::Manifest);
        if manifests.is_empty() && shards.is_empty() {
            return Ok(());
        }
        let mut rooms = self.measure_rooms().await;
        self.claim_stored(record, &shards, &mut rooms).await?;
        self.claim_stored(record, &manifests, &mut rooms).await
    }

    /// Puts the record into the pin of its manifest, once all writers would derive that pin alike.
    pub(super) async fn label_manifest(&self, record: &Record) -> Result<(), ApiError> {
        let Some(layout) = record.layout else { return Ok(()) };
        let claim = self.claims.get(&record.owner(), (layout.manifest, 0)).await?;
        let Some(mut claim) = claim.filter(|it| it.is_live() && !exports::is_labelled(it, record)) else {
            return Ok(());
        };
        if self.roster.require(Release::V0_7).await.is_err() {
            return Ok(());
        }
        claim.pin.options.metadata.extend(exports::label(record));
        self.put_claim(claim).await
    }

    /// An import makes the operator the owner of the `parts`, until their record has claimed them.
    async fn end_imported_pins(&self, record: &Record, parts: &[Part]) -> Result<(), ApiError> {
        let keys = Vec::from_iter(parts.iter().map(|part| PinKey::from_cid(&part.cid)));
        // The lines of an export by a Go peer have no marks.
        let may_lack_marks = record.is_imported;
        let is_imported =
            move |pin: &Pin| is_imported(pin) || (may_lack_marks && pin.options.name.is_empty());
        let imported = self.pinset.view(move |view| {
            let mut imported = Vec::new();
            for key in keys {
                let own = claims::read::own_pin(view, &key, &Owner::Operator)?;
                imported.extend(own.is_some_and(|(pin, _)| is_imported(&pin)).then_some(key));
            }
            Ok(imported)
        });
        for key in imported.await? {
            self.end_whole_pin(key).await?;
        }
        Ok(())
    }

    async fn mark_settled(&self, record: &Record) -> Result<(), ApiError> {
        let is_due = |newest: &Record| newest.is_same_version(record) && !newest.is_settled;
        self.update(record.id, |it| {
            is_due(&it).then(|| Record { is_settled: true, is_imported: false, ..it })
        })
        .await
        .map(drop)
    }

    pub(super) async fn set_depth(&self, claims: Vec<Claim>, depth: PinDepth) -> Result<(), ApiError> {
        for claim in claims {
            // A version is converted only once the shards have all its copies.
            let factors = claim.pin.options.replication;
            let shard_factors = (depth == PinDepth::DIRECT && factors.is_everywhere()).then_some(factors);
            self.put_claim(Claim { pin: Pin { depth, ..claim.pin }, size: None, shard_factors, ..claim })
                .await?;
        }
        Ok(())
    }

    /// Gives the versions that 0.6.0 has stored their [`Claim::shard_factors`], before those of `record` change.
    pub(super) async fn note_factors_in_versions(&self, record: &Record) -> Result<(), ApiError> {
        let Some(root) = record.root.as_ref().map(PinKey::from_cid) else { return Ok(()) };
        let mut versions = self.pinset.claims_on(root, Some(Owner::Operator)).await?;
        versions.retain(|claim| claim.is_live() && claim.is_sharded_version() && claim.pin.is_everywhere());
        for version in versions.into_iter().filter(|version| version.shard_factors.is_none()) {
            self.put_claim(Claim { shard_factors: Some(record.options.replication), ..version }).await?;
        }
        Ok(())
    }

    pub(super) async fn release(&self, record: &Record) -> Result<(), ApiError> {
        let own = record.clone();
        let cids =
            self.pinset.view(move |view| read::claims_of(view, &own, |claim| Some(claim.pin.cid))).await?;
        self.keep_for_dependents(record).await?;
        self.end_claims(record, cids).await?;
        self.mark_settled(record).await
    }
}
