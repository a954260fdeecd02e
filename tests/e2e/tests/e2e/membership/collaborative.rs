//! Clusters that are open to volunteers: shares, spot checks, and content that comes back from followers.

mod quarters;

use cluster_client::api_types::Followers;
use cluster_core::{PinKey, follower_share::Seed};
use cluster_e2e::operator::{script, send};
use cluster_testkit::{
    cluster::{Cluster, WATCHFUL, health, upload},
    content::random_bytes,
    file_server::FileServer,
    files::files_below,
    follower::{Follower, NAME, Running, published},
    kubo::{Kubo, KuboBinary},
    peer::{Holder::Node, TestPeer},
    waiting::holds_within,
};
use std::{fs, ops::Range, time::Duration};

/// Returns the token.
pub(crate) fn open(host: &TestPeer) -> String {
    host.ctl(&["followers", "open"]).unwrap().split(' ').nth(1).unwrap().to_owned()
}

fn listing(host: &TestPeer) -> Followers {
    serde_json::from_slice(&host.rest("GET", "/followers").unwrap().body).unwrap()
}

pub(super) fn shares(host: &TestPeer) -> Vec<u64> {
    listing(host).followers.iter().filter_map(|it| Some(it.share.as_ref()?.pins)).collect()
}

fn add(host: &TestPeer, seeds: Range<u64>, size: usize, query: &str) -> Vec<String> {
    upload(
        host,
        &Vec::from_iter(seeds.map(|seed| random_bytes(seed << 32, size))),
        &format!("cid-version=1&{query}"),
    )
}

