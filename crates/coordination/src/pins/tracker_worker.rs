//! Executes the commands of the tracker's state machine: calls the IPFS daemon and passes the results to the
//! pinset's writer thread.

mod arrived_bytes;
mod follower_limit;
mod listing;
mod requests;
mod volunteers_pins;

use crate::Informers;
use cluster_core::{
    PeerId, PinKey,
    gathering::MAX_DELAY,
    pinset::{
        TrackedState, TrackerInput, TrackerSignal,
        counters::{Counter, Counters},
        read,
    },
    ports::{
        BoxFuture, Datastore, IpfsConnector,
        datastore::{Snapshot, StoreError},
    },
    tracker::{
        Action, Confirmations, InFlight, InFlightPin, Job, JobResult, Questions, Tracker, TrackerCommand,
        TrackerConfig, TrackerEvent,
    },
};
use cluster_runtime::{Feed, TrackerPort, WorkerThread, now, until};
use listing::Listing;
use opentelemetry::{
    Context, KeyValue, global,
    trace::{FutureExt, Span, Status, TraceContextExt, Tracer},
};
use requests::{Tools, request_for};
use std::{
    collections::{HashMap, VecDeque},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::watch,
    task::{JoinError, JoinSet},
    time::Instant,
};
use tokio_util::{sync::CancellationToken, task::JoinMap};

/// Each running pin may keep a thread for long, while the node walks its blocks. So many more are left for short work.
const SPARE_THREADS: usize = 4;

/// How often the tracker looks for retries and checks that are due.
const TICK: Duration = Duration::from_secs(1);

/// How long state transitions wait for the results of other running requests, so that the writer is woken once for all
/// of them. Also the delay before they are resubmitted when the writer's queue is full.
const OFFER_DELAY: Duration = Duration::from_millis(10);

/// This many state transitions are sent to the writer without waiting for more.
const OFFER_AT_ONCE: usize = 256;

/// Runs the tracker's state machine.
pub struct TrackerWorker {
    tracker: Tracker,
    store: Arc<dyn Datastore>,
    jobs: Jobs,
    listing: Listing,
    witnesses: Arc<dyn Witnesses>,
    /// The question to other peers that is on its way, if any.
    asking: JoinSet<Option<Confirmations>>,
    ready: watch::Receiver<bool>,
    /// Pending events for the state machine. They accumulate while the store is unreadable.
    events: VecDeque<TrackerEvent>,
    /// Set when the store fails, and cleared once all rows have been reloaded.
    failing: bool,
}

impl TrackerWorker {
    /// Starts the worker on a dedicated thread, because store reads block. IPFS requests run on the same thread, since
    /// handing one to another thread would cost more than the request itself.
    ///
    /// # Errors
    /// If the thread cannot be spawned.
    pub fn start(
        config: TrackerConfig,
        deps: TrackerDeps,
        commits: Feed<TrackerSignal>,
        stop: CancellationToken,
    ) -> std::io::Result<WorkerThread> {
        let threads = config.concurrent_pins.saturating_add(SPARE_THREADS);
        let worker = Self {
            tracker: Tracker::new(config),
            store: deps.store.clone(),
            listing: Listing::new(deps.ipfs.clone(), deps.scratch.clone()),
            witnesses: deps.witnesses.clone(),
            asking: JoinSet::new(),
            ready: deps.ready.clone(),
            jobs: Jobs::new(deps),
            events: VecDeque::new(),
            failing: false,
        };
        WorkerThread::start_with_io("tracker", threads, move || worker.run(commits, stop))
    }

