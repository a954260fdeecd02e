//! Keeps three peers busy at a steady size, and shows what grows all the same.

use super::{
    content::{Content, MIB, Upload},
    peers::{self, USAGE, Usage},
    trends,
};
use anyhow::{Context, Result, ensure};
use cluster_bench::procfs::cpu_seconds;
use cluster_e2e::{metrics::memory, operator::tenant};
use cluster_testkit::{dice::Dice, peer::TestPeer};
use std::{
    collections::BTreeMap,
    fs,
    path::PathBuf,
    thread::sleep,
    time::{Duration, Instant},
};
use tempfile::TempDir;

const PEERS: usize = 3;
const PINNED: usize = 256 * MIB;
const PAGES: usize = 20;
/// Of each disk. `storage_max` would count the index's journal, whose rotation shifts load between peers this small.
const CAPACITY: &str = "200MB";
const SETTINGS: [(&str, &str); 3] = [
    ("CLUSTER_CRDT_PRUNEINTERVAL", "5m"),
    ("CLUSTER_REPLICATIONFACTORMIN", "2"),
    ("CLUSTER_REPLICATIONFACTORMAX", "2"),
];

#[derive(clap::Args)]
pub(crate) struct Options {
    #[arg(default_value = "60", value_parser = clap::value_parser!(u64).range(4..))]
    minutes: u64,
    /// Uploads per second. Each comes with two reads and, on average, an unpin
    #[arg(long, default_value = "10", value_parser = clap::value_parser!(u32).range(1..))]
    rate: u32,
    /// A folder for the peers' logs
    #[arg(long)]
    logs: Option<PathBuf>,
}

