//! Peers with several disks: an hour under load, spinning disks, and many gibibytes or packs.

mod content;
mod disk_model;
mod peers;
mod scale;
mod soak;
mod spinning;
mod trends;

use anyhow::Result;
use clap::Parser;

#[derive(Parser)]
pub(crate) enum Measure {
    /// Three peers with uploads, reads, unpins, tenants and publishing at a steady size
    Soak(soak::Options),
    /// Readers of large files on modelled disks. Needs root, FUSE, loop devices and mkfs.ext4
    Spinning(spinning::Options),
    /// A node with mixed files on four disks, at a tenth of the size and at the full size
    Size {
        #[arg(default_value = "40")]
        gibibytes: f64,
    },
    /// A node with so many tiny packs, and one with a hundredth of them
    Packs {
        #[arg(default_value = "100000")]
        count: usize,
    },
}

pub(crate) fn run(measure: Measure) -> Result<()> {
    match measure {
        Measure::Soak(options) => soak::run(&options),
        Measure::Spinning(options) => spinning::run(&options),
        Measure::Size { gibibytes } => scale::size(gibibytes),
        Measure::Packs { count } => scale::packs(count),
    }
}
