//! The Merkle-CRDT implementation of `Consensus`.

use crate::{
    CrdtHistory,
    crdt::{CrdtInput, PinHistory, read_health},
};
use cluster_core::{
    PeerId, PinKey,
    pinset::Input,
    ports::{
        BoxFuture, Consensus, Datastore, History, PeerSet,
        consensus::{Applied, CrdtHealth, Operation, SubmitError},
        datastore::StoreError,
    },
    tables::Change,
    trust::TrustSet,
};
use cluster_runtime::Pinset;
use std::sync::Arc;

/// Maximum combined number of block links and tombstones in one `republish` call. This amounts to about 250 kB of links
/// or 1 MB of tombstones.
const MAX_REPUBLISHED: usize = 5000;

/// The Merkle-CRDT implementation of `Consensus`, which submits changes to the local pinset writer. Membership is
/// implicit: a peer counts as a member while its metrics keep arriving (internals/wire-protocol.md#membership).
#[derive(Clone)]
pub struct CrdtConsensus {
    trust: Arc<TrustSet>,
    members: Arc<dyn PeerSet>,
    pinset: Pinset<CrdtInput>,
    store: Arc<dyn Datastore>,
    history: Option<Arc<CrdtHistory>>,
}

impl std::fmt::Debug for CrdtConsensus {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CrdtConsensus").field("trust", &self.trust).finish_non_exhaustive()
    }
}

impl CrdtConsensus {
    /// Creates the `Consensus` implementation. `pinset` must be the handle of the thread that writes to `store`.
    pub fn new(
        trust: Arc<TrustSet>,
        members: Arc<dyn PeerSet>,
        pinset: Pinset<CrdtInput>,
        store: Arc<dyn Datastore>,
    ) -> Self {
        Self { trust, members, pinset, store, history: None }
    }

    /// Lets the history be pruned.
    #[must_use]
    pub fn with_history(self, history: CrdtHistory) -> Self {
        Self { history: Some(Arc::new(history)), ..self }
    }
}

impl Consensus for CrdtConsensus {
    fn name(&self) -> &'static str {
        "crdt"
    }

    fn submit(&self, operation: Operation) -> BoxFuture<'_, Result<Applied, SubmitError>> {
        Box::pin(self.pinset.submit(operation))
    }

    fn change_tables(&self, change: Change) -> BoxFuture<'_, Result<(), SubmitError>> {
        Box::pin(async move {
            let group = vec![(Input::Backend(CrdtInput::Tables(change)), cluster_runtime::now())];
            self.pinset.carry_out(group).await.map_err(|failed| SubmitError::Busy { cause: failed.cause })?;
            let store = self.store.clone();
            let synced = cluster_runtime::blocking(move || store.sync()).await;
            synced.unwrap_or(Err(StoreError::Closed)).map_err(|error| SubmitError::from_store(&error))
        })
    }

    fn members(&self) -> Vec<PeerId> {
        self.members.members()
    }

    fn is_trusted(&self, peer: &PeerId) -> bool {
        self.trust.is_trusted(peer)
    }

    fn republish(&self, pins: Vec<PinKey>) -> BoxFuture<'_, Result<usize, StoreError>> {
        let store = self.store.clone();
        Box::pin(async move {
            let read = cluster_runtime::blocking(move || {
                PinHistory::of(&*store.snapshot()?, &pins, MAX_REPUBLISHED)
            });
            let pin_history = read.await.unwrap_or(Err(StoreError::Closed))?;
            let count = pin_history.len();
            if count > 0 {
                self.pinset.backend(CrdtInput::Republish(pin_history)).await;
            }
            Ok(count)
        })
    }

    fn history(&self) -> Option<&dyn History> {
        self.history.as_deref().map(|history| history as _)
    }

    fn crdt_health(&self) -> BoxFuture<'_, Result<Option<CrdtHealth>, StoreError>> {
        let store = self.store.clone();
        Box::pin(async move {
            let read = cluster_runtime::blocking(move || read_health(&*store.snapshot()?).map(Some));
            read.await.unwrap_or(Err(StoreError::Closed))
        })
    }
}
