//! Follows the recovery procedures of the manual, and the remedies that errors print. The cluster is used after each.

mod missed_changes;
mod new_identity;
mod new_machine;

use cluster_core::ClusterSecret;
use cluster_e2e::operator::{script, script_of, tenant, until_ok};
use cluster_net::Visitor;
use cluster_testkit::{
    cluster::{Cluster, WATCHFUL},
    peer::{
        CONNECT_SOON,
        Holder::{self, Kubo, Node},
        TestPeer,
    },
    programs::Programs,
    waiting::holds_within,
};
use std::{fs, os::unix::fs::symlink, time::Duration};

/// Runs a script while the peer is stopped, and returns its standard error.
#[track_caller]
fn offline(peer: &mut TestPeer, text: &str) -> String {
    peer.peer.stop().unwrap();
    let ran = script(peer, text);
    assert_eq!(ran.code, 0, "{ran:?}");
    peer.peer.start().unwrap();
    ran.err
}

/// Runs a script on the first peer of a stopped cluster, and resyncs the second.
fn rebuild(fleet: &mut Cluster, text: &str) {
    fleet.members[1].peer.stop().unwrap();
    offline(&mut fleet.members[0], text);
    offline(&mut fleet.members[1], "service state cleanup --force");
}

/// Adds content that the fleet need not keep, with one copy on `holder`.
fn add_on(fleet: &Cluster, holder: usize) -> String {
    let add = format!(
        "head -c 300K /dev/urandom | ctl add -Q --wait --replication 1 --allocs {} -",
        fleet.id(holder)
    );
    script(&fleet.members[0], &add).ok()
}

fn until_gone(fleet: &Cluster, cid: &str) {
    for peer in fleet.running() {
        let is_gone = || match &peer.ipfs.kubo {
            // The protection of the upload keeps its blocks a while longer.
            Some(kubo) => Ok(!kubo.pins("recursive")?.iter().any(|pin| pin == cid)),
            None => Ok(peer.ctl(&["ipfs", "gc", "--local"]).is_ok() && peer.stored(cid).is_err()),
        };
        peer.until("the removed pin is gone", is_gone).unwrap();
    }
}

/// Pins, unpins, collects garbage, backs up to `cluster.age`, restarts, and reads everything back.
#[track_caller]
fn carry_on(fleet: &mut Cluster) {
    let count = fleet.members.len();
    let until_safe = |fleet: &Cluster| {
        fleet.members[0].until_offers(count).unwrap();
        fleet.running().for_each(|peer| until_ok(peer, "ctl health content"));
    };
    until_safe(fleet);
    fleet.add(1, 1, &[count - 1]);
    let removed = add_on(fleet, 0);
    fleet.ctl(&["pin", "rm", "--no-status", &removed]);
    until_gone(fleet, &removed);
    until_ok(&fleet.members[0], "ctl ipfs gc; ctl backup --require-complete cluster.age");
    fleet.members.iter_mut().for_each(|peer| _ = offline(peer, "service state check"));
    until_safe(fleet);
    let pins = fleet.allocations();
    for (cid, bytes) in &fleet.files {
        let is_stored = fleet.running().any(|peer| peer.stored(cid).is_ok_and(|read| read == *bytes));
        assert!(is_stored && pins.contains_key(cid), "{cid}\n{}", fleet.logs());
    }
}

fn start(consensus: &'static str, holders: &[Holder]) -> Cluster {
    let mut fleet = Cluster::start(consensus, holders, &WATCHFUL).unwrap();
    fleet.members[0].until_offers(holders.len()).unwrap();
    (0..holders.len()).for_each(|holder| _ = fleet.add(1, 1, &[holder]));
    until_ok(&fleet.members[0], "ctl health content; ctl backup --require-complete cluster.age");
    fleet
}

#[track_caller]
fn assert_lost(peer: &TestPeer) {
    until_ok(peer, "ctl health content | grep 'NOT KNOWN.*lost its state'");
    script(peer, "echo good >nightly.age; ctl backup nightly.age").fails_with("lost its state");
    assert_eq!(script(peer, "cat nightly.age").ok(), "good");
}

