//! An untrusted member sends every kind of message over every gossip topic, RPC method and protocol. None of them may
//! change the receiving peer's pinset, tracker, trusted peers or information about other members.

use super::hostile::{Trust, two_peers};
use cluster_client::{Cid, Client, Scope, TrackerStatus, api_types::PinOptions};
use cluster_e2e::{
    calls::{METHODS, call_to, raw, text},
    hostile::{Basic, Forger, Identity, RawPeer, heads_topic},
    protobuf::{field, framed, missing_block},
};
use cluster_testkit::{
    cids::{ipfs_path, made_up_cid},
    mock_kubo::{End, Endpoint, MockKubo, Script},
    peer::client_of,
    service::Service,
    stored::StoredState,
    waiting::holds_within,
};
use std::{
    fs,
    time::{Duration, Instant},
};
use tokio::time::timeout;

const LIMIT: Duration = Duration::from_secs(40);

const POLL: Duration = Duration::from_millis(20);

/// How long to wait after the last message, so that any effect has time to show.
const AFTERMATH: Duration = Duration::from_secs(3);

/// The methods that untrusted peers may call.
const OPEN: [&str; 4] = ["Cluster.ID", "Cluster.IDStream", "Cluster.PeerAdd", "Cluster.Version"];

/// The number of pins created during setup. The last one stays in status `pinning`; the others reach `pinned`.
const PINS: u64 = 6;

/// The peer under attack and a second honest peer. The two trust each other.
struct Scene {
    peers: [Service; 2],
    secret: String,
    mocks: [MockKubo; 2],
    _folder: tempfile::TempDir,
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
    async fn start() -> Self {
        let variables = [("CLUSTER_IPFSHTTP_PINTIMEOUT", "1h")];
        let (peers, mocks, secret, folder) = two_peers(Trust::EachOther, &variables).await;
        Self { peers, secret, mocks, _folder: folder }
    }

    async fn run(&mut self) -> Client {
        for peer in &mut self.peers {
            peer.start().unwrap();
        }
        let client = client_of(&self.peers[0]).unwrap();
        let deadline = Instant::now() + LIMIT;
        loop {
            let mut missing = Vec::new();
            for name in ["ping", "freespace", "tag:group"] {
                let metrics = client.metrics(name).await.unwrap();
                // A peer's `ping` metric includes `ipfs_id` only once its IPFS daemon has responded. The first ones also say
                // that it is behind.
                let whole = |value: &str| {
                    name != "ping" || (value.contains("ipfs_id") && !value.contains("is_behind"))
                };
                let reported = metrics.iter().filter(|metric| whole(&metric.value)).count();
                missing.extend((reported < 2).then_some(name));
            }
            if missing.is_empty() {
                return client;
            }
            assert!(Instant::now() < deadline, "no {missing:?}\n{}", self.peers[0].log_text());
            tokio::time::sleep(POLL).await;
        }
    }

    /// Adds the initial pins, the first of them through the honest peer. The victim's IPFS daemon never finishes
    /// pinning the last.
    async fn pin_some(&self, client: &Client) {
        let honest = client_of(&self.peers[1]).unwrap();
        let endless = Script { end: End::Hang, ..Script::default() };
        self.mocks[0].script_for(Endpoint::PinAdd, made_up_cid(PINS - 1).unwrap(), endless);
        for number in 0..PINS {
            let through = if number == 0 { &honest } else { client };
            let options = PinOptions { name: format!("pin {number}"), ..PinOptions::default() };
            let path = ipfs_path(&made_up_cid(number).unwrap()).unwrap();
            through.pin(&path, &options).await.unwrap();
        }
        for number in 0..PINS {
            let last = number == PINS - 1;
            let wanted = if last { TrackerStatus::Pinning } else { TrackerStatus::Pinned };
            self.until(client, &made_up_cid(number).unwrap(), wanted).await;
        }
    }

    async fn until(&self, client: &Client, cid: &Cid, wanted: TrackerStatus) {
        let has_it = async || {
            let status = client.status(cid, Scope::Local).await.unwrap();
            status.peers().next().is_some_and(|(_, short)| short.status == wanted)
        };
        let is_done = holds_within(LIMIT, has_it).await;
        assert!(is_done, "{cid} is not {wanted}\n{}", self.peers[0].log_text());
    }

