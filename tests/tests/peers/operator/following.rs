//! Names that somebody else signs (reference/names.md#following-a-name).

use cluster_testkit::name_author::NameAuthor;
use cluster_tests::content_peer::{ContentPeer, Holder::Node};

use super::{
    publishing::{TWO, json, page, until_pins},
    script,
};
use crate::websites::put_record;

#[test]
fn a_record_sent_to_a_follower_reaches_the_writer_and_is_followed_at_once() {
    let mut writer = ContentPeer::start(Node, &[]).unwrap();
    let follower = writer.add_peer(Node, &[("CLUSTER_FOLLOWERMODE", "true")]).unwrap();
    let author = NameAuthor::default();
    let address = format!("/ipns/{}", author.name());
    let [one, two] = ["one", "two"]
        .map(|text| script(&writer, &format!("printf {text} >file; ctl add -Q --no-pin file")).ok());
    let send = |cid: &str, sequence| {
        put_record(&follower, &author.name(), &author.record(cid, sequence, 3600).unwrap())
    };
    let until_served = |peer: &ContentPeer, text| {
        peer.until(text, || Ok(peer.get(&address, &[])?.body == text.as_bytes())).unwrap()
    };

    writer.peer.stop().unwrap();
    assert_eq!(send(&one, 1), 200);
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
fn following_an_own_name_does_not_delay_it() {
    let peer = ContentPeer::start(Node, &[]).unwrap();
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
    let first = ContentPeer::start(Node, &[("CLUSTER_IPFSHTTP_PINTIMEOUT", "1s")]).unwrap();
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
    let (one, two) = (add("one"), TWO.to_owned());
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
    let (peer, author) = (ContentPeer::start(Node, &[]).unwrap(), NameAuthor::default());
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