/// A visitor such as `doctor` lacks this suite's protocols, as a Go peer does, but has no state to give.
fn assert_lost_beside_visitor(peer: &TestPeer, secret: &str) {
    let visit = async {
        let visitor =
            Visitor::new(ClusterSecret::parse_hex(secret).ok(), peer.peer.swarm_address().parse().unwrap());
        let _connected = visitor.await.unwrap().visit(peer.peer.id().parse().unwrap()).await.unwrap();
        // A peer that has just started looks for its state several times within this limit.
        holds_within(Duration::from_secs(4), async || script(peer, "ctl backup nightly.age").code == 0).await
    };
    assert!(!tokio::runtime::Runtime::new().unwrap().block_on(visit));
    assert_lost(peer);
}

fn lose_all_stores_and_restore(consensus: &'static str, holder: Holder) -> Cluster {
    let mut fleet = start(consensus, &[holder; 2]);
    let [moved, removed_meanwhile, unlisted] = [(); 3].map(|()| add_on(&fleet, 1));
    rebuild(&mut fleet, "rm -r peer/store");
    if consensus == "raft" {
        // The peer waits for its cluster, until a cleanup has it found an empty one.
        script(&fleet.members[0], "ctl backup nightly.age").fails_with("lost its state");
        rebuild(&mut fleet, "service state cleanup --force");
    }
    fleet.members[0].until_offers(2).unwrap();
    fleet.running().for_each(assert_lost);

    fleet.members[1].peer.stop().unwrap();
    script(&fleet.members[1], "service state cleanup --force").ok();
    offline(&mut fleet.members[0], "service state restore --force cluster.age");
    // Neither pin is ever allocated to the peer that has its content.
    let pin = format!("ctl pin add --no-status --replication 1 --allocs {}", fleet.id(0));
    until_ok(
        &fleet.members[0],
        &format!("{pin} {removed_meanwhile}; ctl pin rm --no-status {removed_meanwhile}"),
    );
    fleet.members[1].peer.start().unwrap();
    carry_on(&mut fleet);
    script(&fleet.members[0], &format!("{pin} {moved}; ctl pin rm --no-status {moved}")).ok();
    until_gone(&fleet, &removed_meanwhile);
    until_gone(&fleet, &moved);
    assert!(fleet.members[1].stored(&unlisted).is_ok(), "nobody has unpinned it");
    fleet
}

#[test]
fn kubos_are_restored_resynced_and_imported() {
    let mut fleet = lose_all_stores_and_restore("crdt", Kubo);
    let removed_in_outage = add_on(&fleet, 1);
    fleet.members[1].peer.stop().unwrap();
    fleet.ctl(&["pin", "rm", "--no-status", &removed_in_outage]);
    let peer = &mut fleet.members[1];
    let kubo = peer.ipfs.kubo.as_mut().unwrap();
    let repo = kubo.stop().map(|()| kubo.repo_path()).unwrap();
    script(peer, &format!("cp -Rp {repo:?} saved; rm -r {repo:?}; cp -Rp saved {repo:?}")).ok();
    peer.ipfs.kubo.as_mut().unwrap().run().unwrap();
    offline(peer, "service state cleanup --force");
    carry_on(&mut fleet);
    until_gone(&fleet, &removed_in_outage);
    rebuild(
        &mut fleet,
        "service state export -f pins.json; rm -r peer/store; service state import --force pins.json",
    );
    carry_on(&mut fleet);
}

#[test]
fn raft_is_restored_and_recovers_from_a_lost_majority() {
    let mut fleet = lose_all_stores_and_restore("raft", Node);
    rebuild(&mut fleet, "service state raft recover-from-lost-majority --force");
    carry_on(&mut fleet);
}

