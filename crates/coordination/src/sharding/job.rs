//! The job that finishes what a change of a record has begun. Its worker does that, or else the first writer.

use super::{
    Sharding,
    builder::{Builder, OVER_QUOTA},
    due::Due,
};
use cluster_core::{
    Backoff, ErrorChain, PinKey, UnixMillis,
    ports::{BoxFuture, cluster_api::ApiError},
    shards::{Record, State, Step, read},
};
use cluster_runtime::{delay_after, round};
use std::{collections::HashMap, sync::Arc, time::Duration};
use tokio::time::{Instant, timeout};
use tokio_util::task::JoinMap;

const CHECK_EVERY: Duration = Duration::from_secs(1);

const RETRIES: Backoff = Backoff { first: Duration::from_secs(1), max: Duration::from_mins(5) };

/// So many records are worked on at once for each kind of step, so that long ones hold up no others.
const AT_ONCE: usize = 4;

/// Each upload leaves a record to settle, which moves no blocks. So this must keep up with many clients.
const SETTLED_AT_ONCE: usize = 32;

/// The last attempt for a record.
struct Attempt {
    /// What it was about.
    due: (Step, UnixMillis),
    failures: u32,
    next: Instant,
}

#[derive(Default)]
struct Work {
    running: JoinMap<u64, Result<(), ApiError>>,
    attempts: HashMap<u64, Attempt>,
}

