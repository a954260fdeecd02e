//! Brings into this peer's store what a backup needs, and names what stays outside (ADR 0029).

use super::backup::{BackupService, impossible};
use crate::{
    membership::inventory::{LocalState, LocalStates},
    sync::status::Changes,
};
use cluster_core::{
    UnixMillis, claims,
    inventory::StateKind,
    pinset::counters::Counters,
    ports::{cluster_api::ApiError, files_api::FilesApi},
    tables::{Tenants, UsesShards},
};
use cluster_runtime::now;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// An MFS that keeps changing is claimed every 10 s.
const CLAIM_LIMIT: Duration = Duration::from_secs(12);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// What is known of the state outside this peer's store.
#[derive(Default)]
struct Gaps {
    /// With only the fresh roots that have no claim here.
    states: LocalStates,
    /// Why changes of the pinset may be missing.
    behind: Option<String>,
    /// Why rows of the tables may be missing.
    unsynced: Option<String>,
    /// Whether tenants were lost with a store.
    has_orphans: bool,
}

impl BackupService {
    /// Gets what the writers have acknowledged so far. Returns what the store still lacks, and how many of those are
    /// a Kubo's own.
    pub(super) async fn catch_up_for_backup(&self) -> Result<(Vec<String>, usize), ApiError> {
        let began = now();
        let mut states = LocalStates::of_writers(&self.sync_status).await;
        // Not even a partial file, because it would replace the backup that is needed now.
        if let Some(cause) = states.lost_state(&self.roster) {
            return Err(impossible(cause));
        }
        let deadline = Instant::now() + CLAIM_LIMIT;
        while !self.drop_claimed(&mut states, began).await? && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }
        let behind = self.sync_status.catch_up(Changes::All).await.err();
        let behind = behind.or_else(|| states.content_without_state(&self.roster));
        // An empty file must not replace yesterday's backup.
        if let Some(cause) = &behind
            && self.pinset.read(|store| Ok(Counters::load(&*store.snapshot()?)?.pins() == 0)).await?
        {
            return Err(impossible(cause));
        }
        let mut unsynced = self.tables.sync_rows().await.err().map(|error| error.to_string());
        if self.roster.rows().has::<UsesShards>(&()) && !self.tables.sync_public_rows().await {
            unsynced.get_or_insert_with(|| "a writer has not sent its records of sharded roots".to_owned());
        }
        self.drop_claimed(&mut states, began).await?;
        let mut orphans = self.pinset.view(claims::read::owners).await?;
        let known = self.roster.rows();
        orphans.retain(|owner| !owner.is_operator() && !known.has::<Tenants>(owner));
        let gaps = Gaps { states, behind, unsynced, has_orphans: !orphans.is_empty() };
        let of_kubo = self.describe(&gaps, &[StateKind::KuboMfs, StateKind::KuboKeys]).len();
        Ok((self.describe(&gaps, &StateKind::ALL), of_kubo))
    }

    /// Returns what this peer has outside its store.
    pub(super) async fn local_gaps(&self) -> Result<Vec<String>, ApiError> {
        let began = now();
        let local = self.roster.local;
        let mut gaps = Gaps::default();
        gaps.states.answered.extend(LocalState::ask(&self.roster, local).await?.map(|state| (local, state)));
        self.drop_claimed(&mut gaps.states, began).await?;
        gaps.behind = self.recovery.has_lost_state().then(|| gaps.states.lost_state(&self.roster)).flatten();
        Ok(self.describe(&gaps, &StateKind::ALL))
    }

    /// Drops the fresh roots that have a claim, or a claimed successor from after `began`. Returns whether none is left.
    async fn drop_claimed(&self, states: &mut LocalStates, began: UnixMillis) -> Result<bool, ApiError> {
        for claimed in self.files.list(None).await? {
            if let Some(state) = states.answered.get_mut(&claimed.peer) {
                state.fresh_roots.retain(|root| {
                    root.owner != claimed.owner.as_str()
                        || (claimed.changed <= began && root.cid != claimed.cid.to_string())
                });
            }
        }
        Ok(states.answered.values().all(|state| state.fresh_roots.is_empty()))
    }

    fn describe(
        &self,
        Gaps { states, behind, unsynced, has_orphans }: &Gaps,
        kinds: &[StateKind],
    ) -> Vec<String> {
        let answered = || states.answered.iter().map(|(peer, state)| (self.roster.name_of(peer), state));
        let mut lacks = Vec::new();
        for kind in kinds {
            match kind {
                StateKind::Pins => lacks.extend(behind.iter().map(|cause| format!("any pins that have not arrived: {cause}"))),
                // Other surplus copies are found again by their pins.
                StateKind::SurplusCopies => {
                    lacks.extend(answered().filter(|(_, state)| state.replaced_copies > 0).map(|(peer, _)| {
                        format!("the replaced pins that {peer} keeps for unfinished updates: `pin restore` brings them back")
                    }));
                }
                // These are content.
                StateKind::UnpinnedUploads => {}
                // The others have sent theirs.
                StateKind::UnsentChanges => lacks.extend(states.silent.iter().map(|peer| {
                    format!("any changes and files (MFS) that only {} has: it does not answer", self.roster.name_of(peer))
                })),
                StateKind::MfsRoots => {
                    for (peer, state) in answered() {
                        lacks.extend(state.fresh_roots.iter().map(|root| {
                            let whose = root.tenant().map_or_else(|| "the operator".to_owned(), |owner| owner.to_string());
                            format!("the root {} of the file system (MFS) of {whose} on {peer}, which has no claim yet", root.cid)
                        }));

                    }
                }
                StateKind::GuardedTables => {
                    let lost = "the lost tenants that `tenant ls --orphans` lists: keep your earlier backups";
                    lacks.extend(has_orphans.then(|| lost.to_owned()));
                    lacks.extend(unsynced.iter().map(|cause| format!("any tenants, tokens and keys that are not synced: {cause}")));
                }
                StateKind::KuboMfs => lacks.extend(answered().filter_map(|(peer, state)| match &state.kubo_error {
                    Some(error) => Some(format!("any files (MFS) and keys that the Kubo of {peer} has of its own: {error}")),
                    None => {
                        let root = state.kubo.mfs_root.as_ref()?;
                        Some(format!("the file system (MFS) of the Kubo of {peer}: `cluster-ctl pin add {root}` includes it"))
                    }
                })),
                StateKind::KuboKeys => {
                    lacks.extend(answered().filter(|(_, state)| !state.kubo.keys.is_empty()).map(|(peer, state)| {
                        format!("the keys {} of the Kubo of {peer}: `ipfs key export` saves them", state.kubo.key_names())
                    }));
                }
            }
        }
        lacks
    }
}
