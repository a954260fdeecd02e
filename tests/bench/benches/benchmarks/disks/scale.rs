//! What must not grow with the content of a node, or with the number of its packs.

use super::{
    content::{Content, MIB},
    peers::{self, USAGE},
};
use anyhow::{Context, Result, ensure};
use cluster_bench::{
    statistics::median_of,
    table::{Record, Table},
    timing::{GIB, patient, timed},
};
use cluster_client::Cid;
use cluster_e2e::{
    calls::{call_to, raw},
    hostile::RawPeer,
};
use cluster_testkit::{
    content::{FileBlocks, random_bytes},
    dice::Dice,
    files::files_below,
    peer::TestPeer,
};
use std::{
    fs::{self, File},
    io::Write,
    thread::sleep,
    time::{Duration, Instant},
};
use tempfile::TempDir;
use tokio::runtime::Runtime;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

const DISKS: usize = 4;
const SAMPLE: usize = 2000;

pub(crate) fn size(gibibytes: f64) -> Result<()> {
    let mut node = Node::new()?;
    let mut table = Table::default();
    let full = gibibytes * GIB as f64;
    let space = rustix::fs::statvfs(node.disks[0].path())?;
    let free = (space.f_bavail * space.f_frsize) as f64 / GIB as f64;
    ensure!(free > 1.02 * gibibytes + 1.0, "only {free:.1} GiB are free in TMPDIR");
    let mut files = Vec::new();
    let mut bytes = 0.0;
    for (column, wanted) in [("a tenth", full / 10.0), ("full size", full)] {
        let record = &mut table.column(column);
        let began = Instant::now();
        let before = bytes;
        while bytes < wanted {
            let content = Content::mixed(&mut node.dice);
            files.push(content.upload(&node.peer, None)?);
            bytes += content.size as f64;
        }
        record("files", files.len() as f64);
        record("uploads, one by one, MB/s", (bytes - before) / 1e6 / began.elapsed().as_secs_f64());
        node.measure(&files.last().context("the size is zero")?.cid, record)?;
        let mut sample = files.iter().step_by(files.len().div_ceil(SAMPLE));
        record("files read back", sample.len() as f64);
        sample.try_for_each(|file| file.read_back(&node.peer))?;
    }
    println!("{table}");
    Ok(())
}

/// Writes one pinned file with a tiny block in each pack (reference/embedded-node.md#files).
pub(crate) fn packs(most: usize) -> Result<()> {
    const BLOCK: usize = 64;
    let mut table = Table::default();
    for (column, count) in [("a hundredth", most.div_ceil(100)), ("all packs", most)] {
        let mut node = Node::new()?;
        let record = &mut table.column(column);
        let bytes = random_bytes(1, count * BLOCK);
        let file = FileBlocks::of(&bytes, BLOCK)?;
        node.peer.peer.stop()?;
        fs::remove_dir_all(node.peer.peer.base().join("blocks/index"))?;
        for (block, number) in file.blocks.iter().zip((1..=count).cycle()) {
            // A CID of version 0 is its multihash.
            let key = block.cid.to_bytes();
            let data = &block.data[..];
            let checksum = xxh3_64_with_seed(data, xxh3_64(&key)).to_le_bytes();
            let parts = [&[key.len() as u8][..], &(data.len() as u32).to_le_bytes(), &checksum, &key, data];
            let path = node.disks[number % DISKS].path().join(format!("packs/{number:08}.pack"));
            File::options().create(true).append(true).open(path)?.write_all(&parts.concat())?;
        }
        record("start that builds the index, ms", node.start()?);
        let root = file.root.to_string();
        node.peer.until_offers(1)?;
        node.peer.ctl(&["pin", "add", &root])?;
        node.measure(&root, record)?;
        ensure!(node.count_packs()? >= count, "packs were merged or collected");
        ensure!(node.peer.get(&format!("/ipfs/{root}"), &[])?.body == bytes, "the file differs");
    }
    println!("{table}");
    Ok(())
}

struct Node {
    peer: TestPeer,
    disks: Vec<TempDir>,
    dice: Dice,
}

