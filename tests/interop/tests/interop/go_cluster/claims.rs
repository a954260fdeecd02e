//! Tenants and names beside a Go peer, which knows nothing of claims.

use crate::go_cluster::plan::{LIMIT, Member, Plan};
use cluster_testkit::{cluster::raw_pinset, peer::Program};

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn a_go_peer_blocks_no_tenant_and_its_unpin_costs_no_content() {
    let cluster = Plan::new(1, 1).start().await.unwrap();
    let [go, ours] = [Program::Go, Program::Ours].map(|program| &cluster.members[cluster.of(program)[0]]);
    cluster.until_all_can_allocate().await.unwrap();
    let [file, copy] = ["file", "copy"].map(|name| ours.path(name).display().to_string());
    std::fs::write(&file, "a tenant's site").unwrap();
    ours.ctl(&["tenant", "create", "acme", "--replication", "1"]).unwrap();
    ours.ctl(&["publish", "--tenant", "acme", "site", &file]).unwrap();
    cluster.until_equal(LIMIT, |pins| pins.len() == 1).await.unwrap();

    let cid = raw_pinset(ours).unwrap().into_keys().next().unwrap();
    go.unpin(&cid.parse().unwrap()).await.unwrap();
    let collect = async |peer: &Member| {
        ours.ctl(&["ipfs", "gc"])?;
        Ok(raw_pinset(peer)?.len())
    };
    cluster
        .until_views("the pin is back", LIMIT, collect, |seen| seen.iter().all(|n| *n == 1))
        .await
        .unwrap();
    ours.ctl(&["get", "-o", &copy, &cid]).unwrap();
    assert_eq!(std::fs::read_to_string(copy).unwrap(), "a tenant's site");
}
