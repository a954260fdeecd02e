//! Measures the disk's sync rate (small synced appends per second), before and after disk-bound benchmarks.
//!
//! A single probe is unreliable: on a shared disk the rate can change tenfold within seconds. So all probes are kept,
//! and targets that scale with the sync rate apply only if the probes agree.

use super::settings::Settings;
use super::statistics::median;
use anyhow::{Context, Result};
use std::io::Write;
use std::time::{Duration, Instant};

/// The disk's sync rate counts as steady if its measurements differ by at most this fraction of their median.
const STEADY: f64 = 0.25;

/// Repeatedly appends and syncs 256 B for the duration `time`. Returns the syncs per second.
pub(crate) fn probe(settings: &Settings, time: Duration) -> Result<f64> {
    let mut file = match &settings.dir {
        Some(dir) => tempfile::tempfile_in(dir),
        None => tempfile::tempfile(),
    }
    .context("making a file to sync")?;
    let began = Instant::now();
    let mut count = 0u64;
    while began.elapsed() < time {
        file.write_all(&[count as u8; 256])?;
        file.sync_data()?;
        count += 1;
    }
    Ok(count as f64 / began.elapsed().as_secs_f64())
}

/// All sync rates measured during a run.
#[derive(Debug, Clone, Default)]
pub(crate) struct SyncProbes(Vec<f64>);

impl SyncProbes {
    /// Records a measured sync rate.
    pub(crate) fn add(&mut self, rate: f64) {
        self.0.push(rate);
    }

    /// Returns the median sync rate, by which disk-bound targets are scaled. Returns `None` if the probes vary too
    /// much.
    pub(crate) fn steady_rate(&self) -> Option<f64> {
        let middle = median(&self.0).ok()?;
        (self.greatest() - self.least() <= STEADY * middle).then_some(middle)
    }

    /// Summarizes the measured disk sync rates, with a warning if they suggest that the benchmark results are
    /// unreliable.
    pub(crate) fn describe(&self, acks_at_one: &[f64]) -> Vec<String> {
        let Ok(middle) = median(&self.0) else { return Vec::new() };
        let mut lines = vec![format!(
            "append + fdatasync of 256 B, {} probes beside the loads: median {middle:.0}/s, {:.0} to {:.0}",
            self.0.len(),
            self.least(),
            self.greatest()
        )];
        if self.steady_rate().is_none() {
            lines.push(
                "DISK NOT STEADY: the probes differ too much to scale a bar by; the scaled bars are left out, and no \
                 figure that waits for the disk should be compared with another run's"
                    .to_owned(),
            );
        }
        if acks_at_one.iter().any(|rate| *rate > self.greatest()) {
            lines.push(
                "c = 1 WAS ACKNOWLEDGED FASTER THAN ANY PROBE SYNCED: either the disk changed meanwhile, or some \
                 acknowledgement did not wait for its flush; trace the daemon's fdatasync calls before using the figure"
                    .to_owned(),
            );
        }
        lines
    }

    fn least(&self) -> f64 {
        self.0.iter().copied().fold(f64::INFINITY, f64::min)
    }

    fn greatest(&self) -> f64 {
        self.0.iter().copied().fold(0.0, f64::max)
    }
}

#[cfg(test)]
mod tests {
    use super::SyncProbes;

    fn probes(rates: &[f64]) -> SyncProbes {
        let mut probes = SyncProbes::default();
        rates.iter().for_each(|rate| probes.add(*rate));
        probes
    }

    #[test]
    fn only_a_steady_disk_scales_a_bar() {
        assert_eq!(probes(&[5_000.0, 5_100.0, 4_900.0]).steady_rate(), Some(5_000.0));
        assert_eq!(probes(&[278.0, 882.0, 240.0]).steady_rate(), None);
        assert_eq!(probes(&[]).steady_rate(), None);
    }

    #[test]
    fn acknowledgements_faster_than_the_disk_are_pointed_out() {
        let disk = probes(&[278.0, 280.0]);
        assert_eq!(disk.describe(&[250.0]).len(), 1);
        let lines = disk.describe(&[250.0, 2_220.0]);
        assert!(lines[1].starts_with("c = 1 WAS ACKNOWLEDGED FASTER"), "{lines:?}");
        assert!(probes(&[278.0, 882.0]).describe(&[])[1].starts_with("DISK NOT STEADY"));
    }
}
