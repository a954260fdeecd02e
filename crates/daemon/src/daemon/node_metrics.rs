//! Prometheus metrics of the embedded node, read on each scrape (reference/observability.md#metrics).

use cluster_blockstore::{Node, NodeFigures};
use cluster_public_net::{PublicFigures, PublicNetwork};
use prometheus::{PullingGauge, Registry};

/// A name, a help text, and how the value is taken from the figures.
pub(super) type Gauge<F> = (&'static str, &'static str, fn(F) -> u64);

pub(super) fn register(registry: &Registry, node: &Node) -> prometheus::Result<()> {
    let gauges: [Gauge<NodeFigures>; 4] = [
        ("blocks", "Blocks that the embedded node stores", |node| node.blocks),
        ("bytes", "Bytes that the embedded node's files take", |node| node.bytes),
        (
            "unclaimed_bytes",
            "Bytes of the blocks that the embedded node has found, and that no pin claims",
            |node| node.unclaimed_bytes,
        ),
        ("damaged_blocks", "Damaged blocks that the embedded node has found since the start", |node| {
            node.damaged_blocks
        }),
    ];
    let node = node.clone();
    register_all(registry, "node", &gauges, move || node.figures())
}

pub(super) fn register_public(registry: &Registry, network: &PublicNetwork) -> prometheus::Result<()> {
    let gauges: [Gauge<PublicFigures>; 10] = [
        ("peers", "Strangers that are connected", |all| all.peers as u64),
        ("dht_servers", "Servers in the table of the public DHT", |all| all.servers as u64),
        ("dht_record_bytes", "Bytes of the records that this server of the DHT keeps", |all| {
            all.record_bytes
        }),
        ("addresses", "Addresses that strangers are told", |all| all.addresses as u64),
        ("blocks_sent", "Blocks sent to strangers since the start", |all| all.blocks_sent),
        ("blocks_received", "Wanted blocks that came by public Bitswap since the start", |all| {
            all.blocks_received
        }),
        ("keys", "Blocks that are announced, or wait for it", |all| all.backlog.keys),
        ("waiting_roots", "Roots of new pins that wait to be announced", |all| all.backlog.new_roots),
        ("waiting_blocks", "Other new blocks that wait to be announced", |all| all.backlog.new_blocks),
        ("renewal_delay_seconds", "For how long the next announcement to be renewed has been due", |all| {
            all.backlog.renewal_delay.as_secs()
        }),
    ];
    let network = network.clone();
    register_all(registry, "public", &gauges, move || network.figures())
}

pub(super) fn register_all<F: 'static>(
    registry: &Registry,
    part: &str,
    gauges: &[Gauge<F>],
    figures: impl Fn() -> F + Clone + Send + Sync + 'static,
) -> prometheus::Result<()> {
    gauges.iter().try_for_each(|&(name, help, read)| {
        let figures = figures.clone();
        let gauge = PullingGauge::new(
            format!("ipfscluster_{part}_{name}"),
            help,
            Box::new(move || read(figures()) as f64),
        );
        registry.register(Box::new(gauge?))
    })
}
