//! Exercises every pin option through each peer of a mixed Go/Rust cluster. All peers must store and export identical
//! pins, and both command-line clients must print the same output.

use crate::go_cluster::{
    plan::{LIMIT, Mixed, Plan, ctls},
    settled::until_settled,
    text::{same_json, same_text},
};
use cluster_client::{
    Cid, Order, PinMode, Scope, Search, TrackerStatus,
    api_types::{AddrText, CidText, GlobalPinInfo, PeerText, Pin, PinOptions, Timestamp},
};
use cluster_testkit::{cids::identity_cid, peer::Program};
use std::{
    collections::BTreeMap,
    time::{SystemTime, UNIX_EPOCH},
};

/// How many characters of each command's output are printed.
const SHOWN: usize = 1500;

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn two_and_two_agree() {
    agree(2, 2).await;
}

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn one_go_peer_and_four_agree() {
    agree(1, 4).await;
}

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn four_go_peers_and_one_agree() {
    agree(4, 1).await;
}

async fn agree(go: usize, ours: usize) {
    // Go peers pin all direct pins again at this interval, which would change their statuses during a comparison.
    let plan = Plan { variables: &[("CLUSTER_PINRECOVERINTERVAL", "1h")], ..Plan::new(go, ours) };
    let mut cluster = plan.start().await.unwrap();
    cluster.until_all_can_allocate().await.unwrap();
    let mut entries = 0;
    for number in 0..cluster.members.len() {
        entries += options_round_trip(&cluster, number).await;
    }
    entries += pinned_by_command(&cluster);
    entries += real_content(&cluster).await;
    cluster.until_equal(LIMIT, |pins| pins.len() == entries).await.unwrap();
    until_settled(&cluster).await.unwrap();
    commands_agree(&cluster);
    searches_agree(&cluster, entries).await;
    unpinned_by_the_others(&cluster).await;
    assert!(cluster.stop_and_compare().unwrap() > 0);
}

/// Returns the pin options to test: each option alone, then all combined. Expiring pins use `expire_at`.
pub(crate) fn matrix(cluster: &Mixed, expire_at: Timestamp) -> Vec<PinOptions> {
    let peers = &cluster.members;
    let chosen = |of: &[usize]| Some(of.iter().map(|n| PeerText::from(peers[*n].peer.id())).collect());
    let origins = peers[..2].iter().map(|peer| {
        let addresses = peer.ipfs.ipfs(&["id", "--format=<addrs>"]).unwrap();
        AddrText::from(addresses.lines().next().unwrap())
    });
    let origins = Some(origins.collect());
    let metadata = [("colour", "blue & green=?#%25"), ("ключ", "значение"), ("nothing", "")];
    let metadata = Some(metadata.map(|(key, value)| (key.to_owned(), value.to_owned())).into());
    let last = peers.len() - 1;
    let none = PinOptions::default;
    let factors =
        |min, max| PinOptions { replication_factor_min: min, replication_factor_max: max, ..none() };
    vec![
        none(),
        PinOptions { name: "näme \"of\" a/pin, with ☂ & <signs>".into(), ..none() },
        PinOptions { metadata: Clone::clone(&metadata), ..none() },
        PinOptions { expire_at, ..none() },
        PinOptions { origins: Clone::clone(&origins), ..none() },
        PinOptions { mode: PinMode::Direct, ..none() },
        factors(1, 3),
        factors(2, 2),
        factors(-1, -1),
        PinOptions { user_allocations: chosen(&[0, last]), ..factors(2, 2) },
        PinOptions { user_allocations: chosen(&[last]), ..factors(1, 1) },
        PinOptions {
            name: "everything".into(),
            mode: PinMode::Direct,
            user_allocations: chosen(&[1]),
            expire_at,
            metadata,
            origins,
            ..factors(1, 2)
        },
    ]
}

