//! Sums up repeated measurements.

use anyhow::{Result, bail};
use std::time::Duration;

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

/// Formats the exact percentiles of `times`, which must not be empty.
pub fn percentiles(mut times: Vec<Duration>) -> String {
    times.sort_unstable();
    let at = |share: f64| times[((times.len() - 1) as f64 * share) as usize];
    format!("p50 {:?} p99 {:?} p99.9 {:?} max {:?}", at(0.5), at(0.99), at(0.999), at(1.0))
}

#[cfg(test)]
mod tests {
    use super::median;

    #[test]
    fn the_median_is_the_middle() {
        assert_eq!(median(&[3.0, 1.0, 2.0]).ok(), Some(2.0));
        assert_eq!(median(&[4.0, 1.0, 2.0, 3.0]).ok(), Some(2.5));
        assert_eq!(median(&[]).ok(), None);
    }
}
