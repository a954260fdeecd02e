//! `add` and `publish` send only what the cluster lacks.

mod mapped_files;
mod random_edits;
mod resuming;

use cluster_e2e::{
    faulty_proxy::FaultyProxy,
    operator::{Ran, script, tenant},
};
use cluster_testkit::{
    cluster::Cluster,
    peer::{
        Holder::{self, GoIpfs0_12, Kubo, Node},
        TestPeer,
    },
    programs::Programs,
    service::shifted_clock,
};
use std::process::Command;

const MIB: usize = 1 << 20;

/// Makes `tree`, of 5 MiB.
const TREE: &str = "mkdir -p tree/{a,b,empty}; head -c 2M /dev/urandom | split -b 16K - tree/a/
    head -c 3M /dev/urandom >tree/b/large; echo tiny >tree/tiny; : >tree/a/nothing; ln -s tiny tree/link; cp tree/a/ab tree/twin";

/// A cluster whose first member is behind a proxy, and has the files in its folder.
struct Site {
    cluster: Cluster,
    proxy: FaultyProxy,
}

impl Site {
    fn start(holders: &[Holder], environment: &[(&str, &str)]) -> Self {
        let cluster = Cluster::start("crdt", holders, environment).unwrap();
        script(&cluster.members[0], TREE).ok();
        Self { proxy: FaultyProxy::start(cluster.members[0].peer.socket().unwrap()), cluster }
    }

    fn peer(&self) -> &TestPeer {
        &self.cluster.members[0]
    }

    fn run(&self, text: &str) -> String {
        script(self.peer(), text).ok()
    }

    /// The clock of the program is ahead, so that it caches files that are new.
    fn command(&self, words: &str) -> Command {
        let [env, variables @ ..] = shifted_clock("+1h");
        let mut ctl = Command::new(env);
        ctl.args(variables).arg(Programs::build().unwrap().ctl).env("NO_FAKE_STAT", "1");
        ctl.current_dir(self.peer().path("")).env("XDG_CACHE_HOME", self.peer().path("cache"));
        ctl.args(["-l", &self.proxy.address.to_string()]).args(words.split_whitespace());
        ctl
    }

    fn ctl(&self, words: &str) -> Ran {
        Ran::of(&mut self.command(words))
    }

    /// Returns the output of a command that succeeds, and how many bytes it has sent.
    fn send(&self, words: &str) -> (String, usize) {
        self.proxy.reset();
        (self.ctl(words).ok(), self.proxy.reset().uploaded)
    }

    fn holders_of(&self, root: &str) -> Vec<&TestPeer> {
        let pin = self.run(&format!("ctl pin ls {root}"));
        self.cluster.members.iter().filter(|member| pin.contains(member.peer.id())).collect()
    }

    /// Collects garbage, and reads the file at `path` below `root` from the store of each of `holders`.
    fn assert_stored(&self, holders: &[&TestPeer], root: &str, path: &str, file: &str) {
        let content = std::fs::read(self.peer().path(file)).unwrap();
        for holder in holders {
            holder.until_pinned(root).unwrap();
            holder.ctl(&["ipfs", "gc", "--local"]).unwrap();
            assert!(
                holder.stored(&format!("{root}{path}")).unwrap() == content,
                "{file} on {}",
                holder.name()
            );
        }
    }
}

#[test]
fn each_import_option_gives_the_output_of_a_full_upload() {
    let site = Site::start(&[Node], &[]);
    for options in [
        "tree",
        "tree/b/large",
        "-w tree/b/large",
        "tree/b tree/a tree/link",
        "--cid-version 1 --inline --max-directory-links 20 --max-hamt-fanout 16 tree",
        "--layout trickle --chunker size-65536 --max-file-links 5 --raw-leaves tree",
        "--preserve-mode --preserve-mtime --hash blake3 --ignore a[b-z] tree",
        "--profile unixfs-v1-2025 --no-pin --local tree",
    ] {
        let add = |more: &str| site.send(&format!("--enc json add -r {options} {more}"));
        let (first, _) = add("");
        let (again, sent) = add("");
        assert!(sent < MIB / 10, "{options}: {sent}");
        assert_eq!([&first, &again], [&add("--full").0; 2], "{options}");
    }
    let root = site.ctl("add -rQ tree").ok();
    site.run(&format!("ctl get --car -o tree.car {root}"));
    let (again, sent) = site.send("--enc json add --format car tree.car");
    assert!(sent < MIB / 10, "{sent}");
    assert_eq!(again, site.ctl("--enc json add --format car --full tree.car").ok());
    for bad in ["--chunker no tree", "--raw-leaves --preserve-mode tree", "--format car tree/b/large"] {
        let [incremental, full] = ["", "--full"].map(|more| site.ctl(&format!("add -r {bad} {more}")));
        assert_eq!((incremental.code, incremental.out), (2, full.out));
    }
}

