//! `cluster-ctl get` over a connection that fails.

use cluster_e2e::{
    faulty_proxy::{Fault, FaultyProxy},
    operator::{Ran, script},
};
use cluster_testkit::{
    content::chain_car,
    peer::{Holder::Node, TestPeer},
    process::KillOnDrop,
    programs::Programs,
};
use std::{fs, process::Command};

const MIB: usize = 1 << 20;

/// Makes `film` and `tree`, each of about 4 MiB. The tree has shards, inlined blocks, a symlink and stored modes.
const CONTENT: &str = "mkdir -p out tree/{a,b,c}; head -c 4M /dev/urandom >film
    head -c 1M /dev/urandom | split -b 16K - tree/a/; head -c 3M /dev/urandom | split -b 1536K - tree/b/
    echo tiny >tree/a/tiny; : >tree/a/empty; ln -s tiny tree/a/link; chmod 400 tree/a/aa; cp tree/a/ab tree/c/twin";
const ADD_TREE: &str = "ctl add -rQ --cid-version 1 --inline --preserve-mode --max-directory-links 20 tree";

/// A peer with that content, behind a proxy. Downloads go to its folder `out`.
struct Site {
    peer: TestPeer,
    proxy: FaultyProxy,
    film: String,
    tree: String,
}

impl Site {
    fn start() -> Self {
        let peer = TestPeer::start(Node, &[]).unwrap();
        let film = script(&peer, &format!("{CONTENT}; ctl add -Q film")).ok();
        let tree = script(&peer, ADD_TREE).ok();
        Self { proxy: FaultyProxy::start(peer.peer.socket().unwrap()), peer, film, tree }
    }

    fn run(&self, text: &str) -> String {
        script(&self.peer, text).ok()
    }

    fn command(&self, words: &str) -> Command {
        let mut get = Command::new(Programs::build().unwrap().ctl);
        get.current_dir(self.peer.path("out")).args(["-l", &self.proxy.address.to_string(), "get"]);
        get.args(words.split(' '));
        get
    }

    /// Returns what a download that succeeds says, and how many bytes it moves.
    fn get(&self, words: &str) -> (String, usize) {
        let ran = Ran::of(&mut self.command(words));
        assert_eq!(ran.code, 0, "{ran:?}");
        (ran.err, self.proxy.reset().bytes)
    }

    /// Lets a download fail after 3 MiB.
    fn break_off(&self, words: &str) {
        self.proxy.fail_after(3 * MIB, Fault::Outage);
        Ran::of(&mut self.command(&format!("--retry-for 0 {words}")))
            .fails_with("repeat the command to resume");
        self.proxy.reset();
    }

    /// Returns a download that retries in an outage after 3 MiB.
    fn interrupted(&self, words: &str) -> KillOnDrop {
        self.proxy.fail_after(3 * MIB, Fault::Outage);
        let log = self.peer.path("get.log");
        let get = KillOnDrop(self.command(words).stderr(fs::File::create(&log).unwrap()).spawn().unwrap());
        self.peer.until("it retries", || Ok(fs::read_to_string(&log)?.contains("is retried"))).unwrap();
        get
    }

    /// Asserts that `out` has nothing but `got`, which equals `original`, and empties it.
    #[track_caller]
    fn assert_got(&self, original: &str) {
        let modes = |path| format!("<(find {path} -printf '%P %m\\n' | sort)");
        let compare = format!(
            "diff -r --no-dereference {original} out/got; diff {} {}",
            modes(original),
            modes("out/got")
        );
        assert_eq!(self.run(&format!("{compare}; ls -A out; rm -rf out/got")), "got");
    }
}

#[test]
fn a_repeated_download_moves_only_what_is_missing() {
    let site = Site::start();
    site.run(&format!("ctl get --car -o tree.car {}", site.tree));
    for (words, original) in [
        (format!("-o got {}", site.film), "film"),
        (format!("-o got {}", site.tree), "tree"),
        (format!("-o got --car {}", site.tree), "tree.car"),
    ] {
        for signal in [None, Some("KILL"), Some("INT")] {
            match signal {
                None => site.break_off(&words),
                Some(signal) => {
                    let mut get = site.interrupted(&words);
                    site.run(&format!("kill -{signal} {}", get.0.id()));
                    get.0.wait().unwrap();
                    site.proxy.reset();
                }
            }
            assert!(!site.peer.path("out/got").exists());
            let (said, moved) = site.get(&words);
            assert!(said.contains("MiB were already there") && moved < 2 * MIB, "{original} {moved}: {said}");
            site.assert_got(original);
        }
    }
}

#[test]
fn a_folder_that_exists_is_filled_by_a_repeated_download() {
    let site = Site::start();
    let words = |site: &Site| format!("-o got {}", site.tree);
    // Several entries come in parallel batches, so a cut connection may leave nothing that is whole.
    let late = site.run("mkdir out/got; ctl add -Q --no-pin --cid-version 1 --preserve-mode tree/b/ab");
    site.peer.until("it is denied", || Ok(site.peer.ctl(&["deny", "add", &late]).is_ok())).unwrap();
    Ran::of(&mut site.command(&words(&site))).fails_with("repeat the command to resume");
    site.run(&format!("ctl deny rm {late}"));
    assert!(site.run("ls out/got").starts_with("unfinished-get-"));
    assert!(site.get(&words(&site)).0.contains("already there"));
    site.assert_got("tree");
}