#[test]
fn nodes_recover_from_a_mistake_an_old_store_a_lost_disk_and_a_lost_machine() {
    let mut fleet = start("crdt", &[Node; 2]);
    offline(&mut fleet.members[1], "service state backup saved");
    let cid = fleet.files.keys().next().unwrap();
    script(&fleet.members[0], &format!("ctl pin rm --wait {cid}; ctl pin restore {cid}")).ok();
    offline(&mut fleet.members[1], "service state restore --force saved");
    carry_on(&mut fleet);

    let two_copies =
        "for cid in $(ctl pin ls | cut -d ' ' -f 1); do ctl pin add --no-status --replication -1 $cid; done";
    let copy_all = |fleet: &Cluster| {
        script(&fleet.members[0], two_copies).ok();
        until_ok(&fleet.members[0], "ctl health content | grep 'loss of 1 peer'");
    };
    copy_all(&fleet);
    offline(&mut fleet.members[0], "rm -r peer/blocks");
    carry_on(&mut fleet);

    copy_all(&fleet);
    let mut lost = fleet.members.remove(1);
    lost.peer.kill().unwrap();
    fleet.ctl(&["peers", "rm", "--forget", lost.peer.id()]);
    carry_on(&mut fleet);
}

#[test]
fn nodes_recover_from_a_content_backup_a_lost_index_and_an_old_mistake() {
    let mut fleet = start("crdt", &[Node; 2]);
    script(
        &fleet.members[1],
        "mkdir saved; cp -p peer/identity.json peer/service.* saved; service ipfs backup saved/blocks",
    )
    .ok();
    offline(&mut fleet.members[1], "rm -r peer; mv saved peer");
    carry_on(&mut fleet);

    let cid = fleet.files.keys().next().unwrap();
    let secret = fleet.secret();
    let from_spare_folder = format!(
        "ctl pin rm --wait {cid}; mkdir spare; cd spare; CLUSTER_SECRET={secret} service init --ipfs embedded
        service state restore --force ../cluster.age; service state export | grep {cid} | ctl pin add --from -"
    );
    script(&fleet.members[0], &from_spare_folder).ok();
    offline(&mut fleet.members[1], "rm -r peer/blocks/index; service state crdt mark-dirty");
    carry_on(&mut fleet);
}

#[test]
fn a_used_kubo_is_no_lost_state_but_a_lost_folder_is_until_the_operator_accepts_it() {
    let mut fleet = Cluster::start("crdt", &[Kubo], &WATCHFUL).unwrap();
    let kubo = fleet.members[0].ipfs.kubo.as_ref().unwrap();
    let own = kubo.add_random(1000).unwrap();
    kubo.ipfs(&["pin", "add", &own]).unwrap();
    until_ok(&fleet.members[0], "ctl health content | grep 'this ends with the first pin'");
    fleet.members[0].until_offers(1).unwrap();
    add_on(&fleet, 0);
    until_ok(&fleet.members[0], "ctl health content");

    offline(&mut fleet.members[0], "mv peer lost; mkdir peer; cp -p lost/identity.json lost/service.* peer");
    fleet.members[0].until_offers(1).unwrap();
    fleet.add(1, 1, &[0]);
    let secret = fleet.secret().to_owned();
    let peer = &mut fleet.members[0];
    until_ok(peer, "service doctor | grep trust-pinset");
    assert!(offline(peer, "service state export").contains("has lost"));
    assert_lost_beside_visitor(peer, &secret);
    offline(peer, "service ipfs trust-pinset");
    carry_on(&mut fleet);
    assert!(fleet.members[0].stored(&own).is_ok());
}

#[test]
fn a_content_backup_names_what_it_lacks_and_is_restored_under_a_new_identity() {
    let mut old = start("crdt", &[Node; 2]);
    let peer = &mut old.members[0];
    let said = script(peer, "service ipfs backup blocks").err;
    assert!(said.contains("only on other peers: 1."), "{said}");
    let listing = said.split('`').nth(1).unwrap().replace("cluster-ctl", "ctl");
    let elsewhere = script(peer, &format!("{listing} | grep -o '^Qm[^ :]*'")).ok();
    assert!(offline(peer, "service ipfs backup stopped").contains("only on other peers: 1."));
    let from = peer.path("").display().to_string();
    old.members.iter_mut().for_each(|peer| peer.peer.stop().unwrap());

    let mut new = Cluster::start("crdt", &[Node], &WATCHFUL).unwrap();
    new.files = old.files.clone();
    new.files.remove(&elsewhere).unwrap();
    let secret = old.secret();
    let restore = format!(
        "rm -r peer/blocks; cp -Rp {from}/blocks peer
        CLUSTER_SECRET={secret} service state restore --force {from}/cluster.age; service ipfs trust-pinset"
    );
    offline(&mut new.members[0], &restore);
    new.members[0].until_offers(1).unwrap();
    new.ctl(&["pin", "rm", "--no-status", &elsewhere]);
    old.members.iter().for_each(|gone| _ = new.ctl(&["peers", "rm", "--forget", gone.peer.id()]));
    carry_on(&mut new);
}