pub(crate) fn volunteer(source: &str, limit: usize) -> (Running, Follower<()>) {
    let follower = Follower::alone().unwrap();
    (
        follower
            .start(&[NAME, "run", "--init", source, "--ipfs=embedded", &format!("--storage-max={limit}")])
            .unwrap(),
        follower,
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_keeps_its_share_while_its_disk_is_late() {
    let host = TestPeer::start(Node, &[]).unwrap();
    let mut follower = Follower::alone().unwrap();
    let [disk, away] = ["disk", "away"].map(|name| host.path(name));
    follower.set_variable("CLUSTER_EMBEDDED_DISKS", disk.to_str().unwrap());
    let _running = follower
        .start(&[NAME, "run", "--init", &open(&host), "--ipfs=embedded", "--storage-max=50MB"])
        .unwrap();
    add(&host, 0..3, 1 << 20, "replication=1");
    host.until("it has its share", || Ok(shares(&host) == [3])).unwrap();
    let status = format!("$CTL --host /unix{} status --local", follower.socket().display());
    let count = |text| script(&host, &status).out.matches(text).count();

    fs::rename(&disk, &away).unwrap();
    host.until("its pins wait", || Ok(count("is awaited") == 3)).unwrap();
    add(&host, 3..4, 1 << 20, "replication=1");
    assert!(!holds_within(Duration::from_secs(3), async || count("REMOTE") > 1).await);
    fs::rename(&away, &disk).unwrap();
    host.until("its share is whole, and grows", || Ok(count(": PINNED") == 4)).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn followers_get_a_new_pin_from_each_other() {
    const SIZE: usize = 2 << 20;
    let host = TestPeer::start(Node, &[]).unwrap();
    let token = open(&host);
    let followers = [(); 6].map(|()| volunteer(&token, 0));
    add(&host, 0..1, 100, "");
    host.until("all follow", || Ok(shares(&host) == [1; 6])).unwrap();
    for (_, follower) in &followers {
        let pings =
            format!("\"$CTL\" -l /unix{} --enc json health metrics ping", follower.socket().display());
        host.until("it hears the others", || {
            Ok(script(&host, &pings).out.matches(r#"share\":16"#).count() == 6)
        })
        .unwrap();
    }
    for (_, follower) in &followers {
        assert!(
            holds_within(host.limit, async || follower
                .said(&[NAME, "info"])
                .await
                .unwrap()
                .contains("Connections: 6"))
            .await
        );
    }
    add(&host, 1..2, SIZE, "");
    host.until("all have it", || Ok(shares(&host) == [2; 6])).unwrap();
    let served = host.client.follower_health().await.unwrap().served_bytes;
    println!("uploaded {:.2} times", served as f64 / SIZE as f64);
    assert!((SIZE..4 * SIZE).contains(&(served as usize)), "{served}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_with_kubo_keeps_to_its_limit_and_is_flagged_for_blocks_that_it_lacks() {
    const SIZE: usize = 300_000;
    let host = TestPeer::start(Node, &WATCHFUL).unwrap();
    let follower =
        Follower::beside_kubo(Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap()).unwrap();
    let large = || {
        Vec::from_iter(
            files_below(&follower.ipfs.repo_path().join("blocks"))
                .unwrap_or_default()
                .into_iter()
                .filter(|file| file.metadata().is_ok_and(|it| it.len() > 30_000)),
        )
    };
    let bytes = || large().iter().filter_map(|file| Some(file.metadata().ok()?.len())).sum::<u64>();
    let mut running = follower.start(&[NAME, "run", "--init", &open(&host), "--storage-max=2MB"]).unwrap();
    host.until("it has joined", || Ok(shares(&host) == [0])).unwrap();
    let seed = Seed::of_peer(&listing(&host).followers[0].peer.as_str().parse().unwrap());
    let mut cids = Vec::new();
    for round in 0..3 {
        cids.extend(add(&host, round * 10..(round + 1) * 10, SIZE, ""));
        cids.sort_by_cached_key(|cid| seed.rank(Seed::of_pin(&PinKey::from_cid(&cid.parse().unwrap()))));
        let has_all =
            |list: &str| cids[..6].iter().all(|cid| list.contains(&format!("{:<20} {cid}", "pinned")));
        follower.until_listed(&mut running, "the six lowest ranks", has_all).await.unwrap();
        host.until("it has a share", || Ok(shares(&host) == [6] && bytes() <= 2_000_000)).unwrap();
    }
    drop(running);
    let running = follower.start(&[NAME, "run", "--storage-max=1MB"]).unwrap();
    host.until("it has a smaller one", || {
        Ok(shares(&host) == [3] && bytes() <= 1_000_000 && listing(&host).followers[0].check == "passed")
    })
    .unwrap();
    assert!(!running.log().unwrap().contains("a request to the IPFS daemon failed"));

    // Kubo goes on listing the pins.
    host.until("it is flagged", || {
        large().iter().for_each(|file| _ = fs::remove_file(file));
        Ok(listing(&host).followers[0].check == "failed")
    })
    .unwrap();
    assert_eq!(listing(&host).coverage, [30, 0, 0, 0]);
    assert!(host.ctl(&["followers", "ls"]).unwrap().contains("but lacks the block"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_limit_works_in_any_cluster_and_can_be_lifted() {
    let host = TestPeer::start(Node, &WATCHFUL).unwrap();
    add(&host, 0..20, 1000, "");
    let server = FileServer::start(&published(&host).unwrap()).unwrap();
    let (mut running, follower) = volunteer(&server.url("/service.toml"), 6000);
    host.until("it has a share", || Ok(shares(&host) == [5])).unwrap();
    let is_settled =
        |list: &str| [list.matches("pinned ").count(), list.matches("remote ").count()] == [5, 15];
    follower.until_listed(&mut running, "the rest is remote", is_settled).await.unwrap();
    assert_eq!(health(&host).unwrap().single_copy, 20, "it is no holder of all pins");
    drop(running);
    let _running = follower.start(&[NAME, "run", "--storage-max=0"]).unwrap();
    host.until("it has all", || Ok(shares(&host) == [20] && health(&host)?.single_copy == 0)).unwrap();
}

#[test]
fn a_volunteer_keeps_its_own_pin_and_holds_up_no_wait() {
    let host = TestPeer::start(Node, &[]).unwrap();
    let follower =
        Follower::beside_kubo(Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap()).unwrap();
    let own = script(&host, "head -c 9000 /dev/urandom >file; ctl add -Q file").ok();
    follower.ipfs.ipfs(&["add", host.path("file").to_str().unwrap()]).unwrap();
    let running = follower.start(&[NAME, "run", "--init", &open(&host), "--storage-max=1MB"]).unwrap();
    host.until("it is in the share", || Ok(shares(&host) == [1])).unwrap();
    drop(running);
    script(&host, "echo text >file; ctl add --wait file").ok();
    let _running = follower.start(&[NAME, "run", "--storage-max=2KB"]).unwrap();
    host.until("only the small one is", || {
        Ok(listing(&host).followers[0].share.as_ref().is_some_and(|it| (1..100).contains(&it.bytes)))
    })
    .unwrap();
    assert!(follower.ipfs.pins("recursive").unwrap().contains(&own));
    assert_eq!(follower.ipfs.read_offline(&own).unwrap().len(), 9000);
}

#[test]
fn a_follower_takes_allocated_uploads_up_to_its_limit() {
    let host = TestPeer::start(Node, &[("CLUSTER_PINONLYONUNTRUSTEDPEERS", "true")]).unwrap();
    let _follower = volunteer(&open(&host), 1_000_000);
    host.until_offers(2).unwrap();
    let add =
        || script(&host, "head -c 300000 /dev/urandom >file; ctl add --wait --rmin=1 --rmax=1 file").code;
    assert_eq!([add(), add(), add(), add()], [0, 0, 0, 2]);
    assert!(health(&host).is_ok_and(|health| health.safe && health.on_untrusted_peers == 3));
}

#[test]
fn opening_takes_trust_and_allocations_from_followers_but_not_their_tokens() {
    let mut fleet = Cluster::start("crdt", &[Node], &WATCHFUL).unwrap();
    fleet.add_peer(Node, &[WATCHFUL[0], ("CLUSTER_FOLLOWERMODE", "true")]).unwrap();
    fleet.members[0].until_offers(2).unwrap();
    let cids = fleet.add(3, 1, &[1]);
    fleet.until_whole("");
    let host = &fleet.members[0];
    let follower = &fleet.members[1];
    let doctor = || String::from_utf8(host.peer.command(&["doctor"]).unwrap().stdout).unwrap();
    assert!(doctor().contains("trusts everybody"));
    assert_eq!(health(host).unwrap().on_untrusted_peers, 3);

    let said = script(host, "ctl followers open 2>&1").ok();
    assert!(
        said.contains(fleet.id(0)) && !said.contains(fleet.id(1)) && !doctor().contains("trusts everybody")
    );
    host.until("the copies have moved", || {
        Ok(cids.iter().all(|cid| fleet.allocations()[cid].iter().eq([fleet.id(0)])))
    })
    .unwrap();
    host.until("the follower's are extra", || {
        Ok(health(host)?.safe && listing(host).coverage == [0, 3, 0, 0])
    })
    .unwrap();
    assert_eq!(health(host).unwrap().single_copy, 3);
    assert!(host.ctl(&["pin", "add", "--replication=2", "bafkqaaa"]).is_err());

    let token = host.ctl(&["token", "create", "--scope=read", "reader"]).unwrap();
    let status = |token: &str, request| {
        send(follower, "CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS", token.trim(), request).status
    };
    assert_eq!([status(&token, "GET /allocations"), status(&token, "POST /ipfs/gc")], [200, 403]);
    assert_eq!(status(&cluster_e2e::operator::tenant(host, "acme", ""), "GET /allocations"), 401);
    host.ctl(&["token", "revoke", "reader"]).unwrap();
    host.until("it is revoked", || Ok(status(&token, "GET /id") == 401)).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn no_token_is_taken_for_a_name_and_a_lone_follower_says_so() {
    let mut host = TestPeer::start(Node, &[]).unwrap();
    let follower = Follower::alone().unwrap();
    let token = open(&host);
    let of_member = host.ctl(&["peers", "invite"]).unwrap();
    for (given, cause) in [(&token[..80], "damaged"), (&token[3..], "no invitation"), (&of_member, "--join")]
    {
        let said = follower.refused(&[NAME, "init", given]).await.unwrap();
        assert!(
            said.contains(cause) && !said.contains(&given[20..60]) && !follower.base().exists(),
            "{said}"
        );
    }
    let output = follower.run(&[NAME, "init", &token]).await.unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("run --ipfs embedded"), "{output:?}");
    host.peer.kill().unwrap();
    let mut running = follower.start(&[NAME, "run", "--ipfs", "embedded"]).unwrap();
    running.until_logged("peer started").await.unwrap();
    assert!(follower.said(&[NAME, "info"]).await.unwrap().contains("NOT CONNECTED"));
}
