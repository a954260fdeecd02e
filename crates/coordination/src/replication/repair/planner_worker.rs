//! The worker of the planner's state machine. Every peer runs it, and on all but one it only watches the pings.

use super::{RepairService, placement_watch::PlacementWatch};
use crate::pinset_reader::pages::PINS_PER_CALL;
use cluster_core::{
    Backoff, Pin, PinKey,
    pinset::counters::Counters,
    planner::{PinCopies, Planner, Progress, Repair, Role, Situation},
    ports::{
        BoxFuture,
        cluster_api::ApiError,
        consensus::{Etag, SubmitError},
    },
    tables::Rebalancing,
    tracker::{Confirmations, Questions},
};
use cluster_runtime::{round, steady_now};
use futures_util::{StreamExt, stream};
use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::Duration,
};
use tokio::time::Instant;

/// The pauses between rounds: short while copies arrive, and longer with each round that changes nothing.
const DELAYS: Backoff = Backoff { first: Duration::from_millis(20), max: Duration::from_secs(1) };

/// How many repairs are submitted at once, so that they share a write to the disk.
const SUBMITTED_AT_ONCE: usize = 512;

struct Worker {
    repairs: Arc<RepairService>,
    planner: Planner,
    role: Role,
    counters: Counters,
    /// The batch of the store that the counters are from, and until when they are used even if there is a newer one.
    counted: Option<(u64, Instant)>,
    placement: PlacementWatch,
    /// The version of each pin that the planner has just looked at. A repair is made only to that version.
    versions: HashMap<PinKey, Etag>,
}

impl RepairService {
    /// Runs the planner's job.
    pub fn plan(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let planner = Planner::new(self.config.clone());
            let mut worker = Worker {
                repairs: self,
                planner,
                role: Role::StandsBy,
                counters: Counters::default(),
                counted: None,
                placement: PlacementWatch::default(),
                versions: HashMap::new(),
            };
            let mut pause = DELAYS.max;
            loop {
                let began = Instant::now();
                pause = match round(Box::pin(worker.round())).await {
                    // Asking about the copies in flight must leave the peers time to fetch them.
                    Ok(true) => (4 * began.elapsed()).clamp(DELAYS.first, DELAYS.max / 5),
                    Ok(false) => DELAYS.longer(pause),
                    Err(error) => {
                        tracing::debug!(target: "planner", %error, "cannot move copies; trying again");
                        DELAYS.max
                    }
                };
                worker.publish_progress();
                // A drain or a rebalance should begin at once.
                _ = tokio::time::timeout(pause, worker.repairs.roster.rows_changed.notified()).await;
            }
        })
    }
}

impl Worker {
    /// Returns whether the round has got something done.
    async fn round(&mut self) -> Result<bool, ApiError> {
        let Some(situation) = self.observe().await? else { return Ok(false) };
        let repairs = self.repairs.clone();
        let misplacement = self.placement.check(&repairs, &situation).await?;
        self.planner.observe_placement(steady_now(), misplacement);
        if let Err(error) = Box::pin(repairs.remember_tags(&situation)).await {
            tracing::debug!(target: "planner", %error, "cannot store the tags of the peers; trying again");
        }
        if self.planner.wants_survey(steady_now()) {
            let spaces = repairs.spaces_and_paths(&situation).await;
            self.planner.on_survey(steady_now(), spaces, &repairs.counters_and_sets().await?.1);
        }
        let in_flight = self.planner.progress().copies;
        let surveyed = self.ask_holders(self.planner.moving(), |_, _| true, &situation).await?;
        let narrowed = self.planner.on_moving(steady_now(), &surveyed);
        let mut has_progress = self.planner.progress().copies < in_flight;
        self.submit(narrowed, &surveyed, &situation).await?;

        let began = Instant::now();
        while let Some(request) = self.planner.next_page().filter(|_| began.elapsed() < DELAYS.max) {
            let (keys, last) = repairs.page(request).await?;
            let mut surveyed = self.ask_holders(keys, Planner::concerns, &situation).await?;
            repairs.ask_about_sharing(&mut surveyed, self.planner.spaces(), self.planner.giver()).await;
            let (changes, is_whole) = self.planner.on_page(steady_now(), &surveyed, last);
            has_progress |= is_whole || !changes.is_empty();
            self.submit(changes, &surveyed, &situation).await?;
            if !is_whole {
                break;
            }
        }
        if self.planner.is_balanced() {
            repairs.tables.clear::<Rebalancing>(()).await?;
            tracing::info!(target: "planner", "the rebalance has ended");
        }
        Ok(has_progress)
    }