#[test]
#[ignore = "needs faketime"]
fn an_expiry_that_comes_back_is_postponed_or_announced() {
    let mut peer = TestPeer::start(Node, &[]).unwrap();
    let token = tenant(&peer, "acme", "");
    let add = "head -c 9K /dev/urandom | ctl add -Q --wait --expire-in 1h -";
    let [own, tenants] = ["", &token].map(|token| script_of(&peer, token, add).ok());
    let keep = format!("ctl pin edit --no-status --expire-in never {own}");
    script(&peer, &format!("ctl backup cluster.age; service state export | grep {own} >pins.json; {keep}"))
        .ok();
    let said = offline(&mut peer, "service state restore --force cluster.age");
    assert!(said.contains(&tenants) && !said.contains(&own), "the replaced store knows better: {said}");

    peer.peer.shift_clock("+1d");
    let later = cluster_testkit::service::shifted_clock("+1d").map(|word| format!("'{word}'")).join(" ");
    let replace = format!("rm -r peer/store; {later} {:?} -c peer state", Programs::build().unwrap().service);
    assert!(
        offline(&mut peer, &format!("{replace} restore --force cluster.age")).contains("7 days from now: 2")
    );
    // Expired pins go in order, so the others have had their turn by the time that this one is gone.
    for token in ["", &token] {
        until_ok(&peer, &format!("CLUSTER_TOKEN={token} ctl pin add --no-status --expire-in 3s bafkqaaa"));
        until_ok(&peer, "test $(ctl pin ls | wc -l) = 2");
    }
    script(&peer, &format!("ctl ipfs gc; {keep}")).ok();
    script_of(&peer, &token, &keep.replace(&own, &tenants)).ok();
    until_ok(&peer, "test $(ctl pin ls | grep -c 'Exp: ∞') = 2");
    assert!(peer.stored(&own).is_ok() && peer.stored(&tenants).is_ok());

    assert!(
        offline(&mut peer, &format!("{replace} import --force pins.json")).contains("7 days from now: 1")
    );
    peer.until_pinned(&own).unwrap();
}

#[test]
fn peers_that_restore_one_backup_write_the_same_blocks() {
    let mut peers = [(); 2].map(|()| TestPeer::start(Node, &[]).unwrap());
    let passphrase = "export CLUSTER_BACKUP_PASSPHRASE='a phrase of five words'";
    let back_up = format!(
        "{passphrase}; ctl pin add --no-status bafkqaaa >&2; ctl backup all.age >&2; realpath all.age"
    );
    let file = script(&peers[0], &back_up).ok();
    let [one, other] = peers.each_mut().map(|peer| {
        offline(peer, &format!("{passphrase}; service state restore --force {file}"));
        until_ok(peer, "ctl pin ls bafkqaaa");
        script(peer, "ctl health crdt | grep -i fingerprint").ok()
    });
    assert_eq!(one, other);
}

