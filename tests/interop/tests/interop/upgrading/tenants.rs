//! Tenants, names, MFS and volunteers go on working through a rolling upgrade from 0.6.0.

use cluster_e2e::{
    operator::{PINNING, answer, json, run, script, tenant, until_prints},
    websites::{publish, until_served},
};
use cluster_testkit::{
    cluster::Cluster,
    follower::{Follower, NAME, Running},
    peer::{Holder::Node, Program, TestPeer},
    programs::Programs,
};
use serde_json::Value;
use std::collections::BTreeMap;

const OLD: Program = Program::Release("CLUSTER_0_6_BIN");

/// A tenant, and what it was promised.
#[derive(Default)]
struct Customer {
    name: String,
    token: String,
    /// The text of each plain pin, by CID.
    pins: BTreeMap<String, String>,
    site: (String, String),
    /// What was written to MFS, by the number of the peer.
    files: BTreeMap<usize, String>,
}

impl Customer {
    fn new(peer: &TestPeer, name: &str) -> Self {
        Self { name: name.to_owned(), token: tenant(peer, name, ""), ..Self::default() }
    }

    /// Pins through one peer, and unpins, replaces, publishes and writes through the next.
    fn work(&mut self, peers: &[TestPeer], step: usize, number: usize) {
        let before = &peers[(number + 1) % peers.len()];
        let peer = &peers[number];
        let text = format!("{}-{step}-{number}", self.name);
        let token = &self.token;
        let add = |what, token, flags| {
            run(before, token, &format!("printf {text}-{what} >file; ctl add -Q --name plain {flags} file"))
                .ok()
        };
        let [kept, gone] = ["kept", "gone"].map(|what| add(what, token, ""));
        let [old, new] = ["old", "new"].map(|what| add(what, "", "--no-pin"));
        let request = |peer, path: &str, cid| {
            let (status, body) =
                answer(peer, PINNING, token, &format!(r#"POST {path} {{"cid":"{cid}","name":"plain"}}"#));
            assert_eq!(status / 100, 2, "{text}: {body}");
            format!("/pins/{}", serde_json::from_str::<Value>(&body).unwrap()["requestid"].as_str().unwrap())
        };
        let first = request(before, "/pins", &old);
        peer.until(&first, || Ok(answer(peer, PINNING, token, &format!("GET {first}")).0 == 200)).unwrap();
        request(peer, &first, &new);
        run(
            peer,
            token,
            &format!("ctl pin rm --no-status {gone}; printf {text} | ipfs files write -e /{step}"),
        )
        .ok();
        self.pins.extend([(kept, format!("{text}-kept")), (new, format!("{text}-new"))]);
        self.files.entry(number).or_default().push_str(&text);
        let address = run(peer, token, &publish(&text, "--keep 1")).ok();
        assert!(self.site.0.is_empty() || self.site.0 == address);
        self.site = (address, text);
    }

    /// Its plain pins, one version, and a root for each peer.
    fn claims(&self) -> usize {
        self.pins.len() + 1 + self.files.len()
    }

    fn check(&self, peer: &TestPeer, number: usize) {
        let cids = Vec::from_iter(self.pins.keys().cloned()).join("\n");
        until_prints(peer, &self.token, "ctl pin ls | grep plain | cut -d' ' -f1 | LC_ALL=C sort", &cids);
        until_prints(
            peer,
            &self.token,
            "for file in $(ipfs files ls); do ipfs files read /$file; done",
            &self.files[&number],
        );
        until_served(peer, &self.site.0, &self.site.1);
        self.pins.iter().for_each(|(cid, text)| until_served(peer, &format!("/ipfs/{cid}"), text));
    }
}

/// A follower that runs the old release until all peers are upgraded.
struct Volunteer {
    running: Running,
    follower: Follower<()>,
}

impl Volunteer {
    fn new(host: &TestPeer) -> Self {
        let mut follower = Follower::alone().unwrap();
        let line = host.ctl(&["followers", "open"]).unwrap();
        follower.program = OLD.service().unwrap().with_file_name("cluster-follow");
        let token = line.split(' ').nth(1).unwrap();
        let running = follower.start(&[NAME, "run", "--init", token, "--ipfs=embedded", "--storage-max=1GB"]);
        Self { running: running.unwrap(), follower }
    }

    fn upgrade(self) -> Self {
        let Self { running, mut follower } = self;
        drop(running);
        follower.program = Programs::build().unwrap().follow;
        Self { running: follower.start(&[NAME, "run"]).unwrap(), follower }
    }

    fn check(&mut self, customers: &[Customer]) {
        let has_all = |list: &str| {
            let mut cids = customers.iter().flat_map(|customer| customer.pins.keys());
            cids.all(|cid| list.lines().any(|line| line.starts_with("pinned") && line.contains(cid)))
        };
        let listed = self.follower.until_listed(&mut self.running, "the tenants' pins", has_all);
        tokio::runtime::Runtime::new().unwrap().block_on(listed).unwrap();
    }
}

fn upgrade_peer_by_peer(consensus: &'static str) {
    let brisk = [("CLUSTER_MONITORPINGINTERVAL", "3s"), ("CLUSTER_RAFT_SNAPSHOTTHRESHOLD", "32")];
    let old = Cluster::new(&brisk).unwrap().program(OLD).consensus(consensus);
    let mut peers = old.with_peers(&[Node; 3], &[]).unwrap().members;
    let mut customers = Vec::new();
    // Raft has no followers.
    let has_volunteer = consensus == "crdt";
    let mut volunteer = has_volunteer.then(|| Volunteer::new(&peers[0]));
    for step in 0..=peers.len() {
        if let Some(upgraded) = step.checked_sub(1).map(|number| &mut peers[number].peer) {
            upgraded.set_program(&Programs::build().unwrap().service);
            upgraded.stop().and_then(|()| upgraded.start()).unwrap();
            let ids = Vec::from_iter(peers.iter().map(|peer| peer.peer.id())).join("|");
            let count = format!("ctl health metrics ping | grep -cE '{ids}'");
            peers.iter().for_each(|peer| until_prints(peer, "", &count, "3"));
        }
        // Before the upgrade, then through a new peer, then through an old one.
        if let Some((number, name)) = [(0, "early"), (0, "midway"), (2, "late")].get(step) {
            customers.push(Customer::new(&peers[*number], name));
        }
        for customer in &mut customers {
            (0..peers.len()).for_each(|number| customer.work(&peers, step, number));
        }
        volunteer =
            volunteer.map(|volunteer| if step == peers.len() { volunteer.upgrade() } else { volunteer });
        volunteer.iter_mut().for_each(|volunteer| volunteer.check(&customers));
        for (number, peer) in peers.iter().enumerate() {
            customers.iter().for_each(|customer| customer.check(peer, number));
            // An upgraded store is no new one, and an old peer's answers raise no doubt.
            if step > number {
                let is_sure = || {
                    Ok(run(peer, "", "ctl health content; ctl backup cluster.age || [ $? = 4 ]").code == 0)
                };
                peer.until("it gives a verdict and a backup", is_sure).unwrap();
            }
        }
    }
    let claims = customers.iter().map(Customer::claims).sum::<usize>();
    for peer in &peers {
        until_prints(peer, "", "ctl pin ls | wc -l", &claims.to_string());
        peer.until("it collects", || Ok(run(peer, "", "ipfs repo gc").code == 0)).unwrap();
    }
    let state = |peer| script(peer, "for what in pin tenant files; do ctl --enc json $what ls; done").ok();
    for (number, peer) in peers.iter().enumerate() {
        peer.until("the peers agree", || Ok(state(peer) == state(&peers[0]))).unwrap();
        for customer in &customers {
            customer.check(peer, number);
            assert_eq!(json(peer, &format!("/tenants/{}", customer.name))["pins"], customer.claims());
        }
    }
    for peer in &mut peers {
        peer.peer.stop().and_then(|()| peer.peer.run(&["state", "check"])).unwrap();
    }
}

#[test]
#[ignore = "needs release-0.6"]
fn tenants_work_while_the_merkle_crdt_is_upgraded_from_0_6() {
    upgrade_peer_by_peer("crdt");
}

#[test]
#[ignore = "needs release-0.6"]
fn tenants_work_while_raft_is_upgraded_from_0_6() {
    upgrade_peer_by_peer("raft");
}
