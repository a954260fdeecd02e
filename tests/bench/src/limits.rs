//! Measures the limits of the machine itself, as a baseline for the other figures of the same run.

use super::control::Server;
use super::load::{Load, Until};
use super::procfs;
use super::settings::Settings;
use super::sync_probe;
use anyhow::{Context, Result};
use std::fs;
use std::path::Path;
use std::time::Duration;

/// A description of the benchmark machine and its measured baseline performance.
#[derive(Debug)]
pub(crate) struct Limits {
    /// Appends of 256 B per second, each followed by `fdatasync`, measured before the benchmarks run.
    pub(crate) sync_rate: f64,
    lines: Vec<String>,
}

impl Limits {
    /// Returns the lines of the report that describe the machine.
    pub(crate) fn lines(&self) -> &[String] {
        &self.lines
    }
}

/// Measures the speed of the disk and of the load generator.
pub(crate) async fn measure(settings: &Settings) -> Result<Limits> {
    let time = Duration::from_secs_f64(if settings.quick { 0.7 } else { 3.0 });
    let sync_rate = sync_probe::probe(settings, time)?;
    let mut lines = vec![
        machine(&settings.dir.clone().unwrap_or_else(std::env::temp_dir))?,
        format!(
            "append + fdatasync of 256 B before the loads: {sync_rate:.0}/s ({:.3} ms)",
            1e3 / sync_rate.max(1e-9)
        ),
    ];
    let server = Server::empty()?;
    for connections in [1, 16, 256] {
        let until = Until::Time(time);
        let warm_up = Duration::from_millis(200);
        let load = Load { until, warm_up, ..Load::new(settings, server.address(), connections) };
        let mine = procfs::cpu_seconds(std::process::id())?;
        let theirs = procfs::cpu_seconds(server.id())?;
        let outcome = load.run().await?;
        let requests = outcome.next.max(1) as f64;
        lines.push(format!(
            "generator against an empty handler (one loopback round trip), c = {connections}: {:.0}/s, p50 {:.3} ms; \
             CPU per request: generator {:.1} µs, handler {:.1} µs",
            outcome.rate(),
            outcome.latency.quantile_ms(0.5),
            (procfs::cpu_seconds(std::process::id())? - mine) / requests * 1e6,
            (procfs::cpu_seconds(server.id())? - theirs) / requests * 1e6,
        ));
    }
    Ok(Limits { sync_rate, lines })
}

/// Describes the machine in one line, with the file system of `folder`.
///
/// # Errors
/// If the folder does not exist.
pub fn machine(folder: &Path) -> Result<String> {
    let cpu = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = cpu.lines().find_map(|line| line.strip_prefix("model name")).unwrap_or("?");
    let model = model.trim_start_matches([' ', '\t', ':']);
    let kernel = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    let cores = std::thread::available_parallelism().map_or(0, std::num::NonZero::get);
    let memory = fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let memory = memory.lines().find_map(|line| line.strip_prefix("MemTotal:")).unwrap_or("?").trim();
    let load = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let load = load.split(' ').next().unwrap_or("?");
    let kind = rustix::fs::statfs(folder).context("looking at the disk")?.f_type;
    let disk = match u64::try_from(kind).unwrap_or(0) {
        0xEF53 => "ext4".to_owned(),
        0x9123_683E => "btrfs".to_owned(),
        0x5846_5342 => "xfs".to_owned(),
        0x0102_1994 => "tmpfs: NOT A DISK, so all figures that depend on writes are meaningless".to_owned(),
        0x794c_7630 => "overlayfs".to_owned(),
        other => format!("file system {other:#x}"),
    };
    Ok(format!(
        "{}; {model}, {cores} cores, memory {memory}, kernel {}, {disk}, load average before the run {load}",
        time::OffsetDateTime::now_utc().date(),
        kernel.trim()
    ))
}
