//! Tenants, names and shards beside a Go peer, which knows nothing of claims.

use crate::go_cluster::plan::{LIMIT, Member, Plan};
use cluster_testkit::{cluster::raw_pinset, content::random_bytes, peer::Program};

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

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn a_go_peer_sees_shards_as_pins_and_its_unpin_of_one_is_undone() {
    let cluster = Plan::new(1, 1).start().await.unwrap();
    let [go, ours] = [Program::Go, Program::Ours].map(|program| &cluster.members[cluster.of(program)[0]]);
    cluster.until_all_can_allocate().await.unwrap();
    let ([file, copy], content) =
        (["file", "copy"].map(|name| ours.path(name).display().to_string()), random_bytes(1, 1 << 20));
    std::fs::write(&file, &content).unwrap();
    let root =
        ours.ctl(&["add", "-Q", "--shard", "--shard-size", "300KB", "--replication", "1", &file]).unwrap();
    let shards = ours.ctl(&["pin", "ls", "--shards", &root]).unwrap();
    assert!(!shards.contains(go.peer.id()), "{shards}");
    let has_all = |seen: &[usize]| seen.iter().all(|count| *count == shards.lines().count());
    let count = async |peer: &Member| {
        let lines = peer.rest_text("/allocations?at-once=true")?;
        Ok(lines.lines().filter(|line| line.contains(r#""type":"pin""#)).count())
    };
    cluster.until_views("the Go peer has the shards", LIMIT, count, has_all).await.unwrap();

    go.unpin(&shards.split(' ').next().unwrap().parse().unwrap()).await.unwrap();
    cluster.until_views("the shard is back", LIMIT, count, has_all).await.unwrap();
    ours.ctl(&["ipfs", "gc"]).unwrap();
    ours.ctl(&["get", "-o", &copy, &root]).unwrap();
    assert!(std::fs::read(copy).unwrap() == content);
}
