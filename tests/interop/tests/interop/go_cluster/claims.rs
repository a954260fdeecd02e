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
    let count = async |peer: &Member| Ok(raw_pinset(peer)?.len());
    cluster.until_views("all have the pin", LIMIT, count, |seen| seen.iter().all(|n| *n == 1)).await.unwrap();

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
    let [file, copy] = ["file", "copy"].map(|name| ours.path(name).display().to_string());
    let content = random_bytes(1, 1 << 20);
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

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn a_repair_by_a_go_peer_makes_nobody_an_owner_but_a_request_does() {
    let plan = Plan { variables: &[("CLUSTER_DISABLEREPINNING", "false")], ..Plan::new(1, 2) };
    let mut cluster = plan.start().await.unwrap();
    cluster.until_all_can_allocate().await.unwrap();
    let go = cluster.of(Program::Go)[0];
    let ours = cluster.of(Program::Ours)[0];
    let victim = cluster.of(Program::Ours)[1];
    let file = cluster.members[ours].path("file").display().to_string();
    std::fs::write(&file, random_bytes(2, 2 << 20)).unwrap();
    // The holders that are left are enough, so Go changes nothing but the timestamp.
    let add = [
        "add",
        "-Q",
        "--shard",
        "--shard-size",
        "64KiB",
        "-s",
        "size-32768",
        "--rmin",
        "1",
        "--rmax",
        "2",
        &file,
    ];
    let root = cluster.members[ours].ctl(&add).unwrap();
    let shards = cluster.members[ours].ctl(&["pin", "ls", "--shards", &root]).unwrap();
    let stored = async |peer: &Member| Ok(peer.rest_text("/allocations?at-once=true")?.lines().count());
    let all_have = |count: usize| move |seen: &[usize]| seen.iter().all(|own| *own == count);
    cluster
        .until_views("all have the shards", LIMIT, stored, all_have(shards.lines().count()))
        .await
        .unwrap();

    cluster.members[victim].peer.stop().unwrap();
    cluster.members[go].until_logged("repinned").unwrap();
    let shard = shards.split(' ').next().unwrap();
    cluster.members[go].ctl(&["pin", "add", "--no-status", "--rmin", "1", "--rmax", "2", shard]).unwrap();
    // Go may still be repinning from the list that it read before the request, and then writes the derived pin over
    // it. Such a request takes effect only once all writers were heard (reference/tenants.md#claims).
    cluster.members[victim].peer.start().unwrap();
    let is_listed = || Ok(raw_pinset(&cluster.members[ours])?.contains_key(shard));
    cluster.members[ours].until("the operator owns that shard", is_listed).unwrap();
    cluster.members[ours].ctl(&["pin", "rm", "--no-status", &root]).unwrap();
    cluster.until_views("only that shard is left", LIMIT, stored, all_have(1)).await.unwrap();
}

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn a_root_comes_back_from_the_export_of_a_go_peer() {
    let mut cluster = Plan::new(1, 1).start().await.unwrap();
    cluster.until_all_can_allocate().await.unwrap();
    let [go, ours] = [Program::Go, Program::Ours].map(|program| cluster.of(program)[0]);
    let [file, export] =
        ["file", "pins.json"].map(|name| cluster.members[ours].path(name).display().to_string());
    std::fs::write(&file, random_bytes(3, 1 << 20)).unwrap();
    let add = [
        "add",
        "-Q",
        "--shard",
        "--shard-size",
        "300KB",
        "--name",
        "film",
        "-r",
        "--replication",
        "1",
        &file,
    ];
    let root = cluster.members[ours].ctl(&add).unwrap().trim().to_owned();
    let has_label = || Ok(cluster.members[go].rest_text("/allocations")?.contains("cluster-sharded"));
    cluster.members[go].until("the Go peer has the manifest's label", has_label).unwrap();
    cluster.members.iter_mut().for_each(|member| member.peer.stop().unwrap());
    cluster.members[go].peer.run(&["state", "export", "-f", &export]).unwrap();

    let peer = &mut cluster.members[ours];
    peer.peer.run(&["state", "cleanup", "--force"]).unwrap();
    peer.peer.run(&["state", "import", "--force", &export]).unwrap();
    // A peer that starts alone frees nothing while it waits for its cluster.
    peer.peer.set_variable("CLUSTER_CATCHUPTIMEOUT", "2s");
    peer.peer.start().unwrap();
    let listed = format!("{root} | film | META-PIN");
    let is_only_pin =
        || Ok(peer.ctl(&["pin", "ls"])?.lines().map(|line| line.starts_with(&listed)).eq([true]));
    peer.until("the root is the only pin", is_only_pin).unwrap();
    peer.ctl(&["pin", "rm", "--no-status", &root]).unwrap();
    peer.until("its shards are gone", || Ok(peer.rest_text("/allocations?at-once=true")?.is_empty()))
        .unwrap();
}
