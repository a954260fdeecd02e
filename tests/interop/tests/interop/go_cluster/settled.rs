//! Waits until no peer has pin or unpin work pending.

use crate::go_cluster::plan::{LIMIT, Member, Mixed};
use anyhow::Result;
use cluster_client::{
    Scope, TrackerStatus,
    api_types::{GlobalPinInfo, PinInfoShort},
};
use cluster_testkit::cluster::statuses;
use std::time::Duration;

/// Waits until every running peer reports each pin as `pinned` or `remote` on all running peers.
pub(crate) async fn until_settled(cluster: &Mixed) -> Result<()> {
    until_settled_within(cluster, LIMIT).await
}

pub(crate) async fn until_settled_within(cluster: &Mixed, limit: Duration) -> Result<()> {
    let count = cluster.running().count();
    let look = async |peer: &Member| {
        let mut open = Vec::new();
        for mut info in statuses(&peer.client, "").await? {
            let all = info.peer_map.iter().flat_map(|map| map.values());
            if all.clone().any(is_misled) && all.clone().all(|s| is_settled(s) || is_misled(s)) {
                info = peer.client.status(&info.cid.parse("cid")?, Scope::Cluster).await?;
            }
            let map = info.peer_map.as_ref();
            if map.is_none_or(|map| map.len() != count || !map.values().all(is_settled)) {
                open.push(view(&info));
            }
        }
        Ok(open)
    };
    cluster.until_views("statuses settle", limit, look, |open| open.iter().all(Vec::is_empty)).await.map(drop)
}

fn is_settled(info: &PinInfoShort) -> bool {
    matches!(info.status, TrackerStatus::Pinned | TrackerStatus::Remote)
}

/// Returns whether `info` may stem from a Go bug: when listing all statuses, a Go peer overlooks the direct pins in its
/// IPFS daemon. Its status for a single CID is correct.
fn is_misled(info: &PinInfoShort) -> bool {
    info.peername.starts_with("go-") && info.status == TrackerStatus::UnexpectedlyUnpinned
}

fn view(info: &GlobalPinInfo) -> String {
    let on_peer = |info: &PinInfoShort| format!("{} {} {}", info.peername, info.status, info.error);
    let views: Vec<String> = info.peer_map.iter().flat_map(|map| map.values()).map(on_peer).collect();
    format!("{}: {}", info.cid, views.join(", "))
}