    async fn run(mut self, mut commits: Feed<TrackerSignal>, stop: CancellationToken) {
        commits.gather_up_to(MAX_DELAY);
        let mut tick = tokio::time::interval(TICK);
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut stopped = std::pin::pin!(stop.cancelled());
        loop {
            cluster_runtime::select! {
                () = &mut stopped => break,
                news = commits.next() => match news {
                    Some(news) => {
                        self.events.extend(news.items.into_iter().map(TrackerEvent::Signal));
                        self.events.extend(news.missed.then_some(TrackerEvent::Resync));
                    }
                    None => break,
                },
                Some(ended) = self.jobs.running.join_next() => {
                    self.events.push_back(finished(ended));
                    let others = std::iter::from_fn(|| self.jobs.running.try_join_next());
                    self.events.extend(others.map(finished));
                }
                event = self.listing.next(), if self.listing.is_running() && self.tracker.has_room() => {
                    self.events.push_back(event);
                }
                Some(answers) = self.asking.join_next() => {
                    self.events.push_back(TrackerEvent::Answered(answers.ok().flatten()));
                }
                () = until(self.jobs.offer_at) => {}
                // Skip ticks while earlier events are still queued because the store is unreadable.
                _ = tick.tick(), if self.events.is_empty() => {
                    self.events.extend(self.failing.then_some(TrackerEvent::Resync));
                    self.tracker.set_members(self.witnesses.trusted_members());
                    self.events.push_back(self.tick());
                }
                () = tokio::time::sleep(TICK), if !self.events.is_empty() => {}
            }
            if let Err(error) = self.handle()
                && !std::mem::replace(&mut self.failing, true)
            {
                tracing::error!(
                    target: "pintracker", %error,
                    "cannot read pins from the datastore; trying again. Pinning and unpinning on the IPFS daemon \
                     are paused meanwhile"
                );
            }
            if self.jobs.is_offer_due() {
                self.jobs.offer();
            }
        }
        self.jobs.give_up();
    }

    fn tick(&self) -> TrackerEvent {
        let count = |states: &[TrackedState]| -> Result<u64, StoreError> {
            let snapshot = self.store.snapshot()?;
            states.iter().map(|state| Counters::read(&*snapshot, Counter::State(*state))).sum()
        };
        // On a read error, use 0, which postpones verifying pins against the IPFS daemon until the next tick.
        TrackerEvent::Tick {
            pinned: count(&[TrackedState::Pinned]).unwrap_or(0),
            waiting: count(&[TrackedState::PinQueued, TrackedState::PinQueuedPriority]).unwrap_or(0),
        }
    }

    /// Feeds pending events to the `Tracker` and executes the resulting commands. No event is lost on a store
    /// error.
    fn handle(&mut self) -> Result<(), StoreError> {
        let view = self.store.snapshot()?;
        self.tracker.set_behind(!*self.ready.borrow());
        let mut result = Ok(());
        while let Some(event) = self.events.pop_front() {
            let is_resync = matches!(event, TrackerEvent::Resync);
            let finished = match &event {
                TrackerEvent::Finished { key, revision, .. } => Some((key.clone(), *revision)),
                TrackerEvent::Signal(TrackerSignal { key, .. }) => {
                    self.jobs.settled(key);
                    None
                }
                TrackerEvent::Resync => {
                    self.jobs.all_settled();
                    None
                }
                TrackerEvent::Listed(_)
                | TrackerEvent::ListingEnded { .. }
                | TrackerEvent::Answered(_)
                | TrackerEvent::Tick { .. } => None,
            };
            let mut commands = Vec::new();
            let handled = self.tracker.handle(event, now(), &*view, &mut commands);
            // Keep a finished IPFS request in `in_flight` until its result is committed to the store.
            // Otherwise the pin would briefly be reported as queued again.
            if let Some((key, revision)) = finished {
                let result = commands.iter().find_map(|command| match command {
                    TrackerCommand::Transition(result) => Some(result),
                    _ => None,
                });
                match result {
                    Some(TrackerInput::Pinned { .. }) => self.jobs.in_flight.start(key, pinned(revision)),
                    Some(_) => {}
                    None => self.jobs.in_flight.end(&key, revision),
                }
            }
            for command in commands {
                match command {
                    TrackerCommand::Start(job) => self.jobs.start(job, &*view),
                    TrackerCommand::Cancel { key, revision } => {
                        self.jobs.running.abort(&(key, revision));
                    }
                    TrackerCommand::Transition(input) => self.jobs.transition(input),
                    TrackerCommand::List => self.listing.start(),
                    TrackerCommand::Ask(questions) => drop(self.asking.spawn(self.witnesses.ask(questions))),
                }
            }
            self.failing &= !(is_resync && handled.is_ok());
            result = result.and(handled);
        }
        result
    }
}