    /// Returns the situation if this peer is to plan.
    async fn observe(&mut self) -> Result<Option<Situation>, ApiError> {
        let repairs = &self.repairs;
        if !repairs.pinset.is_readable() {
            self.planner = Planner::new(repairs.config.clone());
            repairs.informers.report(|report| report.offer(None));
            return Ok(None);
        }
        let batch = repairs.pinset.newest_batch();
        let began = Instant::now();
        if self.counted.is_none_or(|(counted, until)| counted != batch && began >= until) {
            self.counters = repairs.counters().await?;
            self.counted =
                Some((batch, began + (began.elapsed() * 200).clamp(DELAYS.max / 2, DELAYS.max * 5)));
            repairs.pin_service.note_sizes(&self.counters);
        }
        let situation = repairs.situation(&self.counters);
        self.planner.set_grace_period(repairs.roster.grace_period());
        let role = self.planner.observe(steady_now(), &situation);
        repairs.informers.report(|report| report.offer(self.planner.candidacy()));
        match (std::mem::replace(&mut self.role, role), role) {
            (Role::Plans, Role::CutOff) => tracing::warn!(
                target: "planner", "this peer hears fewer than half of the trusted peers, so it moves no copies"
            ),
            (before, now) if before != now => {
                tracing::debug!(target: "planner", role = ?now, "the role has changed")
            }
            _ => {}
        }
        Ok((role == Role::Plans).then_some(situation))
    }

    async fn ask_holders(
        &mut self,
        keys: Vec<PinKey>,
        admit: fn(&Planner, &Pin) -> bool,
        situation: &Situation,
    ) -> Result<Vec<PinCopies>, ApiError> {
        self.versions.clear();
        let mut surveyed = Vec::new();
        for keys in keys.chunks(2 * PINS_PER_CALL) {
            let mut pins = self.repairs.pinset.pins_of(keys.to_vec()).await?;
            pins.retain(|(pin, _)| admit(&self.planner, pin));
            self.versions.extend(pins.iter().map(|(pin, etag)| (pin.key(), *etag)));
            surveyed.extend(
                self.repairs.ask_holders(pins.into_iter().map(|(pin, _)| pin).collect(), situation).await,
            );
        }
        Ok(surveyed)
    }

    async fn submit(
        &mut self,
        changes: Vec<Repair>,
        surveyed: &[PinCopies],
        situation: &Situation,
    ) -> Result<(), ApiError> {
        let surveyed: HashMap<_, _> = surveyed.iter().map(|found| (found.pin.key(), found)).collect();
        let repairs = self.repairs.clone();
        let mut changed = Vec::new();
        let mut guarded = BTreeMap::<_, Vec<_>>::new();
        for Repair { key, allocations } in changes {
            let (Some(found), Some(etag)) = (surveyed.get(&key), self.versions.get(&key)) else { continue };
            let is_foreign = |peer| situation.peers.get(peer).is_some_and(|seen| seen.is_foreign);
            let mut dropped = found.pin.allocations.iter().filter(|peer| !allocations.contains(peer));
            match dropped.find(|peer| found.is_complete_on(peer) && is_foreign(peer)) {
                Some(peer) => guarded.entry(*peer).or_default(),
                None => &mut changed,
            }
            .push((Pin { allocations: allocations.clone(), ..found.pin.clone() }, *etag));
        }
        // Go peers unpin at once, so the planner applies the release rule in their place.
        for (peer, pins) in guarded {
            let mut questions = Questions::new();
            for (pin, _) in &pins {
                pin.allocations
                    .iter()
                    .for_each(|holder| _ = questions.entry(*holder).or_default().insert(pin.key()));
            }
            let mut confirmations = Confirmations::beside(repairs.daemon_of(&peer));
            repairs.confirmer.ask_to_confirm(questions, &mut confirmations).await;
            let within = repairs.confirmer.departing_for(peer);
            let leaving = Vec::from_iter(pins.iter().map(|(pin, _)| (pin, within)));
            repairs.confirmer.withdraw_unread(leaving, &mut confirmations).await;
            for (pin, etag) in pins {
                match confirmations.copies(&pin) >= pin.options.replication.needed() {
                    true => changed.push((pin, etag)),
                    false => self.planner.on_refused(steady_now(), &pin.key()),
                }
            }
        }
        let pin_service = &repairs.pin_service;
        let submit =
            |(pin, etag): (Pin, Etag)| async move { (pin.key(), pin_service.repair(pin, etag).await) };
        let mut results = stream::iter(changed).map(submit).buffer_unordered(SUBMITTED_AT_ONCE);
        let mut failure = Ok(());
        while let Some((key, result)) = results.next().await {
            let Err(error) = result else { continue };
            self.planner.on_refused(steady_now(), &key);
            // A rejection means that a user has just changed the pin, or that it has expired.
            if !matches!(error, ApiError::Submit(SubmitError::Rejected(_))) {
                failure = Err(error);
            }
        }
        failure
    }

    fn publish_progress(&self) {
        let now = self.planner.progress();
        let before = std::mem::replace(&mut *self.repairs.progress.lock(), now.clone());
        let is_busy = |progress: &Progress| progress.copies + progress.copies_done > 0;
        match (is_busy(&before), is_busy(now)) {
            (false, true) => {
                tracing::info!(target: "planner", "moving copies; `cluster-ctl health content` shows the progress")
            }
            (true, false) => {
                tracing::info!(target: "planner", copies = before.copies_done, bytes = before.bytes_done, "moved copies")
            }
            _ => {}
        }
        for stuck in
            now.stuck.iter().filter(|stuck| before.stuck.iter().all(|old| old.obstacle != stuck.obstacle))
        {
            let pins = stuck.pins;
            let example = stuck.example;
            let cause = stuck.obstacle.explanation();
            tracing::warn!(target: "planner", pins, %example, cause, "cannot give some pins the copies that they should have");
        }
    }
}
