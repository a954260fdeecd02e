//! Judges whether a running peer can go without a loss (reference/copies.md#the-verdict-of-a-drain). Every step needs an
//! answer: silence is a doubt, never a reason to go on.

mod copies;

use crate::{
    CopyConfirmer, PinService, SyncStatus,
    membership::inventory::{Exposure, KuboCopies, LocalState, LocalStates},
    pinset_reader::{PinsetReader, pages::PINS_PER_CALL},
    roster::{
        Roster,
        inventory_query::{Held, InventoryQuery, Strays, Uploads},
    },
    status::ClusterStatus,
    sync::status::Changes,
};
use cluster_core::{
    Cid, PeerId, StatusFilter, TrackerStatus,
    inventory::StateKind,
    ports::{cluster_api::ApiError, repair_api::Problem, rpc::CallError},
    shards::RootsAmong,
    tables::UsesShards,
};
use futures_util::TryStreamExt;
use std::sync::Arc;

/// Why the peer is to go.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Its machine is to be switched off, and perhaps wiped. The planner moves the copies.
    SwitchOff,
    /// It is removed. The pins at risk are allocated to other peers on the way.
    Removal,
}

/// A running peer that is to go.
#[derive(Clone, Copy)]
pub(crate) struct Leaving {
    pub(crate) peer: PeerId,
    /// ID of its IPFS daemon.
    pub(crate) daemon: PeerId,
    /// Whether that is down, so that only the peer's statuses tell what it has.
    pub(crate) is_daemon_down: bool,
    pub(crate) purpose: Purpose,
}

/// What would be lost with the peer.
#[derive(Default)]
pub(crate) struct Risk {
    /// Number of stored pins that need its copy. Each shard is one.
    pub(crate) at_risk: u64,
    /// How many of them are allocated to enough other peers.
    pub(crate) copying: u64,
    /// How many of those wait only for their last copy to be read.
    pub(crate) unread: u64,
    /// The sharded roots among the unread pins.
    pub(crate) unread_roots: RootsAmong,
    /// Those among the other pins at risk.
    pub(crate) lacking_roots: RootsAmong,
    /// The pins that only its IPFS daemon has, and that are not in the pinset.
    pub(crate) unknown_pins: Vec<Cid>,
    /// What else only it has or does, and waiting does not change.
    pub(crate) left_behind: Vec<String>,
    /// Why there may be more.
    pub(crate) doubt: Option<String>,
    /// The pins that have lost blocks, and of which other peers have all the rest.
    pub(crate) damaged: Vec<Problem>,
}

impl Risk {
    fn note_kubo(&mut self, state: Option<Exposure>) {
        self.left_behind.extend(state.filter(|state| state.copies == 1).map(|state| state.cause));
    }

    /// Returns the sharded roots among all pins at risk.
    pub(crate) fn roots(&self) -> RootsAmong {
        let mut all = RootsAmong::default();
        all.include(&self.unread_roots);
        all.include(&self.lacking_roots);
        all
    }

    /// Says what to do about the pins that are not in the pinset.
    pub(crate) fn unknown_pins_problem(&self) -> Option<Problem> {
        let cause = "only this peer has them, and they are not in the pinset. `cluster-ctl pin add` has them copied; \
                     `pin rm` after that gives them up";
        let pins = self.unknown_pins.len() as u64;
        let example = self.unknown_pins.first().copied();
        example.map(|_| Problem { pins, cause: cause.to_owned(), example })
    }
}

/// Why a judgement has ended early.
enum Stop {
    Doubt(String),
    Failed(ApiError),
}

impl From<ApiError> for Stop {
    fn from(error: ApiError) -> Self {
        Self::Failed(error)
    }
}

impl From<CallError> for Stop {
    fn from(error: CallError) -> Self {
        Self::Doubt(format!("the peer has not said what it holds: {error}"))
    }
}

