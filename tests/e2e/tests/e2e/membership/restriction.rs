//! Whom a cluster trusts once it has published its secret (reference/trust.md).

use super::{collaborative::open, rotation::add_reaches};
use cluster_core::invitation::Invitation;
use cluster_e2e::operator::{json, script, until_ok, until_ran};
use cluster_testkit::{
    cluster::{Cluster, WATCHFUL},
    peer::{Holder::Node, TestPeer},
};

fn reason(peer: &TestPeer, about: &TestPeer) -> String {
    let report = json(peer, "/trust");
    let found = report["peers"].as_array().unwrap().iter().find(|entry| entry["peer"] == about.peer.id());
    found.map(|entry| entry["reason"].as_str().unwrap().to_owned()).unwrap_or_default()
}

fn secret_in(invitation: &str) -> String {
    Invitation::read(invitation).unwrap().secret.unwrap().expose_hex().to_string()
}

#[test]
fn neither_a_restore_nor_a_cleanup_makes_the_secret_a_credential_again() {
    let mut cluster = Cluster::start("crdt", &[Node], &WATCHFUL).unwrap();
    let mut intruder = cluster.make(Node, &WATCHFUL).unwrap();
    let host = &mut cluster.members[0];
    let cid = script(host, "echo text >file; ctl add -Q file; ctl backup before.age >&2").ok();
    intruder.peer.set_variable("CLUSTER_SECRET", &secret_in(&open(host)));
    intruder.peer.join(&[host.peer.swarm_address()]);
    intruder.peer.start().unwrap();
    intruder.until("it has the pinset", || Ok(intruder.ctl(&["pin", "ls", &cid]).is_ok())).unwrap();
    for change in ["echo other >file; ctl add file".to_owned(), format!("ctl pin rm {cid}")] {
        script(&intruder, &change).fails_with("trust");
    }

    for command in ["service state cleanup --force", "service state restore --force before.age"] {
        host.peer.stop().unwrap();
        script(host, command).ok();
        host.peer.start().unwrap();
        host.until("it hears the intruder", || Ok(reason(host, &intruder) == "unlisted")).unwrap();
    }
    let listed = host.ctl(&["peers", "ls", "--all"]).unwrap();
    assert!(
        listed.contains("Not trusted: it was not invited") && listed.contains("Trusted: it is this peer"),
        "{listed}"
    );

    host.peer.stop().unwrap();
    script(host, "echo '{' >peer/trust.json; timeout 60 $SERVICE -c peer daemon").fails_with("trust.json");
}

#[test]
fn opening_waits_for_all_writers_and_a_list_without_one_wins() {
    let mut cluster = Cluster::start("crdt", &[Node; 2], &WATCHFUL).unwrap();
    let [host, other] = &mut cluster.members[..] else { unreachable!() };
    other.peer.stop().unwrap();
    for command in ["ctl followers open", "ctl peers invite --follower"] {
        script(host, command).fails_with(other.peer.id());
    }
    other.peer.start().unwrap();
    until_ran(host, "it opens", || script(host, "ctl followers open"), |ran| ran.code == 0);
    assert_eq!(reason(host, other), "known-at-opening");
    add_reaches(other, host);

    host.peer.stop().unwrap();
    let own = host.peer.id().to_owned();
    host.peer.set_variable("CLUSTER_CRDT_TRUSTEDPEERS", &own);
    host.peer.start().unwrap();
    assert_eq!(reason(host, other), "unlisted");
    let add = || script(other, "head -c 99 /dev/urandom >file; ctl add file");
    until_ran(other, "it refuses uploads", add, |ran| {
        ran.code != 0 && (ran.out + &ran.err).contains("known to trust")
    });
}

