//! Removes a peer. If it is running, other peers first make the copies that pins would lack without it
//! (reference/copies.md#removing-a-peer).

use super::{Leaving, Membership, Purpose, Risk};
use crate::{
    roster::{Roster, inventory_query::InventoryQuery},
    sync::status::Changes,
};
use cluster_core::{
    PeerId,
    ports::{
        cluster_api::ApiError, consensus::MembershipError, members::MemberChange, membership_api::Removal,
    },
    tables::{Drains, VoteSuspended},
};
use futures_util::future::join_all;
use std::{fmt::Display, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout};

/// How long a removal waits without any copy becoming complete.
const PATIENCE: Duration = Duration::from_secs(30);

/// The pause between two counts of the pins at risk.
const COUNT_EVERY: Duration = Duration::from_millis(500);

/// How long a peer is given to take note of a removal.
const NOTICE_LIMIT: Duration = Duration::from_secs(3);

/// Keeps a peer departing on all peers, until it is dropped.
struct Notice {
    roster: Arc<Roster>,
    number: u64,
    peer: PeerId,
}

impl Notice {
    /// Tells all running peers, again if one has restarted since.
    async fn give(&self) {
        tell(&self.roster, self.number, Some(self.peer)).await;
    }
}

impl Drop for Notice {
    fn drop(&mut self) {
        let roster = self.roster.clone();
        let number = self.number;
        roster.removals.note(number, None);
        cluster_runtime::spawn(async move { tell(&roster, number, None).await });
    }
}

async fn tell(roster: &Roster, number: u64, peer: Option<PeerId>) {
    let mut told = [roster.peers_to_call(), peer.into_iter().collect()].concat();
    told.retain(|other| roster.is_rust_peer(other));
    let query = InventoryQuery::Removal { number, peer: peer.map(|peer| peer.to_string()) };
    join_all(told.into_iter().map(|other| timeout(NOTICE_LIMIT, query.clone().put::<()>(roster, other))))
        .await;
}

fn refused(cause: impl Display) -> ApiError {
    let cause = format!("{cause}. `peers rm --force` removes the peer regardless");
    ApiError::Impossible { what: "remove the peer", cause }
}