fn require(is_so: bool, doubt: &str) -> Result<(), Stop> {
    if is_so { Ok(()) } else { Err(Stop::Doubt(doubt.to_owned())) }
}

/// Gathers the evidence.
pub(crate) struct Decommission {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) pin_service: Arc<PinService>,
    pub(crate) status: Arc<ClusterStatus>,
    pub(crate) sync_status: Arc<SyncStatus>,
    pub(crate) confirmer: CopyConfirmer,
}

impl Decommission {
    /// Finds out what would be lost. The caller has told all peers that `leaving` departs, so no more can come to rest on it.
    pub(crate) async fn judge(&self, leaving: Leaving) -> Result<Risk, ApiError> {
        let mut risk = Risk::default();
        match Box::pin(self.examine(leaving, &mut risk)).await {
            Ok(()) => {
                // The blocks that seem lost may be on a disk that is only unmounted.
                if !risk.damaged.is_empty()
                    && let Some(disk) =
                        Box::pin(crate::operator::disks::failed_of(&self.roster, leaving.peer)).await
                {
                    let example = risk.damaged.iter().find_map(|problem| problem.example).unwrap_or_default();
                    risk.left_behind.push(format!("its failed disk {disk} may have the missing blocks of pins such as {example}: mount it again, or remove those pins"));
                }
                Ok(risk)
            }
            Err(Stop::Doubt(doubt)) => Ok(Risk { doubt: Some(doubt), ..risk }),
            Err(Stop::Failed(error)) => Err(error),
        }
    }

    async fn examine(&self, leaving: Leaving, risk: &mut Risk) -> Result<(), Stop> {
        let roster = &*self.roster;
        let peer = leaving.peer;
        let answer = match LocalState::ask(roster, peer).await {
            Err(CallError::Failed { .. }) if leaving.is_daemon_down => None,
            answer => answer?,
        };
        let has_answered = answer.is_some();
        let state = answer.unwrap_or_default();
        let others = match state.kubo.mfs_root.is_some() || !state.kubo.keys.is_empty() {
            true => LocalStates::of_writers(&self.sync_status).await,
            false => LocalStates::default(),
        };
        let kubo = KuboCopies { roster, peer, state: &state, others: &others };
        let mut pending = None;
        // Backwards, so that what moves on meanwhile is still seen: an upload as a change, and that as a pin.
        for kind in StateKind::ALL.into_iter().rev() {
            match kind {
                StateKind::KuboKeys => risk.note_kubo(kubo.of_keys()),
                StateKind::KuboMfs => risk.note_kubo(kubo.of_mfs()),
                StateKind::GuardedTables if !has_answered => {}
                StateKind::GuardedTables => self.secure_tables(peer, &state, risk).await?,
                StateKind::MfsRoots => {
                    pending = state.fresh_roots.first().map(|root| root.describe("the peer"))
                }
                StateKind::UnpinnedUploads => pending = pending.or(self.pending_upload(leaving).await?),
                StateKind::UnsentChanges => self.secure_changes(peer).await?,
                StateKind::SurplusCopies => self.count_replaced(peer, risk).await?,
                StateKind::Pins => self.count_pins(leaving, risk).await?,
            }
        }
        if let Some((one, other)) = Box::pin(roster.linked_only_by(peer)).await {
            risk.left_behind.push(format!(
                "it is the only relay between {} and {}. Add a trusted peer that both can reach, or let one reach the other",
                roster.name_of(&one),
                roster.name_of(&other)
            ));
        }
        // Only now: a root may wait for the holders that counting the pins has added.
        if risk.at_risk > 0 {
            return Ok(());
        } else if let Some(doubt) = pending {
            return Err(Stop::Doubt(doubt));
        }
        // Kubo is a program of its own, and keeps its other pins when the peer beside it is removed.
        if leaving.purpose == Purpose::SwitchOff
            || self.roster.last_ping(&leaving.peer).has_node(&leaving.peer)
        {
            let strays = self.strays_of(peer).await?;
            // A stray that has entered the pinset since the pins were counted would be in neither list.
            let may_be_missed = strays.last_change.is_some_and(|time| time >= state.time);
            risk.unknown_pins = self.only_on(leaving, strays).await?;
            if may_be_missed && risk.unknown_pins.is_empty() {
                risk.damaged.clear();
                self.secure_changes(peer).await?;
                self.count_replaced(peer, risk).await?;
                self.count_pins(leaving, risk).await?;
            }
            // A node that has lost its index too lists no pins.
            if risk.unknown_pins.is_empty() && state.has_new_store() {
                risk.doubt = LocalStates::of_writers(&self.sync_status).await.lost_state(roster);
            }
            // Like strays, they may be the only copy of content whose pins were lost with a store.
            if state.unclaimed_bytes > 0 && risk.doubt.is_none() {
                risk.left_behind.push(format!(
                    "its node has {} bytes of unclaimed blocks, which may exist nowhere else. Pin what you need of them, and \
                     discard the rest with `cluster-ctl ipfs gc --local --unclaimed` on that peer",
                    state.unclaimed_bytes
                ));
            }
        }
        Ok(())
    }

