//! An untrusted member sends every kind of message over every gossip topic, RPC method and protocol. None of them may
//! change the receiving peer's pinset, tracker, trusted peers or information about other members.

use super::hostile::{Trust, honest_cluster};
use cluster_client::{Client, Scope, TrackerStatus, api_types::PinOptions};
use cluster_e2e::{
    calls::{METHODS, call_to, raw, text},
    hostile::{Basic, Forger, Identity, RawPeer, heads_topic},
    protobuf::{field, framed, missing_block},
};
use cluster_testkit::{
    cids::{ipfs_path, made_up_cid},
    cluster::Cluster,
    mock_kubo::{End, Endpoint, MockKubo, Script},
    peer::client_of,
    stored::StoredState,
    waiting::holds_within,
};
use futures_util::future::join_all;
use std::{fs, time::Duration};
use tokio::time::timeout;

const LIMIT: Duration = Duration::from_secs(40);

/// How long to wait after the last message, so that any effect has time to show.
const AFTERMATH: Duration = Duration::from_secs(3);

/// The methods that untrusted peers may call.
const OPEN: [&str; 4] = ["Cluster.ID", "Cluster.IDStream", "Cluster.PeerAdd", "Cluster.Version"];

/// The number of pins created during setup. The last one stays in status `pinning`; the others reach `pinned`.
const PINS: u64 = 6;

/// The peer under attack and a second honest peer. The two trust each other.
struct Scene {
    cluster: Cluster<MockKubo>,
}

/// A snapshot of the attacked peer's state, which messages from an untrusted peer must leave unchanged.
#[derive(Debug, PartialEq, Eq)]
struct Reported {
    allocations: Vec<String>,
    statuses: Vec<String>,
    metrics: Vec<String>,
    trusts_honest: bool,
    trusts_stranger: bool,
    addresses: Vec<String>,
}

impl Scene {
    async fn run(&mut self) -> Client {
        self.cluster.members.iter_mut().for_each(|member| member.start_again().unwrap());
        let client = client_of(&self.cluster.members[0].peer).unwrap();
        for name in ["ping", "freespace", "tag:group"] {
            // A peer's `ping` metric includes `ipfs_id` only once its IPFS daemon has responded. The first ones also say
            // that it is behind.
            let whole =
                |value: &str| name != "ping" || (value.contains("ipfs_id") && !value.contains("is_behind"));
            let are_both = async || {
                client.metrics(name).await.unwrap().iter().filter(|metric| whole(&metric.value)).count() >= 2
            };
            assert!(holds_within(LIMIT, are_both).await, "no {name}\n{}", self.cluster.logs());
        }
        client
    }

    /// Adds the initial pins, the first of them through the honest peer. The victim's IPFS daemon never finishes
    /// pinning the last.
    async fn pin_some(&self, client: &Client) {
        let honest = &self.cluster.members[1].client;
        let endless = Script { end: End::Hang, ..Script::default() };
        self.cluster.members[0].ipfs.script_for(Endpoint::PinAdd, made_up_cid(PINS - 1).unwrap(), endless);
        for number in 0..PINS {
            let through = if number == 0 { honest } else { client };
            let options = PinOptions { name: format!("pin {number}"), ..PinOptions::default() };
            let path = ipfs_path(&made_up_cid(number).unwrap()).unwrap();
            through.pin(&path, &options).await.unwrap();
        }
        for number in 0..PINS {
            let last = number == PINS - 1;
            let wanted = if last { TrackerStatus::Pinning } else { TrackerStatus::Pinned };
            self.cluster.members[0].until_tracked(&made_up_cid(number).unwrap(), wanted).await.unwrap();
        }
    }

