//! What a Kubo has besides pins and files: `ipfs adopt` and `ipfs move` carry it along, refuse, or name it.

use super::adopting::{ALONE, VERDICT, adopt, run, start_kubo, text};
use cluster_e2e::operator::{Ran, json};
use cluster_testkit::peer::{Holder, TestPeer};
use std::{
    fs,
    os::unix::fs::{MetadataExt, chown},
};

/// Prints the CIDs of new content, which `Import.…` decides.
const NEW_CIDS: &str = "PROGRAM add -Q new; echo new | PROGRAM block put; echo 1 | PROGRAM dag put
    PROGRAM files write -p -e /a/b new; PROGRAM files mkdir /c; PROGRAM files stat --hash /";

fn all_is_as_before(profile: &str, gateway: &str) {
    let peer = TestPeer::start(Holder::Node, &[]).unwrap();
    run(
        &peer,
        &format!(
            r#"kubo init --profile=test,{profile},unixfs-v1-2025; kubo config Import.HashFunction blake3
            kubo config --json Addresses.Gateway '[{gateway}]'; kubo pin remote service add far http://127.0.0.1:1 hidden-token
            for file in new loose page bad; do head -c 1500000 /dev/urandom >$file; done; truncate -s 100 bad
            cp -r kubo twin; {} >expected
            kubo add -Q bad >bad.cid; mkdir -p kubo/denylists/more; echo /ipfs/$(<bad.cid) >kubo/denylists/more/own.deny
            loose=$(kubo add -Q --pin=false loose); echo "{{\"file\":{{\"/\":\"$loose\"}}}}" | kubo dag put >loose.cid
            kubo key gen blog >blog.id; kubo name publish --allow-offline -k blog --sequence 41 $(kubo add -Q --pin=false page)
            touch kubo/notes.txt"#,
            format_args!("({})", NEW_CIDS.replace("PROGRAM", "kubo --repo-dir twin"))
        ),
    );
    let kubo = start_kubo(&peer);
    let trial = Ran::of(&mut adopt(&peer, &["--dry-run"])).ok();
    for named in [
        "own.deny",
        "which is on a denylist",
        "Import.CidVersion = 1",
        "SizeEstimation = block for the MFS",
        "Pinning.RemoteServices",
        "notes.txt",
        "unpinned blocks, about 1.43 MiB",
    ] {
        assert!(trial.contains(named) && !trial.contains("hidden-token"), "{named}: {trial}");
    }
    assert!(!peer.peer.base().join("kubo-import.json").exists());
    for options in [&["--keep-unpinned"][..], &[]] {
        let report = Ran::of(&mut adopt(&peer, options)).ok();
        assert!(report.contains(VERDICT) && !report.contains("--keep-unpinned"), "{report}");
    }
    drop(kubo);

    run(
        &peer,
        "rm -r kubo; ctl ipfs gc; ipfs cat $(<loose.cid)/file | cmp - loose; ipfs cat /ipns/$(<blog.id) | cmp - page",
    );
    assert_eq!(peer.get(&format!("/ipfs/{}", text(&peer, "bad.cid")), &[]).unwrap().status, 410);
    assert_eq!(run(&peer, &NEW_CIDS.replace("PROGRAM", "ipfs")), text(&peer, "expected"));
    let version = json(&peer, "/names/blog")["versions"][0]["version"].as_u64().unwrap();
    assert!(if gateway.is_empty() { version > 1 << 30 } else { version == 42 }, "{version}");
}

