//! Judges whether what a peer uses levels off.

use super::peers::{Bound, USAGE, Usage};
use cluster_bench::statistics::median;
use std::collections::{BTreeMap, BTreeSet};

/// A figure is level if it gains no more than this factor.
const LEVEL: f64 = 1.1;
const GROWS: &str = "GROWS";

/// Prints the medians of the middle and the last fifth of each peer's samples. Returns the names of what grows.
pub(crate) fn judge_usage(samples: &[Vec<Usage>; 3]) -> Vec<String> {
    let count = samples[0].len();
    let fifth = samples[0].len().div_ceil(5);
    let mut growing = Vec::new();
    println!("| middle → last fifth | peer 0 | peer 1 | peer 2 | highest | |\n|---|---:|---:|---:|---:|---|");
    for (column, (name, bound)) in USAGE.into_iter().enumerate() {
        let figures = samples.each_ref().map(|rows| Vec::from_iter(rows.iter().map(|row| row[column])));
        let highest = figures.concat().into_iter().fold(0.0, f64::max);
        let pairs = figures.map(|figures| {
            [(count - fifth) / 2, count - fifth].map(|at| median(&figures[at..][..fifth]).unwrap())
        });
        let verdict = match bound {
            _ if pairs.iter().all(|[middle, late]| *late <= LEVEL * middle) => "level",
            Bound::AtMost(limit) if highest <= limit => &format!("below its limit of {limit}"),
            Bound::ByRows => "see the rows",
            _ => GROWS,
        };
        let cells = pairs.map(|[middle, late]| format!("{middle:.1} → {late:.1}"));
        println!("| {name} | {} | {highest:.1} | {verdict} |", cells.join(" | "));
        growing.extend((verdict == GROWS).then(|| name.to_owned()));
    }
    growing
}

/// Prints the rows of each tree at their peak late in each quarter of the run, and past the retention. Returns the trees that grow.
pub(crate) fn judge_rows(
    quarters: &[BTreeMap<String, usize>],
    later: &BTreeMap<String, usize>,
) -> Vec<String> {
    let mut growing = Vec::new();
    println!("| rows | peak late in each quarter | 8 days later | |\n|---|---:|---:|---|");
    for tree in
        BTreeSet::from_iter(quarters.iter().flatten().filter(|(_, rows)| **rows > 0).map(|(tree, _)| tree))
    {
        let counts = Vec::from_iter(quarters.iter().map(|rows| rows[tree]));
        let verdict = match counts.windows(2).all(|pair| pair[1] as f64 > LEVEL * pair[0] as f64) {
            false => "level",
            true if later.get(tree) < counts.last() => "falls past its retention",
            true => GROWS,
        };
        println!("| {tree} | {counts:?} | {} | {verdict} |", later[tree]);
        growing.extend((verdict == GROWS).then(|| tree.clone()));
    }
    growing
}
