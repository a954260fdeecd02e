//! The state of a peer that the pinset does not show, and how to ask for it (ADR 0029).

use super::{
    Inventory,
    store_state::{KUBO_LIMIT, StoreState},
};
use crate::{
    SyncStatus,
    ownership::mfs::FreshRoot,
    pinset_reader::PinsetReader,
    roster::{Roster, inventory_query::InventoryQuery},
};
use cluster_core::{
    Cid, PeerId, PinDepth, PinKey, UnixMillis,
    inventory::KuboState,
    naming,
    pinset::{
        TrackedState,
        counters::{Counter, Counters},
    },
    ports::{
        cluster_api::ApiError,
        datastore::{MAX_PAGE, Tree},
        rpc::CallError,
    },
    tables::{Tenants, Tokens},
};
use cluster_runtime::now;
use futures_util::{StreamExt, future::join, stream};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::timeout;

/// A peer that takes longer to answer counts as silent.
const ANSWER_LIMIT: Duration = Duration::from_secs(5);

const ASKED_AT_ONCE: usize = 32;

/// What a peer has that may be nowhere else. Its pins and copies are too many, and have their own inquiries.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LocalState {
    /// The peer's clock, in milliseconds since 1970.
    pub(crate) time: u64,
    /// Whether `batching` holds acknowledged changes back, or IPNS records wait in the outbox.
    pub(crate) has_unsent_changes: bool,
    /// The IDs of the owners with a running upload or change of their MFS.
    pub(crate) uploading: Vec<String>,
    /// Whether an upload of the last minute has no pin.
    pub(crate) has_new_uploads: bool,
    pub(crate) fresh_roots: Vec<FreshRoot>,
    /// The changes of its file systems with a higher number came after this answer. 0.6.0 does not say.
    pub(crate) latest_change: Option<u64>,
    /// How many removed pins it keeps until their successors are complete.
    pub(crate) replaced_copies: u64,
    /// Whether it has tokens, tenants, names, or claims on its MFS roots.
    pub(crate) has_guarded_rows: bool,
    store: StoreState,
    /// The size of the blocks that its node has found, and that no pin claims.
    pub(crate) unclaimed_bytes: u64,
    pub(crate) kubo: KuboState,
    /// Why `kubo` is not known.
    pub(crate) kubo_error: Option<String>,
}

/// The answers of several peers.
#[derive(Default)]
pub(crate) struct LocalStates {
    pub(crate) answered: BTreeMap<PeerId, LocalState>,
    /// The peers of which nothing is known.
    pub(crate) silent: Vec<PeerId>,
}

impl LocalState {
    pub(super) fn without_kubo(self) -> Self {
        Self { kubo: KuboState::default(), kubo_error: None, ..self }
    }

    /// Returns `None` if `peer` cannot answer: it is a Go peer, or does not trust this peer.
    pub(crate) async fn ask(roster: &Roster, peer: PeerId) -> Result<Option<Self>, CallError> {
        let ask = InventoryQuery::LocalState.put(roster, peer);
        let late = CallError::Timeout { method: "Cluster.Ask", after: ANSWER_LIMIT };
        timeout(ANSWER_LIMIT, ask).await.unwrap_or(Err(late))
    }

    /// Returns whether the peer has content from before its store, and has not synced yet.
    pub(crate) fn has_new_store(&self) -> bool {
        self.store.lost_at().is_some()
    }
}

impl LocalStates {
    /// Asks this peer and all other known writers. Those that cannot answer are left out.
    ///
    /// Ask before syncing pins and rows: then a root or an upload is either listed here, or its claim is among the changes.
    pub(crate) async fn of_writers(sync_status: &SyncStatus) -> Self {
        let roster = &*sync_status.roster;
        let mut writers = sync_status.writers().await;
        writers.retain(|peer, _| !roster.is_foreign(peer));
        writers.insert(roster.local, true);
        let ask = |(peer, is_present)| async move {
            (peer, if is_present { LocalState::ask(roster, peer).await.ok() } else { None })
        };
        let mut answers = stream::iter(Vec::from_iter(writers.into_iter().map(ask))).buffered(ASKED_AT_ONCE);
        let mut states = Self::default();
        while let Some((peer, answer)) = answers.next().await {
            match answer {
                Some(state) => states.answered.extend(state.map(|state| (peer, state))),
                None => states.silent.push(peer),
            }
        }
        states
    }

    /// Lists the writers that have the state which `peer` lacks, whose store was created at `time`.
    pub(crate) fn covering(&self, peer: &PeerId, time: UnixMillis) -> Vec<PeerId> {
        let Some(new) = self.answered.get(peer) else { return Vec::new() };
        let sources = self.answered.iter().filter(|(_, state)| state.store.covers(peer, &new.store, time));
        sources.map(|(source, _)| *source).collect()
    }

    /// Returns whether the state of `peer` began empty, and was never restored, imported or accepted by the operator.
    pub(crate) fn descends_from_none(&self, peer: &PeerId) -> bool {
        self.answered.get(peer).is_some_and(|state| state.store.descends_from_none())
    }