impl Sharding {
    /// Runs the job. It does nothing until there is a sharded root.
    pub fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut work = Work::default();
            loop {
                let began = Instant::now();
                if self.is_used() && self.pinset.is_readable() {
                    let outcome = match self.roster.is_follower {
                        true => round(self.read_manifests()).await,
                        false => round(self.start_steps(&mut work)).await,
                    };
                    self.local.failures.report("read the records of sharded roots", outcome);
                }
                let woken = timeout(delay_after(began, CHECK_EVERY), self.local.has_work.notified());
                cluster_runtime::select! {
                    Some((id, Ok(outcome))) = work.running.join_next() => self.note_outcome(&mut work, id, outcome),
                    _ = woken => {},
                }
                // Each round reads the whole backlog, so it must not be spent on one step that has ended.
                while let Some((id, ended)) = work.running.try_join_next() {
                    if let Ok(outcome) = ended {
                        self.note_outcome(&mut work, id, outcome);
                    }
                }
            }
        })
    }

    fn note_outcome(&self, work: &mut Work, id: u64, outcome: Result<(), ApiError>) {
        if let Some(attempt) = work.attempts.get_mut(&id) {
            attempt.failures = if outcome.is_ok() { 0 } else { attempt.failures + 1 };
            attempt.next = Instant::now() + RETRIES.after(attempt.failures.max(1));
        }
        self.local.failures.report("finish a change of a sharded root", outcome);
    }

    async fn start_steps(self: &Arc<Self>, work: &mut Work) -> Result<(), ApiError> {
        if self.roster.check_may_write().is_err() {
            return Ok(());
        }
        let this = self.clone();
        let is_first = self.tables.is_first_writer();
        let Due { steps: mut due, of_others } =
            self.pinset.view(move |view| this.due(view, is_first)).await?;
        if due.values().any(|(step, _)| step.needs_every_writer()) && !self.has_every_writer().await {
            due.retain(|_, (step, _)| !step.needs_every_writer());
        }
        // A split goes on through an edit, which the next step applies.
        work.attempts.retain(|id, Attempt { due: (step, changed), .. }| {
            let is_same = |(now, record): &(Step, Record)| {
                now == step
                    && (record.changed == *changed || (*step == Step::Split && work.running.contains_key(id)))
            };
            due.get(id).is_some_and(is_same)
        });
        // The others end by their own change of the record, and must still spread that.
        let is_outdated =
            |id: &&u64| of_others.contains(id) || (!work.attempts.contains_key(id) && due.contains_key(id));
        let outdated = work.running.keys().filter(is_outdated);
        Vec::from_iter(outdated.copied()).iter().for_each(|id| _ = work.running.abort(id));
        for (id, (step, record)) in due {
            let is_alike = |other: &&u64| work.attempts.get(other).is_some_and(|it| it.due.0 == step);
            let most = if step == Step::Settle { SETTLED_AT_ONCE } else { AT_ONCE };
            let is_busy =
                work.running.contains_key(&id) || work.running.keys().filter(is_alike).count() >= most;
            let first = Attempt { due: (step, record.changed), failures: 0, next: Instant::now() };
            if !is_busy && work.attempts.entry(id).or_insert(first).next <= Instant::now() {
                work.running.spawn(id, self.clone().take_step(step, record));
            }
        }
        Ok(())
    }

    /// Returns whether all writers run. Unlike [`Sharding::has_newest_records`], this gives up on none.
    pub(super) async fn has_every_writer(&self) -> bool {
        self.roster.is_raft || self.sync_status.writers().await.values().all(|is_present| *is_present)
    }

    /// Returns whether no writer can have changed a record without this peer's knowledge.
    pub(super) async fn has_newest_records(&self) -> bool {
        self.sync_status.has_heard_all().await && self.tables.sync_public_rows().await
    }

    pub(super) async fn is_unchanged(&self, record: &Record) -> Result<bool, ApiError> {
        let id = record.id;
        let newest = self.pinset.view(move |view| read::by_id(view, id)).await?;
        Ok(newest.is_some_and(|newest| newest.is_same_version(record)))
    }

    fn take_step(self: Arc<Self>, step: Step, record: Record) -> BoxFuture<'static, Result<(), ApiError>> {
        Box::pin(async move {
            let is_known = match step {
                Step::Abandon | Step::Expire | Step::Delete => self.has_newest_records().await,
                // The claims that differ may be those of a change whose record has not arrived yet.
                Step::Settle if record.is_settled => self.tables.sync_public_rows().await,
                _ => true,
            };
            if !is_known || (step != Step::Split && !self.is_unchanged(&record).await?) {
                return Ok(());
            }
            match step {
                Step::Interrupt if self.local.in_requests.lock().contains(&record.id) => Ok(()),
                // No quota counts the shards of an upload, so a tenant's become garbage, like the blocks of a whole one.
                Step::Interrupt if record.is_derived || self.parts(&record).await?.is_empty() => {
                    self.advance(&record, State::Abandoned).await
                }
                Step::Interrupt => self.advance(&record, State::Interrupted).await,
                Step::Abandon => self.advance(&record, State::Abandoned).await,
                Step::Expire => self.expire(&record).await,
                Step::Retire => Box::pin(self.retire(&record)).await,
                Step::Reclaim => Box::pin(self.reclaim(&record)).await,
                Step::Split => Box::pin(self.split(record)).await,
                Step::Settle => Box::pin(self.settle(&record)).await,
                Step::DropWholeForm => Box::pin(self.drop_whole_form(&record)).await,
                Step::Join => Box::pin(self.join(&record)).await,
                Step::Release => self.release(&record).await,
                Step::Delete => self.write(vec![record.to_deletion()]).await,
            }
        })
    }

    async fn expire(&self, record: &Record) -> Result<(), ApiError> {
        if self.inherit_from_unseen_pin(record).await? {
            return Ok(());
        }
        self.end(record, State::Removed).await
    }

    async fn split(self: &Arc<Self>, record: Record) -> Result<(), ApiError> {
        let id = record.id;
        let Some(root) = record.root else { return Ok(()) };
        // A request does that itself.
        if !self.local.in_requests.lock().contains(&id) {
            self.take_over_late_pin(&record).await?;
        }
        let earlier = self.parts_of_versions(&record, root).await?;
        let placing = self.wanted(&record).await?.placing(&record);
        let mut builder = Builder::new(self.clone(), placing, self.measure_rooms().await);
        builder.quota_room = self.quota_room(&record).await?;
        let outcome = builder.complete(root, earlier).await.map(|completed| completed.layout);
        drop(builder);
        if matches!(outcome, Err(ApiError::Impossible { what: OVER_QUOTA, .. })) {
            return self.fail_for_quota(PinKey::from_cid(&root)).await;
        }
        // No quota counts these shards yet. So they become garbage until the next attempt, like the blocks of a failed fetch.
        if outcome.is_err() && record.is_derived {
            let parts = self.parts(&record).await?;
            self.end_claims(&record, parts.iter().map(|part| part.cid).collect()).await?;
        }
        let note = |newest: Record| match &outcome {
            _ if newest.state != State::Splitting => None,
            Ok(layout) => {
                let with_layout = Record { layout: Some(*layout), ..newest };
                Some(with_layout.progressed(State::Complete, self.roster.local, self.roster.dating_time()))
            }
            Err(error) => Some(ErrorChain(error).to_string())
                .filter(|problem| *problem != newest.problem)
                .map(|problem| Record { problem, ..newest }),
        };
        self.update(id, note).await?;
        outcome.map(drop)
    }
}