    /// Says why an upload to the peer may still get a pin.
    async fn pending_upload(&self, leaving: Leaving) -> Result<Option<String>, Stop> {
        if leaving.is_daemon_down {
            return Ok(None);
        }
        let Some(Uploads { has_new, has_old }) =
            InventoryQuery::Uploads.put(&self.roster, leaving.peer).await?
        else {
            return Ok(None);
        };
        let doubt = if has_new {
            "the peer has just received an upload whose pin is yet to come, or its latest files lack copies"
        } else if has_old
            && !self.roster.is_raft
            && self.sync_status.writers().await.values().any(|is_present| !is_present)
        {
            "the peer keeps an upload whose pin may be on a peer that is silent"
        } else {
            return Ok(None);
        };
        Ok(Some(doubt.to_owned()))
    }

    /// Gets the guarded tables of `peer` to a peer that stays, by way of this one.
    async fn secure_tables(&self, peer: PeerId, state: &LocalState, risk: &mut Risk) -> Result<(), Stop> {
        let roster = &self.roster;
        let tables = &self.sync_status.tables;
        if !roster.is_writer(&peer) {
            return Ok(());
        }
        // Raft's log brings them.
        let have_arrived = roster.is_raft || tables.count_replicas(vec![peer]).await == 1;
        require(have_arrived, "the peer has tokens, tenants or keys that have not arrived here yet")?;
        let mut heirs = roster.staying();
        heirs.retain(|heir| roster.is_writer(heir) && !roster.is_foreign(heir));
        if heirs.contains(&roster.local)
            || !(state.has_guarded_rows
                || LocalState::ask(roster, roster.local).await?.is_some_and(|own| own.has_guarded_rows))
        {
            return Ok(());
        }
        if heirs.is_empty() {
            let cause = "no running peer that stays has the tokens, tenants, claims and keys of names; followers and Go peers \
                         do not get them. Start or add a trusted peer, or save them with `cluster-ctl backup`";
            risk.left_behind.push(cause.to_owned());
            return Ok(());
        }
        require(
            tables.count_replicas(heirs).await > 0,
            "no peer that stays has stored the latest tokens, tenants and keys",
        )
    }