/// The running IPFS requests, and the results that are yet to be committed to the store.
struct Jobs {
    tools: Arc<Tools>,
    in_flight: InFlight,
    /// The running requests, keyed by pin and by the revision of the pin's row when the request started.
    running: JoinMap<(PinKey, u64), JobResult>,
    /// State transitions not yet sent to the pinset's writer. The state machine bounds their number.
    outbox: VecDeque<TrackerInput>,
    /// When to send the transitions in `outbox` at the latest; `None` if there are none.
    offer_at: Option<Instant>,
    /// Pins whose request has finished but whose new state is not committed yet, each with the request's revision.
    settling: HashMap<PinKey, u64>,
}

impl Jobs {
    fn new(deps: TrackerDeps) -> Self {
        let TrackerDeps { ipfs, port, in_flight, informers, store, shares_kubo, .. } = deps;
        Self {
            tools: Arc::new(Tools { ipfs, port, informers, store, shares_kubo }),
            in_flight,
            running: JoinMap::new(),
            outbox: VecDeque::new(),
            offer_at: None,
            settling: HashMap::new(),
        }
    }

    fn start(&mut self, job: Job, view: &dyn Snapshot) {
        let request = read::untagged_pin(view, &job.key).map(|pin| pin.map(request_for));
        let request = request.map_err(|error| error.to_string());
        // Only unpins are marked in flight here. `perform` marks a pin once the IPFS daemon starts on it.
        if job.action == Action::Unpin {
            self.in_flight.start(job.key.clone(), running(&job));
        }
        tracing::debug!(target: "pintracker", cid = %job.key, action = ?job.action, attempt = job.attempts + 1, "starting a request to the IPFS daemon");
        // Only a retry can be that of a damaged copy, or of a pin that did not fit.
        let is_retry = job.action == Action::Pin && job.attempts > 0;
        let failed =
            is_retry.then(|| read::tracker_row(view, &job.key).ok().flatten().map(Box::new)).flatten();
        let tools = self.tools.clone();
        let in_flight = self.in_flight.clone();
        let place = (job.key.clone(), job.revision);
        let traced = traced(&job);
        let span = traced.clone();
        let work = async move {
            let result = match request {
                Ok(request) => tools.perform(&job, request, failed, &in_flight).await,
                Err(error) => JobResult::Failed(error),
            };
            if let JobResult::Failed(error) = &result {
                span.span().set_status(Status::error(error.clone()));
            }
            result
        };
        self.running.spawn(place, work.with_context(traced));
    }

    fn transition(&mut self, input: TrackerInput) {
        self.settling.insert(input.key().clone(), input.revision().unwrap_or_default());
        self.outbox.push_back(input);
        self.offer_at.get_or_insert_with(|| Instant::now() + OFFER_DELAY);
    }

    fn is_offer_due(&self) -> bool {
        let has_waited = |at| at <= Instant::now();
        self.running.is_empty() || self.outbox.len() >= OFFER_AT_ONCE || self.offer_at.is_some_and(has_waited)
    }

    /// Moves state transitions from `outbox` to the queue of the pinset's writer until that queue is full.
    /// Never blocks.
    fn offer(&mut self) {
        while let Some(input) = self.outbox.pop_front() {
            if let Err(input) = self.tools.port.try_transition(input) {
                self.outbox.push_front(input);
                break;
            }
        }
        self.offer_at = self.outbox.front().map(|_| Instant::now() + OFFER_DELAY);
    }