#[test]
fn an_unconfirmed_restriction_holds_the_secret_back_on_every_writer() {
    let mut cluster = Cluster::start("crdt", &[Node; 3], &[]).unwrap();
    let [first, second, frozen] = &mut cluster.members[..] else { unreachable!() };
    frozen.peer.freeze(true).unwrap();
    script(first, "ctl followers open").fails_with(frozen.peer.id());
    assert_eq!(json(second, "/trust")["restricted"], true);
    script(second, "ctl peers invite --follower").fails_with(frozen.peer.id());

    frozen.peer.freeze(false).unwrap();
    until_ran(second, "it opens", || script(second, "ctl followers open"), |ran| ran.code == 0);
    frozen.peer.stop().unwrap();
    script(first, "ctl peers invite --follower").ok();
}

#[test]
fn the_published_secret_opens_no_backup() {
    let cluster = Cluster::start("crdt", &[Node], &[]).unwrap();
    let host = &cluster.members[0];
    script(host, "ctl pin add --no-status bafkqaaa; ctl backup before.age").ok();
    assert!(script(host, "ctl followers open 2>&1").ok().contains("identity.json"));
    assert!(script(host, "ctl backup after.age 2>&1").ok().contains("a restore needs the identity.json"));
    let restore = |secret: &str, arguments: &str| {
        let init =
            format!("export CLUSTER_SECRET={secret}; rm -rf new; $SERVICE -c new init --ipfs embedded");
        script(
            host,
            &format!(
                "{init}; $SERVICE -c new state restore --force {arguments}; $SERVICE -c new state export"
            ),
        )
    };
    let published = secret_in(&open(host));
    for file in ["before.age", "after.age"] {
        restore(&published, file).fails_with("identity.json");
        assert!(
            restore(&published, &format!("--identity peer/identity.json {file}")).ok().contains("bafkqaaa")
        );
    }
    assert!(restore(cluster.secret(), "before.age").ok().contains("bafkqaaa"));
}

#[test]
fn a_published_secret_is_refused_by_raft_and_trusted_by_no_new_folder() {
    let mut cluster = Cluster::start("crdt", &[Node], &WATCHFUL).unwrap();
    let [mut restored, mut intruder] = [(); 2].map(|()| cluster.make(Node, &WATCHFUL).unwrap());
    let host = &mut cluster.members[0];
    script(host, "ctl pin add --no-status bafkqaaa; ctl backup before.age").ok();
    let published = secret_in(&open(host));
    host.peer.stop().unwrap();
    script(host, "service state convert --force raft").fails_with("followers close");

    let identity = host.peer.base().join("identity.json");
    let file = host.path("before.age");
    let restore = format!("service state restore --force --identity {identity:?} {file:?}");
    script(&restored, &format!("export CLUSTER_SECRET={published}; {restore}")).ok();
    intruder.peer.join(&[restored.peer.swarm_address()]);
    for member in [&mut restored, &mut intruder] {
        member.peer.set_variable("CLUSTER_SECRET", &published);
        member.peer.start().unwrap();
    }
    restored.until("it hears the intruder", || Ok(reason(&restored, &intruder) == "unlisted")).unwrap();
}

#[test]
fn a_peer_that_has_missed_a_rotation_trusts_no_new_holder_of_the_old_secret() {
    let mut cluster = Cluster::start("crdt", &[Node; 2], &WATCHFUL).unwrap();
    let mut thief = cluster.make(Node, &WATCHFUL).unwrap();
    let [rotating, behind] = &mut cluster.members[..] else { unreachable!() };
    script(rotating, "echo page >index.html; ctl publish site index.html").ok();
    let cid = add_reaches(rotating, behind);
    until_ok(behind, "ctl name export site -o key");
    until_ok(behind, &format!("grep -q {} peer/trust.json", rotating.peer.id()));
    behind.peer.stop().unwrap();
    script(rotating, "ctl secret rotate").ok();
    rotating.peer.stop().and_then(|()| behind.peer.start()).unwrap();

    thief.peer.join(&[behind.peer.swarm_address()]);
    thief.peer.start().unwrap();
    behind.until("it hears the thief", || Ok(reason(behind, &thief) == "stranger")).unwrap();
    until_ok(&thief, &format!("ctl pin ls {cid}"));
    assert_ne!(script(&thief, "ctl name export site -o key").code, 0);
    script(&thief, &format!("ctl pin rm --no-status {cid} || true")).ok();

    rotating.peer.start().unwrap();
    let installed = format!("ctl secret status | grep {}.*INSTALLED", behind.peer.id());
    until_ok(rotating, &installed);
    add_reaches(rotating, behind);
    // Its address and its ping are still known. They neither hold up the next rotation for good, nor earn it that secret.
    assert!(!script(behind, "ctl secret rotate --force").ok().contains(thief.peer.id()));
    until_ok(behind, "ctl secret rotate");
    until_ok(rotating, "ctl secret retire");
    add_reaches(behind, rotating);
    for member in [&*rotating, &*behind] {
        member.ctl(&["pin", "ls", &cid]).unwrap();
    }
}