    /// Gets all that `peer` has acknowledged onto the disk of a peer that stays, and all that the others have into this
    /// peer's pinset.
    async fn secure_changes(&self, peer: PeerId) -> Result<(), Stop> {
        let is_remote_writer =
            peer != self.roster.local && self.roster.is_writer(&peer) && !self.roster.is_foreign(&peer);
        if let Some(history) = self.sync_status.consensus.history().filter(|_| is_remote_writer) {
            // Only in the blocks of others can a peer see that it was put back to a snapshot.
            history.let_catch_up(peer).await;
            match history.history_of(peer).await {
                // A comparison with a pruned history may show that it has pins to publish again.
                Ok(its) => require(
                    its.has_pruned && !its.is_catching_up,
                    "the peer is still catching up with the pinset",
                )?,
                Err(CallError::Failed { .. }) => {}
                Err(error) => return Err(error.into()),
            }
            let has_rows = !self.sync_status.tables.exchange_with(vec![peer]).await.is_empty();
            let has_changes = self.sync_status.get_changes(peer, Changes::All).await?;
            require(has_rows && has_changes, "the peer has changes that have not arrived here yet")?;
        }
        self.sync_status.catch_up(Changes::All).await.map_err(Stop::Doubt)?;
        require(self.pin_service.hand_over().await, "no peer that stays has stored the latest changes")
    }

    /// Counts the removed pins that `peer` keeps because the pins that replace them are not complete yet.
    async fn count_replaced(&self, peer: PeerId, risk: &mut Risk) -> Result<(), Stop> {
        if self.roster.is_go_peer(&peer) {
            return Ok(());
        }
        let mut pages = self.roster.calls(peer).status_all(StatusFilter::of(&[TrackerStatus::UnpinQueued]));
        loop {
            let page = match pages.try_next().await {
                Ok(Some(page)) => page,
                // It does not trust this peer, so only the allocations tell what it holds.
                Ok(None) | Err(CallError::Refused { .. }) => return Ok(()),
                Err(error) => return Err(error.into()),
            };
            let cids = Vec::from_iter(
                page.iter().filter(|local| !local.on_peer.surplus.is_empty()).map(|local| local.pin.cid),
            );
            let kept = cids.len() as u64;
            let roots = self.roots_among(cids).await?;
            risk.lacking_roots.include(&roots);
            risk.at_risk += kept;
            risk.copying += kept;
        }
    }

    async fn roots_among(&self, cids: Vec<Cid>) -> Result<RootsAmong, ApiError> {
        if cids.is_empty() || !self.roster.rows().has::<UsesShards>(&()) {
            return Ok(RootsAmong::default());
        }
        self.pinset.roots_among(cids).await
    }

    /// Asks for the pins of the peer's daemon that are not in its pinset.
    async fn strays_of(&self, peer: PeerId) -> Result<Strays, Stop> {
        let Some(answer) = InventoryQuery::Strays.put::<Option<Strays>>(&self.roster, peer).await? else {
            return Ok(Strays::default());
        };
        answer.ok_or_else(|| Stop::Doubt("the peer is still listing its pins".to_owned()))
    }

    /// Lists those of the leaving peer's `strays` that are not on the daemon of a peer that stays.
    async fn only_on(&self, leaving: Leaving, strays: Strays) -> Result<Vec<Cid>, Stop> {
        let Strays { count, mut roots, .. } = strays;
        let has_all = roots.len() as u64 == count;
        for peer in self.roster.staying() {
            if roots.is_empty() || self.roster.last_ping(&peer).ipfs_id == Some(leaving.daemon) {
                continue;
            }
            let mut left = Vec::new();
            for roots in roots.chunks(PINS_PER_CALL) {
                let held: Vec<Held> = InventoryQuery::Held(roots.to_vec())
                    .put(&self.roster, peer)
                    .await
                    .ok()
                    .flatten()
                    .unwrap_or_default();
                left.extend(
                    roots
                        .iter()
                        .enumerate()
                        .filter(|(place, _)| held.get(*place) != Some(&Held::Whole))
                        .map(|(_, root)| *root),
                );
            }
            roots = left;
        }
        require(
            has_all || !roots.is_empty(),
            "the peer's IPFS daemon has too many pins that are not in the pinset to check them",
        )?;
        Ok(roots.iter().map(|root| root.cid).collect())
    }
}