/// Pins with each set of options through peer `number`, and checks that all peers list byte-identical pins with those
/// options. Returns the number of pins.
async fn options_round_trip(cluster: &Mixed, number: usize) -> usize {
    let peer = &cluster.members[number];
    let mut requested: BTreeMap<String, (PinOptions, Pin)> = BTreeMap::new();
    let tomorrow = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() + 24 * 3600;
    let tomorrow = Timestamp::from_unix(i64::try_from(tomorrow).unwrap(), 0);
    for (index, options) in matrix(cluster, tomorrow).into_iter().enumerate() {
        let cid = identity_cid(&format!("option {index} by {number}")).unwrap();
        let stored = peer.pin(&cid, &options).await.unwrap();
        requested.insert(cid.to_string(), (options, stored));
    }
    // An update inherits any unset options from the old pin.
    let replaced = identity_cid(&format!("option 2 by {number}")).unwrap();
    let options = PinOptions {
        name: "the next".into(),
        pin_update: Some(CidText::from(&replaced)),
        ..PinOptions::default()
    };
    let cid = identity_cid(&format!("update by {number}")).unwrap();
    let stored = peer.pin(&cid, &options).await.unwrap();
    assert_eq!(stored.options.pin_update, options.pin_update, "{}", peer.name());
    assert_eq!(stored.options.metadata, requested[&replaced.to_string()].0.metadata, "{}", peer.name());
    requested.insert(cid.to_string(), (stored.options.clone(), stored));

    let pins =
        cluster.until_equal(LIMIT, |pins| requested.keys().all(|cid| pins.contains_key(cid))).await.unwrap();
    for (cid, (options, stored)) in &requested {
        let listed: Pin = serde_json::from_str(&pins[cid]).unwrap();
        assert_eq!(listed.allocations, stored.allocations, "{} about {cid}", peer.name());
        let mut wanted = Clone::clone(options);
        // Unset replication factors fall back to the cluster default, all peers. `user_allocations` is not stored.
        if wanted.replication_factor_min == 0 {
            wanted.replication_factor_min = -1;
            wanted.replication_factor_max = -1;
        }
        let chosen = wanted.user_allocations.take();
        // A pin submitted without `origins` is stored with an empty list.
        wanted.origins.get_or_insert_default();
        assert_eq!(listed.options, wanted, "{} about {cid}", peer.name());
        let holders = listed.allocations.unwrap_or_default();
        match usize::try_from(listed.options.replication_factor_max) {
            Ok(most) => assert_eq!(holders.len(), most, "{cid}"),
            Err(_) => assert!(holders.is_empty(), "{cid}"),
        }
        for peer in chosen.unwrap_or_default() {
            assert!(
                holders.contains(&peer),
                "{cid} was to be allocated to {peer}, but is allocated to {holders:?}"
            );
        }
    }
    println!("{}: {} pins with all options are the same everywhere", peer.name(), requested.len());
    requested.len()
}

/// Pins through a Go peer with our CLI, and through our peer with Go's CLI. Returns the number of pins.
fn pinned_by_command(cluster: &Mixed) -> usize {
    let [go_ctl, our_ctl] = &ctls();
    let pairs = [(Program::Go, our_ctl), (Program::Ours, go_ctl)];
    for (number, (program, ctl)) in pairs.into_iter().enumerate() {
        let peer = &cluster.members[cluster.of(program)[0]];
        let cid = identity_cid(&format!("by command {number}")).unwrap().to_string();
        let flags = ["--name", "by command", "--rmin", "1", "--rmax", "2", "--mode", "direct"];
        let more = ["--expire-in", "10h", "--metadata", "a=b", "--metadata", "c=d", "--allocations"];
        let arguments = [&["pin", "add"][..], &flags, &more, &[peer.peer.id(), &cid]].concat();
        println!("{}", peer.ctl_with(ctl, &arguments).unwrap());
        let listed: Pin =
            serde_json::from_str(&peer.rest_text(&format!("/allocations/{cid}")).unwrap()).unwrap();
        assert_eq!(listed.options.name, "by command");
        assert_eq!((listed.options.replication_factor_min, listed.options.replication_factor_max), (1, 2));
        assert_eq!(listed.options.metadata.as_ref().unwrap().len(), 2);
        assert_eq!(listed.options.mode, PinMode::Direct);
        assert!(!listed.options.expire_at.is_zero());
        assert!(listed.allocations.as_ref().unwrap().contains(&PeerText::from(peer.peer.id())));
        let next = identity_cid(&format!("updated by command {number}")).unwrap().to_string();
        println!("{}", peer.ctl_with(ctl, &["pin", "update", "--name", "the next", &cid, &next]).unwrap());
        let updated: Pin =
            serde_json::from_str(&peer.rest_text(&format!("/allocations/{next}")).unwrap()).unwrap();
        assert_eq!(updated.options.name, "the next");
        assert_eq!(updated.options.pin_update, Some(CidText::from(cid)));
        assert_eq!(updated.allocations, listed.allocations);
    }
    2 * pairs.len()
}

/// Adds content to a Go peer's Kubo and pins it through our peer, and vice versa. Returns the number of pins.
async fn real_content(cluster: &Mixed) -> usize {
    let sides = [Program::Go, Program::Ours].map(|program| cluster.of(program)[0]);
    for (from, to) in [(sides[0], sides[1]), (sides[1], sides[0])] {
        let cid = cluster.members[to].add_random(1 << 20).unwrap();
        cluster.members[from].pin(&cid, &PinOptions::default()).await.unwrap();
        cluster.until_statuses(&cid, &vec![TrackerStatus::Pinned; cluster.members.len()]).await.unwrap();
        for peer in &cluster.members {
            assert_eq!(peer.ipfs.read_offline(&cid.to_string()).unwrap().len(), 1 << 20);
        }
    }
    2
}

