//! Measures the public node beside a Kubo with its peer: both serve a third Kubo, and fetch from it (`cargo public-speed`).
//! `PUBLIC_SPEED_DIVISOR` makes the content smaller, for a trial.

use super::closed_network::{ClosedNetwork, TCP, address_of, public_address};
use crate::{
    add_speed::{GIB, fill, memory, remove, timed},
    node_speed::{compare, patient},
};
use cluster_testkit::kubo::{Kubo, KuboBinary};
use cluster_tests::content_peer::{ContentPeer, Holder};

#[test]
#[ignore = "measures speed: cargo public-speed"]
fn serving_fetching_and_memory_beside_kubo() {
    let Some(network) = ClosedNetwork::enter("speed::serving_fetching_and_memory_beside_kubo", TCP, 0) else {
        return;
    };
    let divisor: u64 = std::env::var("PUBLIC_SPEED_DIVISOR").map_or(1, |text| text.parse().unwrap());
    let node =
        network.peer(None, &[("CLUSTER_EMBEDDED_PUBLICLISTENMULTIADDRESS", "/ip4/127.0.0.1/tcp/4001")]);
    let mut sides = [node, ContentPeer::start(Holder::Kubo, &[]).unwrap()].map(patient);
    // Kubos ask whoever is connected, so that no side spends time on a search.
    let asks_all = ["config", "--json", "Internal.Bitswap.BroadcastControl.Enable", "false"];
    let mut stranger = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
    for kubo in [&mut stranger, sides[1].kubo.as_mut().unwrap()] {
        kubo.ipfs(&asks_all).and_then(|_| kubo.restart()).unwrap();
    }
    let kubo = sides[1].kubo.as_ref().unwrap();
    let (addresses, origin) = ([public_address(&sides[0]), address_of(kubo)], address_of(&stranger));
    let path = sides[0].path("content");
    for (files, size) in [(1, GIB / divisor), (10_000 / divisor as usize, 8 << 10)] {
        compare(&format!("serving {files} x {size} bytes to a Kubo"), |side| {
            fill(&path, files, size);
            let cid = sides[side].add(&path, &[]).unwrap();
            sides[side].until_pinned(&cid).unwrap();
            remove(&path);
            stranger.ipfs(&["swarm", "connect", &addresses[side]]).unwrap();
            timed(|| stranger.ipfs(&["pin", "add", &cid]).unwrap()).1
        });
        compare(&format!("fetching {files} x {size} bytes from a Kubo"), |side| {
            fill(&path, files, size);
            let cid = stranger.ipfs(&["add", "-rQ", path.to_str().unwrap()]).unwrap();
            remove(&path);
            let pin = || sides[side].rest("POST", &format!("/pins/{cid}?origins={origin}"));
            timed(|| pin().and_then(|_| sides[side].until_pinned(&cid)).unwrap()).1
        });
    }
    let [node, kubo, beside] =
        [sides[0].peer.pid(), kubo.pid(), sides[1].peer.pid()].map(|pid| memory(pid.unwrap(), "VmHWM:"));
    let share = node as f64 / (kubo + beside) as f64;
    println!("peak memory: {share:.2} of that of Kubo and its peer ({node} MiB; {kubo} and {beside} MiB)");
}
