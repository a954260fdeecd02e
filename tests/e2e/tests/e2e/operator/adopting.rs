//! `ipfs adopt` takes over a real Kubo (moving-from-kubo.md).

use cluster_e2e::operator::{Ran, json, script_with_ipfs};
use cluster_testkit::{
    kubo::KuboBinary,
    peer::{Holder::Node, TestPeer},
    process::KillOnDrop,
    programs::Programs,
};
use std::{
    fs,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

pub(super) const VERDICT: &str = "Kubo may be stopped and deleted";

/// A public node that meets nobody.
pub(super) const ALONE: [(&str, &str); 4] = [
    ("CLUSTER_EMBEDDED_PUBLIC", "true"),
    ("CLUSTER_EMBEDDED_PUBLICLISTENMULTIADDRESS", "/ip4/127.0.0.1/tcp/0"),
    ("CLUSTER_EMBEDDED_PUBLICBOOTSTRAP", ""),
    ("CLUSTER_EMBEDDED_PUBLICROUTERS", ""),
];

/// Runs a script in which `kubo` works on the folder `kubo`, and `ipfs` talks to the proxy.
#[track_caller]
pub(super) fn run(peer: &TestPeer, text: &str) -> String {
    let binary = KuboBinary::find_or_build(None).unwrap();
    let kubo = format!(r#"kubo() {{ IPFS_PATH=kubo IPFS_TELEMETRY=off {:?} "$@"; }}"#, binary.path());
    script_with_ipfs(peer, &format!("{kubo}\n{text}")).ok()
}

pub(super) fn start_kubo(peer: &TestPeer) -> KillOnDrop {
    let mut daemon = Command::new(KuboBinary::find_or_build(None).unwrap().path());
    daemon.args(["daemon", "--offline"]).env("IPFS_PATH", peer.path("kubo")).env("IPFS_TELEMETRY", "off");
    let kubo = KillOnDrop(daemon.stdout(fs::File::create(peer.path("log")).unwrap()).spawn().unwrap());
    peer.until("Kubo runs", || Ok(fs::read_to_string(peer.path("log"))?.contains("Daemon is ready")))
        .unwrap();
    kubo
}

pub(super) fn adopt(peer: &TestPeer, options: &[&str]) -> Command {
    let mut command = Command::new(Programs::build().unwrap().service);
    command
        .arg("--config")
        .arg(peer.peer.base())
        .args(["ipfs", "adopt"])
        .args(options)
        .arg(peer.path("kubo"));
    command.envs(peer.peer.variables().iter().cloned());
    command
}

pub(super) fn text(peer: &TestPeer, file: &str) -> String {
    fs::read_to_string(peer.path(file)).unwrap().trim().to_owned()
}

/// Both records have expired: one is in a packed table of the datastore, and one in its log.
fn filled_kubo(peer: &TestPeer, pins: usize) -> KillOnDrop {
    run(
        peer,
        &format!(
            r#"kubo init --profile=test; sed -i 's/"compression": "none"/"compression": "snappy"/' kubo/config
        mkdir small site; for n in $(seq {pins}); do echo $n $RANDOM >small/$n; done
        for file in site/page note large; do head -c {} /dev/urandom >$file; done
        kubo key gen 'my blog' >blog.id; kubo add -rQ --pin=false site >site.cid
        kubo name publish --allow-offline -k 'my blog' -t 1ns --sequence 41 $(<site.cid)/page || true"#,
            300_000 + 3000 * pins
        ),
    );
    let kubo = start_kubo(peer);
    run(
        peer,
        r#"(ls small | xargs -n 500) | while read names; do kubo add $(printf 'small/%s ' $names); done >added
        kubo add -Q --cid-version=1 --pin-name 'a large & one' large >large.cid
        echo '[{"/":"bafkreigaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"}]' | kubo dag put >direct.cid
        kubo pin add -r=false --name top $(<direct.cid)
        kubo files write -p -e /deep/note note; kubo files flush; kubo files stat --hash / >files.cid; kubo id -f '<id>' >self.id
        kubo name publish --allow-offline -t 1ns --sequence 7 $(<large.cid) || true"#,
    );
    kubo
}

fn moves_in(pins: usize) {
    let factors = [("CLUSTER_REPLICATIONFACTORMIN", "2"), ("CLUSTER_REPLICATIONFACTORMAX", "2")];
    let mut peer = TestPeer::start(Node, &factors).unwrap();
    peer.limit += Duration::from_millis(20 * pins as u64);
    let other = peer.add_peer(Node, &factors).unwrap();
    let kubo = filled_kubo(&peer, pins);
    // Kubo writes the files directly in `blocks` by itself, some seconds after its last change.
    let folder = || {
        run(&peer, "find kubo -regex 'kubo/blocks/[^/][^/][^/]+' -prune -o -type f -exec cksum {} + | sort")
    };
    let cluster = || run(&peer, "ctl pin ls | sort; ctl name ls | wc -l; cat peer/adopted-* || true");
    let before = folder();
    let empty = cluster();

    let trial = Ran::of(&mut adopt(&peer, &["--dry-run"])).ok();
    let needed: usize = trial.split_once(" bytes)").unwrap().0.rsplit('(').next().unwrap().parse().unwrap();
    let content: usize = run(&peer, "cat small/* site/page note large | wc -c").parse().unwrap();
    assert!((content..content + content / 50).contains(&needed) && !trial.contains(VERDICT), "{trial}");
    assert_eq!(cluster(), empty);
    assert!(peer.own_blocks(&text(&peer, "large.cid")).is_err());

    let began = Instant::now();
    let first = KillOnDrop(adopt(&peer, &[]).stdout(Stdio::null()).spawn().unwrap());
    peer.until("half is pinned", || Ok(peer.ctl(&["pin", "ls"])?.lines().count() > pins / 2)).unwrap();
    drop(first);
    let report = Ran::of(&mut adopt(&peer, &[])).ok();
    println!("{report}\nin {:?}", began.elapsed());
    assert!(report.contains(VERDICT));
    let adopted = cluster();
    assert!(Ran::of(&mut adopt(&peer, &[])).ok().contains("copied 0 blocks"));
    assert_eq!((cluster(), folder()), (adopted, before));

    drop(kubo);
    let [large, direct, files, own, blog] =
        ["large.cid", "direct.cid", "files.cid", "self.id", "blog.id"].map(|file| text(&peer, file));
    assert_eq!(run(&peer, "rm -r kubo; ctl ipfs gc >/dev/null; ipfs files stat --hash /"), files);
    peer.peer.kill().unwrap();
    let is_read = |path: String, file: &str| {
        assert!(other.get(&path, &[]).unwrap().body == fs::read(peer.path(file)).unwrap(), "{path}")
    };
    let added = text(&peer, "added");
    assert_eq!(added.lines().count(), pins);
    for words in added.lines().map(|line| Vec::from_iter(line.split(' '))) {
        is_read(format!("/ipfs/{}", words[1]), &format!("small/{}", words[2]));
    }
    is_read(format!("/ipfs/{files}/deep/note"), "note");
    is_read(format!("/ipfs/{large}"), "large");
    for (name, file, last) in
        [("self".to_owned(), "large", 7), (format!("my-blog-{}", &blog[blog.len() - 8..]), "site/page", 41)]
    {
        let name = json(&other, &format!("/names/{name}"));
        assert_eq!(name["versions"][0]["version"], last + 1, "{name}");
        is_read(name["address"].as_str().unwrap().to_owned(), file);
    }
    assert_eq!(run(&other, &format!("ipfs name resolve {own}")), format!("/ipfs/{large}"));
    assert_eq!(other.get(&format!("/ipfs/{direct}?format=raw"), &[]).unwrap().status, 200);
    for (cid, name, mode) in [(large, "a large & one", "recursive"), (direct, "top", "direct")] {
        let pin = json(&other, &format!("/allocations/{cid}"));
        assert!(pin["name"] == name && pin["mode"] == mode, "{pin}");
    }
}

#[test]
fn a_kubo_is_adopted_despite_a_kill_and_read_through_another_peer() {
    moves_in(20);
}

#[test]
#[ignore = "soak"]
fn ten_thousand_pins_move_in() {
    moves_in(10_000);
}

#[test]
fn intact_files_are_taken_and_a_later_run_brings_only_what_kubo_has_changed() {
    let mut peer = TestPeer::start(Node, &[]).unwrap();
    run(&peer, "kubo init --profile=test");
    let _kubo = start_kubo(&peer);
    run(
        &peer,
        r#"for name in lost edited gone; do echo "$name content" | kubo files write -p -e /a/b/$name; done
                mv $(grep -rl 'lost content' kubo/blocks) block"#,
    );
    let ran = Ran::of(&mut adopt(&peer, &[]));
    ran.fails_with("(problems: 1)");
    assert!(ran.out.contains(r#"cannot adopt "/a/b/lost""#), "{ran:?}");
    assert_eq!(run(&peer, "ipfs files ls /a/b"), "edited\ngone");

    peer.peer.kill().unwrap();
    run(&peer, "rm -r peer/blocks");
    peer.peer.start().unwrap();
    Ran::of(&mut adopt(&peer, &[])).fails_with("not everything");
    assert_eq!(run(&peer, "ipfs files read /a/b/gone"), "gone content");

    run(
        &peer,
        "kubo block put block; echo newer | kubo files write -t /a/b/edited
        ipfs files rm /a/b/gone; echo ours | ipfs files write -e /a/b/own",
    );
    assert!(Ran::of(&mut adopt(&peer, &[])).ok().contains(VERDICT));
    let read = || run(&peer, "for name in $(ipfs files ls /a/b); do ipfs files read /a/b/$name; done");
    assert_eq!(read(), "newer\nlost content\nours");

    run(&peer, "ipfs files mv /a /moved");
    assert!(Ran::of(&mut adopt(&peer, &[])).ok().contains("everything but 1 "));
    run(&peer, "ipfs files mv /moved /a");

    run(&peer, "for program in kubo ipfs; do echo $program | $program files write -t /a/b/edited; done");
    let ran = Ran::of(&mut adopt(&peer, &[]));
    assert!(ran.out.contains("/a/b/edited exists with other content"), "{ran:?}");
    assert_eq!(read(), "ipfs\nlost content\nours");
}

#[test]
fn losses_are_reported_later_changes_stay_and_the_peer_id_moves() {
    let mut peer = TestPeer::start(Node, &ALONE).unwrap();
    run(&peer, "kubo init --profile=test");
    Ran::of(&mut adopt(&peer, &[])).fails_with("ipfs daemon --offline");
    let kubo = start_kubo(&peer);
    let cids = run(
        &peer,
        r#"for name in lost rotten good gone; do echo "$name content" >$name; kubo add -Qw --pin-name $name $name; done
        cp -r kubo/blocks intact; rm $(grep -rl 'lost content' kubo/blocks); echo x >>$(grep -rl 'rotten content' kubo/blocks)"#,
    );
    let [lost, rotten, good, gone] = Vec::from_iter(cids.lines())[..] else { panic!("{cids}") };
    let is_pinned = |cid: &str| peer.rest("GET", &format!("/allocations/{cid}")).unwrap().status == 200;
    for (options, pinned) in
        [(&["--dry-run"][..], [false; 3]), (&[], [false, false, true]), (&["--fetch-lost"], [true; 3])]
    {
        let ran = Ran::of(&mut adopt(&peer, options));
        ran.fails_with("(problems: 2)");
        let has = |cid, fault| ran.out.lines().any(|line| line.contains(cid) && line.ends_with(fault));
        assert!(has(lost, "is lost") && has(rotten, "is damaged") && !ran.out.contains(VERDICT), "{ran:?}");
        assert_eq!([lost, rotten, good].map(is_pinned), pinned);
    }

    run(
        &peer,
        &format!(
            "cp -r intact/* kubo/blocks; kubo add --pin=false lost; kubo name publish --allow-offline {gone}
        ctl pin edit --name newer {good}; ctl pin rm {gone}; kubo key gen twin; ipfs key gen twin"
        ),
    );
    assert_eq!(peer.rest("POST", &format!("/names/self/publish?path=/ipfs/{good}")).unwrap().status, 200);
    let report = Ran::of(&mut adopt(&peer, &["--peer-id"])).ok();
    assert!(report.contains("is the name twin-"), "{report}");
    assert!(report.contains("everything but 1 ") && !is_pinned(gone), "{report}");
    assert_eq!(json(&peer, &format!("/allocations/{good}"))["name"], "newer");
    assert_eq!(
        run(&peer, &format!("ipfs name resolve; ipfs cat {lost}/lost")),
        format!("/ipfs/{good}\nlost content")
    );

    let id = run(&peer, "kubo id -f '<id>'");
    drop(kubo);
    peer.peer.stop().and_then(|()| peer.peer.start()).unwrap();
    assert_eq!(run(&peer, "ipfs id -f '<id>'"), id);
    let proxy = format!(
        "/ip4/127.0.0.1/tcp/{}",
        cluster_testkit::peer::port_in(&peer.peer, cluster_e2e::operator::PROXY).unwrap()
    );
    Ran::of(&mut adopt(&peer, &["--api", &proxy])).fails_with("is not the Kubo of this folder");
}
