//! What up to 1,000 simulated followers cost their host.

use cluster_sim::operator::{Crowd, CrowdCost};
use stats_alloc::{INSTRUMENTED_SYSTEM, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<std::alloc::System> = &INSTRUMENTED_SYSTEM;

fn heap() -> usize {
    let stats = ALLOCATOR.stats();
    stats.bytes_allocated - stats.bytes_deallocated
}

pub(crate) fn run() -> anyhow::Result<()> {
    println!(
        "| followers | reach each other | memory, KiB | metrics, B/s | queries, B/s | checks, B/s | copies of a new pin | uploads of it |"
    );
    for (online, is_meshed) in [(10, false), (100, false), (60, true), (1000, false)] {
        let CrowdCost { metrics, queries, checks, uploads, copies, memory } =
            Crowd { online, is_meshed }.run(heap)?;
        println!(
            "| {online} | {is_meshed} | {} | {metrics} | {queries} | {checks} | {copies:.1} | {uploads:.1} |",
            memory >> 10
        );
    }
    Ok(())
}