#[test]
fn a_rotation_is_refused_beside_a_silent_writer_that_may_still_run() {
    let mut cluster = Cluster::start("crdt", &[Node; 3], &WATCHFUL).unwrap();
    let [rotating, _, silent] = &mut cluster.members[..] else { unreachable!() };
    // The farewell of its first process says nothing of the second.
    silent.peer.stop().and_then(|()| silent.peer.start()).unwrap();
    add_reaches(silent, rotating);
    let heard = |peer: &TestPeer| {
        let pings = json(peer, "/monitor/metrics/ping");
        pings
            .as_array()
            .unwrap()
            .iter()
            .find(|ping| ping["peer"] == silent.peer.id())
            .map(|ping| ping["value"].clone())
    };
    rotating.until("it has the new ping", || Ok(heard(rotating) == heard(silent))).unwrap();
    silent.peer.freeze(true).unwrap();
    script(rotating, "ctl secret rotate").fails_with(silent.peer.id());
    silent.peer.kill().unwrap();
    script(rotating, "ctl secret rotate --force").ok();
}

#[test]
fn one_of_two_writers_takes_a_replacement_that_knows_of_the_silent_one() {
    let mut cluster = Cluster::start("crdt", &[Node; 2], &WATCHFUL).unwrap();
    let mut replacement = cluster.make(Node, &WATCHFUL).unwrap();
    let [staying, silent] = &mut cluster.members[..] else { unreachable!() };
    until_ok(staying, &format!("grep -q {} peer/trust.json", silent.peer.id()));
    silent.peer.kill().unwrap();
    staying.until_offers(1).unwrap();
    replacement.peer.start().unwrap();
    add_reaches(&replacement, staying);

    for asked in [&*staying, &replacement] {
        script(asked, "ctl secret rotate").fails_with(silent.peer.id());
    }
    staying.ctl(&["peers", "rm", "--forget", "--force", silent.peer.id()]).unwrap();
    script(staying, "ctl secret rotate").ok();
}

#[test]
fn a_peer_that_was_stopped_right_after_it_joined_trusts_no_new_holder_of_the_old_secret() {
    let mut cluster = Cluster::start("crdt", &[Node], &WATCHFUL).unwrap();
    let [mut behind, mut thief] = [(); 2].map(|()| cluster.make(Node, &WATCHFUL).unwrap());
    let rotating = &mut cluster.members[0];
    let cid = script(rotating, "echo text | ctl add -Q -").ok();
    behind.peer.start().unwrap();
    until_ok(&behind, &format!("ctl pin ls {cid}"));
    behind.peer.kill().unwrap();
    script(rotating, "ctl secret rotate --force").ok();
    rotating.peer.stop().and_then(|()| behind.peer.start()).unwrap();

    thief.peer.join(&[behind.peer.swarm_address()]);
    thief.peer.start().unwrap();
    behind.until("it hears the thief", || Ok(reason(&behind, &thief) == "stranger")).unwrap();
}

#[test]
fn a_farewell_lapses_when_contact_with_another_writer_is_lost() {
    let mut cluster = Cluster::start("crdt", &[Node; 3], &WATCHFUL).unwrap();
    let [rotating, crashing, stopped] = &mut cluster.members[..] else { unreachable!() };
    stopped.peer.stop().and_then(|()| crashing.peer.kill()).unwrap();
    let rotate = || script(rotating, "ctl secret rotate");
    until_ran(rotating, "the farewell has lapsed", rotate, |ran| ran.out.contains(stopped.peer.id()));
}

