//! Simulates the requests of a replica's tracker to its IPFS daemon.

use super::super::replica::Job;
use super::{Datastore, Happening, Peer, Result, World};
use cluster_core::{
    PinKey,
    pinset::{Input, TrackedState, TrackerInput, counters::Counter, read},
    ports::ipfs_connector::IpfsPin,
    tracker::{Action, Confirmations, JobResult, TrackerCommand, TrackerEvent},
};

/// Time between two ticks of the tracker's clock, in milliseconds.
const TICK: u64 = 500;

/// The page size of the simulated IPFS daemon's pin listing.
const LISTED: usize = 2;

impl World {
    /// Passes events to the tracker and carries out its commands.
    pub(super) fn run_tracker(&mut self, peer: Peer, events: Vec<TrackerEvent>) -> Result<()> {
        for event in events {
            let now = self.now;
            let replica = &mut self.replicas[peer];
            let view = replica.store.snapshot()?;
            let Some(process) = &mut replica.process else { return Ok(()) };
            let mut commands = Vec::new();
            process.tracker.handle(event, now, &*view, &mut commands)?;
            drop(view);
            for command in commands {
                self.carry_out(peer, command)?;
            }
        }
        Ok(())
    }

    fn carry_out(&mut self, peer: Peer, command: TrackerCommand) -> Result<()> {
        self.say(peer, || format!("tracker: {command:?}"));
        match command {
            TrackerCommand::Start(job) => {
                let fetches = job.action == Action::Pin && !self.replicas[peer].ipfs.has(&job.key);
                let wait =
                    if self.chance.permille(if fetches { self.faults.slow_fetches.max(150) } else { 150 }) {
                        self.chance.within(500..6000)
                    } else {
                        self.chance.within(1..300)
                    };
                let replica = &mut self.replicas[peer];
                let life = replica.life;
                let pin = match job.action {
                    Action::Pin => read::untagged_pin(&*replica.store.snapshot()?, &job.key)?,
                    Action::Unpin | Action::Check => None,
                };
                if let Some(process) = &mut replica.process {
                    let running = Job { action: job.action, pin, cancelled: false };
                    process.jobs.insert((job.key.clone(), job.revision), running);
                }
                let key = job.key;
                let revision = job.revision;
                let action = job.action;
                self.plan_in(wait, peer, Happening::JobEnd { life, key, revision, action });
            }
            TrackerCommand::Cancel { key, revision } => {
                let process = self.replicas[peer].process.as_mut();
                if let Some(job) = process.and_then(|process| process.jobs.get_mut(&(key, revision))) {
                    job.cancelled = true;
                }
            }
            TrackerCommand::Transition(input) => {
                let life = self.replicas[peer].life;
                let at = self.through_pipe(peer);
                self.queue.plan(at, peer, Happening::Transition { life, input });
            }
            TrackerCommand::List => self.list_on(peer, None),
            TrackerCommand::Ask(questions) => {
                let replica = &self.replicas[peer];
                let wait = self.chance.within(1..150);
                let life = replica.life;
                let answers = Confirmations::beside(replica.local);
                self.plan_in(wait, peer, Happening::Asking { life, questions, answers });
            }
        }
        Ok(())
    }

    /// Reads the next page of the IPFS daemon's pins now, but delivers it to the tracker later, to simulate latency.
    fn list_on(&mut self, peer: Peer, after: Option<&PinKey>) {
        let life = self.replicas[peer].life;
        let pins = self.replicas[peer].ipfs.page(after, LISTED);
        let wait = self.chance.within(1..2000);
        self.plan_in(wait, peer, Happening::Listed { life, pins });
    }

    pub(super) fn on_listed(&mut self, peer: Peer, pins: Vec<IpfsPin>) -> Result<()> {
        let Some(last) = pins.last().map(|pin| PinKey::from_cid(&pin.cid)) else {
            return self.run_tracker(peer, vec![TrackerEvent::ListingEnded { is_whole: true }]);
        };
        if self.chance.permille(self.faults.failed_jobs) {
            return self.run_tracker(peer, vec![TrackerEvent::ListingEnded { is_whole: false }]);
        }
        self.run_tracker(peer, vec![TrackerEvent::Listed(pins)])?;
        self.list_on(peer, Some(&last));
        Ok(())
    }

    pub(super) fn on_transition(&mut self, peer: Peer, input: TrackerInput) -> Result<()> {
        let now = self.now;
        // While the store is failing, drop the input, as a real peer does. This is safe because the tracker rereads all
        // its rows once the store has recovered.
        let Some(process) = self.replicas[peer].working() else { return Ok(()) };
        process.writer.stage(Input::Tracker(input), now);
        self.plan_commit(peer, 20);
        Ok(())
    }

    pub(super) fn on_job_end(
        &mut self,
        peer: Peer,
        key: PinKey,
        revision: u64,
        action: Action,
    ) -> Result<()> {
        let fails = self.chance.permille(self.faults.failed_jobs);
        let half_done = self.chance.permille(500);
        let random = self.chance.any();
        let replica = &mut self.replicas[peer];
        let Some(process) = &mut replica.process else { return Ok(()) };
        let Some(job) = process.jobs.remove(&(key.clone(), revision)) else { return Ok(()) };
        let mut result = match action {
            _ if job.cancelled => JobResult::Cancelled,
            _ if fails => JobResult::Failed("the daemon says no".to_owned()),
            Action::Check if !replica.ipfs.pinned().contains_key(&key) => JobResult::Missing,
            Action::Pin | Action::Unpin | Action::Check => JobResult::Done { size: 1 },
        };
        let done = match &result {
            JobResult::Done { .. } => true,
            // A cancelled or failed request may have been carried out all the same.
            JobResult::Cancelled | JobResult::Failed(_) => half_done,
            JobResult::Missing => false,
        };
        if done
            && let Err(refusal) = self.perform(peer, &key, &job)?
            && !job.cancelled
        {
            result = JobResult::Failed(refusal.to_owned());
        }
        self.say(peer, || format!("job {action:?} {key} of revision {revision} ends: {result:?}"));
        self.run_tracker(peer, vec![TrackerEvent::Finished { key, revision, result, random }])
    }

    pub(super) fn on_tracker_tick(&mut self, peer: Peer) -> Result<()> {
        let life = self.replicas[peer].life;
        let Some(process) = &self.replicas[peer].process else { return Ok(()) };
        let count = |state| process.writer.counters().get(Counter::State(state));
        let waiting = count(TrackedState::PinQueued) + count(TrackedState::PinQueuedPriority);
        let tick = TrackerEvent::Tick { pinned: count(TrackedState::Pinned), waiting };
        self.plan_in(TICK, peer, Happening::TrackerTick { life });
        self.run_tracker(peer, vec![tick])
    }
}
