//! Names that somebody else signs (reference/names.md#following-a-name).

use super::publishing::{TWO, until_pins};
use cluster_e2e::{
    name_author::NameAuthor,
    operator::{json, script, script_of, tenant},
    websites::{page, put_record},
};
use cluster_testkit::peer::{Holder::Node, TestPeer};
use std::thread;

#[test]
fn a_record_sent_to_a_follower_reaches_the_writer_and_is_followed_at_once() {
    let mut writer = TestPeer::start(Node, &[]).unwrap();
    let mut follower = writer.add_peer(Node, &[("CLUSTER_FOLLOWERMODE", "true")]).unwrap();
    let author = NameAuthor::default();
    let address = format!("/ipns/{}", author.name());
    let [one, two] = ["one", "two"]
        .map(|text| script(&writer, &format!("printf {text} >file; ctl add -Q --no-pin file")).ok());
    let until_served = |peer: &TestPeer, text| {
        peer.until(text, || Ok(peer.get(&address, &[])?.body == text.as_bytes())).unwrap()
    };

    writer.peer.stop().unwrap();
    assert_eq!(put_record(&follower, &author.name(), &author.record(&one, 1, 3600).unwrap()), 200);
    follower.peer.kill().and_then(|()| follower.peer.start()).unwrap();
    assert_eq!(follower.get(&format!("/routing/v1/ipns/{}", author.name()), &[]).unwrap().status, 200);
    let send = |cid: &str, sequence| {
        put_record(&follower, &author.name(), &author.record(cid, sequence, 3600).unwrap())
    };
    writer.peer.start().unwrap();
    until_served(&writer, "one");
    script(&writer, &format!("ctl pin add --follow --every 1h -r 1 --wait {address}")).ok();
    // Nobody has this content, and the follower holds neither version.
    assert_eq!(send(TWO, 2), 200);
    assert_eq!([&writer, &follower].map(|peer| page(peer, &address)), ["one"; 2]);
    assert_eq!(send(&two, 3), 200);
    until_served(&writer, "two");
    until_served(&follower, "two");

    assert_eq!(send(TWO, 4), 200);
    script(&writer, &format!("ctl pin rm --follow {address}")).ok();
    writer.until("nothing is held back", || Ok(writer.get(&address, &[])?.status != 200)).unwrap();
}

#[test]
fn waiting_for_a_followed_version_outlasts_the_restart_of_a_holder() {
    let first = TestPeer::start(Node, &[("IPFS_CLUSTER_LOG_LEVEL", "info,cluster:debug")]).unwrap();
    let mut second = first.add_peer(Node, &[]).unwrap();
    let author = NameAuthor::default();
    let cid = script(&first, "printf one >file; ctl add -Q --no-pin file").ok();
    assert_eq!(put_record(&first, &author.name(), &author.record(&cid, 1, 3600).unwrap()), 200);
    second.peer.kill().unwrap();
    let follow = format!("ctl pin add --follow -r 2 --wait /ipns/{}", author.name());
    thread::scope(|threads| {
        let waiting = threads.spawn(|| script(&first, &follow));
        first.until_logged("waiting for the holders of a followed version").unwrap();
        second.peer.start().unwrap();
        waiting.join().unwrap().ok();
    });
}

#[test]
fn following_an_own_name_does_not_delay_it() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let publish =
        |text, factors| script(&peer, &format!("printf {text} >file; ctl publish site file {factors}")).ok();
    let address = publish("one", "--rmin 1 --rmax 3");
    script(&peer, &format!("ctl pin add --follow {address}")).ok();
    publish("two", "--rmax 2");
    assert_eq!(page(&peer, &address), "two");
    script(&peer, "ctl name rm --force site").ok();
    let has_a_version = || Ok(json(&peer, &format!("/follows?path={address}"))["versions"][0].is_object());
    peer.until("it has fetched", has_a_version).unwrap();
    assert_ne!(peer.get(&address, &[]).unwrap().body, b"one");
}

