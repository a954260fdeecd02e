//! Makes and ends derived records, which keep shards for tenants and names while the operator has no pin of their root.

use super::{Sharding, tenants::public_options};
use cluster_core::{
    PinDepth, PinKey,
    claims::{self, Claim},
    ports::cluster_api::ApiError,
    shards::{Record, State, read},
};
use cluster_runtime::random;

impl Sharding {
    /// Ends a derived record on which no claim depends any more. A claim that arrives later brings the root back.
    pub(super) async fn retire(&self, record: &Record) -> Result<(), ApiError> {
        let Some(root) = record.root.as_ref().map(PinKey::from_cid) else { return Ok(()) };
        self.tables.sync_rows().await?;
        if self.wanted(record).await?.has_dependents {
            return Ok(());
        }
        let claims = self.pinset.claims_on(root.clone(), None).await?;
        let is_whole = |claim: &Claim| {
            claim.is_live() && claim.owner != record.owner() && claim.pin.depth != PinDepth::DIRECT
        };
        if record.layout.is_none() || !claims.iter().any(is_whole) {
            return self.end(record, State::Removed).await;
        }
        // The whole copies may be made from the shards.
        let Some((whole, _)) = self.pinset.pin_of(root).await? else { return Ok(()) };
        let is_recursive = whole.depth != PinDepth::DIRECT;
        let is_conversion = claims.iter().any(|claim| is_whole(claim) && claim.was_sharded);
        let is_certain = !is_conversion || self.has_every_writer().await;
        if is_recursive && is_certain && self.can_replace_shards(&whole, record).await {
            // First, because the end of the record makes the job drop this step.
            if is_conversion {
                self.finish_conversions(whole.key()).await?;
            }
            self.end(record, State::Replaced).await?;
        }
        Ok(())
    }

    /// Every writer has been heard since the conversions of `root`, so the next record of it need not wait for them.
    async fn finish_conversions(&self, root: PinKey) -> Result<(), ApiError> {
        let rows = self.pinset.view(move |view| {
            let mut converted = claims::read::on(view, &root, None)?;
            converted
                .retain_mut(|claim| !claim.depends_on_shards() && std::mem::take(&mut claim.was_sharded));
            claims::read::amendments(view, &converted, &[])
        });
        self.tables.amend(rows.await?).await
    }

    /// Makes a derived record for the claims that still depend on an `ended` one.
    pub(super) async fn keep_for_dependents(&self, ended: &Record) -> Result<(), ApiError> {
        let own = ended.clone();
        if !self.pinset.view(move |view| read::strands_dependents(view, &own)).await? {
            return Ok(());
        }
        let wanted = self.wanted(&Record { is_derived: true, ..ended.clone() }).await?;
        let options = public_options(&wanted.placing(ended).options);
        // Other peers compare this time with the ends of claims, so it must not come from a clock that is ahead.
        let record = ended.revived(random(), options, self.roster.local, self.roster.earliest_time());
        let record = Record { is_derived: true, ..record };
        self.claim_as(&record, ended).await
    }
}