impl Node {
    fn new() -> Result<Self> {
        let disks = peers::folders(DISKS)?;
        let mut peer = patient(peers::start(None, &disks, &[])?);
        // Otherwise `health content` would miss the caller of the confirmations as a trusted peer.
        let id = peer.peer.id().to_owned();
        peer.peer.set_variable("CLUSTER_CRDT_TRUSTEDPEERS", &id);
        peer.until_offers(1)?;
        Ok(Self { peer, disks, dice: Dice::new(1) })
    }

    /// Returns the milliseconds until the API answers.
    fn start(&mut self) -> Result<f64> {
        let (answer, took) = timed(|| {
            let began = Instant::now();
            self.peer.peer.launch()?;
            while self.peer.rest("GET", "/id").is_err() {
                self.peer.peer.check_running()?;
                ensure!(began.elapsed() < self.peer.limit, "the peer does not start");
                sleep(Duration::from_millis(2));
            }
            Ok(())
        });
        answer.map(|()| took.as_secs_f64() * 1e3)
    }

    fn count_packs(&self) -> Result<usize> {
        let files = self.disks.iter().map(|disk| files_below(disk.path())).collect::<Result<Vec<_>>>()?;
        Ok(files.iter().flatten().filter(|path| path.extension().is_some_and(|end| end == "pack")).count())
    }

    fn measure(&mut self, pinned: &str, record: Record<'_>) -> Result<()> {
        self.peer.until_pinned(pinned)?;
        record("packs", self.count_packs()? as f64);
        USAGE
            .iter()
            .zip(peers::usage(&self.peer, &self.disks)?)
            .for_each(|((name, _), figure)| record(name, figure));
        for (after, is_killed) in [("after a stop", false), ("after kill -9", true)] {
            let restart = || {
                // A node that has not written since its start would have nothing to recover.
                self.peer.until_offers(1)?;
                let last = Content { seed: self.dice.next_u64(), size: 2 * MIB }.upload(&self.peer, None)?;
                if is_killed { self.peer.peer.kill() } else { self.peer.peer.stop() }?;
                let took = self.start()?;
                last.read_back(&self.peer).map(|()| took)
            };
            let record = &mut |name: &str, figure| record(&format!("{after}: {name}"), figure);
            record("start, ms", median_of(3, restart)?);
            self.confirmations(&pinned.parse()?, record)?;
            let health = || milliseconds(|| self.peer.ctl(&["health", "content"]).map(drop));
            record("`health content`, ms", median_of(5, health)?);
            let usage = peers::usage(&self.peer, &self.disks)?;
            USAGE[..3].iter().zip(usage).for_each(|((name, _), figure)| record(name, figure));
        }
        Ok(())
    }

    /// Asks as another peer does before it releases its copy (internals/wire-protocol.md#methods).
    fn confirmations(&self, cid: &Cid, record: Record<'_>) -> Result<()> {
        const OWN_RPC: usize = RawPeer::CALLS + 1;
        const LIST_OF_ONE: u8 = 0x91;
        let runtime = Runtime::new()?;
        let service = &self.peer.peer;
        let cid = cid.to_bytes();
        let (_, secret) =
            service.variables().iter().find(|(name, _)| name == "CLUSTER_SECRET").context("no secret")?;
        let caller = runtime.block_on(RawPeer::meet(secret, service.swarm_address()))?;
        let call = [call_to("PinTracker.Confirm"), vec![LIST_OF_ONE], raw(&cid)].concat();
        let is_confirmed = || {
            Ok(memchr::memmem::find(&runtime.block_on(caller.call(OWN_RPC, &call, false))?, &cid).is_some())
        };
        let confirm = || milliseconds(|| self.peer.until("it confirms the pin", is_confirmed));
        record("first confirmation, ms", confirm()?);
        record("later confirmations, ms", median_of(21, confirm)?);
        runtime.block_on(caller.leave());
        Ok(())
    }
}

fn milliseconds(work: impl FnOnce() -> Result<()>) -> Result<f64> {
    let began = Instant::now();
    work().map(|()| began.elapsed().as_secs_f64() * 1e3)
}
