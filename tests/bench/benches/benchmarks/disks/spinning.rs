//! Several readers of large files, on one modelled disk and on four.

use super::{
    content::{Content, MIB},
    disk_model::{Counts, DiskModel},
    peers,
};
use anyhow::Result;
use cluster_bench::{
    file_cache,
    table::{Record, Table},
};
use cluster_testkit::kubo::write_random;
use std::{fs::File, io::Read, path::PathBuf, thread, time::Instant};

const MB: f64 = 1e6;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The sequential rate of a disk, in MB/s. Lower it if the processor cannot keep up with four
    #[arg(long, default_value = "150")]
    rate: f64,
    /// How many read at the same time, each a file of its own
    #[arg(long, default_value = "8")]
    readers: usize,
    /// The size of each file, in MiB
    #[arg(long, default_value = "128")]
    size: usize,
    /// The kernel's read-ahead, in KiB
    #[arg(long, default_value = "128")]
    read_ahead: u32,
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let mut table = Table::default();
    let Options { rate, readers, .. } = options;
    let plain = plain_files(options, &mut table.column("1 disk"))?;
    let one = gateway(options, 1, &mut table.column("1 disk"))?;
    let four = gateway(options, 4, &mut table.column("4 disks"))?;
    println!("{table}");
    println!(
        "{readers} readers get {:.2} of a disk's {rate} MB/s (target 0.7), and {:.2} of what one reader of plain files gets",
        one / rate,
        one / plain
    );
    println!("four disks serve {readers} readers {:.2} times as fast as one (target 3)", four / one);
    Ok(())
}

struct Rig {
    disks: Vec<DiskModel>,
    /// The size of all files together.
    bytes: u64,
}

impl Rig {
    fn new(options: &Options, disks: usize) -> Result<Self> {
        let bytes = (options.readers * options.size * MIB) as u64;
        // The images are sparse, and large enough for packs of the full size.
        let mount = |_| DiskModel::mount(bytes + (20 << 30), options.rate * MB, options.read_ahead);
        Ok(Self { disks: (0..disks).map(mount).collect::<Result<_>>()?, bytes })
    }

    /// Runs `work`, which moves all files, with none of them in the page cache. Returns the MB/s.
    fn measure(&self, what: &str, record: Record<'_>, work: impl FnOnce() -> Result<()>) -> Result<f64> {
        for disk in &self.disks {
            file_cache::empty(disk.as_ref())?;
            *disk.counts.lock() = Counts::default();
        }
        let rate = self.rate_of(work)?;
        let sum = |of: fn(&Counts) -> u64| {
            self.disks.iter().map(|disk| of(&disk.counts.lock()) as f64).sum::<f64>()
        };
        record(&format!("{what}: MB/s"), rate);
        record(&format!("{what}: seeks"), sum(|counts| counts.seeks));
        record(&format!("{what}: syncs"), sum(|counts| counts.syncs));
        record(&format!("{what}: disk bytes per byte"), sum(|counts| counts.bytes) / self.bytes as f64);
        Ok(rate)
    }

    fn rate_of(&self, work: impl FnOnce() -> Result<()>) -> Result<f64> {
        let began = Instant::now();
        work().map(|()| self.bytes as f64 / MB / began.elapsed().as_secs_f64())
    }
}

fn all_at_once<T: Sync>(files: &[T], read: impl Fn(&T) -> Result<()> + Sync) -> Result<()> {
    thread::scope(|scope| {
        let readers = Vec::from_iter(files.iter().map(|file| scope.spawn(|| read(file))));
        readers.into_iter().try_for_each(|reader| reader.join().unwrap())
    })
}

/// Checks the model without a peer: one reader should reach its rate, and several should not.
fn plain_files(options: &Options, record: Record<'_>) -> Result<f64> {
    let rig = Rig::new(options, 1)?;
    let files =
        Vec::from_iter((0..options.readers).map(|number| rig.disks[0].as_ref().join(number.to_string())));
    for file in &files {
        write_random(file, (options.size * MIB) as u64)?;
        File::open(file)?.sync_all()?;
    }
    let read = |path: &PathBuf| {
        let mut file = File::open(path)?;
        let mut piece = vec![0; MIB / 4];
        while file.read(&mut piece)? > 0 {}
        Ok(())
    };
    rig.measure("plain files, all at once", record, || all_at_once(&files, read))?;
    rig.measure("plain files, one by one", record, || files.iter().try_for_each(read))
}

fn gateway(options: &Options, disks: usize, record: Record<'_>) -> Result<f64> {
    let rig = Rig::new(options, disks)?;
    let peer = peers::start(None, &rig.disks, &[])?;
    let mut files = Vec::new();
    peer.until_offers(1)?;
    rig.measure("uploads, one by one", record, || {
        for seed in 0..options.readers as u64 {
            files.push(Content { seed, size: options.size * MIB }.upload(&peer, None)?);
        }
        files.iter().try_for_each(|file| peer.until_pinned(&file.cid))
    })?;
    eprintln!("{}", peer.ctl(&["disks", "ls"])?);
    let read = || all_at_once(&files, |file| file.read_back(&peer));
    let rate = rig.measure("gateway, all at once", record, read)?;
    rig.measure("the same once the cache has lost them", record, read)?;
    record("the same from the page cache: MB/s", rig.rate_of(read)?);
    Ok(rate)
}