#[test]
fn a_followed_name_moves_only_forward_and_only_to_whole_content() {
    let first = TestPeer::start(Node, &[("CLUSTER_IPFSHTTP_PINTIMEOUT", "1s")]).unwrap();
    let second = first.add_peer(Node, &[("CLUSTER_IPFSHTTP_PINTIMEOUT", "1s")]).unwrap();
    let author = NameAuthor::default();
    let address = format!("/ipns/{}", author.name());
    let add =
        |text| script(&first, &format!("printf {text} >file; ctl add -Q --raw-leaves --no-pin file")).ok();
    let send = |peer, cid: &str, sequence, seconds| {
        put_record(peer, &author.name(), &author.record(cid, sequence, seconds).unwrap())
    };
    let followed = || json(&second, &format!("/follows?path={address}"));
    let until_noted =
        |text| second.until(text, || Ok(followed()["notes"].to_string().contains(text))).unwrap();
    let follow = format!("ctl pin add --follow --every 1s --wait {address}");

    script(&second, &follow).fails_with("no valid record");
    let one = add("one");
    let two = TWO.to_owned();
    assert_eq!(send(&first, &one, 5, 3600), 200);
    assert_eq!(page(&second, &address), "one");
    assert_ne!(send(&second, &two, 4, 3600), 200);
    script(&second, &follow).ok();

    assert_eq!(send(&first, &two, 6, 3600), 200);
    assert_eq!([&first, &second].map(|peer| page(peer, &address)), ["one"; 2]);
    until_noted("cannot pin");
    assert_eq!(page(&second, &address), "one");
    assert_eq!(followed()["versions"][0]["cid"], one);
    until_pins(&second, 2);
    assert_eq!(add("two"), two);
    script(&first, &format!("ctl recover {two}")).ok();
    second.until("the new version is current", || Ok(followed()["versions"][0]["cid"] == two)).unwrap();
    assert_eq!([&first, &second].map(|peer| page(peer, &address)), ["two"; 2]);
    until_pins(&second, 1);

    // The newest record expires, and somebody sends an older one again.
    assert_eq!(send(&first, &two, 7, 6), 200);
    until_noted("no valid record");
    assert_eq!(send(&second, &one, 5, 3600), 200);
    assert_ne!(script(&second, &follow).code, 0);
    assert_eq!(page(&second, &address), "two");
    script(&first, "ctl ipfs gc").ok();
    assert_eq!(page(&second, &format!("/ipfs/{two}")), "two");
    script(&first, &format!("ctl pin rm --follow {address}")).ok();
    until_pins(&second, 0);
}

#[test]
fn an_older_record_does_not_move_a_followed_path() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let author = NameAuthor::default();
    let path = format!("/ipns/{}/file", author.name());
    let send = |text, sequence, seconds| {
        let cid = script(&peer, &format!("printf {text} >file; ctl add -Qw --no-pin file")).ok();
        assert_eq!(put_record(&peer, &author.name(), &author.record(&cid, sequence, seconds).unwrap()), 200);
    };
    let notes = || json(&peer, &format!("/follows?path={path}"))["notes"].to_string();
    let until_noted = |text| peer.until(text, || Ok(notes().contains(text))).unwrap();
    send("new", 6, 3600);
    script(&peer, &format!("ctl pin add --follow --every 1s --wait {path}")).ok();
    send("new", 7, 6);
    until_noted("no valid record");
    send("old", 5, 3600);
    until_noted("only an older record");
}

#[test]
fn a_flood_of_records_displaces_none_and_the_operator_can_make_room() {
    let mut peer = TestPeer::start(Node, &[]).unwrap();
    let send = |peer: &TestPeer, by: &NameAuthor, sequence| {
        put_record(peer, &by.name(), &by.record(TWO, sequence, 3600).unwrap())
    };
    let [first, late] = [(); 2].map(|()| NameAuthor::default());
    assert_eq!(send(&peer, &first, 2), 200);
    (1..1000).for_each(|_| assert_eq!(send(&peer, &NameAuthor::default(), 1), 200));
    peer.peer.kill().and_then(|()| peer.peer.start()).unwrap();
    assert_eq!([1, 2, 3].map(|sequence| send(&peer, &first, sequence)), [409, 200, 200]);
    assert_eq!(send(&peer, &late, 1), 507);
    let remove = format!("ctl name rm --force {}", first.name());
    script_of(&peer, &tenant(&peer, "acme", ""), &remove).fails_with("there is no name");
    script(&peer, &remove).ok();
    assert_eq!(send(&peer, &late, 1), 200);
}

#[test]
fn a_suspension_or_a_lowered_quota_does_not_take_a_followed_name_down() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let author = NameAuthor::default();
    let address = format!("/ipns/{}", author.name());
    let acme = tenant(&peer, "acme", "");
    let send = |text, sequence| {
        let cid = script(&peer, &format!("printf {text} >file; ctl add -Q --no-pin file")).ok();
        assert_eq!(put_record(&peer, &author.name(), &author.record(&cid, sequence, 3600).unwrap()), 200);
    };
    send("one", 1);
    script_of(&peer, &acme, &format!("echo a >a; ctl add a; ctl pin add --follow --wait {address}")).ok();
    script(&peer, "ctl tenant suspend acme").ok();
    send("two", 2);
    let followed = || json(&peer, &format!("/follows?tenant=acme&path={address}"));
    peer.until("it moves on", || Ok(followed()["versions"][0]["version"] == 2)).unwrap();
    send("two", 3);
    script(&peer, &format!("ctl tenant edit acme --max-pins 1 --max-bytes 1; ctl name edit --tenant acme --every 1s {address}")).ok();
    peer.until("the same content needs no room", || Ok(followed()["versions"][0]["version"] == 3)).unwrap();
    send("three", 4);
    peer.until("new content does", || Ok(followed()["notes"].to_string().contains("quota"))).unwrap();
    assert_eq!(page(&peer, &address), "two");
}
