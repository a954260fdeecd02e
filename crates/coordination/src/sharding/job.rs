//! The job that finishes what a change of a record has begun. Its worker does that, or else the first writer.

use super::{Sharding, builder::Builder};
use cluster_core::{
    Backoff, ErrorChain, PinKey, UnixMillis,
    capability::Capability,
    claims::{self, usage},
    ports::{
        BoxFuture,
        cluster_api::ApiError,
        datastore::{Snapshot, StoreError},
    },
    shards::{Facts, Record, State, Step, read},
};
use cluster_runtime::{delay_after, now, round};
use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::{Instant, timeout};
use tokio_util::task::JoinMap;

const CHECK_EVERY: Duration = Duration::from_secs(1);

/// For so long, the shards of an upload that has broken off wait for its client.
pub(crate) const UPLOAD_PATIENCE: Duration = Duration::from_hours(24);

const RETRIES: Backoff = Backoff { first: Duration::from_secs(1), max: Duration::from_mins(5) };

/// So many records are worked on at once for each kind of step, so that long ones hold up no others.
const AT_ONCE: usize = 4;

/// So many claims are compared with their record in each round.
const COMPARED_AT_ONCE: usize = 256;

/// The last attempt for a record.
struct Attempt {
    /// What it was about.
    due: (Step, UnixMillis),
    failures: u32,
    next: Instant,
}

