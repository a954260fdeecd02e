//! Uploads that break off.

use super::{MIB, Site};
use cluster_e2e::faulty_proxy::HeldConnection;
use cluster_testkit::{
    peer::{
        Holder::{self, Kubo, Node},
        LIMIT,
    },
    process::KillOnDrop,
};
use std::fs::{self, File};

/// More than a peer keeps to replay to a spare, and than its queues and batches hold.
const SIZE: usize = 48 * MIB;
const BREAK_AT: usize = 40 * MIB;

impl Site {
    fn with_film(holders: &[Holder]) -> Self {
        let site = Self::start(holders, &[]);
        site.run(&format!("head -c {SIZE} /dev/urandom >tree/film"));
        site
    }

    /// Starts a command, and holds its upload at [`BREAK_AT`].
    fn held(&self, words: &str) -> (KillOnDrop, HeldConnection) {
        let held = self.proxy.hold_upload_after(BREAK_AT);
        let mut command = self.command(words);
        let [out, err] = ["out", "err"].map(|name| File::create(self.peer().path(name)).unwrap());
        let running = KillOnDrop(command.stdout(out).stderr(err).spawn().unwrap());
        (running, held.recv_timeout(LIMIT).unwrap())
    }

    /// Returns what it has printed, and how many bytes it has sent.
    fn finish(&self, mut running: KillOnDrop) -> (String, String, usize) {
        let status = running.0.wait().unwrap();
        let [out, err] = ["out", "err"].map(|name| fs::read_to_string(self.peer().path(name)).unwrap());
        assert!(status.success(), "{out}{err}\n{}", self.cluster.logs());
        (out.trim().to_owned(), err, self.proxy.reset().uploaded)
    }

    /// Returns a member other than the first that receives the upload of `tree`.
    fn a_receiver(&self) -> usize {
        let mut found = None;
        let printed = || fs::read_to_string(self.peer().path("out"));
        self.peer()
            .until("the allocations are printed", || {
                let printed = printed()?;
                found =
                    (1..self.cluster.members.len()).find(|number| printed.contains(self.cluster.id(*number)));
                Ok(found.is_some())
            })
            .unwrap();
        found.unwrap()
    }
}

#[test]
fn an_upload_resumes_after_its_connection_is_cut() {
    let site = Site::with_film(&[Node]);
    let (running, connection) = site.held("add -r tree");
    drop(connection);
    let (lines, notes, sent) = site.finish(running);
    assert!(notes.contains("resumes") && sent < SIZE + 5 * MIB + 24 * MIB, "{sent} {notes}");
    assert_eq!(lines, site.ctl("add -r --full tree").ok(), "each line is printed once");
}

#[test]
fn an_upload_resumes_after_its_connection_has_gone_silent() {
    let site = Site::with_film(&[Node]);
    let (running, _connection) = site.held("add -rQ tree");
    let (root, notes, _) = site.finish(running);
    assert!(notes.contains("the peer receives nothing"), "{notes}");
    site.assert_stored(&[site.peer()], &root, "/film", "tree/film");
}

fn a_killed_command_resumes_when_it_is_repeated(holder: Holder, words: &str) {
    let site = Site::with_film(&[holder, holder]);
    drop(site.held(words));
    let sent = site.send(words).1;
    // Kubo may lose the four batches that it is storing.
    assert!(sent < SIZE, "{sent}");
    let root = site.run("ctl pin ls | cut -d ' ' -f 1");
    site.assert_stored(&site.holders_of(&root), &root, "/film", "tree/film");
}

#[test]
fn a_killed_add_resumes_on_kubo() {
    a_killed_command_resumes_when_it_is_repeated(Kubo, "add -r --replication 1 tree");
}

#[test]
fn a_killed_publish_resumes_on_a_node() {
    a_killed_command_resumes_when_it_is_repeated(Node, "publish --replication 1 site tree");
}

#[test]
fn an_upload_waits_for_its_peer_to_restart() {
    let mut site = Site::with_film(&[Node]);
    let (running, connection) = site.held("add -rQ --retry-for 10m tree");
    site.cluster.members[0].peer.kill().unwrap();
    drop(connection);
    site.cluster.members[0].peer.start().unwrap();
    let root = site.finish(running).0;
    site.assert_stored(&[site.peer()], &root, "/film", "tree/film");
}

/// The contacted peer has too little room to be chosen.
fn a_holder_dies_late(holders: &[Holder], options: &str, copies: usize) -> String {
    let mut site = Site::start(&[Node], &[("CLUSTER_EMBEDDED_STORAGEMAX", "64MiB")]);
    site.run(&format!("head -c {SIZE} /dev/urandom >tree/film"));
    holders.iter().for_each(|holder| site.cluster.add_peer(*holder, &[]).unwrap());
    let (running, connection) =
        site.held(&format!("--enc json add -r --replication {copies} {options} tree"));
    let victim = site.a_receiver();
    site.cluster.members[victim].peer.kill().unwrap();
    connection.release();
    let (lines, notes, _) = site.finish(running);
    let last =
        serde_json::Deserializer::from_str(&lines).into_iter::<serde_json::Value>().last().unwrap().unwrap();
    let root = last["cid"].as_str().unwrap();
    let holders = site.holders_of(root);
    assert_eq!((holders.len(), &last["copies"]), (copies, &copies.into()));
    site.assert_stored(&holders, root, "/film", "tree/film");
    notes
}

#[test]
fn a_spare_fetches_a_plain_upload_from_the_surviving_holder() {
    assert_eq!(a_holder_dies_late(&[Node, Kubo, Node], "--full --retry-for 0", 2), "");
}

#[test]
fn the_client_sends_again_what_only_a_dead_holder_had() {
    assert!(a_holder_dies_late(&[Node, Node], "", 1).contains("resumes"));
}

#[test]
fn the_example_for_rust_programs_resumes_after_it_was_killed() {
    let site = Site::with_film(&[Node]);
    let mut example = std::process::Command::new(env!("CARGO_BIN_EXE_round-trip"));
    let host = format!("/ip4/127.0.0.1/tcp/{}", site.proxy.address.port());
    example.current_dir(site.peer().path("")).args([&host, "tree", "copy"]);
    let held = site.proxy.hold_upload_after(BREAK_AT);
    let running = KillOnDrop(example.spawn().unwrap());
    let connection = held.recv_timeout(LIMIT).unwrap();
    drop(running);
    drop(connection);

    site.proxy.reset();
    let printed = cluster_e2e::operator::Ran::of(&mut example).ok();
    let sent = site.proxy.reset().uploaded;
    assert!(sent < SIZE && printed.ends_with("wrote copy, verified"), "{sent} {printed}");
    site.run("diff -r --no-dereference tree copy");
}
