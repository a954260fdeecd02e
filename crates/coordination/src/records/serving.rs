//! Keeps the gateways at the last version of a followed name until the next is complete (reference/names.md#following-a-name).
//!
//! The earlier record stays in the table meanwhile. Any pin of the newer content ends that, so a tenant who follows a name, and
//! cannot fetch it, holds it back for nobody who can.

use std::{future::ready, time::Duration};

use cluster_core::{PinKey, TrackerStatus, naming::read, ports::cluster_api::ApiError};
use cluster_names::{ClusterNames, IpnsRecord};
use cluster_runtime::now;
use futures_util::{StreamExt, stream::FuturesUnordered};
use tokio::time::timeout;

use super::Records;

/// After so many later records, an earlier one is no longer found.
const ROWS: usize = 32;
/// How many holders are asked, and for how long. A visitor is waiting.
const ASKED: usize = 8;
const PATIENCE: Duration = Duration::from_secs(2);

impl Records {
    /// Returns whether a followed name keeps what `record` leads to.
    pub(super) async fn is_followed(&self, record: &IpnsRecord) -> Result<bool, ApiError> {
        let Some(cid) = record.cid() else { return Ok(false) };
        let claims = self.pinset.claims_on(PinKey::from_cid(&cid), None).await?;
        let mut labels = claims.iter().filter(|claim| claim.is_live()).flat_map(|claim| &claim.label);
        Ok(labels.any(|label| label.as_str().starts_with("/ipns/")))
    }

    /// Returns whether the gateways need a record that a newer one has replaced.
    pub(super) async fn is_still_served(&self, earlier: &IpnsRecord) -> Result<bool, ApiError> {
        let Some(newest) = self.record(earlier.name()).await else { return Ok(false) };
        Ok(self.is_followed(earlier).await? && !self.is_complete(&newest).await)
    }

    /// Returns the last record whose content is complete, unless that is `newest`.
    pub(super) async fn stand_in_for(&self, newest: &IpnsRecord) -> Option<IpnsRecord> {
        let key = newest.name();
        let rows = self.pinset.read(move |store| Ok(read::last_records(&*store.snapshot()?, &key, ROWS)?));
        let mut earlier =
            Vec::from_iter(rows.await.ok()?.iter().filter_map(|row| IpnsRecord::stored(key, &row.bytes)));
        earlier.retain(|record| record.sequence() < newest.sequence() && record.valid_until() > now());
        if earlier.is_empty() || self.is_complete(newest).await {
            return None;
        }
        for record in earlier {
            if self.is_complete(&record).await {
                return Some(record);
            }
        }
        None
    }

    /// Returns whether a running peer has pinned what `record` leads to. A path has no pin, so it is not waited for.
    async fn is_complete(&self, record: &IpnsRecord) -> bool {
        let Some(key) = record.cid().as_ref().map(PinKey::from_cid) else { return true };
        let Ok(Some((pin, _))) = self.pinset.pin_of(key.clone()).await else { return false };
        let (roster, key) = (&self.roster, &key);
        let mut holders = roster.running_holders(&pin);
        holders.sort_by_key(|peer| *peer != roster.local);
        let has_it = |peer| async move {
            roster
                .calls(peer)
                .status(key.clone())
                .await
                .is_ok_and(|told| told.on_peer.status == TrackerStatus::Pinned)
        };
        let answers = FuturesUnordered::from_iter(holders.into_iter().take(ASKED).map(has_it));
        timeout(PATIENCE, answers.any(ready)).await == Ok(true)
    }
}
