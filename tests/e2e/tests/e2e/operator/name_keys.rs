//! The private keys of names: Kubo's formats, and where a key must never be (reference/names.md#keys).

use cluster_e2e::{
    operator::{json, script, script_of, tenant},
    websites::{page, publish},
};
use cluster_testkit::{
    files::files_below,
    kubo::KuboBinary,
    peer::{Holder::Node, TestPeer},
};
use data_encoding::{BASE64, HEXLOWER};
use std::{fs, process::Command};

#[test]
fn keys_go_from_kubo_to_the_cluster_and_back_in_both_formats() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let kubo = KuboBinary::find_or_build(None).unwrap();
    let ipfs = |arguments: &str| {
        let output = Command::new(kubo.path())
            .env("IPFS_PATH", peer.path("kubo"))
            .current_dir(peer.path(""))
            .args(arguments.split(' '))
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    };
    ipfs("init --profile=test");
    for kind in ["ed25519", "rsa"] {
        let address = format!("/ipns/{}", ipfs(&format!("key gen -t {kind} {kind}")));
        for (round, format) in ["libp2p-protobuf-cleartext", "pem-pkcs8-cleartext"].into_iter().enumerate() {
            ipfs(&format!("key export -f {format} -o theirs {kind}"));
            script(&peer, "ctl name import blog theirs --sequence 50").ok();
            script(&peer, "ctl name import again theirs").fails_with("the name blog has it already");
            assert_eq!(script(&peer, &publish(format, "")).ok(), address);
            assert_eq!(page(&peer, &address), format);
            // The sequence outlasts the removal.
            assert_eq!(json(&peer, "/names/blog")["versions"][0]["version"], 51 + round);
            fs::write(
                peer.path("record"),
                peer.get(&format!("{address}?format=ipns-record"), &[]).unwrap().body,
            )
            .unwrap();
            assert!(
                ipfs(&format!("name inspect --enc=json --verify {address} record"))
                    .contains("\"Valid\":true")
            );
            script(&peer, &format!("ctl name export blog --format {format} -o ours; cmp ours theirs; rm ours; ctl name rm --force blog")).ok();
        }
    }
    script(&peer, &publish("own", "; ctl name import blog theirs")).fails_with("Choose another name");
}

#[test]
fn the_key_is_in_no_followers_folder_and_in_no_log_export_or_answer() {
    let debug = ("GOLOG_LOG_LEVEL", "debug");
    let mut writer = TestPeer::start(Node, &[debug]).unwrap();
    let mut early = writer.add_peer(Node, &[debug, ("CLUSTER_FOLLOWERMODE", "true")]).unwrap();
    let address = script(&writer, &publish("one", "")).ok();
    assert_eq!(page(&early, &address), "one");
    let mut late = writer.add_peer(Node, &[debug, ("CLUSTER_FOLLOWERMODE", "true")]).unwrap();
    late.until("it has the record", || Ok(page(&late, &address) == "one")).unwrap();
    script(&writer, &publish("two", "; ctl name export blog -o key")).ok();
    assert_eq!([&early, &late].map(|follower| page(follower, &address)), ["two"; 2]);

    let seed = fs::read(writer.path("key")).unwrap()[4..36].to_vec();
    let listed = format!("{:?}", &seed[..8]).replace(['[', ']'], "");
    // In Base64, the key may begin at any of three places.
    let texts = (0..3).map(|skip| BASE64.encode(&seed[skip..skip + 24])).chain([
        HEXLOWER.encode(&seed),
        listed.replace(' ', ""),
        listed,
    ]);
    let forms = Vec::from_iter(texts.map(String::into_bytes).chain([seed.clone()]));
    let has_key = |bytes: &[u8]| forms.iter().any(|form| memchr::memmem::find(bytes, form).is_some());

    let paths = Vec::from_iter(json(&writer, "/openapi.json")["paths"].as_object().unwrap().keys().cloned());
    assert!(paths.len() > 50);
    for path in paths {
        let start = if path == "/events" { "&cursor=oldest" } else { "" };
        let path = path.replace("{name}", "blog").replace(['{', '}'], "");
        for peer in [&writer, &early] {
            assert!(
                !has_key(&peer.rest("GET", &format!("{path}?follow=false{start}")).unwrap().body),
                "{path}"
            );
        }
    }
    assert_eq!(early.rest("POST", "/names/blog/export").unwrap().status, 404);
    for (peer, is_trusted) in [(&mut early, false), (&mut late, false), (&mut writer, true)] {
        peer.peer.stop().unwrap();
        assert!(peer.peer.log_text().contains("DEBUG") && !has_key(peer.peer.log_text().as_bytes()));
        // The writer shows that the search would find it.
        let mut files = files_below(peer.peer.base()).unwrap().into_iter();
        assert_eq!(files.any(|file| has_key(&fs::read(file).unwrap_or_default())), is_trusted);
        for (flags, may_have_it) in [(&[][..], false), (&["--guarded"], is_trusted)] {
            let tables = peer.path(&format!("tables-{}", flags.len()));
            let pins = peer
                .peer
                .run(&[&["state", "export", "--tables", tables.to_str().unwrap()], flags].concat())
                .unwrap();
            assert_eq!((has_key(pins.as_bytes()), has_key(&fs::read(tables).unwrap())), (false, may_have_it));
        }
    }
}

#[test]
fn owners_of_one_key_do_not_touch_each_others_domains_or_record() {
    let peer = TestPeer::start(
        Node,
        &[
            ("IPFS_NS_MAP", "a.example:/ipfs/bafkqaaa,b.example:/ipfs/bafkqaaa"),
            ("CLUSTER_GATEWAY_WEBSITES", "false"),
        ],
    )
    .unwrap();
    let [acme, fan] = ["acme", "fan"].map(|name| tenant(&peer, name, ""));
    let address = script(&peer, &publish("one", "; ctl name export blog -o key")).ok();
    script_of(&peer, &acme, "ctl name import blog key").ok();
    script(&peer, "ctl name domain add blog a.example; ctl name domain add --tenant acme blog b.example")
        .ok();
    let listed =
        ["", "?tenant=acme"].map(|query| json(&peer, &format!("/names/blog{query}"))["domains"].to_string());
    assert_eq!(listed, [r#"["a.example"]"#, r#"["b.example"]"#]);
    script_of(&peer, &acme, "ctl name domain rm blog a.example").fails_with("not served");
    script(&peer, "ctl name domain add blog b.example").fails_with("Remove it from that name first");

    peer.until("it has a version", || Ok(json(&peer, "/names/blog?tenant=acme")["versions"][0].is_object()))
        .unwrap();
    let serves = |host| peer.get("/", &[("Host", host)]).unwrap().body == b"one";
    script(&peer, "ctl name rm --force blog").ok();
    assert_eq!(["a.example", "b.example"].map(serves), [false, true]);
    script_of(&peer, &fan, &format!("ctl pin add --follow --wait {address}")).ok();
    script(&peer, "ctl name import blog key; ctl tenant rm --force acme").ok();
    peer.until("its domain is gone", || Ok(!serves("b.example"))).unwrap();
    script(&peer, "ctl name rm --force blog; ctl ipfs gc").ok();
    assert_eq!(page(&peer, &address), "one", "a tenant follows it");
}
