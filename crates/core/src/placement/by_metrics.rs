//! Ranks peers by their metrics, as Go does (reference/behaviour.md#allocation).

use crate::Metric;
use libp2p_identity::PeerId;
use std::{cmp::Reverse, collections::BTreeMap};

/// One level of the ranking: each peer's metric for one of the names in the `allocate_by` setting.
type Level<'a> = BTreeMap<PeerId, &'a Metric>;

/// Ranks the candidate peers for a pin's allocation, best first.
///
/// `metrics` holds one list per metric name in the `allocate_by` setting, in the same order. Each list holds every
/// peer's latest valid metric. A peer is ranked only if it appears in **every** list and `admit` accepts it. If a peer
/// appears twice in a list, its last entry is used.
///
/// The order is *balanced*: pins are spread over the values of the first metric, such as regions. Peers with the same
/// value form a partition. Partitions are sorted by weight, peers within one are ranked by the remaining metrics, and
/// the result takes one peer of each partition in turn. Ties are resolved by binary peer ID. The `named` peers are
/// ranked among themselves, and come first.
pub fn by_metrics(metrics: &[Vec<Metric>], named: &[PeerId], admit: impl Fn(&PeerId) -> bool) -> Vec<PeerId> {
    let levels: Vec<Level<'_>> =
        metrics.iter().map(|list| list.iter().map(|m| (m.peer, m)).collect()).collect();
    let Some((first, rest)) = levels.split_first() else { return Vec::new() };

    let usable = |p: &&PeerId| rest.iter().all(|l| l.contains_key(*p)) && admit(p);
    let (wanted, others): (Vec<PeerId>, Vec<PeerId>) =
        first.keys().filter(usable).copied().partition(|peer| named.contains(peer));
    let mut ranked = balanced(wanted, &levels);
    ranked.extend(balanced(others, &levels));
    ranked
}

/// A group of peers that report the same value for a metric, such as the same region. If the metric is not
/// [`Metric::partitionable`], each peer gets its own partition.
struct Partition {
    /// Sort key: weight for this metric, total weight for this and all later metrics, metric value, first peer ID.
    key: (Reverse<i128>, Reverse<i128>, String, PeerId),
    peers: Vec<PeerId>,
}

/// Ranks `peers` recursively, using one metric (one entry of `levels`) per step. `peers` must be sorted by ID, and each
/// peer must appear in every level.
fn balanced(peers: Vec<PeerId>, levels: &[Level<'_>]) -> Vec<PeerId> {
    let Some((level, below)) = levels.split_first() else { return peers };
    let mut groups: BTreeMap<(Option<PeerId>, &str), Vec<PeerId>> = BTreeMap::new();
    for peer in peers {
        let Some(metric) = level.get(&peer) else { continue };
        let alone = (!metric.partitionable).then_some(peer);
        groups.entry((alone, &metric.value)).or_default().push(peer);
    }
    let mut partitions: Vec<Partition> = groups
        .into_iter()
        .filter_map(|((_, value), peers)| {
            let first = *peers.first()?;
            let own = weight(&peers, level);
            // Tie-breaker: the partition's total weight across this metric and all remaining metrics.
            let aggregated = own + below.iter().map(|level| weight(&peers, level)).sum::<i128>();
            let key = (Reverse(own), Reverse(aggregated), value.to_owned(), first);
            Some(Partition { key, peers: balanced(peers, below) })
        })
        .collect();
    partitions.sort_by(|a, b| a.key.cmp(&b.key));
    round_robin(partitions)
}

fn weight(peers: &[PeerId], level: &Level<'_>) -> i128 {
    peers.iter().filter_map(|peer| level.get(peer)).map(|metric| i128::from(metric.weight)).sum()
}

/// Interleaves the peers of all partitions, round-robin.
fn round_robin(partitions: Vec<Partition>) -> Vec<PeerId> {
    let mut left: Vec<_> = partitions.into_iter().map(|partition| partition.peers.into_iter()).collect();
    let mut ordered = Vec::new();
    while !left.is_empty() {
        left.retain_mut(|peers| peers.next().map(|peer| ordered.push(peer)).is_some());
    }
    ordered
}

#[cfg(test)]
mod tests;
