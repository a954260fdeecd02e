//! Makes and ends the claims of a record, and waits for their copies.

use super::{Sharding, impossible, rooms::Rooms};
use crate::{
    ownership::claims::Copies,
    pins::service::{CHANGED_AT_ONCE, SoleCopy},
    pinset_reader::pages::PINS_PER_CALL,
};
use cluster_core::{
    Cid, PeerId, Pin, PinKey,
    claims::{Admission, Claim},
    pinset::{read, removed},
    placement::Occasion,
    ports::{cluster_api::ApiError, consensus::Precondition},
    shards::{Part, Record},
};
use cluster_runtime::now;
use futures_util::{StreamExt, TryStreamExt, future::join_all, stream};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// What the error says if a shard does not get its copies.
pub(super) const CANNOT_COPY: &str = "complete a shard";

/// For how long too few holders of a shard may be at work. The tracker retries, and the planner moves what does not fit.
const PATIENCE: Duration = Duration::from_secs(20);

const ASK_READERS_EVERY: Duration = Duration::from_millis(500);

/// A reading of this age always counts.
const RECENT_READING: Duration = Duration::from_mins(1);

impl Sharding {
    pub(super) async fn put_claim(&self, claim: Claim) -> Result<(), ApiError> {
        self.claims.put(claim, Admission::Admitted, Precondition::None).await.map(drop)
    }

    /// Claims parts that are stored already. They keep their holders, or get those that they had when they were unpinned.
    pub(super) async fn claim_stored(
        &self,
        record: &Record,
        parts: &[Part],
        rooms: &mut Rooms,
    ) -> Result<(), ApiError> {
        for page in parts.chunks(PINS_PER_CALL) {
            let keys = Vec::from_iter(page.iter().map(|part| PinKey::from_cid(&part.cid)));
            let known = self.pinset.view(move |view| {
                let find = |key| match read::untagged_pin(view, key)? {
                    None => Ok(removed::get(view, key, now())?.map(|removed| removed.pin)),
                    pin => Ok(pin),
                };
                keys.iter().map(find).collect::<Result<Vec<_>, _>>()
            });
            let claims = page.iter().zip(known.await?).map(|(part, pin)| {
                let mut holders = pin.map(|pin| pin.allocations).unwrap_or_default();
                holders.retain(self.roster.may_hold());
                if usize::try_from(record.options.replication.max).is_ok_and(|max| holders.len() < max)
                    && let Ok(chosen) = rooms.choose(
                        self,
                        &record.options,
                        part.size,
                        Occasion { staying: &holders, ..Occasion::default() },
                    )
                {
                    holders
                        .extend(Vec::from_iter(chosen.allocations.iter().filter(|it| !holders.contains(it))));
                }
                part.claim(record, holders)
            });
            let claims = stream::iter(Vec::from_iter(claims)).map(Ok);
            claims.try_for_each_concurrent(CHANGED_AT_ONCE, |claim| self.put_claim(claim)).await?;
        }
        Ok(())
    }

    pub(super) async fn end_claims(&self, record: &Record, cids: Vec<Cid>) -> Result<(), ApiError> {
        let owner = &record.owner();
        let end = |cid| self.claims.end(owner, (cid, 0));
        stream::iter(cids).map(Ok).try_for_each_concurrent(CHANGED_AT_ONCE, end).await
    }

    /// Lists the peers that confirm a complete copy of `pin`.
    pub(crate) async fn confirmed(&self, pin: &Pin) -> Vec<PeerId> {
        let mut holders = self.roster.running_holders(pin);
        // While another claim keeps the CID on every peer, the operator's pin has no holders of its own.
        if pin.allocations.is_empty() {
            holders = self.roster.running();
            holders.retain(|peer| self.roster.may_confirm(peer));
        }
        self.claims.pin_service.copies.complete_among(&holders, pin).await
    }

    /// Waits until `parts` can replace other pins of their content. Returns `false` if the last copies are still being read.
    pub(super) async fn await_safe_copies(&self, record: &Record, parts: &[Part]) -> Result<bool, ApiError> {
        let mut unread = self.await_copies(record, parts).await?;
        let mut progressed = Instant::now();
        while !unread.is_empty() && progressed.elapsed() < PATIENCE {
            let before = unread.len();
            unread = self.unread(unread, record).await;
            if unread.len() < before {
                progressed = Instant::now();
            }
            if !unread.is_empty() {
                sleep(ASK_READERS_EVERY).await;
            }
        }
        Ok(unread.is_empty())
    }

    /// Returns those of the `sole` copies that were not read since `record` has changed, and has them read
    /// (reference/copies.md#the-last-copy-is-read).
    pub(super) async fn unread(&self, sole: Vec<SoleCopy>, record: &Record) -> Vec<SoleCopy> {
        // A clock that is ahead may have dated the change.
        let within = self.roster.dating_time().since(record.changed).max(RECENT_READING);
        self.claims.pin_service.copies.unread(sole, within).await
    }

    /// Waits until each of `parts` has its minimum of confirmed copies. Silent holders get others beside them. Returns the
    /// copies of the parts that have only one.
    pub(super) async fn await_copies(
        &self,
        record: &Record,
        parts: &[Part],
    ) -> Result<Vec<SoleCopy>, ApiError> {
        let needed = record.options.replication.needed();
        let mut sole = Vec::new();
        if !parts.is_empty() {
            self.claims.pin_service.send_batch().await;
        }
        for page in parts.chunks(PINS_PER_CALL) {
            let mut waiting = Vec::from_iter(page.iter().map(|part| PinKey::from_cid(&part.cid)));
            let began = Instant::now();
            let mut progressed = Instant::now();
            loop {
                let pins = self.pinset.pins_of(waiting.clone()).await?;
                let copies = join_all(pins.iter().map(|(pin, _)| self.confirmed(pin))).await;
                for ((pin, _), copies) in pins.iter().zip(copies).filter(|(_, copies)| copies.len() >= needed)
                {
                    waiting.retain(|key| *key != pin.key());
                    sole.extend(SoleCopy::among(&copies, pin));
                    progressed = Instant::now();
                }
                let Some(first) = waiting.first().map(PinKey::cid) else { break };
                let asked = began.elapsed();
                // Most are complete at once, and finding out why one is not costs a call to every peer.
                if asked >= Duration::from_secs(1) {
                    for key in &waiting {
                        self.claims.ensure_holders(key.cid(), needed, &[]).await?;
                    }
                    match self.claims.copies(&record.owner(), (first, 0)).await? {
                        Copies::Enough { .. } | Copies::Coming => progressed = Instant::now(),
                        Copies::Stuck(_) if progressed.elapsed() < PATIENCE => {}
                        Copies::Stuck(cause) | Copies::Refused(cause) => {
                            return impossible(CANNOT_COPY, format!("{first}: {cause}"));
                        }
                    }
                }
                sleep((asked / 4).clamp(Duration::from_millis(10), Duration::from_secs(2))).await;
            }
        }
        Ok(sole)
    }
}