#[test]
fn the_only_copy_of_denied_content_holds_up_a_drain() {
    let mut fleet =
        Cluster::start("crdt", &[Node, Kubo], &[WATCHFUL[0], ("CLUSTER_IPFSHTTP_PINTIMEOUT", "3s")]).unwrap();
    let holder = &mut fleet.members[1];
    let id = "$(ctl id | head -n 1 | cut -d ' ' -f 1)";
    let kubo = holder.ipfs.kubo.as_mut().unwrap();
    let lists = kubo.repo_path().join("denylists");
    fs::create_dir(&lists).unwrap();
    symlink(holder.peer.base().join("takedowns.deny"), lists.join("cluster.deny")).unwrap();
    kubo.restart().unwrap();
    let add = format!(
        "mkdir -p site; echo $NAME >site/file; ctl add -rQ --local --wait --replication 1 --allocs {id} site"
    );
    let [kept, given_up] = ["kept", "given-up"].map(|name| {
        until_ok(holder, &format!("NAME={name}; {add} >cid"));
        let cid = script(holder, "cat cid").ok();
        let file = holder.ipfs.kubo.as_ref().unwrap().ipfs(&["refs", &cid]).unwrap().trim().to_owned();
        holder.ctl(&["deny", "add", &file]).unwrap();
        holder.until("Kubo denies it", || Ok(holder.stored(&file).is_err())).unwrap();
        cid
    });
    until_ok(holder, &format!("ctl recover; ctl peers drain {id} 2>&1 | grep 'deny rm'"));
    script(holder, &format!("ctl pin rm --no-status --force {given_up}; for cid in $(ctl deny ls | cut -d ' ' -f 1); do ctl deny rm $cid; done")).ok();
    until_ok(holder, &format!("ctl recover; ctl peers drain {id} | grep 'safe to switch off'"));
    assert!(!holder.peer.log_text().contains("a copy is damaged"));
    assert_eq!(fleet.members[0].stored(&format!("{kept}/file")).unwrap(), b"kept\n");
}

#[test]
fn with_batching_an_upload_outlives_the_peer_that_took_it() {
    let batching =
        [("CLUSTER_CRDT_BATCHING_MAXBATCHSIZE", "500"), ("CLUSTER_CRDT_BATCHING_MAXBATCHAGE", "1h")];
    let mut fleet = Cluster::start("crdt", &[Node; 2], &batching).unwrap();
    let block = cluster_e2e::operator::run(&fleet.members[0], "", "echo block | ipfs block put --pin").ok();
    fleet.members[1].until_pinned(&block).unwrap();
    let two_steps = format!(
        "flags='--replication 1 --allocs {}'; cid=$(echo later | ctl add -Q --no-pin $flags -); ctl pin add --no-status $flags $cid >&2; echo $cid",
        fleet.id(1)
    );
    fleet.members[1].until_pinned(&script(&fleet.members[0], &two_steps).ok()).unwrap();
    let cid = fleet.add(1, 1, &[1]).remove(0);
    fleet.members[0].peer.kill().unwrap();
    fleet.members[1].until_pinned(&cid).unwrap();
}

#[test]
fn a_data_disk_outlives_the_rest_of_its_machine() {
    let disk = tempfile::tempdir().unwrap();
    let disks = [WATCHFUL[0], ("CLUSTER_EMBEDDED_DISKS", disk.path().to_str().unwrap())];
    let mut old = Cluster::start("crdt", &[Node], &disks).unwrap();
    old.members[0].until_offers(1).unwrap();
    old.add(1, 1, &[0]);
    until_ok(&old.members[0], "ctl health content; ctl backup --require-complete cluster.age");
    old.members[0].peer.stop().unwrap();

    let mut new = Cluster::start("crdt", &[Node], &disks).unwrap();
    new.files = old.files.clone();
    let peer = &mut new.members[0];
    let secret = old.secret();
    offline(peer, &format!("rm {}/cluster-disk", disks[1].1));
    assert_lost(peer);
    until_ok(peer, "ctl ipfs gc --local");
    let backup = old.members[0].path("cluster.age");
    offline(
        peer,
        &format!(
            "CLUSTER_SECRET={secret} service state restore --force {backup:?}; service ipfs trust-pinset"
        ),
    );
    peer.until_offers(1).unwrap();
    new.ctl(&["peers", "rm", "--forget", old.id(0)]);
    carry_on(&mut new);
}

#[test]
fn a_new_peer_takes_over_the_pins_in_the_kubo_of_a_lost_one() {
    let mut fleet = start("crdt", &[Node, Kubo]);
    let removed = add_on(&fleet, 1);
    fleet.members[1].peer.stop().unwrap();
    let kubo = fleet.members.remove(1).ipfs.kubo.take().unwrap();
    let heir = fleet.make(kubo, &CONNECT_SOON).unwrap().started().unwrap();
    until_ok(&fleet.members[0], "ctl health content");
    fleet.ctl(&["pin", "rm", "--no-status", &removed]);
    heir.until("it is unpinned", || Ok(!heir.pinned("recursive")?.contains(&removed))).unwrap();
}

