//! The benchmarks in virtual time. They are apart from those of `tests/bench`, which must not count allocations.
#![allow(clippy::unwrap_used)]

mod crowd;
mod followers;
mod sweep;

use clap::Parser;

#[derive(Parser)]
#[command(bin_name = "cargo xtask bench")]
enum Benchmark {
    Crowd,
    Followers,
    Sweep(sweep::Options),
}

fn main() -> anyhow::Result<()> {
    match Benchmark::parse() {
        Benchmark::Crowd => crowd::run(),
        Benchmark::Followers => followers::run(),
        Benchmark::Sweep(options) => sweep::run(&options),
    }
}