impl Membership {
    pub(crate) async fn remove(
        &self,
        peer: PeerId,
        Removal { forget, force }: Removal,
    ) -> Result<(), ApiError> {
        let members = self.members.as_ref();
        let is_self = peer == self.roster.local;
        match members {
            None if !forget => return Err(self.why_not_without_forget(peer).await),
            None if is_self => return Err(ApiError::ForgetSelf),
            _ => {}
        }
        let notice = Notice { roster: self.roster.clone(), number: cluster_runtime::random(), peer };
        notice.give().await;
        let voters = self.roster.voters();
        // A follower only stops listening to the peer, and Raft refuses to remove its last voter.
        let is_checked = !force && !self.roster.is_follower && voters != [peer];
        let leaving = if is_checked { self.ask_leaving(peer).await } else { None };
        if is_checked
            && leaving.is_none()
            && self.roster.is_admitted(&peer)
            && let Some(obstacle) = self.obstacle_if_silent(peer).await?
        {
            return Err(refused(obstacle));
        }
        match leaving {
            Some(leaving) => drop(self.copy_from(leaving, &notice).await?),
            // What it can still hand over is not lost.
            None if self.roster.state(&peer).link().is_some() && self.roster.is_writer(&peer) => {
                _ = self.sync_status.get_changes(peer, Changes::All).await;
            }
            None => {}
        }
        if let Some(members) = members {
            // Demote the peer to a non-voter first, so that if this fails, it has lost none of its pins yet.
            match members.change(MemberChange::Demote(peer)).await {
                Ok(()) | Err(MembershipError::NotMember { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        if let Some(leaving) = leaving
            && let Err(error) = self.take_pins_from(leaving, &notice).await
        {
            if let Some(members) = members.filter(|_| voters.contains(&peer)) {
                members.change(MemberChange::Promote(peer)).await?;
            }
            return Err(error);
        }
        if let Some(members) = members {
            if leaving.is_some() || self.repinning {
                self.pin_service.take_pins_from(peer).await?;
            }
            // It may join again one day.
            self.tables.clear::<VoteSuspended>(peer).await?;
            self.tables.clear::<Drains>(peer).await?;
            members.change(MemberChange::Remove(peer)).await?;
        }
        self.decommission.confirmer.departures.end(&peer);
        // A peer that removes itself is about to stop, and need not forget itself.
        if !forget || is_self {
            return Ok(());
        }
        // Once all refuse its connections, it could no longer learn from Raft that it is to stop.
        let began = Instant::now();
        while members.is_some() && self.roster.state(&peer).link().is_some() && began.elapsed() < NOTICE_LIMIT
        {
            sleep(COUNT_EVERY / 5).await;
        }
        self.forget(peer).await
    }

    /// With the Merkle-CRDT, Go fails in any case. Whoever names a peer that is gone is told what works.
    async fn why_not_without_forget(&self, peer: PeerId) -> ApiError {
        let is_known = self.roster.knows(&peer) || self.sync_status.writers().await.contains_key(&peer);
        if !is_known || peer == self.roster.local || self.roster.calls(peer).id().await.is_ok() {
            return ApiError::CannotRemovePeers;
        }
        let cause = format!(
            "a cluster with the Merkle-CRDT has no list of members, and the peer stays trusted. If it is gone for good, \
             `cluster-ctl peers rm --forget {peer}` takes its trust away on all peers and has its copies replaced"
        );
        ApiError::Impossible { what: "remove the peer", cause }
    }

    /// Asks `peer` for its IPFS daemon; `None` if it does not answer.
    async fn ask_leaving(&self, peer: PeerId) -> Option<Leaving> {
        if !self.roster.is_admitted(&peer) {
            return None;
        }
        self.until_judgeable(peer).await;
        let daemon = self.roster.calls(peer).id().await.ok()?.ipfs.ok().map(|ipfs| ipfs.id);
        Some(Leaving {
            peer,
            daemon: daemon.unwrap_or(peer),
            is_daemon_down: daemon.is_none(),
            purpose: Purpose::Removal,
        })
    }

    /// Takes the leaving peer out of all allocations, and only then counts again, as the release rule does. So two peers that
    /// are removed at the same time cannot vouch for each other, and pins that have arrived meanwhile are found.
    async fn take_pins_from(&self, leaving: Leaving, notice: &Notice) -> Result<(), ApiError> {
        self.pin_service.take_pins_from(leaving.peer).await?;
        let risk = self.copy_from(leaving, notice).await?;
        for damaged in risk.damaged {
            let cid = damaged.example.unwrap_or_default();
            let cause = damaged.cause;
            tracing::error!(target: "cluster", %cid, cause, "a peer is removed whose copy of a pin was damaged");
        }
        Ok(())
    }

    /// Returns once nothing would be lost with the leaving peer.
    ///
    /// # Errors
    /// If that is not so or not known, and does not get better. The copies that were begun go on.
    async fn copy_from(&self, leaving: Leaving, notice: &Notice) -> Result<Risk, ApiError> {
        let mut fewest = u64::MAX;
        let mut since = Instant::now();
        loop {
            notice.give().await;
            let risk = self.decommission.judge(leaving).await?;
            let Risk { at_risk, copying, .. } = risk;
            if let Some(unknown) = risk.unknown_pins_problem() {
                return Err(refused(format!(
                    "pins that need this peer: {}, such as {}; {}",
                    unknown.pins, risk.unknown_pins[0], unknown.cause
                )));
            }
            if !risk.left_behind.is_empty() {
                // Whoever overrides this refusal must know all that it gives up.
                let mut obstacles = risk.left_behind.clone();
                obstacles.extend(match risk.roots().pins(at_risk) {
                    0 => None,
                    1 => Some("1 pin is at risk".to_owned()),
                    pins => Some(format!("{pins} pins are at risk")),
                });
                return Err(refused(obstacles.join("; ")));
            }
            match &risk.doubt {
                Some(doubt) if since.elapsed() >= PATIENCE => {
                    return Err(refused(format!("it is not known whether anything would be lost: {doubt}")));
                }
                Some(_) => {}
                None if at_risk == 0 => return Ok(risk),
                None => {
                    if at_risk < fewest {
                        tracing::info!(target: "cluster", peer = %leaving.peer, at_risk, copying, "copying pins before a peer is removed");
                        fewest = at_risk;
                        since = Instant::now();
                    }
                    if copying < at_risk || since.elapsed() >= PATIENCE {
                        let pins = risk.roots().pins(at_risk);
                        // Each shard that is not being copied may belong to another root.
                        let copying = pins.saturating_sub(at_risk.saturating_sub(copying));
                        return Err(ApiError::PinsAtRisk { at_risk: pins, copying });
                    }
                }
            }
            sleep(COUNT_EVERY).await;
        }
    }
}