#[test]
fn a_follower_that_is_cleaned_up_drops_what_was_removed_after_a_restore() {
    let mut fleet = start("crdt", &[Node]);
    let follower = fleet.members[0].add_peer(Node, &[("CLUSTER_FOLLOWERMODE", "true")]).unwrap();
    let cid = fleet.add(1, -1, &[]).remove(0);
    follower.until_pinned(&cid).unwrap();
    fleet.members.push(follower);
    script(&fleet.members[0], "ctl backup cluster.age").ok();
    fleet.members[1].peer.stop().unwrap();
    assert!(
        offline(&mut fleet.members[0], "service state restore --force cluster.age").contains("followers")
    );
    fleet.ctl(&["pin", "rm", "--no-status", &cid]);
    offline(&mut fleet.members[1], "service state cleanup --force");
    until_gone(&fleet, &cid);
}

#[test]
fn a_store_vouches_only_for_what_was_lost_after_its_first_pin() {
    let mut fleet = start("crdt", &[Node; 2]);
    rebuild(&mut fleet, "rm -r peer/store peer/blocks");
    fleet.members[0].until_offers(2).unwrap();
    // Pins have their time to the second.
    script(&fleet.members[0], "sleep 1").ok();
    add_on(&fleet, 0);
    fleet.running().for_each(assert_lost);

    // Its store has replaced another, and vouches all the same.
    let mut fleet = Cluster::start("crdt", &[Node], &WATCHFUL).unwrap();
    offline(&mut fleet.members[0], "service state cleanup --force");
    fleet.add_peer(Node, &WATCHFUL).unwrap();
    fleet.add(1, 1, &[1]);
    fleet.until_whole("");
    offline(&mut fleet.members[1], "service state cleanup --force");
    carry_on(&mut fleet);
}

#[test]
fn pins_that_a_follower_gives_back_do_not_hide_the_loss() {
    let mut fleet = Cluster::start("crdt", &[Kubo], &WATCHFUL).unwrap();
    fleet.members[0].until_offers(1).unwrap();
    let follower = fleet.members[0].add_peer(Node, &[("CLUSTER_FOLLOWERMODE", "true")]).unwrap();
    let cid = fleet.add(1, -1, &[]).remove(0);
    follower.until_pinned(&cid).unwrap();
    let peer = &mut fleet.members[0];
    peer.ipfs.kubo.as_mut().unwrap().stop().unwrap();
    offline(peer, "rm -r peer/store; sleep 1");
    until_ok(peer, &format!("ctl pin ls | grep {cid}"));
    peer.ipfs.kubo.as_mut().unwrap().run().unwrap();
    peer.until_logged("has lost its state").unwrap();
    assert_lost(peer);
}

#[test]
fn a_collection_keeps_the_last_copy_of_a_pin_whose_holder_is_dead() {
    let mut fleet = Cluster::start("crdt", &[Node, Kubo, Node], &WATCHFUL).unwrap();
    let cid = fleet.add(1, 1, &[2]).remove(0);
    fs::write(fleet.members[0].path("file"), &fleet.files[&cid]).unwrap();
    let add =
        format!("mkdir site; cp file site; ctl add -rQ --wait --replication 1 --allocs {} site", fleet.id(0));
    let folder = script(&fleet.members[0], &add).ok();
    let file = fleet.members[0].path("file").display().to_string();
    fleet.members[1].ipfs.kubo.as_ref().unwrap().ipfs(&["add", "--pin=false", &file]).unwrap();
    until_ok(&fleet.members[1], &format!("ctl pin ls | grep {cid}"));
    fleet.members[2].peer.kill().unwrap();
    fleet.members[0].until_offers(2).unwrap();
    fleet.ctl(&["pin", "rm", "--no-status", &folder]);
    until_gone(&fleet, &folder);
    for peer in fleet.running() {
        until_ok(peer, &format!("ctl ipfs gc --local; ctl status --local {cid} | grep Surplus"));
        assert!(peer.stored(&cid).unwrap() == fleet.files[&cid]);
    }
    fleet.ctl(&["pin", "rm", "--no-status", &cid]);
    until_gone(&fleet, &cid);
}
