//! Keeps the record of a published name valid, and ahead of all others (reference/names.md#renewal).

use std::time::Duration;

use cluster_core::{
    naming::{Name, Version},
    ports::cluster_api::ApiError,
};
use cluster_ipns::IpnsRecord;
use cluster_runtime::now;

use super::{LOOKUP_LIMIT, NameService};
use crate::publishing::names::publish::next_sequence;

/// Returns whether at most so many `quarters` of the lifetime of a name's record are left.
pub(super) fn has_left(name: &Name, record: Option<&IpnsRecord>, quarters: u32) -> bool {
    name.current().is_some()
        && record
            .is_none_or(|record| record.valid_until().since(now()) <= name.settings.lifetime / 4 * quarters)
}

/// Returns whether the current version needs a higher sequence number, because another value has its own or a higher one, or
/// another version needs a new one.
fn is_contested(name: &Name, record: Option<&IpnsRecord>) -> bool {
    if name.is_overtaken() {
        // While that record is renewed, somebody means it.
        return name.ahead.until.since(now()) <= (name.settings.lifetime / 8).min(Duration::from_hours(1));
    }
    let differs = |(current, record): (&Version, &IpnsRecord)| {
        record.sequence() == current.sequence && record.cid() != Some(current.cid)
    };
    name.repeats_a_number() || name.current().zip(record).is_some_and(differs)
}

/// Returns whether the first writer has more to do for a name than to wait for a fetch.
pub(super) fn is_due(name: &Name, record: Option<&IpnsRecord>) -> bool {
    let known = name.current().map_or(0, |current| current.sequence)..=name.sequence();
    // A record from elsewhere hides the cluster's own, so renewing that would change nothing.
    let is_hidden = record.is_some_and(|record| record.sequence() > *known.start());
    (has_left(name, record, 3) && !is_hidden)
        || is_contested(name, record)
        || record.is_some_and(|record| !known.contains(&record.sequence()))
}

impl NameService {
    /// The versions keep their times, and so lose to what a user publishes with the same number.
    pub(super) async fn renumber_if_contested(
        &self,
        name: &Name,
        record: Option<&IpnsRecord>,
    ) -> Result<Name, ApiError> {
        let renumber = |name: &mut Name| {
            if name.current().is_some() && is_contested(name, record) {
                name.renumber(next_sequence(name)?);
                name.problem = (name.next_time(now()), String::new());
            }
            Ok(())
        };
        Ok(self.change(name, &renumber).await?.0)
    }

    pub(super) async fn renew(&self, name: Name) -> Result<(), ApiError> {
        let Some(key) = name.key else { return Ok(()) };
        // A fetch must not hold up the renewal.
        let mut name = self.take_if_complete(name.clone()).await.unwrap_or(name);
        let stored = self.records.stored(key).await?.map(|(record, _)| record);
        if !is_due(&name, stored.as_ref()) {
            return Ok(());
        }
        let found = self.records.find(key, LOOKUP_LIMIT.min(name.settings.lifetime / 8)).await;
        let newest = IpnsRecord::newest(stored.into_iter().chain(found));
        if let Some(newest) = &newest {
            let fresh = self.reread(&name).await?.unwrap_or(name);
            name = self.take_over(fresh, newest).await?;
        }
        if is_contested(&name, newest.as_ref()) {
            return self.renumber_if_contested(&name, newest.as_ref()).await.map(drop);
        }
        let _turn = self.turn(&name).await;
        let Some(name) = self.reread(&name).await?.filter(|name| name.current().is_some()) else {
            return Ok(());
        };
        let writes = self.sign(&name).await?;
        if !writes.is_empty() {
            self.tables.store(writes).await?;
        }
        Ok(())
    }
}
