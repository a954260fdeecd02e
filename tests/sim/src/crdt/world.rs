//! One simulation run: schedules events based on the random seed, and executes them in virtual time.

mod commits;
mod content;
mod history;
mod jobs;
mod network;

use super::{
    chance::Chance,
    client::Clients,
    faults::{Faults, engine_config},
    oracle::{BlockContent, Copies, Name},
    queue::{Happening, Peer, Queue, Request},
    replica::{Item, Replica},
    summary::Summary,
    verdict,
};
use crate::simulation::{Trace, peer_id};
use anyhow::{Context, Result, bail, ensure};
use cluster_consensus::crdt::{BlockId, Broadcast, CrdtInput, EngineConfig, EngineInput, EngineOutput};
use cluster_core::{
    UnixMillis,
    pinset::Input,
    ports::{Datastore, consensus::Etag, datastore::Tree},
    tracker::TrackerEvent,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The start of virtual time.
const BEGIN: UnixMillis = UnixMillis(1_700_000_000_000);

/// How long the cluster may take to converge after the faults have ended, in virtual time.
const QUIET_LIMIT: Duration = Duration::from_secs(900);

/// Maximum number of events for each replica. A run that exceeds it is assumed to be in an endless loop, and fails.
const MAX_EVENTS: u64 = 300_000;

/// A simulated cluster.
pub(super) struct World {
    seed: u64,
    trace: Trace,
    chance: Chance,
    queue: Queue,
    now: UnixMillis,
    faults: Faults,
    clients: Clients,
    replicas: Vec<Replica>,
    /// For each replica, the side of the network partition that it is on.
    parts: Vec<usize>,
    /// Every block that any replica has committed to disk during the run.
    blocks: BTreeMap<Name, BlockContent>,
    copies: Copies,
    /// The CIDs whose content has reached the cluster.
    uploaded: BTreeSet<cluster_core::PinKey>,
    summary: Summary,
    events: u64,
}

impl World {
    pub(super) fn new(seed: u64, trace: Trace) -> Result<Self> {
        let mut chance = Chance::new(seed);
        Self::with(seed, trace, Faults::of(&mut chance), engine_config, chance)
    }

    /// Makes a cluster without faults, with the settings of real peers.
    pub(super) fn crowd(replicas: usize) -> Result<Self> {
        let mut chance = Chance::new(0);
        Self::with(0, Trace::Off, Faults::crowd(replicas, &mut chance), |_| EngineConfig::default(), chance)
    }

    fn with(
        seed: u64,
        trace: Trace,
        faults: Faults,
        config: fn(&mut Chance) -> EngineConfig,
        mut chance: Chance,
    ) -> Result<Self> {
        let mut replicas = Vec::new();
        for number in 0..faults.replicas {
            let config = config(&mut chance);
            let look_up_each = chance.within(0..3);
            let space = if chance.permille(300) { 1 + chance.index(3) } else { usize::MAX };
            replicas.push(Replica::new(peer_id(number)?, config, look_up_each, space)?);
        }
        let peers = replicas.iter().map(|replica| replica.local).collect();
        Ok(Self {
            seed,
            trace,
            clients: Clients::new(faults.keys, peers, &mut chance),
            chance,
            queue: Queue::default(),
            now: BEGIN,
            parts: vec![0; faults.replicas],
            faults,
            replicas,
            blocks: BTreeMap::new(),
            copies: Copies::default(),
            uploaded: BTreeSet::new(),
            summary: Summary::default(),
            events: 0,
        })
    }

    /// Runs the simulation: injects faults, lets the cluster converge without faults, and then checks the final state.
    pub(super) fn play(mut self) -> Result<Summary> {
        let result = self.play_all();
        let millis = self.now.0 - BEGIN.0;
        self.summary.millis = millis;
        match result {
            Ok(()) => Ok(self.summary),
            Err(error) => {
                Err(error.context(format!("seed {} at {}.{:03} s", self.seed, millis / 1000, millis % 1000)))
            }
        }
    }

    fn play_all(&mut self) -> Result<()> {
        self.plan_everything();
        let end = BEGIN.plus(Duration::from_millis(self.faults.duration));
        self.run_until(end)?;
        self.read_back()?;
        self.end_faults()?;
        let give_up_at = self.now.plus(QUIET_LIMIT / 3);
        let limit = self.now.plus(QUIET_LIMIT);
        loop {
            self.run_until(self.now.plus(Duration::from_millis(500)))?;
            let reconciles = self.faults.partners > 0;
            match verdict::unrest(&self.replicas, reconciles)? {
                None => {
                    self.summary.audits += self.replicas.len() as u64;
                    return verdict::judge(&self.replicas, &self.blocks, &self.keys(), reconciles);
                }
                Some(reason) if self.now > limit => bail!("the cluster does not settle: {reason}"),
                Some(_) if self.now > give_up_at => self.give_up_lost_blocks()?,
                Some(_) => {}
            }
        }
    }

    fn plan_everything(&mut self) {
        let peers = self.faults.replicas;
        let duration = self.faults.duration;
        for peer in 0..peers {
            let late = peer >= peers - self.faults.late;
            let at =
                if late { self.chance.within(duration / 4..duration) } else { self.chance.within(0..500) };
            self.plan_in(at, peer, Happening::Start);
            // Requests during a replica's first walk have rules of their own, and the others below seldom fall into it.
            for _ in 0..if late { 16 } else { 0 } {
                let at = at + self.chance.within(0..12_000);
                self.plan_in(at.min(duration), peer, Happening::Client);
            }
        }
        for _ in 0..self.faults.requests {
            let at = self.chance.within(0..duration);
            let peer = self.chance.index(peers);
            self.plan_in(at, peer, Happening::Client);
            // Often a second request follows almost at once, as if the user had changed their mind.
            if self.chance.permille(250) {
                let at = at + self.chance.within(0..60);
                self.plan_in(at, peer, Happening::Client);
            }
        }
        let mut at = 0;
        let pause = self.chance.within(2000..8000);
        for _ in 0..self.faults.moves {
            at += self.chance.within(0..pause);
            let peer = self.chance.index(3);
            if at < duration {
                self.plan_in(at, peer, Happening::Move);
            }
        }
        for _ in 0..self.faults.crashes {
            let at = self.chance.within(0..duration);
            let peer = self.chance.index(peers);
            self.plan_in(at, peer, Happening::Crash);
        }
        for _ in 0..self.faults.partitions {
            let at = self.chance.within(0..duration);
            self.plan_in(at, 0, Happening::Split);
            let until = at + self.chance.within(1000..40_000);
            self.plan_in(until, 0, Happening::Join);
        }
        self.plan_history();
        for _ in 0..6 {
            let at = self.chance.within(0..duration);
            let peer = self.chance.index(peers);
            self.plan_in(at, peer, Happening::Audit);
            let at = self.chance.within(0..duration);
            let peer = self.chance.index(peers);
            self.plan_in(at, peer, Happening::Collect);
        }
    }

    /// Stops injecting faults and restarts the replicas that are down.
    fn end_faults(&mut self) -> Result<()> {
        self.say(0, || "all faults end".to_owned());
        self.faults.end();
        self.parts.iter_mut().for_each(|part| *part = 0);
        for peer in 0..self.replicas.len() {
            self.replicas[peer].ipfs.space = usize::MAX;
            if self.replicas[peer].process.is_none() {
                self.on_start(peer).with_context(|| format!("replica {peer}"))?;
            }
        }
        Ok(())
    }

    fn run_until(&mut self, end: UnixMillis) -> Result<()> {
        while self.queue.next_at().is_some_and(|at| at <= end) {
            let Some((at, peer, happening)) = self.queue.next() else { break };
            self.now = self.now.max(at);
            self.events += 1;
            ensure!(
                self.events < MAX_EVENTS * self.replicas.len() as u64,
                "too many events: probably an endless loop"
            );
            self.happen(peer, happening).with_context(|| format!("replica {peer}"))?;
        }
        self.now = end;
        Ok(())
    }

    fn happen(&mut self, peer: Peer, happening: Happening) -> Result<()> {
        let alive = |life: u32| self.replicas[peer].process.is_some() && self.replicas[peer].life == life;
        match happening {
            Happening::Client => self.on_client(peer),
            Happening::Move => {
                let request = self.clients.next_move(&mut self.chance);
                self.on_request(peer, request)
            }
            Happening::Request(request) => self.on_request(peer, request),
            Happening::Gossip { author, payload } => self.on_gossip(peer, author, &payload),
            Happening::BlockRequest { life, id } if alive(life) => self.on_block_request(peer, id),
            Happening::Answer { life, id, bytes } if alive(life) => match bytes {
                Some(bytes) => self.run_engine(peer, EngineInput::BlockReceived { id, bytes }),
                None => self.run_engine(peer, EngineInput::FetchFailed(id)),
            },
            Happening::Stage { life, input } if alive(life) => self.on_stage(peer, input),
            Happening::Transition { life, input } if alive(life) => self.on_transition(peer, input),
            Happening::Question { life, source, number, question } if alive(life) => {
                self.on_question(peer, source, number, &question)
            }
            Happening::Engine { life, input } if alive(life) => self.run_engine(peer, *input),
            Happening::Prune => self.on_prune(peer),
            Happening::Backup => {
                self.on_backup(peer);
                Ok(())
            }
            Happening::Restore => self.on_restore(peer),
            Happening::Commit { life } if alive(life) => self.on_commit(peer),
            Happening::EngineTick { life } if alive(life) => self.on_engine_tick(peer),
            Happening::TrackerTick { life } if alive(life) => self.on_tracker_tick(peer),
            Happening::JobEnd { life, key, revision, action } if alive(life) => {
                self.on_job_end(peer, key, revision, action)
            }
            Happening::Listed { life, pins } if alive(life) => self.on_listed(peer, pins),
            Happening::Recover { life } if alive(life) => self.on_recover(peer),
            Happening::Asking { life, questions, answers } if alive(life) => {
                self.on_asking(peer, questions, answers)
            }
            Happening::Collect => {
                self.replicas[peer].ipfs.collect();
                Ok(())
            }
            Happening::Crash => self.on_crash(peer),
            Happening::Start => match self.replicas[peer].process {
                Some(_) => Ok(()),
                None => self.on_start(peer),
            },
            Happening::Audit => self.on_audit(peer),
            Happening::Split => {
                for part in &mut self.parts {
                    *part = self.chance.index(2);
                }
                let parts = self.parts.clone();
                self.say(0, || format!("the network splits: {parts:?}"));
                Ok(())
            }
            Happening::Join => {
                self.parts.iter_mut().for_each(|part| *part = 0);
                self.say(0, || "the network is whole again".to_owned());
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn on_client(&mut self, peer: Peer) -> Result<()> {
        let model = &self.replicas[peer].model;
        let tag = |key: &cluster_core::PinKey| model.shown(key.as_bytes()).map(|value| Etag::of(&value));
        let request = self.clients.next(&mut self.chance, peer, self.now, tag);
        self.on_request(peer, request)
    }

    fn on_request(&mut self, peer: Peer, request: Request) -> Result<()> {
        let now = self.now;
        self.copies.on_request(&request.operation);
        let Some(process) = self.replicas[peer].working() else {
            self.repeat_later(peer, request);
            return Ok(());
        };
        let ticket = process.writer.stage(Input::Submit(Box::new(request.operation.clone())), now);
        let text = format!("request {:?}", request.operation);
        process.items.push(Item::Request { ticket, request: Box::new(request), at: now });
        self.say(peer, || text);
        let wait = self.chance.within(0..9);
        self.plan_commit(peer, wait);
        Ok(())
    }

    /// Schedules a retry of an unanswered request, if it has retries left.
    fn repeat_later(&mut self, peer: Peer, mut request: Request) {
        self.summary.unknown += 1;
        if request.repeats > 0 {
            request.repeats -= 1;
            let wait = self.chance.within(300..6000);
            self.plan_in(wait, peer, Happening::Request(request));
        }
    }

    fn on_stage(&mut self, peer: Peer, input: CrdtInput) -> Result<()> {
        if let CrdtInput::History(number, input) = input {
            return self.on_history(peer, number, input);
        }
        let now = self.now;
        let Some(process) = self.replicas[peer].working() else { return Ok(()) };
        if let CrdtInput::Block { id, .. } = &input
            && process.writer.backend().takes_blocks()
        {
            process.items.push(Item::Block(id.0));
        }
        process.writer.stage(Input::Backend(input), now);
        let full = process.writer.is_full();
        self.plan_commit(peer, if full { 0 } else { 20 });
        Ok(())
    }

    /// Passes an input to the replica's CRDT engine, and performs the actions that the engine returns.
    fn run_engine(&mut self, peer: Peer, input: EngineInput) -> Result<()> {
        let now = self.now;
        let replica = &mut self.replicas[peer];
        let life = replica.life;
        let view = replica.store.snapshot()?;
        let Some(process) = &mut replica.process else { return Ok(()) };
        let outputs = process.engine.handle(input, now, &*view)?;
        drop(view);
        for output in outputs {
            match output {
                EngineOutput::Stage(input) => {
                    let at = self.through_pipe(peer);
                    self.queue.plan(at, peer, Happening::Stage { life, input });
                }
                EngineOutput::Fetch { id, .. } => {
                    let wait = self.delay();
                    self.plan_in(wait, peer, Happening::BlockRequest { life, id });
                }
                EngineOutput::Announce(heads) => self.announce(peer, heads)?,
                EngineOutput::Ask { peer: source, number, question } => {
                    self.ask(peer, source, number, question)?
                }
                EngineOutput::Shrink { .. } => self.tell_engine(peer, EngineInput::Shrunk),
            }
        }
        self.plan_engine_tick(peer);
        Ok(())
    }

    fn on_engine_tick(&mut self, peer: Peer) -> Result<()> {
        let now = self.now;
        let random = self.chance.any();
        let Some(process) = &mut self.replicas[peer].process else { return Ok(()) };
        process.tick = None;
        if process.engine.deadline() <= now {
            return self.run_engine(peer, EngineInput::Tick { random });
        }
        self.plan_engine_tick(peer);
        Ok(())
    }

    fn plan_engine_tick(&mut self, peer: Peer) {
        let now = self.now;
        let replica = &mut self.replicas[peer];
        let life = replica.life;
        let Some(process) = &mut replica.process else { return };
        let at = process.engine.deadline().max(UnixMillis(now.0 + 1));
        if process.tick.is_none_or(|planned| at < planned) {
            process.tick = Some(at);
            self.queue.plan(at, peer, Happening::EngineTick { life });
        }
    }

    fn plan_commit(&mut self, peer: Peer, wait: u64) {
        let life = self.replicas[peer].life;
        self.plan_in(wait, peer, Happening::Commit { life });
    }

    fn plan_in(&mut self, millis: u64, peer: Peer, happening: Happening) {
        self.queue.plan(self.now.plus(Duration::from_millis(millis)), peer, happening);
    }

    /// Picks the arrival time of a message sent to the pinset writer now. Messages are sometimes delayed, but never
    /// reordered.
    fn through_pipe(&mut self, peer: Peer) -> UnixMillis {
        let wait =
            if self.chance.permille(100) { self.chance.within(5..150) } else { self.chance.within(0..4) };
        let at = self.now.plus(Duration::from_millis(wait));
        match &mut self.replicas[peer].process {
            Some(process) => {
                process.pipe = process.pipe.max(at);
                process.pipe
            }
            None => at,
        }
    }

    fn on_start(&mut self, peer: Peer) -> Result<()> {
        self.say(peer, || "starts".to_owned());
        let now = self.now;
        let random = self.chance.any();
        let run = self.chance.permille(750).then(|| self.chance.any());
        self.replicas[peer].start(now, run)?;
        self.compare_shown(peer).context("after a start")?;
        let life = self.replicas[peer].life;
        self.plan_in(1, peer, Happening::TrackerTick { life });
        self.run_tracker(peer, vec![TrackerEvent::Resync])?;
        self.run_engine(peer, EngineInput::Start { random })?;
        self.connect(peer)?;
        // If the engine is configured to throttle its deltas for slow peers, pretend that such a peer is connected.
        let slow = self.replicas[peer].config.slow_delta_time >= Duration::from_millis(500);
        self.run_engine(peer, EngineInput::SlowPeers(slow))
    }

    fn on_crash(&mut self, peer: Peer) -> Result<()> {
        let replica = &mut self.replicas[peer];
        let Some(process) = replica.process.take() else { return Ok(()) };
        replica.life += 1;
        replica.store = std::sync::Arc::new(replica.store.power_cut());
        replica.armed = None;
        self.summary.crashes += 1;
        self.say(peer, || "loses power".to_owned());
        // Each IPFS request that was in flight at the crash may or may not have taken effect.
        for (key, job) in process.jobs {
            if self.chance.permille(500) {
                _ = self.perform(peer, &key.0, &job)?;
            }
        }
        for item in process.items {
            if let Item::Request { request, .. } = item {
                self.repeat_later(peer, *request);
            }
        }
        if let Some(items) = self.replicas[peer].survivor.take() {
            self.note_survivor(peer, items)?;
        }
        let wait = self.chance.within(50..12_000);
        self.plan_in(wait, peer, Happening::Start);
        Ok(())
    }

    fn on_audit(&mut self, peer: Peer) -> Result<()> {
        if self.replicas[peer].working().is_some() {
            self.summary.audits += 1;
            verdict::recount(&self.replicas[peer])?;
        }
        Ok(())
    }

    fn say(&self, peer: Peer, text: impl FnOnce() -> String) {
        if self.trace == Trace::On {
            let millis = self.now.0 - BEGIN.0;
            eprintln!("{:>4}.{:03} {peer}: {}", millis / 1000, millis % 1000, text());
        }
    }

    fn keys(&self) -> Vec<cluster_core::PinKey> {
        self.clients.keys().collect()
    }
}
