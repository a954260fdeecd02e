//! A volunteer's machine stays its own, and needs no care (reference/followers.md#a-volunteers-machine).

use super::collaborative::{open, shares, volunteer};
use cluster_core::invitation::Invitation;
use cluster_e2e::operator::{script, until_ok};
use cluster_testkit::{
    cids::made_up_cid,
    cluster::WATCHFUL,
    follower::{Follower, NAME},
    kubo::{Kubo, KuboBinary},
    peer::{Holder::Node, TestPeer},
};
use std::{io::Write, net::TcpStream};

fn add(host: &TestPeer, size: &str) -> String {
    script(host, &format!("head -c {size} /dev/urandom >file; ctl add -Q file")).ok()
}

fn has(list: &str, cid: &str) -> bool {
    list.contains(&format!("{:<20} {cid}", "pinned"))
}

fn beside_kubo() -> Follower<Kubo> {
    Follower::beside_kubo(Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_without_a_limit_unpins_only_what_it_has_pinned() {
    let host = TestPeer::start(Node, &WATCHFUL).unwrap();
    let follower = beside_kubo();
    let other = add(&host, "900");
    let own = add(&host, "900");
    follower.ipfs.ipfs(&["add", host.path("file").to_str().unwrap()]).unwrap();
    let token = host.ctl(&["peers", "invite", "--follower"]).unwrap();
    let mut running = follower.start(&[NAME, "run", "--init", &token]).unwrap();
    follower.until_listed(&mut running, "both", |list| has(list, &own) && has(list, &other)).await.unwrap();
    script(&host, &format!("ctl pin rm --no-status {own}; ctl pin rm --no-status {other}")).ok();
    follower
        .until_listed(&mut running, "none", |list| !list.contains(&own) && !list.contains(&other))
        .await
        .unwrap();
    host.until("the host's is unpinned", || Ok(!follower.ipfs.pins("recursive")?.contains(&other))).unwrap();
    assert!(follower.ipfs.pins("recursive").unwrap().contains(&own));

    let token = host.ctl(&["token", "create", "--scope=admin", "host"]).unwrap();
    let asked = format!("CLUSTER_TOKEN={token} $CTL --host /unix{} id", follower.socket().display());
    script(&host, &asked).fails_with("401");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_leaves_a_pin_that_the_volunteer_has_made_later() {
    let host = TestPeer::start(Node, &WATCHFUL).unwrap();
    let follower = beside_kubo();
    let other = add(&host, "900");
    let own = add(&host, "900");
    let mut running = follower.start(&[NAME, "run", "--init", &open(&host)]).unwrap();
    follower.until_listed(&mut running, "both", |list| has(list, &own) && has(list, &other)).await.unwrap();
    follower.ipfs.ipfs(&["pin", "add", &own]).unwrap();
    script(&host, &format!("ctl pin rm --no-status {own}; ctl pin rm --no-status {other}")).ok();
    let has_none = |list: &str| !list.contains(&own) && !list.contains(&other);
    follower.until_listed(&mut running, "none", has_none).await.unwrap();
    host.until("the host's is unpinned", || Ok(!follower.ipfs.pins("recursive")?.contains(&other))).unwrap();
    assert!(follower.ipfs.pins("recursive").unwrap().contains(&own));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_host_reads_its_own_content_from_a_volunteer_and_no_other() {
    let mut host = TestPeer::start(Node, &WATCHFUL).unwrap();
    let follower = beside_kubo();
    let shared = add(&host, "600000");
    script(&host, "echo diary >private").ok();
    let private = follower.ipfs.ipfs(&["add", "-Q", host.path("private").to_str().unwrap()]).unwrap();
    let private = private.trim();
    let mut running = follower.start(&[NAME, "run", "--init", &open(&host)]).unwrap();
    follower.until_listed(&mut running, "the pin", |list| has(list, &shared)).await.unwrap();

    host.peer.stop().unwrap();
    script(&host, "rm -r peer/blocks").ok();
    host.peer.start().unwrap();
    host.ctl(&["pin", "add", "--no-status", private]).unwrap();
    follower.until_listed(&mut running, "the host's pin of it", |list| has(list, private)).await.unwrap();
    until_ok(&host, &format!("ctl get --force -o copy {shared} && cmp copy file"));
    assert_ne!(script(&host, &format!("timeout 5 $CTL --host $REST get -o stolen {private}")).code, 0);
    assert!(host.own_blocks(private).is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_volunteer_passes_spot_checks_of_blocks_that_the_cluster_has_not_sent() {
    let host = TestPeer::start(Node, &WATCHFUL).unwrap();
    let follower = beside_kubo();
    let cid = add(&host, "600000");
    follower.ipfs.ipfs(&["add", host.path("file").to_str().unwrap()]).unwrap();
    let mut running = follower.start(&[NAME, "run", "--init", &open(&host)]).unwrap();
    follower.until_listed(&mut running, "the pin", |list| has(list, &cid)).await.unwrap();
    until_ok(&host, "ctl followers ls | grep PASSED");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_takes_no_more_while_kubo_cannot_collect() {
    let host = TestPeer::start(Node, &WATCHFUL).unwrap();
    let follower = beside_kubo();
    // A pin that lacks its block makes Kubo abort each collection.
    let blocks = follower.ipfs.repo_path().join("blocks");
    let text = "an-old-file";
    script(&host, &format!("echo {text} >old")).ok();
    follower.ipfs.ipfs(&["add", "--cid-version=0", host.path("old").to_str().unwrap()]).unwrap();
    script(&host, &format!("grep -rl {text} {blocks:?} | xargs rm")).ok();
    let mut running = follower.start(&[NAME, "run", "--init", &open(&host), "--storage-max=1MB"]).unwrap();
    let first = add(&host, "600000");
    follower.until_listed(&mut running, "the first", |list| has(list, &first)).await.unwrap();
    host.ctl(&["pin", "rm", "--no-status", &first]).unwrap();
    let second = add(&host, "600000");
    running.until_logged("takes no more pins").await.unwrap();
    assert!(!follower.ipfs.pins("recursive").unwrap().contains(&second));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_collection_waits_for_a_slow_pin_and_takes_only_what_the_follower_gave_up() {
    let host = TestPeer::start(Node, &WATCHFUL).unwrap();
    let follower = beside_kubo();
    script(&host, "echo unpinned >unpinned").ok();
    let unpinned =
        follower.ipfs.ipfs(&["add", "-Q", "--pin=false", host.path("unpinned").to_str().unwrap()]).unwrap();
    let mut running = follower.start(&[NAME, "run", "--init", &open(&host), "--storage-max=1MB"]).unwrap();
    let first = add(&host, "600000");
    follower.until_listed(&mut running, "the first", |list| has(list, &first)).await.unwrap();
    let port: u16 = follower.ipfs.api().rsplit('/').next().unwrap().parse().unwrap();
    let mut slow_pin = TcpStream::connect(("127.0.0.1", port)).unwrap();
    write!(
        slow_pin,
        "POST /api/v0/pin/add?arg={} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n",
        made_up_cid(1).unwrap()
    )
    .unwrap();
    host.until("Kubo is pinning", || Ok(follower.ipfs.ipfs(&["diag", "cmds"])?.contains("pin/add"))).unwrap();

    host.ctl(&["pin", "rm", "--no-status", &first]).unwrap();
    let second = add(&host, "600000");
    running.until_logged("waits until Kubo has ended its pins").await.unwrap();
    script(&host, "echo own >own").ok();
    follower.ipfs.ipfs(&["--timeout=60s", "add", host.path("own").to_str().unwrap()]).unwrap();
    drop(slow_pin);
    follower.until_listed(&mut running, "the second", |list| has(list, &second)).await.unwrap();

    let is_stored = |cid: &str| follower.ipfs.ipfs(&["block", "stat", "--offline", cid.trim()]).is_ok();
    assert!(is_stored(&unpinned), "the collection has taken the volunteer's content");
    assert!(!is_stored(&first), "the collection has left the follower's garbage");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_share_leaves_denied_content_out() {
    let host = TestPeer::start(Node, &WATCHFUL).unwrap();
    let denied = add(&host, "900");
    let token = open(&host);
    host.ctl(&["deny", "add", "--reason=notice", &denied]).unwrap();
    let allowed = add(&host, "900");
    let (mut running, follower) = volunteer(&token, 1_000_000);
    follower
        .until_listed(&mut running, "the other", |list| has(list, &allowed) && !has(list, &denied))
        .await
        .unwrap();
    host.until("it has a share", || Ok(shares(&host) == [1])).unwrap();
    host.ctl(&["deny", "rm", &denied]).unwrap();
    follower.until_listed(&mut running, "both", |list| has(list, &denied)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_volunteer_follows_through_a_restore_a_closing_and_a_new_invitation() {
    let mut host = TestPeer::start(Node, &WATCHFUL).unwrap();
    let follower = Follower::alone().unwrap();
    let token = open(&host);
    follower.said(&[NAME, "init", "http://127.0.0.1:1/service.json"]).await.unwrap();
    follower.refused(&[NAME, "run", "--ipfs=embedded"]).await.unwrap();
    let mut running = follower.start(&[NAME, "run", "--init", &token, "--ipfs=embedded"]).unwrap();
    let [kept, removed] = [(); 2].map(|()| add(&host, "900"));
    host.ctl(&["backup", host.path("backup.age").to_str().unwrap()]).unwrap();
    let later = add(&host, "900");
    let has_all = |list: &str| [&kept, &removed, &later].iter().all(|cid| has(list, cid));
    follower.until_listed(&mut running, "all", has_all).await.unwrap();

    host.peer.stop().unwrap();
    script(&host, "rm -r peer/store; service state restore --force backup.age").ok();
    host.peer.start().unwrap();
    host.ctl(&["pin", "rm", "--no-status", &removed]).unwrap();
    follower
        .until_listed(&mut running, "the unpin", |list| !list.contains(&removed) && has(list, &later))
        .await
        .unwrap();

    script(&host, "ctl followers close; ctl secret rotate --followers").fails_with("has excluded");
    script(&host, "ctl secret retire").ok();
    until_ok(
        &host,
        &format!(
            "{:?} -c {:?} {NAME} info | grep 'NOT CONNECTED'",
            follower.program,
            follower.folder().join("all")
        ),
    );
    drop(running);
    let stranger = TestPeer::start(Node, &[]).unwrap();
    assert!(follower.refused(&[NAME, "run", "--init", &open(&stranger)]).await.unwrap().contains("trust"));
    let token = open(&host);
    let pasted_name = Invitation::read(&token).unwrap().suggested_name();
    let mut running = follower.start(&[&pasted_name, "run", "--init", &token]).unwrap();
    let new = add(&host, "900");
    follower
        .until_listed(&mut running, "old and new", |list| {
            [&kept, &later, &new].iter().all(|cid| has(list, cid))
        })
        .await
        .unwrap();
}
