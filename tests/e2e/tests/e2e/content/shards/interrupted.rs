//! Sharded uploads that break off.

use super::Archive;
use cluster_e2e::faulty_proxy::FaultyProxy;
use cluster_testkit::{
    peer::{Holder::Node, LIMIT},
    process::KillOnDrop,
    programs::Programs,
};
use std::process::Command;

const SIZE: usize = 24 << 20;

/// Returns a cluster with the shards of a killed upload, and the command that repeats it through the proxy.
fn after_a_killed_upload() -> (Archive, FaultyProxy, String) {
    let archive = Archive::empty("crdt", &[Node; 2], &[]);
    archive.run(&format!("head -c {SIZE} /dev/urandom >archive/film"));
    let proxy = FaultyProxy::start(archive.peer().peer.socket().unwrap());
    let words = format!("-l {} add -Qr --shard --shard-size 2MB --replication 1 archive", proxy.address);
    let held = proxy.hold_upload_after(SIZE * 3 / 4);
    let mut ctl = Command::new(Programs::build().unwrap().ctl);
    ctl.args(words.split(' '))
        .current_dir(archive.peer().path(""))
        .env("XDG_CACHE_HOME", archive.peer().path("cache"));
    let running = KillOnDrop(ctl.spawn().unwrap());
    let connection = held.recv_timeout(LIMIT).unwrap();
    archive.until("test $(service state export | wc -l) -ge 6");
    drop((running, connection));
    archive.until("ctl health content | grep 'has broken off'; test -z \"$(ctl pin ls)\"");
    (archive, proxy, format!("\"$CTL\" {words}"))
}

#[test]
fn a_repeated_upload_reuses_its_shards_and_leaves_no_others() {
    let (mut archive, proxy, add) = after_a_killed_upload();
    archive.collect();
    proxy.reset();
    archive.root = archive.run(&add);
    let sent = proxy.reset().uploaded;
    assert!(sent < SIZE * 2 / 3, "{sent}");
    archive.until_pins(archive.final_shards().len());
    archive.assert_readable();
}

#[test]
fn the_operator_can_give_an_upload_up() {
    let (archive, ..) = after_a_killed_upload();
    archive.run("ctl pin rm $(ctl health content | grep -o 'pin rm [[:alnum:]]*' | cut -d ' ' -f 3)");
    archive.until_pins(0);
}

#[test]
fn an_upload_that_nobody_repeats_is_given_up_after_a_day() {
    let (mut archive, ..) = after_a_killed_upload();
    archive.cluster.members.iter_mut().for_each(|member| member.peer.kill().unwrap());
    for member in &mut archive.cluster.members {
        member.peer.shift_clock("+25h");
        member.peer.start().unwrap();
    }
    archive.until_pins(0);
}

#[test]
fn an_upload_in_a_restored_backup_stays_until_the_operator_gives_it_up() {
    let (mut archive, ..) = after_a_killed_upload();
    archive.until("ctl backup cluster.age");
    archive.cluster.members.iter_mut().for_each(|member| member.peer.kill().unwrap());
    let shards = archive.run("service state restore --force cluster.age; service state export | wc -l");
    // Alone, the peer goes by its own clock.
    let lost = archive.cluster.members.remove(1);
    archive.cluster.members[0].peer.start().unwrap();
    archive.until(&format!("ctl peers rm --force --forget {}", lost.peer.id()));
    let peer = &mut archive.cluster.members[0].peer;
    peer.stop().unwrap();
    peer.shift_clock("+25h");
    peer.start().unwrap();
    // The job that would give the upload up has had its turn once it has ended this root.
    archive.run("echo other | ctl add -Q --shard --replication 1 --expire-in 3s -");
    archive.until("test -z \"$(ctl pin ls)\"");
    archive.until_pins(shards.parse().unwrap());

    archive.run("ctl pin rm $({ ctl health content || true; } | grep -o 'restored state.*pin rm [[:alnum:]]*' | awk '{ print $NF }')");
    archive.until_pins(0);
}