#[test]
fn a_peer_that_has_stopped_waiting_makes_no_other_one_sure() {
    let variables = [WATCHFUL[0], WATCHFUL[1], ("CLUSTER_CATCHUPTIMEOUT", "3s")];
    let mut cluster = Cluster::start("crdt", &[Node; 2], &variables).unwrap();
    let [mut rotating, mut thief] = [(); 2].map(|()| cluster.make(Node, &WATCHFUL).unwrap());
    let [first, second] = &mut cluster.members[..] else { unreachable!() };
    add_reaches(first, second);
    second.peer.stop().and_then(|()| rotating.peer.start()).unwrap();
    add_reaches(&rotating, first);
    until_ok(first, &format!("grep -q {} peer/trust.json", rotating.peer.id()));
    first.peer.stop().unwrap();
    script(&rotating, "ctl secret rotate --force").ok();
    rotating.peer.stop().and_then(|()| first.peer.start()).unwrap();

    // A collection is refused until the peer has stopped waiting.
    until_ok(first, "ctl ipfs gc --local");
    second.peer.start().unwrap();
    add_reaches(first, second);
    until_ok(second, "ctl ipfs gc --local");
    thief.peer.join(&[second.peer.swarm_address()]);
    thief.peer.start().unwrap();
    second.until("it hears the thief", || Ok(reason(second, &thief) == "stranger")).unwrap();
}

#[test]
fn two_peers_that_have_missed_a_rotation_do_not_wait_their_doubt_out() {
    let variables = [WATCHFUL[0], WATCHFUL[1], ("CLUSTER_CATCHUPTIMEOUT", "3s")];
    let mut cluster = Cluster::start("crdt", &[Node; 3], &variables).unwrap();
    let mut newcomer = cluster.make(Node, &WATCHFUL).unwrap();
    let [absent, first, second] = &mut cluster.members[..] else { unreachable!() };
    for member in [&*first, &*second] {
        until_ok(member, &format!("grep -q {} peer/trust.json", absent.peer.id()));
    }
    for member in [&mut *first, &mut *second, &mut *absent] {
        member.peer.stop().unwrap();
    }
    first.peer.start().and_then(|()| second.peer.start()).unwrap();
    // A collection is refused until the peer has stopped waiting.
    until_ok(first, "ctl ipfs gc --local");
    newcomer.peer.join(&[first.peer.swarm_address()]);
    newcomer.peer.start().unwrap();
    first.until("it hears the newcomer", || Ok(reason(first, &newcomer) == "stranger")).unwrap();
    let health = || script(&newcomer, "ctl health content");
    until_ran(&newcomer, "it knows that it is ignored", health, |ran| ran.code == 4);
    absent.peer.start().unwrap();
    first.until("it trusts the newcomer", || Ok(reason(first, &newcomer) == "has-secret")).unwrap();
    until_ok(&newcomer, "ctl health content");
}

#[test]
fn a_member_of_raft_that_has_missed_a_rotation_adds_no_holder_of_the_old_secret() {
    let mut cluster = Cluster::start("raft", &[Node; 3], &WATCHFUL).unwrap();
    let mut thief = cluster.make(Node, &WATCHFUL).unwrap();
    let [first, second, behind] = &mut cluster.members[..] else { unreachable!() };
    behind.peer.stop().unwrap();
    until_ok(first, "ctl secret rotate");
    first.peer.kill().and_then(|()| second.peer.kill()).unwrap();
    behind.peer.launch().unwrap();
    behind.until_logged("listening for peers").unwrap();
    thief.peer.join(&[behind.peer.swarm_address()]);
    thief.peer.launch().unwrap();
    let peerstore = thief.peer.base().join("peerstore");
    let has_met =
        || Ok(std::fs::read_to_string(&peerstore).is_ok_and(|known| known.contains(behind.peer.id())));
    behind.until("the thief has reached it", has_met).unwrap();

    first.peer.launch().and_then(|()| second.peer.launch()).unwrap();
    until_ok(first, "ctl secret retire; ctl pin add --no-status bafkqaaa");
    until_ok(behind, "ctl pin ls bafkqaaa");
    assert!(!first.ctl(&["health", "raft"]).unwrap().contains(thief.peer.id()));
}