fn a_new_version_goes_to_the_holders_of_the_old(holders: &[Holder]) {
    let site = Site::start(holders, &[]);
    let add = "add -rQ --replication 2 tree";
    let old = site.ctl(add).ok();
    // The edit keeps size and mtime.
    site.run("touch -r tree/a/aa time; head -c 16K /dev/urandom >tree/a/aa; touch -r time tree/a/aa");
    let (new, sent) = site.send(add);
    // Neither the blocks nor the CIDs of the other files travel.
    assert!(sent < 32 << 10, "{sent}");
    let [before, holders] = [&old, &new].map(|root| site.holders_of(root));
    assert!(before.iter().map(|peer| peer.name()).eq(holders.iter().map(|peer| peer.name())));
    site.run(&format!("ctl pin rm {old}"));
    site.assert_stored(&holders, &new, "/a/aa", "tree/a/aa");
    site.assert_stored(&holders, &new, "/b/large", "tree/b/large");

    let (again, sent) = site.send(&format!("{add} --cid-version 0"));
    assert!(again == new && sent < MIB / 10, "without a cache: {sent}");
}

#[test]
fn nodes_take_a_new_version() {
    a_new_version_goes_to_the_holders_of_the_old(&[Node, Node, Node]);
}

#[test]
fn kubo_and_an_old_one_take_a_new_version() {
    a_new_version_goes_to_the_holders_of_the_old(&[Kubo, GoIpfs0_12]);
}

fn what_is_left_out_is_checked_and_protected(holder: Holder) {
    let site = Site::start(&[holder], &[]);
    let old = site.ctl("add -rQ --wait tree").ok();
    site.run("echo new >tree/tiny");
    let new = site.ctl("add -rQ --no-pin tree").ok();
    site.run(&format!("ctl pin rm --wait {old}; ctl ipfs gc; ctl pin add {new}"));
    site.assert_stored(&[site.peer()], &new, "/b/large", "tree/b/large");

    // The cache says that all files are below a root of which only the block itself is left.
    site.run("rm -r tree; mkdir tree; head -c 3M /dev/urandom >tree/large");
    let root = site.ctl("add -rQ --wait tree").ok();
    let block = site.peer().rest("GET", &format!("/blocks/{root}")).unwrap().body;
    std::fs::write(site.peer().path("block"), block).unwrap();
    site.run(&format!("ctl add --raw-leaves --wait block; ctl pin rm --wait {root}"));
    if let Some(kubo) = &site.peer().ipfs.kubo {
        // Guards go only after a minute.
        let guards = kubo.pins("recursive").unwrap().into_iter().filter(|pin| pin.starts_with("bafyrei"));
        guards.for_each(|guard| _ = kubo.ipfs(&["pin", "rm", &guard]));
    }
    site.run("ctl ipfs gc");
    let again = site.ctl("add -rQ tree");
    assert!(again.err.contains("reading all files again") && again.out == root, "{again:?}");
    site.assert_stored(&[site.peer()], &root, "/large", "tree/large");
}

#[test]
fn a_node_checks_and_protects_what_is_left_out() {
    what_is_left_out_is_checked_and_protected(Node);
}

#[test]
fn kubo_checks_and_protects_what_is_left_out() {
    what_is_left_out_is_checked_and_protected(Kubo);
}

#[test]
fn other_holders_fetch_what_the_client_leaves_out() {
    let site = Site::start(&[Node, Kubo, Node], &[]);
    site.ctl(&format!("add -r --replication 1 --allocations {} tree", site.cluster.id(2))).ok();
    site.run("echo new >tree/tiny");
    let (root, sent) = site.send("--enc json add -rQ --replication 3 --no-pin tree");
    assert!(sent < MIB / 10 && root.contains("\"copies\": 3"), "{sent} {root}");
    let root = serde_json::from_str::<serde_json::Value>(&root).unwrap()["cid"].as_str().unwrap().to_owned();
    for member in &site.cluster.members {
        assert_eq!(member.stored(&format!("{root}/b/large")).unwrap().len(), 3 * MIB);
    }
}