#[test]
fn no_damage_of_an_unfinished_download_reaches_the_result() {
    let site = Site::start();
    let flip = "flip() { printf 'damaged!' | dd of=$1 bs=1 seek=$2 conv=notrunc status=none; }; cd out/unfinished-get-*";
    site.run(&format!("ctl get --car -o film.car {}; mkdir outside", site.film));
    let of_files =
        ["flip 1 5", "flip 1 1500000", "truncate -s 700000 1", "truncate -s 9M 1", "rm 1; mkdir 1"];
    let of_journal = [
        "flip journal 0",
        "flip journal 1000",
        "truncate -s -5 journal",
        "truncate -s 1M journal",
        "rm journal",
    ];
    let of_trees = [
        "chmod u+w 1/a/aa; flip 1/a/aa 9; chmod u-w 1/a/aa",
        "echo more >>1/a/ac; echo tinx >1/a/tiny; ln -sf other 1/a/link",
        "mkdir 1/stray; touch 1/a/stray 1/stray/too; rm 1/a/ad",
        "rm -rf 1/a 1/b/aa; ln -s ../../../outside 1/a; ln -s ../../../../outside/file 1/b/aa",
    ];
    for (words, original, damages) in [
        (format!("-o got {}", site.film), "film", [of_files, of_journal].as_flattened()),
        (format!("-o got --car {}", site.film), "film.car", &of_files[..4]),
        (format!("-o got {}", site.tree), "tree", &of_trees),
    ] {
        for damage in damages {
            eprintln!("{original}: {damage}");
            site.break_off(&words);
            site.run(&format!("{flip}; {damage}"));
            site.get(&words);
            site.assert_got(original);
        }
    }
    assert_eq!(site.run("ls -A outside"), "");
}

#[test]
fn downloads_to_one_place_keep_apart() {
    let site = Site::start();
    let [film, tree] = [&site.film, &site.tree].map(|cid| format!("--force -o got {cid}"));
    site.break_off(&film);
    assert!(!site.get(&tree).0.contains("already there"));
    site.assert_got("tree");

    let mut first = site.interrupted(&film);
    site.run(&format!("ctl get -o out/got {}; cmp film out/got; ls -d out/unfinished-get-*", site.film));
    site.proxy.reset();
    assert!(first.0.wait().unwrap().success());
    site.assert_got("film");

    site.break_off(&film);
    let other = format!("ctl get -o out/other {}; rm out/other; ls out | wc -l", site.film);
    assert_eq!(site.run(&other), "1");
    assert_eq!(site.run(&format!("touch -d '8 days ago' out/*/*; {other}")), "0");
}

#[test]
fn a_download_outlasts_a_dropped_connection_and_a_restart() {
    let mut site = Site::start();
    site.proxy.fail_after(MIB, Fault::Reset);
    let (said, moved) = site.get(&format!("-o got {}", site.tree));
    assert!(said.contains("is retried") && moved < 5 * MIB, "{moved}: {said}");
    site.assert_got("tree");

    site.proxy.fail_after(MIB, Fault::Reset);
    let output = site.command(&format!("-o - {}", site.film)).output().unwrap();
    assert!(output.status.success() && output.stdout == fs::read(site.peer.path("film")).unwrap());

    let mut get = site.interrupted(&format!("-o got {}", site.film));
    site.peer.peer.kill().unwrap();
    site.proxy.reset();
    site.peer.start_again().unwrap();
    assert!(get.0.wait().unwrap().success());
    assert!(site.proxy.reset().bytes < 2 * MIB);
    site.assert_got("film");
}

#[test]
fn a_download_gives_up_on_a_silent_connection() {
    let site = Site::start();
    site.proxy.fail_after(3 * MIB, Fault::Silence);
    let (said, moved) = site.get(&format!("-o got {}", site.film));
    assert!(said.contains("has sent nothing") && moved < 5 * MIB, "{moved}: {said}");
    site.assert_got("film");
}

#[test]
fn retries_end_in_time_and_at_an_error_that_lasts() {
    let site = Site::start();
    site.proxy.fail_after(MIB, Fault::Outage);
    Ran::of(&mut site.command(&format!("--retry-for 300ms {}", site.film))).fails_with("is retried");

    let at_once = |cid: &str| {
        let ran = Ran::of(&mut site.command(cid));
        assert!(ran.code != 0 && !ran.err.contains("is retried"), "{ran:?}");
    };
    // The outage goes on, so the peer has never answered.
    at_once(&site.film);
    site.proxy.reset();
    site.run("ctl deny add $(ctl add -Q --cid-version 1 --preserve-mode tree/b/ab)");
    at_once(&site.tree);
    at_once(&format!("--car {}", site.tree));
}

#[test]
fn a_chain_costs_no_request_for_each_link() {
    let holder = TestPeer::start(Node, &[]).unwrap();
    let peer = holder.add_peer(Node, &[]).unwrap();
    let (chain, car) = chain_car(400, 10 << 10).unwrap();
    fs::write(peer.path("chain.car"), car).unwrap();
    let only_there =
        ["--format", "car", "--rmin", "1", "--rmax", "1", "--allocs", holder.peer.id(), "--wait"];
    holder.add(&peer.path("chain.car"), &only_there).unwrap();
    fs::create_dir(peer.path("out")).unwrap();
    let proxy = FaultyProxy::start(peer.peer.socket().unwrap());
    let site = Site { peer, proxy, film: String::new(), tree: String::new() };
    let words = format!("--car -o got {chain}");
    let requests = || {
        Ran::of(&mut site.command(&words)).ok();
        site.assert_got("chain.car");
        site.proxy.reset().requests
    };
    assert_eq!(requests(), 1);
    site.break_off(&words);
    assert!(requests() < 10);
    site.proxy.hide_route("/dag?");
    assert_eq!(requests(), 401);
}
