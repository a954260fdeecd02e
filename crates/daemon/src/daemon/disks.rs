//! Shows the disks of the embedded node to the API, to other peers and to Prometheus (reference/disks.md).

use cluster_blockstore::Node;
use cluster_config::Prepared;
use cluster_coordination::{DISKS, TopicRpc};
use cluster_core::disk::{DiskReport, DiskStatus};
use parking_lot::Mutex;
use prometheus::{
    GaugeVec, Opts, Registry,
    core::{Collector, Desc},
    proto::MetricFamily,
};
use serde_json::json;

pub(super) fn answer_questions(rpc: &TopicRpc, node: Option<Node>, prepared: &Prepared) {
    let (peer, peername) = (prepared.identity.id().to_string(), prepared.config.cluster.peername.clone());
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

type Read = fn(&DiskReport) -> f64;

const GAUGES: [(&str, &str, Read); 5] = [
    ("failed", "Whether this disk is missing, hangs, or cannot be read or written", |disk| {
        (disk.status == DiskStatus::Failed).into()
    }),
    ("bytes", "Bytes of the packs on this disk", |disk| disk.bytes as f64),
    ("free_bytes", "Bytes that this disk still takes", |disk| disk.free as f64),
    ("errors", "Failed operations of this disk since the start", |disk| disk.errors as f64),
    ("latency_seconds", "Moving average of the time of a read or write", |disk| disk.latency.as_secs_f64()),
];

struct DiskMetrics {
    /// The lock keeps two scrapes from adding to the same gauges.
    node: Mutex<Node>,
    gauges: Vec<(GaugeVec, Read)>,
}

pub(super) fn register_metrics(registry: &Registry, node: &Node) -> prometheus::Result<()> {
    let gauge = |(name, help, read)| {
        Ok((GaugeVec::new(Opts::new(format!("ipfscluster_node_disk_{name}"), help), &["disk"])?, read))
    };
    let gauges = GAUGES.into_iter().map(gauge).collect::<prometheus::Result<_>>()?;
    registry.register(Box::new(DiskMetrics { node: node.clone().into(), gauges }))
}

impl Collector for DiskMetrics {
    fn desc(&self) -> Vec<&Desc> {
        self.gauges.iter().flat_map(|(gauge, _)| gauge.desc()).collect()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let node = self.node.lock();
        let disks = node.disks();
        let families = self.gauges.iter().flat_map(|(gauge, read)| {
            gauge.reset();
            // A replaced disk shares its path with the new one.
            disks.iter().for_each(|disk| gauge.with_label_values(&[&disk.path]).add(read(disk)));
            gauge.collect()
        });
        families.collect()
    }
}
