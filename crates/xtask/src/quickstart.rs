//! `cargo quickstart`: shows in one command what a cluster does. It starts three real peers, adds a folder through one, and
//! opens it in the gateway of another. Then it kills a peer, which catches up after its restart. It publishes, changes and
//! rolls back a site. At last it kills a peer for good, and its copies come back.

mod http;
mod kubo;
mod peer;
mod process;

use crate::{
    Result,
    cargo::{self, ROOT},
    process::output,
};
use peer::{Peer, Setup};
use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

/// How long the cluster may take for one step.
const STEP_LIMIT: Duration = Duration::from_secs(120);

/// Number of pins that are made while one peer is down.
const MISSED: usize = 500;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Give each peer a Kubo, started with this program, instead of an embedded node
    #[arg(long, value_name = "PATH")]
    ipfs: Option<PathBuf>,
    /// With Raft, the demonstration also kills the leader
    #[arg(long, default_value = "crdt", value_parser = ["crdt", "raft"])]
    consensus: String,
    /// Exit after the demonstration, with status 0 only if everything worked
    #[arg(long)]
    once: bool,
    /// Use cluster-service and cluster-ctl in this folder, and build nothing
    #[arg(long, value_name = "FOLDER")]
    programs: Option<PathBuf>,
    /// Keep the peers' data in this new folder [default: in the target folder, replaced by each run]
    #[arg(long)]
    folder: Option<PathBuf>,
}

pub(crate) fn run(options: &Options) -> Result<()> {
    // Report a wrong path before the build, which takes minutes.
    if let Some(ipfs) = &options.ipfs {
        output(Command::new(ipfs).arg("version"))?;
    }
    let setup = Setup::new(options.programs.clone().map_or_else(build, Ok)?, options)?;
    match &options.ipfs {
        None => println!("» starting three peers, each with an IPFS node inside"),
        Some(ipfs) => println!("» starting three peers, each with a Kubo of its own ({})", ipfs.display()),
    }
    let mut peers: Vec<Peer<'_>> = Vec::new();
    for number in 0..3 {
        peers.push(Peer::start(&setup, number, peers.first())?);
    }
    until("all peers see each other", || Ok(peers.iter().all(|peer| peer.members() == 3)))?;
    peers[0].show(&["peers", "ls"])?;

    println!("» adding the folder docs through peer-0");
    let docs = Path::new(ROOT).join("docs");
    let folder =
        peers[0].ctl(&["add", "-r", "-Q", "--name", "docs", &docs.to_string_lossy()])?.trim().to_owned();
    until_pinned(&peers[1], &folder)?;
    println!("» opening it in the gateway of peer-2");
    compare(&peers[2], &format!("{folder}/architecture.md"), &docs.join("architecture.md"))?;

    println!("» killing peer-2 (kill -9); then adding a file and making {MISSED} pins without it");
    peers[2].kill();
    let readme = Path::new(ROOT).join("README.md");
    let added = || peers[0].ctl(&["add", "-Q", "--local", "--name", "readme", &readme.to_string_lossy()]);
    let file = added()?.trim().to_owned();
    for number in 0..MISSED {
        // A CID in hexadecimal that holds its own content: the two bytes of the number.
        peers[number % 2].pin(&format!("f01550002{number:04x}"))?;
    }
    println!("» starting it again");
    peers[2].restart()?;
    let back = Instant::now();
    until("peer-2 has caught up", || Ok(peers[2].pinned() == MISSED + 2))?;
    println!("    it holds all {} pins {} ms after its first answer", MISSED + 2, back.elapsed().as_millis());
    compare(&peers[2], &file, &readme)?;
    if options.consensus == "raft" {
        show_election(&mut peers)?;
    }

    let site = show_publishing(&peers, &setup.folder.join("site"))?;
    show_healing(&mut peers, &docs.join("reference"))?;

    // With Raft, whoever has the secret can change the pinset.
    let _follower = (options.consensus == "crdt").then(|| show_following(&peers[0])).transpose()?;

    println!("» what it looks like with cluster-ctl");
    peers[0].show(&["status", &folder, &file])?;
    peers[0].show(&["health", "content"])?;
    println!("\n  in a browser    http://{}/ipfs/{folder}/", peers[1].gateway);
    println!("  the site        http://{}{site}/", peers[1].gateway);
    println!("  in a terminal   {} status", peers[0].ctl_line());
    println!("  data and logs   {}", setup.folder.display());
    if options.once {
        println!("\neverything worked");
        return Ok(());
    }
    // Ctrl-C reaches the peers too, and they stop by themselves.
    println!("\nrunning until Ctrl-C");
    loop {
        std::thread::park();
    }
}

/// Publishes, changes and rolls back a site, each through another peer. Returns its address.
fn show_publishing(peers: &[Peer<'_>], folder: &Path) -> Result<String> {
    let first = "<h1>Hello</h1>";
    let second = "<h1>Hello again</h1>";
    fs::create_dir(folder)?;
    let publish = |peer: &Peer<'_>, page: &str| {
        fs::write(folder.join("index.html"), page)?;
        peer.ctl(&["publish", "site", &folder.to_string_lossy()])
    };
    println!("» publishing a site through peer-0, and opening it at peer-1");
    let address = publish(&peers[0], first)?.trim().to_owned();
    let check = |peer: &Peer<'_>, page: &str| -> Result<()> {
        if http::request("GET", &peer.gateway, &format!("{address}/"))? != page.as_bytes() {
            return Err(format!("the gateway's {address} is not {page}").into());
        }
        println!("    http://{}{address}/: {page}", peer.gateway);
        Ok(())
    };
    check(&peers[1], first)?;
    println!("» changing it through peer-1, and opening the same address at peer-2");
    publish(&peers[1], second)?;
    check(&peers[2], second)?;
    println!("» rolling it back through peer-2, and opening it at peer-0");
    peers[2].ctl(&["name", "rollback", "site"])?;
    check(&peers[0], first)?;
    peers[0].show(&["name", "history", "site"])?;
    Ok(address)
}

