//! Shows the disks of the embedded node to the API, to other peers and to Prometheus (reference/disks.md).

use super::labelled_metrics::{Figure, collector};
use cluster_blockstore::Node;
use cluster_config::Prepared;
use cluster_coordination::{DISKS, TopicRpc};
use cluster_core::disk::{DiskReport, DiskStatus};
use prometheus::{Gauge, GaugeVec, Opts, Registry};
use serde_json::json;

pub(super) fn answer_questions(rpc: &TopicRpc, node: Option<Node>, prepared: &Prepared) {
    let peer = prepared.identity.id().to_string();
    let peername = prepared.config.cluster.peername.clone();
    rpc.answer_with(DISKS, move |question| match (serde_json::from_value(question), &node) {
        (Ok((action, path)), Some(node)) => {
            json!(tokio::runtime::Handle::current().block_on(node.change_disk(action, path)).err())
        }
        (Ok(_), None) => json!("this peer keeps its content in Kubo"),
        (Err(_), _) => {
            let named = |disk| DiskReport { peer: peer.clone(), peername: peername.clone(), ..disk };
            json!(Vec::from_iter(node.iter().flat_map(Node::disks).map(named)))
        }
    });
}

const GAUGES: [Figure<DiskReport>; 5] = [
    ("failed", "Whether this disk is missing, hangs, or cannot be read or written", |disk| {
        (disk.status == DiskStatus::Failed).into()
    }),
    ("bytes", "Bytes of the packs on this disk", |disk| disk.bytes as f64),
    ("free_bytes", "Bytes that this disk still takes", |disk| disk.free as f64),
    ("errors", "Failed operations of this disk since the start", |disk| disk.errors as f64),
    ("latency_seconds", "Moving average of the time of a read or write", |disk| disk.latency.as_secs_f64()),
];

pub(super) fn register_metrics(registry: &Registry, node: &Node) -> prometheus::Result<()> {
    let node = node.clone();
    registry.register(collector(
        &GAUGES,
        |name, help| GaugeVec::new(Opts::new(format!("ipfscluster_node_disk_{name}"), help), &["disk"]),
        Gauge::add,
        move || node.disks().into_iter().map(|disk| (disk.path.clone(), disk)).collect(),
    )?)
}
