//! Measures how many pins per second the CRDT writer stores on disk.
//!
//! There is no HTTP, so this is an upper bound on a peer's throughput.
//! Each group is one flushed batch with all indexes, tracker rows, events and the rows of the Merkle-CRDT.

use anyhow::Result;
use cluster_bench::{procfs, statistics::Latencies};
use cluster_consensus::crdt::{CrdtBackend, Packing};
use cluster_core::{
    Cid, PeerId, Pin, ReplicationFactors, UnixMillis,
    pinset::{Input, Writer, WriterConfig, format, mutation::LaneRule},
    ports::{
        consensus::{AppliedOn, Operation, OperationKind},
        datastore::Datastore,
    },
};
use cluster_datastore::FjallStore;
use sha2::{Digest, Sha256};
use std::{
    sync::Arc,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

#[derive(clap::Parser)]
pub(crate) struct Options {
    #[arg(default_value = "200000")]
    pins: u64,
    /// Pins in each group
    #[arg(default_value = "256")]
    group: u64,
}

pub(crate) fn run(Options { pins, group }: Options) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let pid = std::process::id();
    let store: Arc<dyn Datastore> = Arc::new(FjallStore::open(folder.path(), 96 * 1024 * 1024)?);
    format::ensure(&*store, folder.path())?;
    let config = WriterConfig {
        local: PeerId::random(),
        replication: ReplicationFactors::EVERYWHERE,
        lanes: LaneRule { max_age: Duration::from_secs(86_400), max_retries: 5 },
        applied_on: AppliedOn::Local,
    };
    let mut writer = Writer::open(store.clone(), CrdtBackend::new(Packing::Immediate), config).unwrap();
    let now = || UnixMillis(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64);
    let start = Instant::now();
    let mut staging = Duration::ZERO;
    let mut committing = Latencies::default();
    for first in (0..pins).step_by(group as usize) {
        let at = Instant::now();
        for n in first..(first + group).min(pins) {
            let digest: [u8; 32] = Sha256::digest(n.to_be_bytes()).into();
            let cid = Cid::new_v1(0x55, multihash::Multihash::wrap(0x12, &digest).unwrap());
            let mut pin = Pin::new(cid);
            pin.options.name = format!("pin-{n}");
            let operation = Operation::new(OperationKind::Pin(Box::new(pin)));
            writer.stage(Input::Submit(Box::new(operation)), now());
        }
        staging += at.elapsed();
        let at = Instant::now();
        writer.commit(now()).unwrap();
        committing.record(at.elapsed());
    }
    let took = start.elapsed();
    let written = procfs::write_bytes(pid)?;
    let rss = procfs::rss_mib(pid)?;
    let peak = procfs::peak_mib(pid)?;
    println!("{pins} pins in groups of {group}: {:.0} pins/s", pins as f64 / took.as_secs_f64());
    println!("staging {:.1} us a pin", staging.as_secs_f64() * 1e6 / pins as f64);
    println!("commit {committing}");
    let waited = Instant::now();
    while store.is_compacting() && waited.elapsed() < Duration::from_secs(60) {
        std::thread::sleep(Duration::from_millis(50));
    }
    println!(
        "written {} B a pin ({} when compaction was idle), at rest {} B a pin, RSS {rss:.0} MiB, peak {peak:.0} MiB",
        written / pins,
        procfs::write_bytes(pid)? / pins,
        store.disk_usage()? / pins,
    );
    drop(writer);
    Ok(store.close()?)
}
