//! Announces the expiries that a restore or an import brings back. Their owners may have extended them since.

use cluster_api_types::Timestamp;
use cluster_core::{
    PinKey, UnixSeconds,
    backup::expiry::{self, POSTPONED_BY},
    ports::datastore::{Cursor, Datastore, MAX_PAGE, StoreError, Tree},
};
use cluster_runtime::now;

/// How many pins are named.
const NAMED: usize = 10;

/// The pins with an expiry.
#[derive(Default)]
pub(crate) struct Expiring {
    total: u64,
    expired: u64,
    postponed: u64,
    first: Vec<(UnixSeconds, PinKey)>,
}

impl Expiring {
    pub(crate) fn count(store: &dyn Datastore) -> Result<Self, StoreError> {
        let (mut cursor, mut found) = (Cursor::all(Tree::ByExpiry), Self::default());
        while !cursor.is_done() {
            for (index, _) in cursor.next_page(store, MAX_PAGE)? {
                let Some((seconds, key)) = index.split_first_chunk() else { continue };
                let Ok(key) = PinKey::from_bytes(key) else { continue };
                found.add(UnixSeconds(u64::from_be_bytes(*seconds)), key);
            }
        }
        expiry::visit_hidden(store, |at, key| found.add(at, key))?;
        Ok(found)
    }

    fn add(&mut self, at: UnixSeconds, key: PinKey) {
        self.total += 1;
        self.expired += u64::from(at <= now().seconds());
        self.first.push((at, key));
        self.first.sort_by_key(|(at, _)| *at);
        self.first.truncate(NAMED);
    }

    pub(crate) fn with_postponed(self, postponed: u64) -> Self {
        Self { postponed, ..self }
    }

    pub(crate) fn report(&self) {
        let Self { total, expired, postponed, first } = self;
        if *total > 0 {
            eprintln!(
                "warning: pins with an expiry, which may have been extended since: {total}. `cluster-ctl pin edit --expire-in \
                 never <CID>` removes one, and `pin restore <CID>` undoes one; for a tenant's pin, use its token. The first:"
            );
            first
                .iter()
                .for_each(|(at, key)| eprintln!("  {key} expires at {}", Timestamp::from(at.millis())));
        }
        if *postponed > 0 {
            let days = POSTPONED_BY.as_secs() / (24 * 3600);
            eprintln!(
                "warning: expiries that had passed, and are postponed by {days} days from now: {postponed}"
            );
        }
        if *expired > 0 {
            eprintln!(
                "warning: pins that have expired, and are unpinned when the peer starts: {expired}. `cluster-ctl pin restore <CID>` \
                 brings one back until garbage is collected"
            );
        }
    }
}