#[test]
fn a_start_takes_the_folder_from_other_users() {
    let mut peer = TestPeer::start(Node, &[]).unwrap();
    peer.peer.stop().unwrap();
    script(&peer, "chmod 755 peer peer/store").ok();
    peer.peer.start().unwrap();
    assert_eq!(script(&peer, "stat -c %a peer peer/store | xargs").ok(), "700 700");
}

#[test]
fn the_others_resync_from_a_restored_peer_with_a_new_identity() {
    let mut cluster = Cluster::start("crdt", &[Node; 2], &WATCHFUL).unwrap();
    let mut new = cluster.make(Node, &WATCHFUL).unwrap();
    let [lost, other] = &mut cluster.members[..] else { unreachable!() };
    let cid = add_reaches(lost, other);
    let file = new.path("backup.age");
    new.peer.set_variable("CLUSTER_SECRET", &secret_in(&open(lost)));
    script(lost, &format!("ctl backup {file:?}")).ok();
    lost.peer.kill().and_then(|()| other.peer.stop()).unwrap();
    let identity = other.peer.base().join("identity.json");
    script(&new, &format!("service state restore --force --identity {identity:?} backup.age")).ok();
    new.peer.start().unwrap();
    script(other, "service state cleanup --force").ok();
    other.peer.join(&[new.peer.swarm_address()]);
    other.peer.start().unwrap();
    other
        .until("it has the pinset", || {
            Ok(other.ctl(&["pin", "ls", &cid]).is_ok() && reason(other, &new) == "invited")
        })
        .unwrap();
}

#[test]
fn opening_asks_first_at_a_terminal() {
    let host = TestPeer::start(Node, &[]).unwrap();
    let answer = |text| {
        script(&host, &format!("echo {text} | script -qec \"$CTL --host $REST followers open\" /dev/null"))
    };
    answer("n").fails_with("This publishes a new cluster secret");
    assert_eq!(json(&host, "/trust")["restricted"], false);
    assert!(answer("y").ok().contains("cluster-follow"));
}

#[test]
fn a_writer_that_has_joined_since_a_rotation_gets_the_next_secret_although_it_is_off() {
    let mut cluster = Cluster::start("crdt", &[Node], &WATCHFUL).unwrap();
    let mut late = cluster.make(Node, &WATCHFUL).unwrap();
    let founder = &mut cluster.members[0];
    let secret =
        script(founder, "(ctl secret rotate; ctl secret retire; ctl secret export new) >&2; cat new").ok();
    late.peer.set_variable("CLUSTER_SECRET", &secret);
    late.peer.join(&[founder.peer.swarm_address()]);
    late.peer.start().unwrap();
    until_ok(founder, &format!("grep -q {} peer/trust.json", late.peer.id()));
    late.peer.stop().unwrap();
    founder.peer.stop().and_then(|()| founder.peer.start()).unwrap();

    assert!(script(founder, "ctl secret rotate --force").ok().contains(late.peer.id()));
    late.peer.start().unwrap();
    until_ok(founder, "ctl secret retire");
}

#[test]
fn a_writer_that_is_off_keeps_its_place_although_the_asked_peer_has_never_met_it() {
    let mut cluster = Cluster::start("crdt", &[Node; 2], &WATCHFUL).unwrap();
    let mut newcomer = cluster.make(Node, &WATCHFUL).unwrap();
    let [founder, absent] = &mut cluster.members[..] else { unreachable!() };
    until_ok(founder, &format!("grep -q {} peer/trust.json", absent.peer.id()));
    absent.peer.stop().unwrap();
    founder.until_offers(1).unwrap();
    newcomer.peer.start().unwrap();
    add_reaches(&newcomer, founder);

    script(&newcomer, "ctl followers open").fails_with(absent.peer.id());
    assert!(script(&newcomer, "ctl secret rotate --force").ok().contains(absent.peer.id()));
    absent.peer.start().unwrap();
    until_ok(&newcomer, "ctl secret retire");
    add_reaches(absent, &newcomer);
}

