//! The gateway and names on the public network.

use super::{add, provide_folder};
use cluster_e2e::{
    closed_network::{ClosedNetwork, TCP, public_id, until},
    websites::{put_record, signed_by_kubo},
};

#[test]
#[ignore = "needs namespaces"]
fn names_travel_both_ways_and_visitors_get_content_of_strangers_only_if_allowed() {
    let Some(network) = ClosedNetwork::enter(TCP, 1) else { return };
    let stranger = network.stranger();
    let server = &network.servers[0];
    let closed = network.peer(None, &[]);
    let open = network.peer(None, &[("CLUSTER_GATEWAY_FETCHFROMSTRANGERS", "true")]);
    let (folder, _) = provide_folder(&stranger);
    let name = stranger.ipfs(&["name", "publish", "-Q", &folder]).unwrap();
    // Once a peer has announced something, it knows the DHT.
    let own = [(&closed, 1), (&open, 2)].map(|(peer, seed)| {
        let (file, _) = add(peer, seed);
        until("a server names the peer as provider", || network.providers(&file).contains(&public_id(peer)));
        file
    });
    for (path, refusal) in [(format!("/ipfs/{folder}/0"), 404), (format!("/ipns/{name}/0"), 503)] {
        assert_eq!(closed.get(&path, &[]).unwrap().status, refusal);
        let response = open.get(&path, &[]).unwrap();
        assert_eq!((response.status, response.body.len()), (200, 1_500_000), "{path}");
    }
    assert!(open.own_blocks(&folder).is_err(), "nothing is stored for a visitor");
    let providers = open.get(&format!("/routing/v1/providers/{folder}"), &[]).unwrap().body;
    assert!(
        String::from_utf8(providers).unwrap().contains(&stranger.ipfs(&["id", "--format=<id>"]).unwrap())
    );

    closed.ctl(&["pin", "add", "--no-status", &format!("/ipns/{name}")]).unwrap();
    closed.until_pinned(&folder).unwrap();

    let (key, record) = signed_by_kubo(&own[0]);
    assert_eq!(put_record(&closed, &key, &record), 200);
    assert_eq!(
        server.ipfs(&["name", "resolve", "--dht-record-count=1", &key]).unwrap(),
        format!("/ipfs/{}", own[0])
    );
}
