//! The context of a benchmark: the programs under test, the settings, and helpers that create peers.

use super::{
    control::Server,
    figures::Results,
    import_file,
    load::Load,
    peer::{Daemon, Peer},
    procfs,
    settings::{SeedBy, Settings},
    suite::Suite,
};
use anyhow::{Context, Result, bail};
use std::time::{Duration, Instant};

/// Timeout for a peer to become idle.
const SETTLE_LIMIT: Duration = Duration::from_secs(3600);
/// A peer that uses less than this share of one core counts as idle.
const RESTING: f64 = 0.1;
/// For [`until_idle`]: the time between two readings of the CPU time, and the number of idle ones in a row.
const LOOKS: (Duration, u32) = (Duration::from_millis(100), 10);
/// For [`until_idle`]: an idle daemon uses fewer CPU seconds than this between two readings.
const RESTING_SECONDS: f64 = 0.015;

/// The context of a benchmark: the programs under test, the settings, and a lazily created large pinset.
#[derive(Debug)]
pub(crate) struct Stage<'a> {
    /// The programs to measure.
    pub(crate) suite: &'a Suite,
    /// The ipfs-cluster-rs binaries, if this run benchmarks them. Available even while `suite` is Go's.
    pub(crate) ours: Option<&'a Suite>,
    /// The benchmark's command-line options.
    pub(crate) settings: &'a Settings,
    /// A stopped peer with a large pinset.
    pub(crate) large: Option<Large>,
}

/// A running cluster peer with its own stub IPFS daemon.
#[derive(Debug)]
pub(crate) struct RunningPeer {
    /// The daemon. Declared first, so that it is dropped before `peer` and `stub`.
    pub(crate) daemon: Daemon,
    /// The peer's folder and settings.
    pub(crate) peer: Peer,
    /// The stub IPFS daemon.
    pub(crate) stub: Server,
}

/// A stopped peer with a large pinset.
#[derive(Debug)]
pub(crate) struct Large {
    /// The peer's folder and settings.
    pub(crate) peer: Peer,
    /// The stub IPFS daemon, which already holds all of the peer's pins.
    pub(crate) stub: Server,
    /// The number of pins.
    pub(crate) count: u64,
    /// Whether the peer has finished the background work caused by adding the pins.
    pub(crate) settled: bool,
}

impl Stage<'_> {
    /// Makes an empty peer, and its stub IPFS daemon with a response delay of `delay` milliseconds.
    pub(crate) async fn create(&self, delay: f64) -> Result<(Peer, Server)> {
        let stub = Server::stub(delay)?;
        let (peer, _) = Peer::create(self.suite, stub.address(), self.settings, &[]).await?;
        Ok((peer, stub))
    }

    /// Makes a peer with `count` imported pins, which its stub IPFS daemon holds already.
    pub(crate) async fn import(&self, count: u64) -> Result<(Peer, Server)> {
        let (peer, stub) = self.create(self.settings.delay).await?;
        let file = peer.scratch("pins");
        import_file::write(&file, self.settings.seed, count)?;
        peer.transfer("import", &file).await?;
        std::fs::remove_file(&file)?;
        stub.preload(self.settings.seed, count).await?;
        Ok((peer, stub))
    }

    /// Starts an empty peer.
    pub(crate) async fn fresh(&self) -> Result<RunningPeer> {
        let (peer, stub) = self.create(self.settings.delay).await?;
        let daemon = peer.start_and_wait().await?;
        Ok(RunningPeer { daemon, peer, stub })
    }

    /// Returns a [`Load`] aimed at `peer`, with the durations and the seed taken from the settings.
    pub(crate) fn load(&self, peer: &Peer, connections: usize) -> Load {
        Load::new(self.settings, peer.api(), connections)
    }

    /// Starts the peer that holds the large pinset, creating it on first use, and waits until it is idle.
    pub(crate) async fn start_large(&mut self, results: &mut Results) -> Result<(Daemon, &Large)> {
        if self.large.is_none() {
            self.large = Some(self.fill(results).await?);
        }
        let settings = self.settings;
        let large = self.large.as_mut().context("no large pinset")?;
        if !large.settled {
            large.stub.set_delay(settings.drain_delay).await?;
            let began = Instant::now();
            let mut daemon = large.peer.start_with_pins(settings.seed).await?;
            settle(&mut daemon).await?;
            let seconds = began.elapsed().as_secs_f64();
            let peak = procfs::peak_mib(daemon.id())?;
            let note = format!("first start: idle after {seconds:.0} s, RSS peak {peak:.0} MiB");
            results.note(self.suite.side, &note);
            daemon.stop().await?;
            large.stub.set_delay(settings.delay).await?;
            large.settled = true;
        }
        let mut daemon = large.peer.start_with_pins(settings.seed).await?;
        settle(&mut daemon).await?;
        Ok((daemon, large))
    }

    async fn fill(&self, results: &mut Results) -> Result<Large> {
        let count = self.settings.pins();
        results.note(self.suite.side, &format!("making {count} pins by {:?}", self.settings.seed_by));
        let (peer, stub) = match self.settings.seed_by {
            SeedBy::Import => self.import(count).await?,
            SeedBy::Load => {
                let RunningPeer { daemon, peer, stub } = self.fresh().await?;
                self.load(&peer, 256).fill(0..count).await?;
                daemon.stop().await?;
                (peer, stub)
            }
        };
        Ok(Large { peer, stub, count, settled: false })
    }
}

