//! Sums up repeated measurements.

use anyhow::{Result, bail};
use std::{fmt, time::Duration};

/// Returns the median.
///
/// # Errors
/// If there are no values.
pub fn median(values: &[f64]) -> Result<f64> {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    let middle = sorted.len() / 2;
    match sorted.len() {
        0 => bail!("no samples were taken"),
        odd if odd % 2 == 1 => Ok(sorted[middle]),
        _ => Ok((sorted[middle - 1] + sorted[middle]) / 2.0),
    }
}

/// Returns the median of so many `rounds`.
///
/// # Errors
/// If one fails.
pub fn median_of(rounds: usize, mut round: impl FnMut() -> Result<f64>) -> Result<f64> {
    median(&(0..rounds).map(|_| round()).collect::<Result<Vec<_>>>()?)
}

/// Measured latencies, in microseconds. All are kept: the longest load needs a few dozen megabytes for that.
#[derive(Debug, Default)]
pub struct Latencies(Vec<u32>);

impl Latencies {
    /// Records one sample.
    pub fn record(&mut self, latency: Duration) {
        self.0.push(u32::try_from(latency.as_micros()).unwrap_or(u32::MAX));
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        self.0.extend(&other.0);
    }

    pub(crate) fn len(&self) -> u64 {
        self.0.len() as u64
    }

    /// Returns the latency at quantile `share` (0 to 1) in milliseconds, or 0 if there is no sample.
    pub(crate) fn quantile_ms(&self, share: f64) -> f64 {
        let rank = (self.0.len() as f64 * share).ceil() as usize;
        rank.checked_sub(1).map_or(0.0, |index| f64::from(*self.0.clone().select_nth_unstable(index).1) / 1e3)
    }

    pub(crate) fn max_ms(&self) -> f64 {
        self.quantile_ms(1.0)
    }
}

impl fmt::Display for Latencies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [p50, p99, p999, max] = [0.5, 0.99, 0.999, 1.0].map(|share| self.quantile_ms(share));
        write!(f, "p50 {p50:.2} p99 {p99:.2} p99.9 {p999:.2} max {max:.1} ms")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_is_the_middle() {
        assert_eq!(median(&[3.0, 1.0, 2.0]).ok(), Some(2.0));
        assert_eq!(median(&[4.0, 1.0, 2.0, 3.0]).ok(), Some(2.5));
        assert_eq!(median(&[]).ok(), None);
    }

    #[test]
    fn quantiles_are_those_of_all_merged_samples() {
        let mut low = Latencies::default();
        let mut high = Latencies::default();
        (1..=990).rev().for_each(|millis| low.record(Duration::from_millis(millis)));
        (991..=1000).for_each(|millis| high.record(Duration::from_millis(millis)));
        high.merge(&low);
        assert_eq!(high.len(), 1000);
        assert_eq!([high.quantile_ms(0.5), high.quantile_ms(0.99), high.max_ms()], [500.0, 990.0, 1000.0]);
        assert_eq!(Latencies::default().quantile_ms(0.99), 0.0);
    }
}
