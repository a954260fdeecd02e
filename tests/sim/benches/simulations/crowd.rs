//! Counts the messages of up to 1,000 simulated peers.

pub(crate) fn run() -> anyhow::Result<()> {
    for replicas in [10, 100, 1000] {
        let summary = cluster_sim::crdt::crowd(replicas)?;
        let minutes = summary.millis as f64 / 60_000.0;
        println!(
            "{replicas} replicas, {} blocks: each receives {:.1} repeated announcements a minute, and sends {:.1} queries",
            summary.blocks,
            (summary.announcements - summary.blocks) as f64 / minutes,
            summary.questions as f64 / minutes / replicas as f64
        );
    }
    Ok(())
}
