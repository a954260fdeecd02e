//! Judges whether a running peer can go without a loss (reference/copies.md#the-verdict-of-a-drain). Every step needs an
//! answer: silence is a doubt, never a reason to go on.

mod copies;

use crate::{
    Confirming, Contact, Pinning,
    contact::Changes,
    inquiry::{Held, Inquiry, Strays, Uploads},
    pages::PINS_PER_CALL,
    pinset_reader::PinsetReader,
    roster::Roster,
    status::ClusterStatus,
};
use cluster_core::{
    Cid, PeerId, StatusFilter, TrackerStatus,
    ports::{cluster_api::ApiError, repair_api::Problem, rpc::CallError},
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
    /// Number of pins that need its copy.
    pub(crate) at_risk: u64,
    /// How many of them are allocated to enough other peers.
    pub(crate) copying: u64,
    /// The pins that only its IPFS daemon has, and that are not in the pinset.
    pub(crate) unknown_pins: Vec<Cid>,
    /// Why there may be more.
    pub(crate) doubt: Option<String>,
    /// The pins that have lost blocks, and of which other peers have all the rest.
    pub(crate) damaged: Vec<Problem>,
}

impl Risk {
    /// Says what to do about the pins that are not in the pinset.
    pub(crate) fn unknown_pins_problem(&self) -> Option<Problem> {
        let cause = "only this peer has them, and they are not in the pinset. `cluster-ctl pin add` has them copied; \
                     `pin rm` after that gives them up";
        let (pins, example) = (self.unknown_pins.len() as u64, self.unknown_pins.first().copied());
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
pub(crate) struct Departure {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) pinning: Arc<Pinning>,
    pub(crate) status: Arc<ClusterStatus>,
    pub(crate) contact: Arc<Contact>,
    pub(crate) confirming: Confirming,
}

impl Departure {
    /// Finds out what would be lost. The caller has told all peers that `leaving` departs, so no more can come to rest on it.
    pub(crate) async fn judge(&self, leaving: Leaving) -> Result<Risk, ApiError> {
        let mut risk = Risk::default();
        match Box::pin(self.examine(leaving, &mut risk)).await {
            Ok(()) => Ok(risk),
            Err(Stop::Doubt(doubt)) => Ok(Risk { doubt: Some(doubt), ..risk }),
            Err(Stop::Failed(error)) => Err(error),
        }
    }

    async fn examine(&self, leaving: Leaving, risk: &mut Risk) -> Result<(), Stop> {
        // In this order, an upload is either seen here, or its pin is among the changes.
        let uploads = match leaving.is_daemon_down {
            true => None,
            false => Inquiry::Uploads.put::<Uploads>(&self.roster, leaving.peer).await?,
        };
        self.secure_changes(leaving.peer).await?;
        self.count_replaced(leaving.peer, risk).await?;
        self.count_pins(leaving, risk).await?;
        if risk.at_risk > 0 {
            return Ok(());
        }
        if let Some(Uploads { has_new, has_old }) = uploads {
            require(
                !has_new,
                "the peer has just received an upload whose pin is yet to come, or its latest files lack copies",
            )?;
            let all_answer = !has_old
                || self.roster.is_raft
                || self.contact.writers().await.values().all(|is_present| *is_present);
            require(all_answer, "the peer keeps an upload whose pin may be on a peer that is silent")?;
        }
        // Kubo is a program of its own, and keeps its other pins when the peer beside it is removed.
        if leaving.purpose == Purpose::SwitchOff
            || self.roster.last_ping(&leaving.peer).has_node(&leaving.peer)
        {
            risk.unknown_pins = self.only_strays(leaving).await?;
        }
        Ok(())
    }

    /// Gets all that `peer` has acknowledged onto the disk of a peer that stays, and all that the others have into this
    /// peer's pinset.
    async fn secure_changes(&self, peer: PeerId) -> Result<(), Stop> {
        let is_remote_writer =
            peer != self.roster.local && self.roster.is_writer(&peer) && !self.roster.is_foreign(&peer);
        if let Some(history) = self.contact.consensus.history().filter(|_| is_remote_writer) {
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
            let has_rows = !self.contact.tables.exchange_with(vec![peer]).await.is_empty();
            let has_changes = self.contact.get_changes(peer, Changes::All).await?;
            require(has_rows && has_changes, "the peer has changes that have not arrived here yet")?;
        }
        self.contact.catch_up(Changes::All).await.map_err(Stop::Doubt)?;
        require(self.pinning.hand_over().await, "no peer that stays has stored the latest changes")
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
            let kept = page.iter().filter(|local| !local.on_peer.surplus.is_empty()).count() as u64;
            (risk.at_risk, risk.copying) = (risk.at_risk + kept, risk.copying + kept);
        }
    }

    /// Lists the pins of the peer's daemon that are neither in the pinset nor on the daemon of a peer that stays.
    async fn only_strays(&self, leaving: Leaving) -> Result<Vec<Cid>, Stop> {
        let Some(answer) = Inquiry::Strays.put::<Option<Strays>>(&self.roster, leaving.peer).await? else {
            return Ok(Vec::new());
        };
        let Strays { count, mut roots } =
            answer.ok_or_else(|| Stop::Doubt("the peer is still listing its pins".to_owned()))?;
        let has_all = roots.len() as u64 == count;
        for peer in self.roster.staying() {
            if roots.is_empty() || self.roster.last_ping(&peer).ipfs_id == Some(leaving.daemon) {
                continue;
            }
            let mut left = Vec::new();
            for roots in roots.chunks(PINS_PER_CALL) {
                let held: Vec<Held> = Inquiry::Held(roots.to_vec())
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
