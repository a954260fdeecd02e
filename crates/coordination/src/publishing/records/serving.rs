//! Keeps the gateways at the last version of a followed name until the next is complete (reference/names.md#following-a-name).
//!
//! The row of the newest record says by which record to serve, so a gateway asks nobody.

use cluster_core::{
    PeerId, PinDepth, PinKey,
    naming::KeptRecord,
    ports::cluster_api::ApiError,
    tables::{self, Write},
};
use cluster_ipns::IpnsRecord;
use cluster_runtime::now;

use super::{LEASE, RecordService, row_key};
use crate::pins::service::PinService;

impl RecordService {
    /// Like [`RecordService::keep_alive`], for a followed record whose content has its copies.
    pub(crate) async fn serve(&self, whole: &IpnsRecord) -> Result<(), ApiError> {
        let until = now().plus(LEASE);
        let bytes = whole.bytes().to_vec();
        self.store(self.writes(whole, until, |_| bytes.clone()).await?).await?;
        let Some((newest, row)) = self.stored(whole.name()).await? else { return Ok(()) };
        // Visitors who get a newer version already must not go back.
        let is_news = IpnsRecord::stored(whole.name(), &row.served)
            .map_or(newest == *whole, |served| whole.is_newer_than(&served));
        if is_news { self.rewrite(&newest, KeptRecord { served: bytes, ..row }).await } else { Ok(()) }
    }

    /// Has the gateways go on to the newest record if the key is no longer followed, or if any pin has that content. So a tenant
    /// who follows a name, and has no room for it, holds it back for nobody who has.
    pub(crate) async fn release(
        &self,
        key: PeerId,
        is_followed: bool,
        pin_service: &PinService,
    ) -> Result<(), ApiError> {
        let Some((newest, row)) = self.stored(key).await? else { return Ok(()) };
        if !is_followed {
            return self.rewrite(&newest, KeptRecord { served: Vec::new(), ..row }).await;
        }
        if let Some(cid) = newest.cid().filter(|_| row.served != row.bytes)
            && let Some((pin, _)) = self.pinset.pin_of(PinKey::from_cid(&cid)).await?
            && pin.depth == PinDepth::RECURSIVE
            && !pin_service.copies.complete_among(&self.roster.running_holders(&pin), &pin).await.is_empty()
            && self.stored(key).await?.is_some_and(|(_, now)| now == row)
        {
            self.rewrite(&newest, KeptRecord { served: row.bytes.clone(), ..row }).await?;
        }
        Ok(())
    }

    async fn rewrite(&self, record: &IpnsRecord, row: KeptRecord) -> Result<(), ApiError> {
        self.store(vec![Write::put::<tables::Records>(&row_key(record), &row)]).await
    }
}
