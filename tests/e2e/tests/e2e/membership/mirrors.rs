//! A follower with a limit gets the new versions of a mirror for what has changed (reference/followers.md#new-versions).

use super::collaborative::open;
use crate::replication::snapshots::{CHANGE, MIRROR, mirror, next_version};
use cluster_core::{PinKey, follower_share::Seed};
use cluster_e2e::operator::{json, script};
use cluster_testkit::{
    cluster::WATCHFUL,
    follower::{Follower, NAME, Running},
    kubo::{Kubo, KuboBinary},
    peer::{Holder::Node, TestPeer},
};

/// Two whole versions do not fit.
const LIMIT: u64 = MIRROR * 3 / 2;

fn served(host: &TestPeer) -> u64 {
    json(host, "/health/follower")["served_bytes"].as_u64().unwrap()
}

fn follow<D>(host: &TestPeer, follower: &Follower<D>, more: &[&str]) -> Running {
    let token = open(host);
    let limit = format!("--storage-max={LIMIT}");
    follower.start(&[&[NAME, "run", "--init", &token, &limit], more].concat()).unwrap()
}

async fn until_held<D>(follower: &Follower<D>, running: &mut Running, cid: &str) {
    let line = format!("{:<20} {cid}", "pinned");
    follower.until_listed(running, cid, |list| list.contains(&line)).await.unwrap();
}

async fn follows_each_kind_of_version<D>(follower: Follower<D>, more: &[&str]) {
    let host = TestPeer::start(Node, &WATCHFUL).unwrap();
    mirror(&host);
    let mut old = next_version(&host, "--wait");
    let mut running = follow(&host, &follower, more);
    until_held(&follower, &mut running, &old).await;
    let before = served(&host);
    let update = "ctl pin update $old $new";
    let replace = "ctl pin add --no-status $new";
    for day in [update, update, replace, replace] {
        let new = next_version(&host, "--no-pin");
        script(&host, &format!("old={old} new={new}; {day}; ctl pin rm --no-status $old")).ok();
        until_held(&follower, &mut running, &new).await;
        old = new;
    }
    // Both versions stay, and six changes fit only once the garbage is gone.
    script(&host, &format!("for f in a b c d e; do head -c {CHANGE} /dev/urandom >mirror/b/a$f; done")).ok();
    until_held(&follower, &mut running, &next_version(&host, "")).await;
    until_held(&follower, &mut running, &old).await;
    let published = next_version(&host, "--no-pin");
    script(&host, &format!("ctl publish site {published}")).ok();
    until_held(&follower, &mut running, &published).await;
    let fetched = served(&host) - before;
    assert!((11 * CHANGE..13 * CHANGE).contains(&fetched), "{fetched}");
    script(&host, &format!("ctl pin rm --no-status {old}")).ok();
    follower.until_listed(&mut running, &old, |list| !list.contains(&old)).await.unwrap();
    script(&host, &format!("ctl pin restore {old}")).ok();
    until_held(&follower, &mut running, &old).await;
    let share = || json(&host, "/followers")["followers"][0]["share"]["bytes"].as_u64();
    host.until("it has reported its share", || {
        Ok(share().is_some_and(|bytes| (MIRROR..=LIMIT).contains(&bytes)))
    })
    .unwrap();
}

/// The folder looks stored, because a direct pin has brought its block.
async fn stops_a_pin_that_shares_less_than_it_seems<D>(follower: Follower<D>, more: &[&str]) {
    let host = TestPeer::start(Node, &WATCHFUL).unwrap();
    mirror(&host);
    let first = next_version(&host, "--wait");
    let mut running = follow(&host, &follower, more);
    until_held(&follower, &mut running, &first).await;
    script(&host, "mv mirror first").ok();
    mirror(&host);
    let folder = next_version(&host, "--no-pin");
    script(&host, &format!("ctl pin add --no-status --mode=direct {folder}")).ok();
    until_held(&follower, &mut running, &folder).await;
    script(&host, "mkdir outer; mv mirror outer; ctl add -Qr outer").ok();
    running.until_logged("within this follower's storage limit").await.unwrap();
}

fn beside_kubo() -> Follower<Kubo> {
    Follower::beside_kubo(Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_fetches_only_the_changes() {
    follows_each_kind_of_version(Follower::alone().unwrap(), &["--ipfs=embedded"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn kubo_fetches_only_the_changes() {
    follows_each_kind_of_version(beside_kubo(), &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_estimate_does_not_lift_the_limit_of_a_node() {
    stops_a_pin_that_shares_less_than_it_seems(Follower::alone().unwrap(), &["--ipfs=embedded"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_estimate_does_not_lift_the_limit_with_kubo() {
    stops_a_pin_that_shares_less_than_it_seems(beside_kubo(), &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_updated_pin_stays_in_the_share() {
    let host = TestPeer::start(Node, &WATCHFUL).unwrap();
    let follower = Follower::alone().unwrap();
    let add =
        |options| script(&host, &format!("head -c 1000 /dev/urandom >file; ctl add -Q {options} file")).ok();
    let cids = [(); 12].map(|()| add(""));
    let token = open(&host);
    let mut running =
        follower.start(&[NAME, "run", "--init", &token, "--ipfs=embedded", "--storage-max=1500"]).unwrap();
    let seed = Seed::of_peer(&{
        host.until("it has joined", || Ok(json(&host, "/followers")["followers"][0].is_object())).unwrap();
        json(&host, "/followers")["followers"][0]["peer"].as_str().unwrap().parse().unwrap()
    });
    let rank = |cid: &String| seed.rank(Seed::of_pin(&PinKey::from_cid(&cid.parse().unwrap())));
    let mut old = cids.into_iter().min_by_key(rank).unwrap();
    for _ in 0..3 {
        until_held(&follower, &mut running, &old).await;
        let new = add("--no-pin");
        script(&host, &format!("ctl pin update {old} {new}; ctl pin rm --no-status {old}")).ok();
        old = new;
    }
    until_held(&follower, &mut running, &old).await;
}