#[test]
fn a_mirror_of_two_thirds_of_a_node_is_added_again() {
    let site = Site::start(&[Node], &[("CLUSTER_EMBEDDED_STORAGEMAX", "96MiB")]);
    site.run("head -c 55M /dev/urandom >tree/z; head -c 20M /dev/urandom >garbage");
    site.ctl("add -r --wait tree").ok();
    // Garbage must go for the new file, which comes first. Without a cache, all the rest seems new too.
    site.run("ctl pin rm --wait $(ctl add -Q --wait garbage); head -c 12M /dev/urandom >tree/0; rm -r cache");
    let root = site.ctl("add -rQ tree").ok();
    site.assert_stored(&[site.peer()], &root, "/0", "tree/0");
    site.run("head -c 30M /dev/urandom >tree/1");
    site.ctl("add -rQ tree").fails_with("no space for more content");
}

#[test]
fn a_holder_is_passed_over_for_unrelated_content_or_if_it_lacks_room() {
    let mut site = Site::start(&[Node], &[("CLUSTER_EMBEDDED_STORAGEMAX", "64MiB")]);
    site.run("for n in 1 2; do { head -c 1M /dev/zero; head -c 3M /dev/urandom; } >image$n; done");
    ["image1", "tree"]
        .iter()
        .for_each(|path| _ = site.ctl(&format!("add -r --replication 1 --wait {path}")).ok());
    site.cluster.add_peer(Node, &[]).unwrap();
    let holder_of = |path: &str| {
        let root = site.ctl(&format!("add -rQ --replication 1 {path}")).ok();
        site.holders_of(&root)[0].peer.id().to_owned()
    };
    assert_eq!(holder_of("image2"), site.cluster.id(1));
    site.run("echo new >tree/tiny");
    assert_eq!(holder_of("tree"), site.cluster.id(0));
    site.run("head -c 56M /dev/urandom >tree/z");
    assert_eq!(holder_of("tree"), site.cluster.id(1));
}

fn tenants_get_past_no_limit(holder: Holder) {
    let site = Site::start(&[holder], &[]);
    let root = site.ctl("add -rQ tree").ok();
    site.peer()
        .until("tenants can be made", || Ok(site.peer().ctl(&["tenant", "create", "probe"]).is_ok()))
        .unwrap();
    let add = |token: &str| {
        site.proxy.reset();
        (Ran::of(site.command("add -rQ tree").env("CLUSTER_TOKEN", token)), site.proxy.reset().uploaded)
    };
    add(&tenant(site.peer(), "ann", "--max-bytes 4MB")).0.fails_with("403");
    let bob = tenant(site.peer(), "bob", "--max-bytes 12MB --max-requests 1");
    let (added, sent) = add(&bob);
    assert!(added.ok() == root && sent < MIB / 10, "{sent}");
    let (added, sent) = add(&site.run("ctl token create --scope pin only-add"));
    assert!(added.ok() == root && sent > 5 * MIB, "it must not learn what is stored: {sent}");

    // One leaf of a cached file.
    site.run("ctl deny add $(head -c 256K tree/b/large | ctl add -Q --no-pin -); echo new >tree/tiny");
    add(&bob).0.fails_with("is on the denylist");
    site.run("rm -r cache");
    add(&bob).0.fails_with("is on the denylist");
}

#[test]
fn tenants_of_a_node_get_past_no_limit() {
    tenants_get_past_no_limit(Node);
}

#[test]
fn tenants_of_kubo_get_past_no_limit() {
    tenants_get_past_no_limit(Kubo);
}

#[test]
fn without_offers_add_sends_everything_and_publish_what_the_last_version_lacks() {
    let mut site = Site::start(&[Node], &[]);
    let lines = site.ctl("add -r tree").ok();
    let version = site.ctl("add -rQ --cid-version 1 tree").ok();
    let published = site.ctl("publish site tree");
    assert!(published.err.contains(&version) && published.err.contains("sent 0 of"), "{published:?}");
    site.proxy.hide_route("/offer");
    let (again, sent) = site.send("add -r tree");
    assert!(again == lines && sent > 5 * MIB, "{sent}");
    site.run("echo new >tree/tiny");
    assert!(site.send("publish site tree").1 < MIB / 10);
    assert!(site.send("publish --full site tree").1 > 5 * MIB);
    site.cluster.members[0].peer.stop().expect("no assembly keeps the stores open");
}

#[test]
fn a_large_upload_begins_before_other_peers_have_answered_and_still_goes_to_its_source() {
    let site = Site::start(&[Node, Node], &[]);
    let source = &site.cluster.members[1];
    site.run("head -c 64M /dev/urandom >large");
    site.ctl(&format!("add -Q --full --replication 1 --allocs {} large", source.peer.id())).ok();
    site.run("echo more >>large");
    let (root, sent) = site.send("add -Q --replication 1 large");
    assert!((2 * MIB..3 * MIB).contains(&sent), "{sent}");
    assert!(site.holders_of(&root).iter().map(|peer| peer.name()).eq([source.name()]));
    site.assert_stored(&[source], &root, "", "large");
}