/// How often each kind of operation was tried, and how often it failed.
#[derive(Default)]
struct Tally(BTreeMap<&'static str, (u64, u64)>);

impl Tally {
    fn count<T>(&mut self, kind: &'static str, result: Result<T>) -> Option<T> {
        let (tried, failed) = self.0.entry(kind).or_default();
        *tried += 1;
        *failed += u64::from(result.is_err());
        result.inspect_err(|error| println!("FAILED {kind}: {error:#}")).ok()
    }

    fn text(&self) -> String {
        Vec::from_iter(self.0.iter().map(|(kind, (tried, failed))| format!("{kind} {failed}/{tried}")))
            .join(", ")
    }
}

struct Load {
    peers: Vec<TestPeer>,
    /// Two for each peer.
    disks: Vec<TempDir>,
    /// The tenants' tokens, and `None` for the operator.
    tokens: [Option<String>; 3],
    /// Each with the numbers of the peer and the token that it came through.
    files: Vec<(Upload, usize, usize)>,
    /// The site's pages, by their path on the gateway.
    pages: BTreeMap<String, Content>,
    dice: Dice,
    tally: Tally,
    samples: [Vec<Usage>; PEERS],
}

impl Load {
    fn upload_read_and_unpin(&mut self) {
        let Self { peers, tokens, files, dice, tally, .. } = self;
        let peer = dice.index(PEERS);
        let token = dice.index(tokens.len());
        let upload =
            tally.count("upload", Content::mixed(dice).upload(&peers[peer], tokens[token].as_deref()));
        files.extend(upload.map(|upload| (upload, peer, token)));
        for _ in 0..files.len().min(2) {
            tally.count("read", files[dice.index(files.len())].0.read_back(&peers[dice.index(PEERS)]));
        }
        while files.iter().map(|(upload, ..)| upload.content.size).sum::<usize>() > PINNED {
            let (upload, peer, token) = files.swap_remove(dice.index(files.len()));
            tally.count("unpin", upload.unpin(&peers[peer], tokens[token].as_deref()));
        }
    }

    /// Changes one page of the site, and reads it through any peer.
    fn publish(&mut self) -> Result<()> {
        let folder = self.peers[0].path("site");
        let page = self.dice.index(PAGES).to_string();
        let content = Content { seed: self.dice.next_u64(), size: 30_000 };
        fs::create_dir_all(&folder)?;
        fs::write(folder.join(&page), Vec::from_iter(content.chunks()).concat())?;
        let printed =
            self.peers[self.dice.index(PEERS)].ctl(&["publish", "site", &folder.to_string_lossy()])?;
        let address =
            printed.split_whitespace().find(|word| word.starts_with("/ipns/")).context("no address")?;
        let path = format!("{address}/{page}");
        self.pages.insert(path.clone(), content);
        content.compare(&self.peers[self.dice.index(PEERS)], &path)
    }

    /// Creates a tenant, and removes it with its token and its pin.
    fn short_lived_tenant(&mut self, name: &str) -> Result<()> {
        let peer = &self.peers[self.dice.index(PEERS)];
        peer.ctl(&["tenant", "create", name])?;
        let token = peer.ctl(&["token", "create", "--tenant", name, "--scope", "admin"])?;
        Content::mixed(&mut self.dice).upload(peer, Some(&token))?.read_back(peer)?;
        peer.ctl(&["tenant", "rm", "--force", name]).map(drop)
    }

    fn sample_usage(&mut self) -> Result<()> {
        for ((peer, disks), samples) in self.peers.iter_mut().zip(self.disks.chunks(2)).zip(&mut self.samples)
        {
            peer.peer.check_running()?;
            samples.push(peers::usage(peer, disks)?);
        }
        Ok(())
    }

    fn run_for_a_minute(&mut self, minute: u64, rate: u32) -> Result<()> {
        let began = Instant::now();
        let result = self.short_lived_tenant(&format!("guest-{minute}"));
        self.tally.count("tenant", result);
        for step in (0..60 * rate).take_while(|_| began.elapsed() < Duration::from_mins(1)) {
            self.upload_read_and_unpin();
            if step % (5 * rate) == 0 {
                self.sample_usage()?;
                let result = self.publish();
                self.tally.count("publish", result);
            }
            sleep((Duration::from_secs(1) * (step + 1) / rate).saturating_sub(began.elapsed()));
        }
        Ok(())
    }

    /// Goes on with the peers' clocks ahead. The stores keep events for a day and removed pins for a week, and only then stop growing.
    fn run_past_the_retention(&mut self, options: &Options) -> Result<()> {
        self.peers.iter_mut().try_for_each(|peer| peer.peer.stop())?;
        for peer in &mut self.peers {
            peer.peer.shift_clock("+8d");
            // Tombstones stay so long.
            peer.peer.set_variable("CLUSTER_CATCHUPTIMEOUT", "1m");
            peer.start_again()?;
        }
        self.peers.iter().try_for_each(|peer| peer.until_offers(PEERS))?;
        (1..=5).try_for_each(|minute| self.run_for_a_minute(options.minutes + minute, options.rate))
    }

    fn read_everything_back(&mut self) {
        for peer in &self.peers {
            let files = self.files.iter().map(|(upload, ..)| upload.read_back(peer));
            let pages = self.pages.iter().map(|(path, content)| content.compare(peer, path));
            files.chain(pages).for_each(|result| _ = self.tally.count("read back", result));
        }
    }
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let disks = peers::folders(2 * PEERS)?;
    let mut peers = Vec::new();
    for (number, disks) in disks.chunks(2).enumerate() {
        let disks = Vec::from_iter(disks.iter().map(|disk| format!("{}={CAPACITY}", disk.path().display())));
        let mut peer = peers::start(peers.first(), &disks, &SETTINGS)?;
        if let Some(logs) = &options.logs {
            fs::create_dir_all(logs)?;
            peer.peer.keep_log(&logs.join(format!("peer-{number}.log")));
            peer.peer.stop().and_then(|()| peer.start_again())?;
        }
        println!("peer {number}: {} in {}", peer.peer.rest(), peer.peer.base().display());
        peers.push(peer);
    }
    let tokens = [None, Some("north"), Some("south")].map(|name| Some(tenant(&peers[0], name?, "")));
    for peer in &peers {
        peer.until_offers(PEERS)?;
        for token in tokens.iter().flatten() {
            peer.until("it knows the token", || Ok(peer.ctl(&["--token", token, "pin", "ls"]).is_ok()))?;
        }
    }
    let pids = Vec::from_iter(peers.iter().filter_map(|peer| peer.peer.pid()).chain([std::process::id()]));
    let cpu = || pids.iter().map(|pid| cpu_seconds(*pid)).sum::<Result<f64>>();
    let (files, pages, tally, samples) = Default::default();
    let mut load = Load { peers, disks, tokens, files, pages, dice: Dice::new(1), tally, samples };
    let mut rows = [const { BTreeMap::new() }; 4];
    for minute in 1..=options.minutes {
        let before = cpu()?;
        load.run_for_a_minute(minute, options.rate)?;
        let cores = (cpu()? - before) / 60.0;
        let files = load.files.len();
        println!("minute {minute}: {cores:.2} cores, {files} files; failed: {}", load.tally.text());
        for (number, usage) in load.samples.iter().filter_map(|samples| samples.last()).enumerate() {
            let cells = USAGE.iter().zip(usage).map(|((name, _), figure)| format!("{name} {figure:5.1}"));
            println!("  peer {number} | {}", Vec::from_iter(cells).join(" | "));
        }
        let quarter = (4 * minute).div_ceil(options.minutes);
        let minutes_left = quarter * options.minutes / 4 - minute;
        // The history is pruned every 5 minutes, so a single count would only tell how long ago that was.
        if minutes_left < 5 {
            for (tree, count) in peers::rows(&load.peers[0])? {
                let highest = rows[quarter as usize - 1].entry(tree).or_default();
                *highest = count.max(*highest);
            }
        }
        if minutes_left == 0 {
            // The allocator returns the buffers of transfers within this time, and only caches and leaks remain.
            sleep(Duration::from_secs(10));
            let idle = Vec::from_iter(pids[..PEERS].iter().map(|pid| memory(*pid, "RssAnon:")));
            println!("anon. memory without load, MiB: {idle:?}");
        }
    }
    load.read_everything_back();
    let mut growing = trends::judge_usage(&load.samples);

    let health = load.tally.count("health", load.peers[0].ctl(&["health", "content"]));
    load.run_past_the_retention(options)?;
    growing.extend(trends::judge_rows(&rows, &peers::rows(&load.peers[0])?));
    load.read_everything_back();
    println!("{}\nfailed: {}", health.unwrap_or_default(), load.tally.text());
    ensure!(load.tally.0.values().all(|(_, failed)| *failed == 0), "some operations failed");
    ensure!(growing.is_empty(), "still growing: {}", growing.join("; "));
    Ok(())
}
