//! Runs a single `cluster-service` peer under load for the power cut tests.

use super::{
    drains::drain_fullest,
    load::{Clock, put_load},
    peer::PeerProgram,
    talk,
};
use crate::disk_replay::{Operation, Recording, Running, State, Workload};
use anyhow::{Result, anyhow, ensure};
use cluster_testkit::{http::Connection, ports::free_ports};
use std::{
    path::Path,
    process::Command,
    sync::atomic::{AtomicU16, AtomicUsize, Ordering},
    time::{Duration, Instant},
};

/// Startup timeout for a peer whose system calls are being traced.
const START_LIMIT: Duration = Duration::from_secs(120);

/// A peer that gets pins and unpins over 16 connections.
#[derive(Debug)]
pub struct ServiceWorkload {
    program: PeerProgram,
    /// The number of requests to send to the peer in each traced run.
    requests: usize,
    port: AtomicU16,
    proxy: AtomicU16,
    read_backs: AtomicUsize,
}

impl ServiceWorkload {
    /// Creates a workload. `requests` is the number of requests to send in each traced run.
    pub fn new(program: PeerProgram, requests: usize) -> Self {
        Self { program, requests, port: 0.into(), proxy: 0.into(), read_backs: 0.into() }
    }
}

impl Workload for ServiceWorkload {
    fn name(&self) -> String {
        self.program.name()
    }

    /// In every other round, runs and kills the peer first, so that the recording includes crash recovery.
    fn prepare(&self, root: &Path, round: usize, seed: u64) -> Result<State> {
        self.program.init(root)?;
        if round.is_multiple_of(2) {
            return Ok(State::new());
        }
        let mut peer = self.program.start(root)?;
        put_load(&[peer.port()], self.requests / 2, seed ^ 0x5eed, peer.proxy, &Clock::default())?;
        let state = peer.pins();
        peer.kill()?;
        state
    }

    fn command(&self, root: &Path) -> Result<Command> {
        let [port, proxy] = free_ports()?;
        self.proxy.store(proxy, Ordering::SeqCst);
        self.port.store(port, Ordering::SeqCst);
        self.program.daemon(root, port, proxy)
    }

    fn drive(&self, program: &mut Running, seed: u64) -> Result<()> {
        let port = self.port.load(Ordering::SeqCst);
        let deadline = Instant::now() + START_LIMIT;
        while Connection::open(port).and_then(|mut connection| connection.request("GET", "/version")).is_err()
        {
            ensure!(!program.has_ended()?, "the peer ended");
            ensure!(Instant::now() < deadline, "the peer did not answer in time");
            std::thread::sleep(Duration::from_millis(5));
        }
        let clock = Clock::default();
        let proxy = self.program.has_content().then(|| self.proxy.load(Ordering::SeqCst));
        std::thread::scope(|scope| {
            let load = scope.spawn(|| put_load(&[port], self.requests, seed, proxy, &clock));
            while self.program.has_disks() && !load.is_finished() {
                drain_fullest(port)?;
            }
            load.join().map_err(|_| anyhow!("a client panicked"))?
        })?;
        if self.program.has_disks() {
            // Now no upload syncs what a drain has forgotten to.
            for _ in 0..3 {
                ensure!(drain_fullest(port)? > 0, "a drain had nothing to move");
            }
        }
        ensure!(clock.acknowledged() > self.requests / 2, "less than half of the requests succeeded");
        Ok(())
    }

    fn operations(&self, recording: &Recording) -> Result<Vec<Operation>> {
        talk::operations(recording)
    }

    fn read_back(&self, root: &Path) -> Result<State> {
        let turn = self.read_backs.fetch_add(1, Ordering::SeqCst);
        self.program.read_back(root, turn.is_multiple_of(2))
    }
}
