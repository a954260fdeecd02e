//! Postpones and announces the expiries that a restore, an import, a conversion or a recovery brings back. Their owners may have extended
//! them since.

use crate::{StateError, opened::writer};
use cluster_api_types::Timestamp;
use cluster_config::{ConsensusKind, Prepared};
use cluster_consensus::{
    crdt::{CrdtBackend, Packing},
    raft::RaftBackend,
};
use cluster_core::{
    PinKey, UnixSeconds,
    backup::expiry::{self, POSTPONED_BY},
    pinset::{Backend, Input, Writer, read},
    ports::datastore::{Cursor, Datastore, MAX_PAGE, Snapshot, StoreError, Tree},
};
use cluster_runtime::now;
use std::sync::Arc;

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
    /// Corrects the expiries in a new `store` for `consensus`, which has its pins and tables, by the time and by what the
    /// `replaced` store knows. Every command that brings state back ends with this.
    pub(crate) fn postpone(
        prepared: &Prepared,
        consensus: ConsensusKind,
        store: &Arc<dyn Datastore>,
        replaced: Option<&dyn Datastore>,
    ) -> Result<Self, StateError> {
        let config = &prepared.config;
        let local = prepared.identity.id();
        // A follower changes no pin, and expires none.
        if config.cluster.follower_mode {
            return Ok(Self::default());
        }
        let replaced = replaced.and_then(|store| store.snapshot().ok());
        let pins = match consensus {
            ConsensusKind::Crdt => {
                let backend = CrdtBackend::new(Packing::Immediate).in_run(cluster_runtime::random());
                amend_pins(writer(store.clone(), config, local, backend)?, replaced.as_deref())?
            }
            ConsensusKind::Raft => amend_pins(
                writer(store.clone(), config, local, RaftBackend::default())?,
                replaced.as_deref(),
            )?,
        };
        let claims = expiry::restore_claims(&**store, local, now())?;
        Ok(Self { postponed: pins + claims, ..Self::count(&**store)? })
    }

    fn count(store: &dyn Datastore) -> Result<Self, StoreError> {
        let mut cursor = Cursor::all(Tree::ByExpiry);
        let mut found = Self::default();
        while !cursor.is_done() {
            for (at, key) in cursor.next_page(store, MAX_PAGE)?.iter().filter_map(|(index, _)| entry(index)) {
                found.add(at, key);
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
                "warning: pins that the replaced store saw expire, and that are unpinned when the peer starts: {expired}. `cluster-ctl pin restore <CID>` \
                 brings one back until garbage is collected"
            );
        }
    }
}

/// Reads a key of [`Tree::ByExpiry`].
fn entry(index: &[u8]) -> Option<(UnixSeconds, PinKey)> {
    let (seconds, key) = index.split_first_chunk()?;
    Some((UnixSeconds(u64::from_be_bytes(*seconds)), PinKey::from_bytes(key).ok()?))
}

/// Returns how many pins were postponed.
fn amend_pins<B: Backend>(mut writer: Writer<B>, replaced: Option<&dyn Snapshot>) -> Result<u64, StoreError> {
    let store = writer.store().clone();
    // With one time for all, a pin that comes up again under its new expiry stays as it is.
    let time = now();
    let mut cursor = Cursor::all(Tree::ByExpiry);
    let mut postponed = 0;
    while !cursor.is_done() {
        let view = store.snapshot()?;
        for (_, key) in cursor.next_page_of(&*view, MAX_PAGE)?.iter().filter_map(|(index, _)| entry(index)) {
            let Some(mut pin) = read::untagged_pin(&*view, &key)? else { continue };
            let before = pin.options.expire_at;
            // A derived pin is counted by its claims.
            postponed += u64::from(expiry::restore_pin(&mut pin, replaced, time) && !pin.is_claimed);
            if pin.options.expire_at != before {
                writer.stage(Input::Amend(Box::new(pin)), time);
            }
        }
        if writer.staged_inputs() > 0 {
            writer.commit_unsynced(time).map_err(|failed| failed.error)?;
        }
    }
    Ok(postponed)
}