    /// Takes a snapshot of the attacked peer's state through its API, for comparison before and after the attack.
    async fn reported(&self, client: &Client) -> Reported {
        let ids = [self.peers[0].id(), self.peers[1].id()];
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
        for name in client.metric_names().await.unwrap() {
            for metric in client.metrics(&name).await.unwrap() {
                let peer = metric.peer.to_string();
                // Omit the timestamps, which change with every broadcast of a metric.
                if ids.contains(&peer.as_str()) {
                    let (value, weight) = (&metric.value, metric.weight);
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
        let honest = client_of(&self.peers[1]).unwrap();
        let status = honest.status(&made_up_cid(0).unwrap(), Scope::Cluster).await.unwrap();
        let of_victim = status.peers().find(|(peer, _)| peer.to_string() == self.peers[0].id());
        of_victim.is_some_and(|(_, short)| short.status == TrackerStatus::Pinned)
    }

    /// Returns whether the victim refuses an unknown peer's call of an RPC method reserved for trusted peers.
    async fn refuses_stranger(&self) -> bool {
        let stranger = RawPeer::meet(&self.secret, self.address()).await.unwrap();
        let method = METHODS.iter().find(|method| method.name == "PinTracker.Status").unwrap();
        let call = method.call(&made_up_cid(0).unwrap(), &[]);
        stranger.call(RawPeer::CALLS, &call, false).await.unwrap() == method.refusal()
    }

    fn address(&self) -> &str {
        self.peers[0].swarm_address()
    }

    /// Calls every RPC method over both RPC protocols, with pinned and unpinned CIDs. The peer ID argument is the
    /// honest peer's on the first protocol, and the caller's own on the second.
    async fn say_by_calls(&self) {
        let identity = Identity::random();
        let mine = identity.id_bytes();
        let raw_peer = RawPeer::meet_as(identity, &self.secret, self.address()).await.unwrap();
        raw_peer.become_member().await;
        let honest = cluster_client::parse_peer_id(self.peers[1].id()).unwrap().to_bytes();
        for method in METHODS {
            for number in [0, PINS - 1, PINS + 100] {
                let cid = made_up_cid(number).unwrap();
                for (peer, protocol) in [(&honest, RawPeer::CALLS), (&mine, RawPeer::CALLS + 1)] {
                    let call = method.call(&cid, peer);
                    let call = raw_peer.call(protocol, &call, method.streams);
                    if OPEN.contains(&method.name) {
                        // Time out early: some methods make the victim call back this peer, which never replies.
                        let _ = timeout(Duration::from_secs(1), call).await;
                    } else {
                        let answer = timeout(LIMIT, call).await.unwrap().unwrap();
                        assert_eq!(answer, method.refusal(), "{}", method.name);
                    }
                }
            }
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
        let forger = Forger::meet(&self.secret, self.address()).await.unwrap();
        let elements = before.elements();
        assert!(elements.len() >= PINS as usize, "{elements:?}");
        for _ in 0..5 {
            forger.announce_changes(&[made_up_cid(PINS + 200).unwrap()], &[]);
            forger.announce_changes(&[], &elements);
        }
        forger.flood_missing(20, 10).await;
        let honest = self.peers[1].id();
        for (name, value) in [("ping", "{}"), ("freespace", "1"), ("tag:group", "elsewhere"), ("forged", "1")]
        {
            let said = (name.to_owned(), value.to_owned());
            forger.flood_metrics(20, Some(honest), |_| said.clone()).await.unwrap();
            forger.flood_metrics(20, Some(self.peers[0].id()), |_| said.clone()).await.unwrap();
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
        let raw_peer = RawPeer::meet(&self.secret, self.address()).await.unwrap();
        raw_peer.become_member().await;
        raw_peer.say_on(protocol, &framed(message)).await.unwrap();
    }

    /// Sends unsolicited blocks, DHT records and addresses, and gossip that impersonates the honest peer.
    async fn say_by_protocols(&self) {
        let raw_peer = RawPeer::meet(&self.secret, self.address()).await.unwrap();
        raw_peer.become_member().await;
        let honest = cluster_client::parse_peer_id(self.peers[1].id()).unwrap().to_bytes();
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
    let mut scene = Scene::start().await;
    let client = scene.run().await;
    scene.pin_some(&client).await;
    // Read the store now, for comparison at the end. Restarting the peer does not modify the store.
    scene.peers[0].stop().unwrap();
    let stored = StoredState::read(scene.peers[0].base()).unwrap();
    scene.peers[1].stop().unwrap();
    let client = scene.run().await;
    let reported = scene.reported(&client).await;
    assert!(reported.trusts_honest && !reported.trusts_stranger);
    let unpinned = scene.mocks[0].calls(Endpoint::PinRm);

    scene.say_by_calls().await;
    scene.say_as_heads(&stored).await;
    scene.say_by_protocols().await;

    assert_eq!(scene.reported(&client).await, reported, "{}", scene.peers[0].log_text());
    assert_eq!(scene.mocks[0].calls(Endpoint::PinRm), unpinned);
    assert!(!scene.peers[0].base().join("forgotten_peers").exists());
    // The rejection counts in the victim's log prove that the messages did arrive.
    scene.peers[0].stop().unwrap();
    let log = scene.peers[0].log_text();
    for counted in ["broadcasts of heads rejected", "broadcasts of metrics rejected"] {
        assert!(log.contains(counted), "{counted} is not in the log\n{log}");
    }
    let after = StoredState::read(scene.peers[0].base()).unwrap();
    let differences = after.differences(&stored);
    assert!(differences.is_empty(), "{differences:?}");
    let file = fs::read_to_string(scene.peers[0].base().join("peerstore")).unwrap_or_default();
    let honest: Vec<&str> = file.lines().filter(|line| line.ends_with(scene.peers[1].id())).collect();
    assert!(honest.iter().all(|line| !line.contains("/tcp/9/")), "{honest:?}");
}
