//! Prometheus metrics of the embedded node, read on each scrape (reference/observability.md#metrics).

use cluster_node::{Node, NodeFigures};
use prometheus::{PullingGauge, Registry};

type Read = fn(NodeFigures) -> u64;

pub(super) fn register(registry: &Registry, node: &Node) -> prometheus::Result<()> {
    let gauges: [(&str, &str, Read); 3] = [
        ("blocks", "Blocks that the embedded node stores", |node| node.blocks),
        ("bytes", "Bytes that the embedded node's files take", |node| node.bytes),
        ("damaged_blocks", "Damaged blocks that the embedded node has found since the start", |node| {
            node.damaged_blocks
        }),
    ];
    gauges.into_iter().try_for_each(|(name, help, read)| {
        let node = node.clone();
        let gauge = PullingGauge::new(
            format!("ipfscluster_node_{name}"),
            help,
            Box::new(move || read(node.figures()) as f64),
        );
        registry.register(Box::new(gauge?))
    })
}
