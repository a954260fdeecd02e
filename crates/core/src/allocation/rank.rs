//! Ranks the peers that could take a pin (reference/behaviour.md#allocation).

use crate::Metric;
use libp2p_identity::PeerId;
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

/// Peers to prefer and peers to exclude.
#[derive(Debug, Clone, Copy, Default)]
pub struct Placement<'a> {
    /// Peers that the user chose. They come before all others, and are ranked among themselves.
    pub priority: &'a [PeerId],
    /// Peers that must not get the pin.
    pub blacklist: &'a [PeerId],
}

/// One level of the ranking: each peer's metric for one of the names in the `allocate_by` setting.
type Level<'a> = BTreeMap<PeerId, &'a Metric>;

/// Ranks the peers that could take a pin, best first.
///
/// `metrics` has one list for each name in `allocate_by`, in that order, with the latest valid metric of each peer.
/// Only peers with a metric in **every** list are ranked, and only those that `admit` accepts. If a list has two
/// metrics of a peer, the last one in the list counts.
///
/// The order is *balanced*: pins are spread over the values of the first metric, such as regions. Peers with the same
/// value form a partition. Partitions are sorted by weight, peers within one are ranked by the remaining metrics, and
/// the result takes one peer of each partition in turn. Ties are resolved by binary peer ID.
pub fn rank(
    metrics: &[Vec<Metric>],
    placement: Placement<'_>,
    admit: impl Fn(&PeerId) -> bool,
) -> Vec<PeerId> {
    let levels: Vec<Level<'_>> =
        metrics.iter().map(|list| list.iter().map(|m| (m.peer, m)).collect()).collect();
    let Some((first, rest)) = levels.split_first() else { return Vec::new() };
    let blacklist: BTreeSet<&PeerId> = placement.blacklist.iter().collect();
    let priority: BTreeSet<&PeerId> = placement.priority.iter().collect();
    let usable = |p: &&PeerId| rest.iter().all(|l| l.contains_key(*p)) && !blacklist.contains(*p) && admit(p);
    let (wanted, others): (Vec<PeerId>, Vec<PeerId>) =
        first.keys().filter(usable).copied().partition(|peer| priority.contains(peer));
    let mut ranked = balanced(wanted, &levels);
    ranked.extend(balanced(others, &levels));
    ranked
}

/// Peers with the same value of a metric. If the metric does not group peers (see [`Metric::partitionable`]), each peer
/// is a partition of its own.
struct Partition {
    /// Sort key: weight for this metric, total weight for this and all later metrics, metric value, first peer ID.
    key: (Reverse<i128>, Reverse<i128>, String, PeerId),
    peers: Vec<PeerId>,
}

/// Orders `peers` by the metrics of `levels`. The peers must be sorted by ID and have a metric on every level.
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
            // The aggregated weight is the sum of all weights of the partition's peers, here and on all levels below.
            let aggregated = own + below.iter().map(|level| weight(&peers, level)).sum::<i128>();
            let key = (Reverse(own), Reverse(aggregated), value.to_owned(), first);
            Some(Partition { key, peers: balanced(peers, below) })
        })
        .collect();
    partitions.sort_by(|a, b| a.key.cmp(&b.key));
    in_turns(partitions)
}

fn weight(peers: &[PeerId], level: &Level<'_>) -> i128 {
    peers.iter().filter_map(|peer| level.get(peer)).map(|metric| i128::from(metric.weight)).sum()
}

/// Interleaves the peers of all partitions, round-robin.
fn in_turns(partitions: Vec<Partition>) -> Vec<PeerId> {
    let mut left: Vec<_> = partitions.into_iter().map(|partition| partition.peers.into_iter()).collect();
    let mut ordered = Vec::new();
    while !left.is_empty() {
        left.retain_mut(|peers| peers.next().map(|peer| ordered.push(peer)).is_some());
    }
    ordered
}

#[cfg(test)]
mod tests;