    /// Takes a snapshot of the attacked peer's state through its API, for comparison before and after the attack.
    async fn reported(&self, client: &Client) -> Reported {
        let ids = [self.cluster.id(0), self.cluster.id(1)];
        let mut reported = Reported {
            allocations: Vec::new(),
            statuses: Vec::new(),
            metrics: Vec::new(),
            trusts_honest: false,
            trusts_stranger: true,
            addresses: Vec::new(),
        };
        let mut pins = client.allocations("all").await.unwrap();
        while let Some(pin) = pins.next().await {
            reported.allocations.push(format!("{:?}", pin.unwrap()));
        }
        let mut statuses = client.status_all("", Scope::Local).await.unwrap();
        while let Some(status) = statuses.next().await {
            reported.statuses.push(format!("{:?}", status.unwrap()));
        }
        // The length of the queue may still be that of the start.
        for name in client.metric_names().await.unwrap().into_iter().filter(|name| name != "pinqueue") {
            for metric in client.metrics(&name).await.unwrap() {
                let peer = metric.peer.to_string();
                // Omit the timestamps, which change with every broadcast of a metric.
                if ids.contains(&peer.as_str()) {
                    let value = &metric.value;
                    let weight = metric.weight;
                    reported.metrics.push(format!("{name} {peer} {value} {weight} {}", metric.valid));
                }
            }
        }
        reported.trusts_honest = self.answers_honest().await;
        reported.trusts_stranger = !self.refuses_stranger().await;
        for address in client.id().await.unwrap().cluster_peers_addresses.unwrap_or_default() {
            if address.to_string().ends_with(ids[1]) {
                reported.addresses.push(address.to_string());
            }
        }
        reported.statuses.sort();
        reported.metrics.sort();
        reported
    }

    /// Returns whether the victim lets the honest peer call an RPC method reserved for trusted peers.
    async fn answers_honest(&self) -> bool {
        let honest = &self.cluster.members[1].client;
        let status = honest.status(&made_up_cid(0).unwrap(), Scope::Cluster).await.unwrap();
        let of_victim = status.peers().find(|(peer, _)| peer.to_string() == self.cluster.id(0));
        of_victim.is_some_and(|(_, short)| short.status == TrackerStatus::Pinned)
    }

    /// Returns whether the victim refuses an unknown peer's call of an RPC method reserved for trusted peers.
    async fn refuses_stranger(&self) -> bool {
        let stranger = RawPeer::meet(self.cluster.secret(), self.address()).await.unwrap();
        let method = METHODS.iter().find(|method| method.name == "PinTracker.Status").unwrap();
        let call = method.call(&made_up_cid(0).unwrap(), &[]);
        stranger.call(RawPeer::CALLS, &call, false).await.unwrap() == method.refusal()
    }

    fn address(&self) -> &str {
        self.cluster.members[0].peer.swarm_address()
    }

    /// Calls every RPC method over both RPC protocols, with pinned and unpinned CIDs. The peer ID argument is the
    /// honest peer's on the first protocol, and the caller's own on the second.
    async fn say_by_calls(&self) {
        let identity = Identity::random();
        let mine = identity.id_bytes();
        let raw_peer = RawPeer::meet_as(identity, self.cluster.secret(), self.address()).await.unwrap();
        raw_peer.become_member().await;
        let honest = cluster_client::parse_peer_id(self.cluster.id(1)).unwrap().to_bytes();
        for method in METHODS {
            let say = async |number: u64, peer: &[u8], protocol: usize| {
                let call = method.call(&made_up_cid(number).unwrap(), peer);
                let call = raw_peer.call(protocol, &call, method.streams);
                if OPEN.contains(&method.name) {
                    // Time out early: some methods make the victim call back this peer, which never replies.
                    let _ = timeout(Duration::from_secs(1), call).await;
                } else {
                    let answer = timeout(LIMIT, call).await.unwrap().unwrap();
                    assert_eq!(answer, method.refusal(), "{}", method.name);
                }
            };
            let calls = [0, PINS - 1, PINS + 100]
                .map(|number| [say(number, &honest, RawPeer::CALLS), say(number, &mine, RawPeer::CALLS + 1)]);
            join_all(calls.into_iter().flatten()).await;
        }
        // `Crdt.ExchangeHeads` returns the victim's heads, which are gossiped to everybody anyway. The victim ignores
        // the caller's heads.
        let heads = [b"ipfs-cluster\0".as_slice(), &field(1, &field(1, &missing_block(1)))].concat();
        let call = [call_to("Crdt.ExchangeHeads"), raw(&heads)].concat();
        let answer = timeout(LIMIT, raw_peer.call(RawPeer::CALLS + 1, &call, false)).await.unwrap().unwrap();
        assert!(answer.windows(13).any(|part| part == b"ipfs-cluster\0"), "{answer:?}");
        assert!(
            raw_peer
                .call(RawPeer::CALLS, &METHODS[4].call(&made_up_cid(0).unwrap(), &mine), false)
                .await
                .is_ok()
        );
    }