#[derive(Default)]
struct Due {
    steps: HashMap<u64, (Step, Record)>,
    /// The records that other peers work on.
    of_others: HashSet<u64>,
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
                    Some((id, Ok(outcome))) = work.running.join_next() => {
                        if let Some(attempt) = work.attempts.get_mut(&id) {
                            attempt.failures = if outcome.is_ok() { 0 } else { attempt.failures + 1 };
                            attempt.next = Instant::now() + RETRIES.after(attempt.failures.max(1));
                        }
                        self.local.failures.report("finish a change of a sharded root", outcome);
                    },
                    _ = woken => {},
                }
            }
        })
    }

    async fn start_steps(self: &Arc<Self>, work: &mut Work) -> Result<(), ApiError> {
        if self.roster.check_may_write().is_err() {
            return Ok(());
        }
        let (this, is_first) = (self.clone(), self.tables.is_first_with(Capability::Shards));
        let Due { steps: due, of_others } = self.pinset.view(move |view| this.due(view, is_first)).await?;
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
            let is_busy =
                work.running.contains_key(&id) || work.running.keys().filter(is_alike).count() >= AT_ONCE;
            let first = Attempt { due: (step, record.changed), failures: 0, next: Instant::now() };
            if !is_busy && work.attempts.entry(id).or_insert(first).next <= Instant::now() {
                work.running.spawn(id, self.clone().take_step(step, record));
            }
        }
        Ok(())
    }

    fn due(&self, view: &dyn Snapshot, is_first: bool) -> Result<Due, StoreError> {
        // Before the records, which an upload completes before it leaves this set.
        let receiving = self.local.receiving.lock().clone();
        let (records, mut workers, mut due) = (read::all(view)?, self.roster.running(), Due::default());
        workers.retain(|peer| {
            self.roster.is_writer(peer) && self.roster.has(peer, Capability::Shards) == Some(true)
        });
        // An earlier version stays until its successor has claimed the shards that they share.
        let is_building = |it: &&Record| matches!(it.state, State::Uploading | State::Splitting);
        let mut bases = Vec::new();
        for record in records.iter().filter(is_building) {
            bases.extend(read::earlier_versions(view, record)?);
        }
        let is_own =
            |it: &Record| it.worker == self.roster.local || (is_first && !workers.contains(&it.worker));
        let differing = self.find_other_factors(view, records.iter().filter(|it| is_own(it)))?;
        let time = self.roster.expiry_time();
        // A worker whose clock is wrong expires nothing.
        let is_left_to_expire = |it: &Record| {
            is_first
                && it.state == State::Complete
                && it.is_expired_at(time)
                && self.roster.is_outvoted(&it.worker)
        };
        for record in &records {
            let (owner, is_worker) = (record.owner(), record.worker == self.roster.local);
            if !is_own(record) && !is_left_to_expire(record) {
                due.of_others.insert(record.id);
                continue;
            }
            let newest = match record.root {
                None => claims::read::listed(view, &owner, true, None, 1)?.0.pop(),
                Some(_) => None,
            };
            let facts = Facts {
                now: time,
                is_worker,
                is_receiving: receiving.contains(&record.id),
                claims: usage::now(view, &owner, 0)?.pins,
                active: newest
                    .map_or(record.changed, |claim| claim.pin.created_at().millis().max(record.changed)),
                strands_a_name: !read::stranded_versions(view, record)?.is_empty(),
                patience: UPLOAD_PATIENCE,
            };
            let is_awaited =
                |step: &Step| *step == Step::Release && record.root.is_some_and(|it| bases.contains(&it));
            let step = record.next_step(&facts).filter(|step| !is_awaited(step));
            let step = step.or((differing == Some(record.id)).then_some(Step::Settle));
            due.steps.extend(step.map(|step| (record.id, (step, record.clone()))));
        }
        Ok(due)
    }

    /// Compares the next page of claims with their settled record, and returns its ID if their factors differ. Records and claims
    /// merge separately: the claims of a concurrent edit can win although the edit loses, and unsent ones are lost with their peer.
    /// Also returns it if a stronger pin of the root has arrived since.
    fn find_other_factors<'a>(
        &self,
        view: &dyn Snapshot,
        records: impl Iterator<Item = &'a Record>,
    ) -> Result<Option<u64>, StoreError> {
        let (id, after) = self.local.compared.lock().clone();
        let settled = records.filter(|it| it.state == State::Complete && it.is_settled);
        let Some(record) = settled.min_by_key(|it| it.id.wrapping_sub(id)) else { return Ok(None) };
        let after = if record.id == id { after } else { Vec::new() };
        let (page, next) =
            claims::read::listed(view, &record.owner(), false, Some(&after), COMPARED_AT_ONCE)?;
        let has_other_factors =
            page.iter().any(|it| it.is_live() && it.pin.options.replication != record.options.replication);
        let differs = has_other_factors || read::weakened_unawares(view, record)?.is_some();
        *self.local.compared.lock() = match next {
            // The step stays due until the page is right.
            _ if differs => (record.id, after),
            Some(next) => (record.id, next),
            None => (record.id.wrapping_add(1), Vec::new()),
        };
        Ok(differs.then_some(record.id))
    }

    /// Returns whether no writer can have changed a record without this peer's knowledge.
    async fn has_newest_records(&self) -> bool {
        self.sync_status.has_heard_all().await && self.tables.sync_public_rows().await
    }

    async fn is_unchanged(&self, record: &Record) -> Result<bool, ApiError> {
        let id = record.id;
        Ok(self.pinset.view(move |view| read::by_id(view, id)).await?.as_ref() == Some(record))
    }

    fn take_step(self: Arc<Self>, step: Step, record: Record) -> BoxFuture<'static, Result<(), ApiError>> {
        Box::pin(async move {
            let needs_all =
                matches!(step, Step::Abandon | Step::Expire) || (step == Step::Settle && record.is_settled);
            if needs_all && !self.has_newest_records().await {
                return Ok(());
            }
            match step {
                Step::Interrupt if self.local.receiving.lock().contains(&record.id) => Ok(()),
                Step::Interrupt if self.parts(&record).await?.is_empty() => {
                    self.advance(&record, State::Abandoned).await
                }
                Step::Interrupt => self.advance(&record, State::Interrupted).await,
                Step::Abandon => self.advance(&record, State::Abandoned).await,
                Step::Expire => self.expire(&record).await,
                Step::Split => Box::pin(self.split(record)).await,
                // The claims that differ may be those of an edit that has only just arrived.
                Step::Settle if needs_all && !self.is_unchanged(&record).await? => Ok(()),
                Step::Settle => Box::pin(self.settle(&record)).await,
                Step::Join => self.join(&record).await,
                Step::Release => self.release(&record).await,
                Step::Delete => self.write(vec![record.to_deletion()]).await,
            }
        })
    }

    /// A root outlives its expiry for as long as a name points to it.
    async fn expire(&self, record: &Record) -> Result<(), ApiError> {
        let Some(root) = record.root.as_ref().map(PinKey::from_cid) else { return Ok(()) };
        let names = self.pinset.view(move |view| read::name_claims(view, &root)).await?;
        match names.iter().any(|(_, used)| *used == read::NameUse::Current) {
            true if record.state == State::Complete && !record.is_settled => {
                Box::pin(self.settle(record)).await
            }
            true => Ok(()),
            false => self.advance(record, State::Removed).await,
        }
    }

    async fn split(self: &Arc<Self>, record: Record) -> Result<(), ApiError> {
        let (id, Some(root)) = (record.id, record.root) else { return Ok(()) };
        let earlier = self.parts_of_versions(&record, root).await?;
        let mut builder = Builder::new(self.clone(), record, self.measure_rooms().await);
        let outcome = builder.complete(root, earlier).await.map(|completed| completed.layout);
        let note = |newest: Record| match &outcome {
            _ if newest.state != State::Splitting => None,
            Ok(layout) => Some(Record {
                layout: Some(*layout),
                ..newest.changed_to(State::Complete, self.roster.local, now())
            }),
            Err(error) => Some(ErrorChain(error).to_string())
                .filter(|problem| *problem != newest.problem)
                .map(|problem| Record { problem, ..newest }),
        };
        self.update(id, note).await?;
        outcome.map(drop)
    }
}