#[test]
fn a_kubo_on_flatfs_can_be_deleted() {
    all_is_as_before("flatfs", r#""/ip4/127.0.0.1/tcp/0""#);
}

#[test]
fn a_kubo_on_pebble_can_be_deleted() {
    all_is_as_before("pebbleds", r#""/ip4/127.0.0.1/tcp/0""#);
}

#[test]
fn a_kubo_on_badger_and_without_a_gateway_can_be_deleted() {
    all_is_as_before("badgerds", "");
}

#[test]
fn private_content_needs_consent_and_unusual_keys_sign() {
    let peer = TestPeer::start(Holder::Node, &ALONE).unwrap();
    let cid = run(
        &peer,
        r#"kubo init --profile=test --algorithm rsa --bits 2560 >/dev/null; cid=$(echo salaries | kubo add -Q); echo $cid
        openssl genpkey -algorithm rsa -pkeyopt rsa_keygen_pubexp:3 -out three.pem; kubo key import -f pem-pkcs8-cleartext three three.pem >&2
        for key in self three; do kubo name publish -Q --allow-offline -k $key $cid >>names; done
        kubo key gen -t secp256k1 curve >curve.id; kubo key export -f pem-pkcs8-cleartext curve; kubo key rm curve >&2
        printf '/key/swarm/psk/1.0.0/\n/base16/\n%064d\n' 5 >kubo/swarm.key"#,
    );
    let _kubo = start_kubo(&peer);
    for options in [&["--dry-run"][..], &[]] {
        Ran::of(&mut adopt(&peer, options)).fails_with("--allow-public");
    }
    assert!(peer.own_blocks(&cid).is_err());

    let ran = Ran::of(&mut adopt(&peer, &["--allow-public", "--peer-id"]));
    ran.fails_with("(problems: 1)");
    assert!(ran.out.contains("cannot adopt the peer ID"), "{ran:?}");
    for name in text(&peer, "names").lines() {
        fs::write(
            peer.path("record"),
            peer.get(&format!("/ipns/{name}?format=ipns-record"), &[]).unwrap().body,
        )
        .unwrap();
        let verdict = run(&peer, &format!("kubo name inspect --verify {name} <record"));
        assert!(verdict.contains("Valid: true") && verdict.contains(&cid), "{verdict}");
    }
    assert_eq!(run(&peer, "ipfs key import -f pem-pkcs8-cleartext curve curve.pem"), text(&peer, "curve.id"));
}

#[test]
fn an_open_gateway_needs_consent_and_obeys_the_denylists_of_the_user() {
    let mut peer = TestPeer::start(Holder::Node, &[]).unwrap();
    let [open, local] = ["0.0.0.0", "127.0.0.1"].map(|ip| format!("/ip4/{ip}/tcp/{}", peer.ipfs.gateway));
    peer.peer.set_variable("CLUSTER_GATEWAY_LISTENMULTIADDRESS", &open);
    peer.peer.stop().and_then(|()| peer.start_again()).unwrap();
    let bad = run(
        &peer,
        r"kubo init --profile=test >/dev/null; printf '/key/swarm/psk/1.0.0/\n/base16/\n%064d\n' 5 >kubo/swarm.key
        mkdir -p home/.config/ipfs/denylists; echo /ipfs/$(echo bad | kubo add -Q) | tee home/.config/ipfs/denylists/a.deny",
    );
    let _kubo = start_kubo(&peer);
    // Only the running peer knows where it listens.
    Ran::of(adopt(&peer, &[]).env("CLUSTER_GATEWAY_LISTENMULTIADDRESS", local)).fails_with("--allow-public");
    Ran::of(adopt(&peer, &["--allow-public"]).env("HOME", peer.path("home")).env_remove("XDG_CONFIG_HOME"))
        .ok();
    run(&peer, "rm -r home");
    assert_eq!(peer.get(&bad, &[]).unwrap().status, 410);
}

#[test]
fn a_move_takes_settings_and_denylists_and_names_the_rest() {
    let mut peer = TestPeer::start(Holder::Kubo, &[]).unwrap();
    let kubo = peer.ipfs.kubo.as_ref().unwrap();
    kubo.ipfs(&["config", "--json", "Import.CidVersion", "1"]).unwrap();
    let folder = kubo.repo_path();
    let loose = kubo.add_random(1 << 20).unwrap();
    _ = kubo.ipfs(&["pin", "rm", &loose]);
    let bad = run(
        &peer,
        &format!(
            "cd {folder:?}; mkdir denylists; touch swarm.key; echo /ipfs/$(echo bad | ipfs add -Q) | tee denylists/a.deny"
        ),
    );
    peer.peer.stop().unwrap();
    for (is_public, expected) in [("true", "--allow-public"), ("false", "unpinned blocks, about 1.00 MiB")] {
        peer.peer.set_variable("CLUSTER_EMBEDDED_PUBLIC", is_public);
        let said =
            String::from_utf8(peer.peer.command(&["ipfs", "move", "--to", "embedded"]).unwrap().stderr)
                .unwrap();
        assert!(said.contains(expected), "{said}");
    }
    peer.ipfs.kubo = None;
    peer.peer.start().unwrap();
    let said = run(&peer, &format!("echo new | ipfs add -Q; ! ipfs cat {bad} 2>&1"));
    assert!(said.starts_with("bafk") && said.contains("denylist"), "{said}");
}

#[test]
fn programs_find_the_peer_by_its_link_which_spares_a_kubo() {
    let peer = TestPeer::start(Holder::Node, &[]).unwrap();
    let link = || peer.peer.run(&["ipfs", "link", peer.path("kubo").to_str().unwrap()]);
    run(&peer, "kubo init --profile=test");
    assert!(link().is_err() && !peer.path("kubo/api").exists());
    run(&peer, "rm -r kubo");
    link().and_then(|_| link()).unwrap();
    assert_eq!(run(&peer, "kubo id -f '<id>'"), peer.peer.id());
    assert_eq!(text(&peer, "kubo/gateway"), format!("http://127.0.0.1:{}", peer.ipfs.gateway));
}

#[test]
#[ignore = "needs root"]
fn what_root_writes_belongs_to_the_user_of_the_peer() {
    let mut peer = TestPeer::start(Holder::Node, &ALONE).unwrap();
    peer.peer.stop().unwrap();
    run(&peer, "chown -R 4321:4321 peer; kubo init --profile=test,unixfs-v1-2025; echo a | kubo add");
    chown(peer.path("kubo"), Some(1234), None).unwrap();
    peer.peer.start().unwrap();
    let _kubo = start_kubo(&peer);
    Ran::of(&mut adopt(&peer, &["--peer-id"])).ok();
    peer.peer.stop().unwrap();
    let export = peer.path("pins").display().to_string();
    for command in [
        &["state", "export", "-f", &export][..],
        &["state", "import", "-f", &export],
        &["ipfs", "trust-pinset"],
    ] {
        peer.peer.run(command).unwrap();
    }
    peer.peer.command(&["doctor"]).unwrap();
    assert_eq!(peer.peer.base().join("public-identity.key").metadata().unwrap().uid(), 4321);
    assert_eq!(run(&peer, "find peer ! -uid 4321"), "");
}