    /// Announces blocks that pin a new CID and unpin everything, and broadcasts metrics that impersonate other peers.
    async fn say_as_heads(&self, before: &StoredState) {
        let forger = Forger::meet(self.cluster.secret(), self.address()).await.unwrap();
        let elements = before.elements();
        assert!(elements.len() >= PINS as usize, "{elements:?}");
        for _ in 0..5 {
            forger.announce_changes(&[made_up_cid(PINS + 200).unwrap()], &[]);
            forger.announce_changes(&[], &elements);
        }
        forger.flood_missing(20, 10).await;
        let honest = self.cluster.id(1);
        for (name, value) in [("ping", "{}"), ("freespace", "1"), ("tag:group", "elsewhere"), ("forged", "1")]
        {
            let said = (name.to_owned(), value.to_owned());
            forger.flood_metrics(20, Some(honest), |_| said.clone()).await.unwrap();
            forger.flood_metrics(20, Some(self.cluster.id(0)), |_| said.clone()).await.unwrap();
        }
        tokio::time::sleep(AFTERMATH).await;
        assert_eq!(
            forger.block_requests(),
            0,
            "the victim requested blocks that an untrusted peer announced"
        );
    }

    /// Sends one message from a new peer, because each message may make the victim close the connection.
    async fn say_once(&self, protocol: Basic, message: &[u8]) {
        let raw_peer = RawPeer::meet(self.cluster.secret(), self.address()).await.unwrap();
        raw_peer.become_member().await;
        raw_peer.say_on(protocol, &framed(message)).await.unwrap();
    }

    /// Sends unsolicited blocks, DHT records and addresses, and gossip that impersonates the honest peer.
    async fn say_by_protocols(&self) {
        let raw_peer = RawPeer::meet(self.cluster.secret(), self.address()).await.unwrap();
        raw_peer.become_member().await;
        let honest = cluster_client::parse_peer_id(self.cluster.id(1)).unwrap().to_bytes();
        let node = field(1, b"\x18\x01");
        let block = field(3, &[field(1, b"\x01\x70\x12\x20"), field(2, &node)].concat());
        let old_block = field(2, &node);
        let presence = field(4, &field(1, &missing_block(2)));
        let want = field(1, &field(1, &[&field(1, &missing_block(3))[..], &[0x10, 1]].concat()));
        for protocol in RawPeer::BLOCKS..RawPeer::PROTOCOLS {
            for message in [&block, &old_block, &presence, &want] {
                let mut stream = raw_peer.open(protocol).await.unwrap();
                stream.say(&framed(message)).await.unwrap();
            }
        }
        // Messages of the DHT, of every kind from 0 to 4: put value, get value, add provider, get providers, find node.
        let key = field(2, b"/pk/anything");
        let elsewhere = [field(1, &honest), field(2, &[4, 127, 0, 0, 1, 6, 0, 9])].concat();
        for kind in [0, 1, 2, 3, 4] {
            let record = field(3, &[field(1, b"/pk/anything"), field(2, b"record")].concat());
            let message =
                [&[8, kind][..], &key, &record, &field(8, &elsewhere), &field(9, &elsewhere)].concat();
            raw_peer.say_on(Basic::Kad, &framed(&message)).await.unwrap();
        }
        // An Identify push with the honest peer's public key and a false address.
        let key = [&[8, 1, 0x12, 32][..], &honest[honest.len() - 32..]].concat();
        let push = [field(1, &key), field(2, &[4, 127, 0, 0, 1, 6, 0, 9]), field(5, b"go/1")].concat();
        self.say_once(Basic::IdentifyPush, &push).await;
        // Gossip that impersonates the honest peer, both unsigned and with an invalid signature.
        let heads = field(1, &field(1, &missing_block(4)));
        let metric = metric_of(&honest);
        for (topic, data) in [(heads_topic(), &heads), ("monitor.metrics".to_owned(), &metric)] {
            for (number, signature) in [&b""[..], &[7; 64]].into_iter().enumerate() {
                let sequence = [0, 0, 0, 0, 0, 0, 9, number as u8];
                let mut message =
                    [field(1, &honest), field(2, data), field(3, &sequence), field(4, topic.as_bytes())]
                        .concat();
                if !signature.is_empty() {
                    message.extend_from_slice(&field(5, signature));
                    message.extend_from_slice(&field(6, &key));
                }
                self.say_once(Basic::Gossip, &field(2, &message)).await;
            }
        }
        raw_peer.broadcast_heads(20, |number| field(1, &field(1, &missing_block(number)))).await;
        raw_peer.broadcast_metrics(20, |_| metric.clone()).await;
        tokio::time::sleep(AFTERMATH).await;
    }
}