    /// Called when a pin's stored state has been updated. Removes the pin's finished IPFS request from `in_flight`.
    fn settled(&mut self, key: &PinKey) {
        if let Some(revision) = self.settling.remove(key) {
            self.in_flight.end(key, revision);
        }
    }

    fn all_settled(&mut self) {
        for (key, revision) in self.settling.drain() {
            self.in_flight.end(&key, revision);
        }
    }

    fn give_up(&mut self) {
        self.offer();
        for (key, revision) in self.running.keys() {
            self.in_flight.end(key, *revision);
        }
        self.running.abort_all();
    }
}

/// Starts a tracing span for a job's IPFS calls, if tracing is enabled (reference/observability.md#traces). It is a
/// root span, because the client request that created the pin has already completed, possibly days ago on another peer.
fn traced(job: &Job) -> Context {
    if !cluster_runtime::collects_traces() {
        return Context::new();
    }
    let tracer = global::tracer("pintracker");
    let mut span = tracer.start_with_context(name_of(job.action), &Context::new());
    if span.is_recording() {
        span.set_attribute(KeyValue::new("cid", job.key.to_string()));
        span.set_attribute(KeyValue::new("attempt", i64::from(job.attempts) + 1));
    }
    Context::new().with_span(span)
}

/// Builds the `InFlightPin` entry for a job that is starting now.
fn running(job: &Job) -> InFlightPin {
    InFlightPin::new(job.action, job.revision, now())
}

/// Builds the `InFlightPin` entry for a pin that the IPFS daemon has just completed.
fn pinned(revision: u64) -> InFlightPin {
    InFlightPin { is_pinned: true, ..InFlightPin::new(Action::Pin, revision, now()) }
}

fn name_of(action: Action) -> &'static str {
    match action {
        Action::Pin => "tracker pin",
        Action::Unpin => "tracker unpin",
        Action::Check => "tracker check",
    }
}

/// Converts a finished job's outcome into a `TrackerEvent`. A job that was cancelled because its pin changed has no
/// result.
fn finished(((key, revision), result): ((PinKey, u64), Result<JobResult, JoinError>)) -> TrackerEvent {
    let result = result.unwrap_or_else(|error| {
        if error.is_cancelled() {
            JobResult::Cancelled
        } else {
            JobResult::Failed("internal error: the request to the IPFS daemon panicked".to_owned())
        }
    });
    TrackerEvent::Finished { key, revision, result, random: cluster_runtime::random() }
}

/// The other peers, which can confirm their copies.
pub trait Witnesses: Send + Sync + 'static {
    /// Returns the trusted peers that can be heard.
    fn trusted_members(&self) -> Vec<PeerId>;

    /// Asks the peers whose word counts, each with a deadline. Returns `None` if their answers could not be judged, because
    /// this peer does not know its own IPFS daemon yet.
    fn ask(&self, questions: Questions) -> BoxFuture<'static, Option<Confirmations>>;
}

/// The components that the tracker's worker depends on.
pub struct TrackerDeps {
    /// The store with the pins and the tracker's rows.
    pub store: Arc<dyn Datastore>,
    /// The IPFS daemon.
    pub ipfs: Arc<dyn IpfsConnector>,
    /// A handle to the pinset's writer, which persists the tracker's state transitions.
    pub port: Arc<dyn TrackerPort>,
    /// Asked before a copy is given up.
    pub witnesses: Arc<dyn Witnesses>,
    /// Whether the pinset has caught up with the cluster. Until then, nothing is unpinned or released.
    pub ready: watch::Receiver<bool>,
    /// The in-flight requests to the IPFS daemon. Updated by the worker and read by status queries.
    pub in_flight: InFlight,
    /// Notified whenever a pin operation starts or finishes, so that metrics can be rebroadcast.
    pub informers: Informers,
    /// The folder in which a long list of the pins of the IPFS daemon is sorted.
    pub scratch: PathBuf,
    /// Whether this peer is a follower beside Kubo, which may have pins of the volunteer too.
    pub shares_kubo: bool,
}