#[test]
fn a_writer_that_has_joined_while_the_rotating_peer_was_off_gets_the_next_secret() {
    let mut cluster = Cluster::start("crdt", &[Node; 2], &WATCHFUL).unwrap();
    let mut late = cluster.make(Node, &WATCHFUL).unwrap();
    let [rotating, witness] = &mut cluster.members[..] else { unreachable!() };
    let secret =
        script(rotating, "(ctl secret rotate; ctl secret retire; ctl secret export new) >&2; cat new").ok();
    rotating.peer.stop().unwrap();
    late.peer.set_variable("CLUSTER_SECRET", &secret);
    late.peer.join(&[witness.peer.swarm_address()]);
    late.peer.start().unwrap();
    add_reaches(&late, witness);
    until_ok(witness, &format!("grep -q {} peer/trust.json", late.peer.id()));
    late.peer.stop().and_then(|()| rotating.peer.start()).unwrap();
    add_reaches(witness, rotating);

    let rotate = || script(rotating, "ctl secret rotate");
    until_ran(rotating, "it rotates", rotate, |ran| ran.code == 0);
    late.peer.start().unwrap();
    until_ok(rotating, "ctl secret retire");
    add_reaches(&late, rotating);
}

#[test]
fn an_allocation_earns_a_holder_of_the_old_secret_neither_a_backup_nor_trust() {
    let mut cluster = Cluster::start("crdt", &[Node; 2], &WATCHFUL).unwrap();
    let mut thief = cluster.make(Node, &WATCHFUL).unwrap();
    let [rotating, behind] = &mut cluster.members[..] else { unreachable!() };
    until_ok(behind, &format!("grep -q {} peer/trust.json", rotating.peer.id()));
    behind.peer.stop().unwrap();
    script(rotating, "ctl secret rotate").ok();
    rotating.peer.stop().and_then(|()| behind.peer.start()).unwrap();
    thief.peer.join(&[behind.peer.swarm_address()]);
    thief.peer.start().unwrap();
    let id = thief.peer.id().to_owned();
    until_ok(behind, &format!("ctl pin add --no-status --replication 2 --allocations {id} bafkqaaa"));
    assert!(behind.ctl(&["--enc", "json", "pin", "ls", "bafkqaaa"]).unwrap().contains(&id));

    rotating.peer.start().unwrap();
    until_ok(rotating, "ctl secret retire");
    thief.peer.stop().unwrap();
    for member in [&*rotating, &*behind] {
        member.until("the thief is shut out", || Ok(reason(member, &thief) == "shut-out")).unwrap();
    }
    let file = thief.path("later.age");
    until_ok(behind, &format!("ctl backup {file:?}"));
    script(&thief, "service state restore --force later.age").fails_with("identity.json");
    until_ok(behind, "ctl followers open");
    assert_eq!(reason(behind, &thief), "unlisted");
}

#[test]
fn a_writer_that_stops_names_those_that_a_rotation_must_not_forget() {
    let mut cluster = Cluster::start("crdt", &[Node; 2], &WATCHFUL).unwrap();
    let mut newcomer = cluster.make(Node, &WATCHFUL).unwrap();
    let [founder, absent] = &mut cluster.members[..] else { unreachable!() };
    until_ok(founder, &format!("grep -q {} peer/trust.json", absent.peer.id()));
    absent.peer.stop().unwrap();
    founder.until_offers(1).unwrap();
    newcomer.peer.start().unwrap();
    add_reaches(&newcomer, founder);
    founder.until_offers(2).unwrap();
    founder.peer.stop().unwrap();

    script(&newcomer, "ctl secret rotate").fails_with(absent.peer.id());
    assert!(script(&newcomer, "ctl secret rotate --force").ok().contains(absent.peer.id()));
}