/// Waits until the tracker has no work left and the daemon uses hardly any CPU.
pub(crate) async fn settle(daemon: &mut Daemon) -> Result<()> {
    let began = Instant::now();
    let mut restful = 0;
    while restful < 3 {
        if began.elapsed() > SETTLE_LIMIT {
            bail!("timed out after {} s waiting for the daemon to become idle", SETTLE_LIMIT.as_secs());
        }
        daemon.check_alive()?;
        let before = procfs::cpu_seconds(daemon.id())?;
        let looked = Instant::now();
        tokio::time::sleep(Duration::from_secs(1)).await;
        let used = (procfs::cpu_seconds(daemon.id())? - before) / looked.elapsed().as_secs_f64();
        restful = if used < RESTING { restful + 1 } else { 0 };
        if restful == 3 && queued(daemon).await? {
            restful = 0;
        }
    }
    Ok(())
}

/// Like [`settle`], but looks more closely, and returns when the daemon became idle.
pub(crate) async fn until_idle(daemon: &mut Daemon) -> Result<Instant> {
    let began = Instant::now();
    let mut since = began;
    let mut looks = 0;
    let mut before = procfs::cpu_seconds(daemon.id())?;
    loop {
        if began.elapsed() > SETTLE_LIMIT {
            bail!("timed out after {} s waiting for the daemon to become idle", SETTLE_LIMIT.as_secs());
        }
        tokio::time::sleep(LOOKS.0).await;
        daemon.check_alive()?;
        let used = procfs::cpu_seconds(daemon.id())?;
        if used - before > RESTING_SECONDS {
            since = Instant::now();
            looks = 0;
        } else {
            looks += 1;
        }
        before = used;
        // Low CPU use is not enough: the daemon may still be starting. Also require its API to report an empty queue.
        if looks >= LOOKS.1 {
            if queued(daemon).await.is_ok_and(|queued| !queued) {
                return Ok(since);
            }
            since = Instant::now();
            looks = 0;
        }
    }
}

/// Returns whether the tracker still has work.
async fn queued(daemon: &Daemon) -> Result<bool> {
    let path = "/pins?local=true&filter=queued,pinning,unpinning";
    let (status, body) = daemon.fetch(path, Duration::from_secs(300)).await?;
    match status {
        204 => Ok(false),
        200 => Ok(true),
        other => bail!("GET {path}: status {other}: {}", String::from_utf8_lossy(&body)),
    }
}