/// Encodes a non-expiring metric claiming that `peer` has no free space.
fn metric_of(peer: &[u8]) -> Vec<u8> {
    let expires = [&[0xd3][..], &i64::MAX.to_be_bytes()].concat();
    [
        vec![0x85],
        text("n"),
        text("freespace"),
        text("p"),
        raw(peer),
        text("v"),
        text("1"),
        text("e"),
        expires,
        text("d"),
        vec![0xc3],
    ]
    .concat()
}

#[tokio::test]
async fn messages_of_an_untrusted_member_change_nothing() {
    let mut scene =
        Scene { cluster: honest_cluster(Trust::EachOther, &[("CLUSTER_IPFSHTTP_PINTIMEOUT", "1h")]) };
    let client = scene.run().await;
    scene.pin_some(&client).await;
    // Read the store now, for comparison at the end. Restarting the peer does not modify the store.
    scene.cluster.members[0].peer.stop().unwrap();
    let stored = StoredState::read(scene.cluster.members[0].peer.base()).unwrap();
    scene.cluster.members[1].peer.stop().unwrap();
    let client = scene.run().await;
    let reported = scene.reported(&client).await;
    assert!(reported.trusts_honest && !reported.trusts_stranger);
    let unpinned = scene.cluster.members[0].ipfs.calls(Endpoint::PinRm);

    scene.say_by_calls().await;
    scene.say_as_heads(&stored).await;
    scene.say_by_protocols().await;

    assert_eq!(scene.reported(&client).await, reported, "{}", scene.cluster.members[0].peer.log_text());
    assert_eq!(scene.cluster.members[0].ipfs.calls(Endpoint::PinRm), unpinned);
    assert!(!scene.cluster.members[0].peer.base().join("forgotten_peers").exists());
    // The rejection counts in the victim's log prove that the messages did arrive.
    scene.cluster.members[0].peer.stop().unwrap();
    let log = scene.cluster.members[0].peer.log_text();
    for counted in ["broadcasts of heads rejected", "broadcasts of metrics rejected"] {
        assert!(log.contains(counted), "{counted} is not in the log\n{log}");
    }
    let after = StoredState::read(scene.cluster.members[0].peer.base()).unwrap();
    let differences = after.differences(&stored);
    assert!(differences.is_empty(), "{differences:?}");
    let file = fs::read_to_string(scene.cluster.members[0].peer.base().join("peerstore")).unwrap_or_default();
    let honest: Vec<&str> = file.lines().filter(|line| line.ends_with(scene.cluster.id(1))).collect();
    assert!(honest.iter().all(|line| !line.contains("/tcp/9/")), "{honest:?}");
}