/// Searches the statuses on each of our peers, which must ask the Go peers pin by pin. The status of each single CID
/// must say the same.
async fn searches_agree(cluster: &Mixed, entries: usize) {
    let on_peers = |pin: &GlobalPinInfo| Vec::from_iter(pin.peers().map(|(id, on)| (id.clone(), on.status)));
    let search = Search { order: Some(Order::Oldest), ..Search::default() };
    for peer in cluster.members.iter().filter(|peer| peer.program() == Program::Ours) {
        let found = peer.client.page_of_statuses(&search, Scope::Cluster, 1000, None).await.unwrap();
        assert_eq!(found.entries.len(), entries);
        for pin in found.entries {
            let alone = peer.client.status(&pin.cid.parse("cid").unwrap(), Scope::Cluster).await.unwrap();
            assert_eq!(on_peers(&pin), on_peers(&alone), "{}", pin.cid);
        }
    }
}

/// Runs both command-line clients against all peers: the output must always be the same.
fn commands_agree(cluster: &Mixed) {
    let cid = identity_cid("option 7 by 0").unwrap().to_string();
    let texts: [&[&str]; 6] = [
        &["status"],
        &["status", &cid],
        &["peers", "ls"],
        &["pin", "ls"],
        &["pin", "ls", &cid],
        &["health", "metrics"],
    ];
    for arguments in texts {
        compare(cluster, arguments, same_text);
    }
    let objects: [&[&str]; 5] =
        [&["status"], &["status", &cid], &["peers", "ls"], &["pin", "ls"], &["pin", "ls", &cid]];
    for arguments in objects {
        let arguments = [&["--enc", "json"], arguments].concat();
        compare(cluster, &arguments, |text| same_json(text).unwrap());
    }
    // The output of `health graph` marks the queried peer, so it differs between peers. Compare the two clients' output
    // per peer, and only the underlying data across peers.
    let mut graphs = Vec::new();
    for peer in &cluster.members {
        let [go, ours] =
            ctls().each_ref().map(|ctl| same_text(&peer.ctl_with(ctl, &["health", "graph"]).unwrap()));
        assert_eq!(go, ours);
        assert!(go.iter().filter(|line| line.contains("->")).count() > cluster.members.len(), "{go:#?}");
        let graph = peer.rest_text("/health/graph").unwrap();
        graphs.push(same_json(&graph).unwrap());
    }
    assert!(graphs.iter().all(|graph| *graph == graphs[0]), "{graphs:#?}");
    println!("both clients draw the same graph for each peer");
}

fn compare(cluster: &Mixed, arguments: &[&str], form: impl Fn(&str) -> Vec<String>) {
    let mut first: Option<Vec<String>> = None;
    for peer in &cluster.members {
        for (ctl, whose) in ctls().iter().zip(["Go's", "our"]) {
            let text = peer.ctl_with(ctl, arguments).unwrap();
            let lines = form(&text);
            assert!(!lines.is_empty() && !text.contains("ERROR"), "{text}");
            let Some(first) = &first else {
                let start: String = text.chars().take(SHOWN).collect();
                println!("$ {whose} ctl {} ({})\n{start}", arguments.join(" "), peer.name());
                first = Some(lines);
                continue;
            };
            let differ: Vec<_> = lines
                .iter()
                .filter(|line| !first.contains(line))
                .chain(first.iter().filter(|line| !lines.contains(line)))
                .collect();
            assert!(
                lines == *first,
                "{whose} ctl {arguments:?} against {} prints something else: {:#?}",
                peer.name(),
                &differ[..differ.len().min(8)]
            );
        }
    }
    println!("both clients print the same for all peers: {}", arguments.join(" "));
}

/// Removes some of the pins made through Go peers by calling our peers, and vice versa.
async fn unpinned_by_the_others(cluster: &Mixed) {
    let mut gone = Vec::new();
    for (number, peer) in cluster.members.iter().enumerate() {
        let program = if peer.program() == Program::Go { Program::Ours } else { Program::Go };
        let other = &cluster.members[cluster.of(program)[0]];
        for index in 0..6 {
            let cid: Cid = identity_cid(&format!("option {index} by {number}")).unwrap();
            other.unpin(&cid).await.unwrap();
            gone.push(cid);
        }
    }
    cluster
        .until_equal(LIMIT, |pins| gone.iter().all(|cid| !pins.contains_key(&cid.to_string())))
        .await
        .unwrap();
    for cid in [&gone[0], &gone[gone.len() - 1]] {
        cluster.until_statuses(cid, &vec![TrackerStatus::Unpinned; cluster.members.len()]).await.unwrap();
    }
    until_settled(cluster).await.unwrap();
}
