//! Invitations through peers that have missed a rotation or a removal (reference/trust.md#rotating-the-secret).

use super::rotation::add_reaches;
use crate::operator::inviting::join;
use cluster_e2e::operator::{ctl, script, until_ok};
use cluster_testkit::{
    cluster::{Cluster, WATCHFUL},
    peer::{Holder::Node, TestPeer},
};

#[test]
fn a_peer_that_has_missed_a_rotation_takes_only_new_invitations() {
    let mut cluster = Cluster::start("crdt", &[Node; 2], &WATCHFUL).unwrap();
    let [rotating, behind] = &mut cluster.members[..] else { unreachable!() };
    until_ok(behind, &format!("grep -q {} peer/trust.json", rotating.peer.id()));
    script(behind, "ctl peers invite >cancelled").ok();
    behind.peer.stop().unwrap();
    script(rotating, "ctl secret rotate").ok();
    rotating.peer.stop().and_then(|()| behind.peer.start()).unwrap();

    script(behind, "$SERVICE -c first init --join cancelled").fails_with("cancelled the invitation");
    script(behind, "ctl peers invite >new; $SERVICE -c second init --join new").ok();
    let invited = script(behind, "grep -o '12D3[[:alnum:]]*' second/identity.json").ok();
    rotating.peer.start().unwrap();
    add_reaches(rotating, behind);
    until_ok(rotating, &format!("ctl secret rotate 2>&1 | grep {invited}"));
    assert!(script(rotating, "ctl secret rotate --force").ok().contains(&invited));
}

#[test]
fn a_removed_writer_earns_nobody_the_next_secret_through_a_peer_that_was_off() {
    let mut cluster = Cluster::start("crdt", &[Node; 3], &WATCHFUL).unwrap();
    let [rotating, behind, removed] = &mut cluster.members[..] else { unreachable!() };
    until_ok(rotating, "ctl secret rotate");
    until_ok(rotating, "ctl secret retire");
    until_ok(behind, &format!("grep -q {} peer/trust.json", removed.peer.id()));
    behind.peer.stop().and_then(|()| removed.peer.stop()).unwrap();
    script(
        rotating,
        &format!("ctl peers rm --forget --force {}; ctl secret rotate --force", removed.peer.id()),
    )
    .ok();
    rotating.peer.stop().and_then(|()| behind.peer.start()).and_then(|()| removed.peer.start()).unwrap();

    script(removed, "ctl peers invite >token; $SERVICE -c planted init --join token").ok();
    let planted = script(removed, "grep -o '12D3[[:alnum:]]*' planted/identity.json").ok();
    behind.until("it has the voucher", || Ok(behind.rest_text("/trust")?.contains(&planted))).unwrap();
    // The operator still sees it there.
    script(behind, &format!("ctl peers rm --forget --force {}", removed.peer.id())).ok();
    removed.peer.stop().and_then(|()| rotating.peer.start()).unwrap();
    until_ok(rotating, "ctl peers ls --all | grep 'rotated without it'");
    assert!(!script(rotating, "ctl secret rotate --force").ok().contains(&planted));
}

#[test]
fn an_invitation_waits_for_a_writer_that_has_gone_silent_since() {
    let mut cluster = Cluster::start("crdt", &[Node; 2], &WATCHFUL).unwrap();
    let [silent, inviting] = &mut cluster.members[..] else { unreachable!() };
    add_reaches(silent, inviting);
    script(inviting, "ctl peers invite >earlier").ok();
    silent.peer.kill().unwrap();
    script(inviting, "$SERVICE -c first init --join earlier").fails_with("cancelled the invitation");
    script(inviting, "ctl peers invite >later; $SERVICE -c second init --join later").ok();
    silent.peer.start().unwrap();
    until_ok(inviting, "$SERVICE -c third init --join earlier");
}

#[test]
fn nobody_whom_a_removed_writer_has_let_in_can_read_a_later_backup() {
    let mut cluster = Cluster::start("crdt", &[Node; 3], &WATCHFUL).unwrap();
    let [rotating, behind, removed] = &mut cluster.members[..] else { unreachable!() };
    until_ok(behind, &format!("grep -q {} peer/trust.json", removed.peer.id()));
    behind.peer.stop().and_then(|()| removed.peer.stop()).unwrap();
    script(
        rotating,
        &format!("ctl peers rm --forget --force {}; ctl secret rotate --force", removed.peer.id()),
    )
    .ok();
    rotating.peer.stop().and_then(|()| behind.peer.start()).and_then(|()| removed.peer.start()).unwrap();

    let first = join(removed, "first", &removed.ctl(&["peers", "invite"]).unwrap());
    let second = join(removed, "second", &ctl(&first, &["peers", "invite"]).ok());
    behind.until("it has both vouchers", || Ok(behind.rest_text("/trust")?.contains(second.id()))).unwrap();
    removed.peer.stop().and_then(|()| rotating.peer.start()).unwrap();
    add_reaches(rotating, behind);
    for peer in [&*rotating, &*behind] {
        script(peer, "ctl backup later || [ $? = 4 ]").ok();
        for planted in [&first, &second] {
            let identity = planted.base().join("identity.json");
            script(peer, &format!("ctl backup verify --identity {} later", identity.display()))
                .fails_with("encrypted to another key");
        }
    }
    let recipients = script(rotating, "ctl secret rotate --force").ok();
    assert!(!recipients.contains(first.id()) && !recipients.contains(second.id()), "{recipients}");
}

#[test]
fn a_writer_that_is_off_outlasts_the_removal_of_its_inviter() {
    let mut founder = TestPeer::start(Node, &[]).unwrap();
    script(&founder, "ctl secret rotate; ctl secret retire").ok();
    let mut away = join(&founder, "away", &founder.ctl(&["peers", "invite"]).unwrap());
    away.stop().unwrap();
    // Otherwise its last ping would introduce it to the successor.
    founder.peer.stop().and_then(|()| founder.start_again()).unwrap();
    let successor = join(&founder, "successor", &founder.ctl(&["peers", "invite"]).unwrap());
    let listed = || ctl(&successor, &["peers", "ls", "--all"]).out;
    let has_voucher =
        || Ok(listed().split(away.id()).nth(1).is_some_and(|rest| rest.contains("it was invited")));
    founder.until("it has the voucher", has_voucher).unwrap();
    ctl(&successor, &["peers", "rm", "--forget", "--force", founder.peer.id()]).ok();
    assert!(!listed().contains("rotated without it"), "{}", listed());
    assert!(ctl(&successor, &["secret", "rotate", "--force"]).ok().contains(away.id()));
}

#[test]
fn a_newcomers_backup_names_a_writer_that_only_others_have_met() {
    let mut cluster = Cluster::start("crdt", &[Node; 3], &WATCHFUL).unwrap();
    let [inviting, _, away] = &mut cluster.members[..] else { unreachable!() };
    until_ok(inviting, &format!("grep -q {} peer/trust.json", away.peer.id()));
    away.peer.stop().unwrap();
    inviting.until_offers(2).unwrap();
    let newcomer = join(inviting, "newcomer", &inviting.ctl(&["peers", "invite"]).unwrap());
    let back_up = || ctl(&newcomer, &["backup", inviting.path("saved").to_str().unwrap()]);
    // It is refused until the newcomer has caught up.
    inviting.until("it takes a backup", || Ok(back_up().code != 2)).unwrap();
    back_up().fails_with("PARTIAL");
}