    /// Describes a writer that has lost a state which none of the others has.
    pub(crate) fn lost_state(&self, roster: &Roster) -> Option<String> {
        let (peer, state) = self.answered.iter().find(|(peer, state)| {
            state.store.lost_at().is_some_and(|time| self.covering(peer, time).is_empty())
        })?;
        Some(state.store.describe_loss(&roster.name_of(peer)))
    }

    /// Describes unclaimed blocks that cannot come from this cluster's own past, so that their pins may be of a lost state.
    pub(crate) fn content_without_state(&self, roster: &Roster) -> Option<String> {
        let (peer, _) = self
            .answered
            .iter()
            .find(|(_, state)| state.unclaimed_bytes > 0 && state.store.began_without_content())?;
        let running = roster.running();
        // They may be newer than a backup, or the garbage on the disk of a peer that is gone.
        let has_past = |store: &StoreState| !store.descends_from_none() || store.misses_companion(&running);
        if self.answered.values().any(|state| has_past(&state.store)) {
            return None;
        }
        Some(format!(
            "{} has unclaimed blocks, whose pins may have been in a store that is lost. Restore that store's backup, or \
             discard them with `cluster-ctl ipfs gc --unclaimed`",
            roster.name_of(peer)
        ))
    }
}

/// Returns whether the pinset has a recursive pin of `root`, whose copies are then those of the root.
pub(crate) async fn is_in_pinset(pinset: &PinsetReader, root: &str) -> Result<bool, ApiError> {
    let Ok(cid) = root.parse::<Cid>() else { return Ok(false) };
    Ok(pinset.pin_of(PinKey::from_cid(&cid)).await?.is_some_and(|(pin, _)| pin.depth == PinDepth::RECURSIVE))
}

impl Inventory {
    pub(super) async fn local_state(&self) -> Result<LocalState, ApiError> {
        // In this order, what moves on meanwhile is still seen: from an upload to a root to an unsent change.
        let uploading = [self.reservations.uploading(), self.files.changing().await?].concat();
        // A failure to list them must not hide the rest.
        let has_new_uploads = self.has_new_uploads().await.unwrap_or(true);
        let rows = self.roster.rows();
        // Before the roots, so that each change up to this one is either settled or among the fresh roots.
        let latest_change = self.files.latest_change().await?;
        let roots = self.files.roots().await?;
        let mut fresh_roots = Vec::new();
        let has_roots = !roots.is_empty();
        for (root, is_settled) in roots {
            let tenant = root.tenant().and_then(|owner| rows.get::<Tenants>(&owner));
            if tenant.is_none_or(|tenant| tenant.removed.is_none())
                && !(is_settled && is_in_pinset(&self.pinset, &root.cid).await?)
            {
                fresh_roots.push(root);
            }
        }
        let stored = self.pinset.read(|store| {
            let view = store.snapshot()?;
            let mut names = naming::read::names_of(None);
            let mut has_names = false;
            while !has_names && !names.is_done() {
                has_names = !naming::read::next_names(&*view, &mut names, MAX_PAGE)?.is_empty();
            }
            Ok((!view.prefix(Tree::Pending, &[], 1)?.is_empty(), has_names))
        });
        let (has_pending, has_names) = stored.await?;
        let (kubo, store) = join(self.kubo_state(), Box::pin(self.store_state())).await;
        Ok(LocalState {
            time: now().0,
            has_unsent_changes: (has_pending && !self.roster.is_raft)
                || !self.pinset.read(|store| Ok(cluster_ipns::outbox::keys(store)?)).await?.is_empty(),
            uploading: uploading.iter().map(|owner| owner.as_str().to_owned()).collect(),
            has_new_uploads,
            fresh_roots,
            latest_change: Some(latest_change.0),
            replaced_copies: self
                .pinset
                .view(Counters::load)
                .await?
                .get(Counter::State(TrackedState::Replaced)),
            has_guarded_rows: has_names
                || has_roots
                || rows.keys::<Tokens>().next().is_some()
                || rows.list::<Tenants>().any(|(_, tenant)| tenant.removed.is_none()),
            store: store?,
            unclaimed_bytes: self.ipfs.unclaimed_bytes(),
            kubo_error: kubo.as_ref().err().cloned(),
            kubo: kubo.unwrap_or_default(),
        })
    }

    /// Returns what Kubo has of its own, without the root and the keys that the cluster has taken over.
    async fn kubo_state(&self) -> Result<KuboState, String> {
        let Some(kept) = self.ipfs.kept_blocks() else { return Ok(KuboState::default()) };
        let read = async {
            let mut state = kept.kubo_state().await?;
            if let Some(root) = &state.mfs_root
                && is_in_pinset(&self.pinset, root).await?
            {
                state.mfs_root = None;
            }
            self.pinset.view(|view| naming::read::without_imported_keys(view, state)).await
        };
        timeout(KUBO_LIMIT, read).await.or(Err("it does not answer"))?.map_err(|error| error.to_string())
    }
}
