//! Tenants and names beside a Go peer, which knows nothing of claims.

use crate::mixed::{Family, LIMIT, MixedCluster, MixedPeer, Plan};
use cluster_testkit::programs::Programs;

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn a_go_peer_blocks_no_tenant_and_its_unpin_costs_no_content() {
    let cluster = MixedCluster::start(&Plan::new(1, 1)).await.unwrap();
    let [go, ours] = [Family::Go, Family::Ours].map(|family| &cluster.peers[cluster.of(family)[0]]);
    let offers = async |peer: &MixedPeer| Ok(peer.client.metrics("freespace").await?.len());
    cluster.converge("both offer space", LIMIT, offers, |seen| seen.iter().all(|n| *n == 2)).await.unwrap();
    let (program, folder) = (Programs::build().unwrap().ctl, tempfile::tempdir().unwrap());
    let [file, copy] = ["file", "copy"].map(|name| folder.path().join(name).display().to_string());
    std::fs::write(&file, "a tenant's site").unwrap();
    ours.ctl(&program, &["tenant", "create", "acme", "--replication", "1"]).unwrap();
    ours.ctl(&program, &["publish", "--tenant", "acme", "site", &file]).unwrap();
    cluster.until_equal(LIMIT, |pins| pins.len() == 1).await.unwrap();

    let cid = ours.pinset().unwrap().into_keys().next().unwrap();
    go.unpin(&cid.parse().unwrap()).await.unwrap();
    let collect = async |peer: &MixedPeer| {
        ours.ctl(&program, &["ipfs", "gc"])?;
        Ok(peer.pinset()?.len())
    };
    cluster.converge("the pin is back", LIMIT, collect, |seen| seen.iter().all(|n| *n == 1)).await.unwrap();
    ours.ctl(&program, &["get", "-o", &copy, &cid]).unwrap();
    assert_eq!(std::fs::read_to_string(copy).unwrap(), "a tenant's site");
}