/// Puts the files of `folder` on two peers, kills one of these for good, and waits until the third has replaced it.
fn show_healing(peers: &mut [Peer<'_>], folder: &Path) -> Result<()> {
    let files = fs::read_dir(folder)?.map(|file| Ok(file?.path())).collect::<Result<Vec<_>>>()?;
    println!("» adding {} files with two copies each, on peer-0 and peer-2", files.len());
    let holders = [peers[0].id()?, peers[2].id()?].join(",");
    let mut cids = Vec::new();
    let is_offered = |metric| Result::Ok(peers[0].ctl(&["health", "metrics", metric])?.lines().count() == 3);
    until("all peers offer space", || Ok(is_offered("freespace")? && is_offered("tag:group")?))?;
    for file in &files {
        let options =
            ["add", "-Q", "--rmin=2", "--rmax=2", "--allocations", &holders, &file.to_string_lossy()];
        cids.push(peers[0].ctl(&options)?.trim().to_owned());
    }
    until("they are pinned", || Ok(peers[0].health("below_factor")? == 0))?;
    println!(
        "» killing peer-2 for good (kill -9); its copies are replaced after 3 s of silence, in real life after 30 min"
    );
    peers[2].kill();
    let began = Instant::now();
    let mut shown = None;
    until("the copies are back", || {
        let lacking = peers[0].health("below_minimum")?;
        if shown.replace(lacking) != Some(lacking) {
            println!("    after {:.1} s, {lacking} pins lack a copy", began.elapsed().as_secs_f64());
        }
        Ok(lacking == 0)
    })?;
    compare(&peers[1], &cids[0], &files[0])
}

fn show_following(host: &Peer<'_>) -> Result<process::Daemon> {
    println!(
        "» opening the cluster to volunteers; one follows it with 300 kB, and peer-0 checks what it holds"
    );
    let follower = host.start_follower("300KB")?;
    until("the follower has passed a check", || Ok(host.ctl(&["followers", "ls"])?.contains("PASSED")))?;
    host.show(&["followers", "ls"])?;
    Ok(follower)
}

/// Kills Raft's leader, pins through another peer, and reads the pin from the third.
fn show_election(peers: &mut [Peer<'_>]) -> Result<()> {
    peers[0].show(&["health", "raft"])?;
    let lost = peers.iter().position(Peer::leads).ok_or("the cluster has no leader")?;
    let one = (lost + 1) % 3;
    let other = (lost + 2) % 3;
    let cid = "bafkqaaa";
    println!("» killing the leader, peer-{lost} (kill -9), and pinning through peer-{one}");
    peers[lost].kill();
    let began = Instant::now();
    peers[one].pin(cid)?;
    println!("    acknowledged after {} ms", began.elapsed().as_millis());
    peers[other].show(&["--consistency", "strong", "pin", "ls", cid])?;
    println!("» starting it again");
    peers[lost].restart()?;
    until("it has caught up", || Ok(peers[lost].pinned() == MISSED + 3))
}

fn build() -> Result<PathBuf> {
    println!("» building the three programs; the first time, this takes some minutes");
    let packages = ["--package=cluster-service", "--package=cluster-ctl", "--package=cluster-follow"];
    crate::process::run(cargo::cargo(&["build", "--locked", "--profile=quickstart"]).args(packages))?;
    Ok(cargo::target()?.join("quickstart"))
}

fn until_pinned(peer: &Peer<'_>, cid: &str) -> Result<()> {
    let began = Instant::now();
    until("all peers have pinned it", || Ok(peer.ctl(&["status", cid])?.matches(": PINNED").count() == 3))?;
    println!("    {cid} is pinned on all three after {} ms", began.elapsed().as_millis());
    Ok(())
}

/// Checks that `peer` itself stores `path`, and that it is the same as `file`.
fn compare(peer: &Peer<'_>, path: &str, file: &Path) -> Result<()> {
    let content = http::request("GET", &peer.gateway, &format!("/ipfs/{path}"))?;
    if content != fs::read(file)? {
        return Err(format!("the gateway's {path} differs from {}", file.display()).into());
    }
    println!("    http://{}/ipfs/{path}: {} bytes, the same as on the disk", peer.gateway, content.len());
    Ok(())
}

fn until(what: &str, mut holds: impl FnMut() -> Result<bool>) -> Result<()> {
    let began = Instant::now();
    while !holds()? {
        if began.elapsed() > STEP_LIMIT {
            return Err(format!("waited {} s in vain until {what}", STEP_LIMIT.as_secs()).into());
        }
        // Each look takes processor time from the peers.
        std::thread::sleep(
            (began.elapsed() / 8).clamp(Duration::from_millis(20), Duration::from_millis(500)),
        );
    }
    Ok(())
}
