//! Renewing many IPNS names, and publishing a changed site.

use cluster_bench::launch::Measurement;
use cluster_client::api_types::Name;
use cluster_e2e::{
    closed_network::{ClosedNetwork, TCP},
    metrics::memory,
    site_traffic::change_one_file,
};
use cluster_testkit::peer::TestPeer;
use std::{
    thread,
    time::{Duration, Instant, UNIX_EPOCH},
};

const NAMES: usize = 10_000;
const CLIENTS: usize = 32;
/// Instead of 48 hours.
const LIFETIME: Duration = Duration::from_mins(4);

fn names(peer: &TestPeer) -> Vec<Name> {
    let list = String::from_utf8(peer.rest("GET", "/names").unwrap().body).unwrap();
    list.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Returns how many names have a record and no warning, the least seconds that one has left, and the peer's MiB.
fn figures(peer: &TestPeer) -> (usize, i64, u64) {
    let sound = names(peer).into_iter().filter(|name| name.notes.is_empty());
    let ends = Vec::from_iter(sound.filter_map(|name| Some(name.expires?.unix_seconds())));
    let now = UNIX_EPOCH.elapsed().unwrap().as_secs().cast_signed();
    (ends.len(), ends.iter().min().map_or(0, |end| end - now), memory(peer.peer.pid().unwrap(), "RssAnon:"))
}

fn ten_thousand_names_are_renewed_in_time() {
    let Some(network) = ClosedNetwork::enter(TCP, 2) else {
        return;
    };
    let first = network.peer(None, &[]);
    let began = Instant::now();
    let publish = |number: usize| {
        let query = format!("path=/ipfs/f01550008{number:016x}&lifetime={}s", LIFETIME.as_secs());
        let answer = first.rest("POST", &format!("/names/site-{number}/publish?{query}")).unwrap();
        assert_eq!(answer.status, 200, "{}", String::from_utf8_lossy(&answer.body));
    };
    thread::scope(|scope| {
        (0..CLIENTS)
            .for_each(|client| _ = scope.spawn(move || (client..NAMES).step_by(CLIENTS).for_each(publish)))
    });
    println!("{NAMES} names published in {:.1?}", began.elapsed());
    let published = Instant::now();
    let second = network.peer(Some(&first), &[]);
    second.until("it has all names", || Ok(figures(&second).0 == NAMES)).unwrap();
    while published.elapsed() < LIFETIME {
        thread::sleep(LIFETIME / 12);
        let both = [&first, &second].map(figures);
        println!("on each peer: records, the least seconds left, MiB: {both:?}");
        assert!(both.iter().all(|(records, least, memory)| *records == NAMES && *least > 0 && *memory < 400));
    }

    // All first records have expired, so the DHT can only have renewed ones.
    let all = names(&first);
    drop((first, second));
    for name in all.iter().step_by(NAMES / 100) {
        let path = network.servers[0].ipfs(&["name", "resolve", "--nocache", &name.address]).unwrap();
        assert_eq!(path, format!("/ipfs/{}", name.versions[0].cid));
    }
}

fn changing_one_of_ten_thousand_files_sends_under_a_hundredth() {
    change_one_file(10_000);
}

pub(crate) const MEASUREMENTS: &[Measurement] = &[
    ("renewal", "10,000 names in a DHT of Kubos; needs namespaces", ten_thousand_names_are_renewed_in_time),
    (
        "change",
        "The traffic for one changed file of 10,000",
        changing_one_of_ten_thousand_files_sends_under_a_hundredth,
    ),
];
