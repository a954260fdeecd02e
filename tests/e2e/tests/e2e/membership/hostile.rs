//! Tests a two-peer cluster in which malicious swarm members attack one peer, the victim. Whatever they send, pins must
//! still replicate, and the victim must stay responsive with bounded memory use.

use cluster_client::{Scope, api_types::PinOptions};
use cluster_e2e::{
    calls::call_to,
    hostile::{Forger, RawPeer, RawStream},
    protobuf::{field, framed, missing_block, varint},
};
use cluster_testkit::{
    cids::{ipfs_path, made_up_cid},
    cluster::{Cluster, pinset},
    dice::Dice,
    mock_kubo::MockKubo,
    peer::{Mock, TestPeer, client_of},
    waiting::holds_within,
};
use futures_util::{
    StreamExt,
    future::{join_all, ready},
    stream,
};
use std::{
    cell::Cell,
    fs,
    net::Ipv4Addr,
    time::{Duration, Instant},
};
use tokio::{net::TcpSocket, time::timeout};

/// Timeout for a pin to replicate from one honest peer to the other.
const AGREE_LIMIT: Duration = Duration::from_secs(20);

/// Timeout for a peer's response. It exceeds the 30 s that the peer waits for an unresponsive member.
const ANSWER_LIMIT: Duration = Duration::from_secs(40);

/// How much the peer's memory may grow, in KiB.
const GROWTH: u64 = 100 * 1024;

const POLL: Duration = Duration::from_millis(20);

/// Which peers the honest ones trust.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Trust {
    EachOther,
    Everybody,
}

/// Makes two members, without starting them. `more` sets variables for both.
pub(crate) fn honest_cluster(trust: Trust, more: &[(&str, &str)]) -> Cluster<MockKubo> {
    let mut cluster = Cluster::new(&[("CLUSTER_MONITORPINGINTERVAL", "2s")]).unwrap();
    let ids = [(); 2].map(|()| cluster.grow(Mock, more).unwrap().peer.id().to_owned());
    if trust == Trust::EachOther {
        for (member, other) in cluster.members.iter_mut().zip(ids.iter().rev()) {
            member.peer.set_variable("CLUSTER_CRDT_TRUSTEDPEERS", other);
        }
    }
    cluster
}

/// Two honest peers. The first is the victim: hostile peers know its address and the cluster secret.
struct Honest {
    cluster: Cluster<MockKubo>,
    memory: u64,
    next_pin: Cell<u64>,
}

impl Honest {
    async fn start(trust: Trust) -> Self {
        Self::start_with(trust, &[]).await
    }

    async fn start_with(trust: Trust, variables: &[(&str, &str)]) -> Self {
        let variables = [&[("CLUSTER_IPFSHTTP_CONNECTSWARMSDELAY", "0s")], variables].concat();
        let mut cluster = honest_cluster(trust, &variables);
        cluster.members.iter_mut().for_each(|member| member.peer.start().unwrap());
        let mut honest = Self { cluster, memory: 0, next_pin: Cell::new(1 << 40) };
        honest.agree().await;
        honest.memory = honest.resident();
        honest
    }

    async fn raw_peer(&self) -> RawPeer {
        RawPeer::meet(self.cluster.secret(), self.cluster.members[0].peer.swarm_address()).await.unwrap()
    }

    async fn forger(&self) -> Forger {
        Forger::meet(self.cluster.secret(), self.cluster.members[0].peer.swarm_address()).await.unwrap()
    }

    /// Checks replication both ways: pins through each honest peer and waits until the other has the pin.
    async fn agree(&self) {
        for (from, to) in [(0, 1), (1, 0)] {
            let number = self.next_pin.replace(self.next_pin.get() + 1);
            let cid = made_up_cid(number).unwrap();
            let options = PinOptions::default();
            let path = ipfs_path(&cid).unwrap();
            timeout(AGREE_LIMIT, self.cluster.members[from].client.pin(&path, &options))
                .await
                .expect("the peer did not accept a pin in time")
                .unwrap();
            let arrives = async || self.cluster.members[to].client.allocation(&cid).await.is_ok();
            assert!(
                holds_within(AGREE_LIMIT, arrives).await,
                "peer {to} did not get a pin from peer {from} in time\n{}",
                self.cluster.logs()
            );
        }
    }

    /// Asserts that pins still replicate, and that the attacked peer still serves cluster-wide queries with bounded
    /// memory.
    async fn assert_well(&self) {
        self.agree().await;
        let client = &self.cluster.members[0].client;
        let cid = made_up_cid(self.next_pin.get() - 1).unwrap();
        let deadline = Instant::now() + AGREE_LIMIT;
        loop {
            let seen = async {
                let mut ids = Vec::new();
                let mut lines = client.peers().await.unwrap();
                while let Some(id) = lines.next().await {
                    ids.push(id.unwrap());
                }
                ids
            };
            let seen = timeout(ANSWER_LIMIT, seen).await.expect("GET /peers did not end in time");
            let well = seen.iter().filter(|id| id.error.is_empty()).map(|id| id.id.to_string());
            let well: Vec<String> = well.collect();
            let status = timeout(ANSWER_LIMIT, client.status(&cid, Scope::Cluster)).await;
            let status = status.expect("the status did not come in time").unwrap().peer_map.unwrap();
            let is_listed =
                |id: &str| well.iter().any(|one| one == id) && status.keys().any(|one| one.to_string() == id);
            if (0..2).all(|number| is_listed(self.cluster.id(number))) {
                break;
            }
            // A flood can delay a `ping` past its lifetime, and its peer is then no member until the next one.
            assert!(
                Instant::now() < deadline,
                "{seen:?}\n{status:?}\n{}",
                self.cluster.members[0].peer.log_text()
            );
            tokio::time::sleep(POLL).await;
        }
        let grown = self.resident().saturating_sub(self.memory);
        assert!(
            grown < GROWTH,
            "the peer's memory grew by {grown} KiB\n{}",
            self.cluster.members[0].peer.log_text()
        );
    }

    /// Stops the victim, and asserts that its log reports each kind of dropped input in `drops`.
    fn assert_counted(mut self, drops: &[&str]) {
        self.cluster.members[0].peer.stop().unwrap();
        let log = self.cluster.members[0].peer.log_text();
        let line =
            log.lines().find(|line| line.contains("dropped messages from other peers since the start: "));
        let line = line.unwrap_or_else(|| panic!("the log does not report what was dropped\n{log}"));
        for name in drops {
            assert!(line.contains(&format!("{name} ")), "{name} is not in: {line}");
        }
    }

    /// Returns the resident memory of the victim, in KiB.
    fn resident(&self) -> u64 {
        let status =
            fs::read_to_string(format!("/proc/{}/status", self.cluster.members[0].peer.pid().unwrap()))
                .unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap();
        line.trim().strip_suffix(" kB").unwrap().parse().unwrap()
    }
}

/// Returns random bytes, the same for the same seed.
fn noise(seed: u64, length: usize) -> Vec<u8> {
    let mut dice = Dice::new(seed);
    std::iter::repeat_with(|| dice.next_u64() as u8).take(length).collect()
}

/// Skips the streams that the victim refuses. Opens several at once, because on a busy machine each takes long.
async fn open_all(peer: &RawPeer, count: usize, protocol: impl Fn(usize) -> usize) -> Vec<RawStream> {
    let opening = stream::iter(0..count).map(|number| peer.open(protocol(number)));
    opening.buffered(32).filter_map(|opened| ready(opened.ok())).collect().await
}

#[tokio::test]
async fn garbage_on_every_protocol_and_topic() {
    let honest = Honest::start(Trust::Everybody).await;
    let hostile = honest.raw_peer().await;
    // While the send queue is empty. One flood can fill it, and then nothing of the next one arrives.
    hostile.broadcast_heads(8, |seed| noise(seed, 100)).await;
    hostile.broadcast_metrics(8, |seed| noise(seed, 100)).await;
    let calls = [
        call_to("Cluster.IDStream"),
        call_to("Cluster.PeerAdd"),
        call_to("PinTracker.StatusAll"),
        call_to("Consensus.LogPin"),
        call_to("Crdt.ExchangeHeads"),
    ];
    let say_garbage = async |protocol: usize| {
        // Each of the 17 lengths, with and without a valid beginning.
        for seed in 0..34 {
            let mut stream = hostile.open(protocol).await.unwrap();
            let mut bytes = noise(seed, 1 << (seed % 17));
            if seed % 2 == 0 && protocol < RawPeer::BLOCKS {
                bytes.splice(0..0, calls[seed as usize / 2 % calls.len()].iter().copied());
            }
            if seed % 2 == 0 && protocol >= RawPeer::BLOCKS {
                bytes = framed(&bytes);
            }
            // Ignore errors: the peer may reset the stream before it has read everything.
            let _ = stream.say(&bytes).await;
        }
    };
    join_all((0..RawPeer::PROTOCOLS).map(&say_garbage)).await;
    hostile.broadcast_heads(300, |seed| noise(seed, 1 << (seed % 17))).await;
    hostile.broadcast_metrics(300, |seed| noise(seed, 1 << (seed % 17))).await;
    let large = noise(0, 1_000_000);
    hostile.broadcast_heads(20, |_| large.clone()).await;
    hostile.broadcast_metrics(20, |_| large.clone()).await;
    honest.assert_well().await;
    honest.assert_counted(&[
        "broadcasts of heads rejected",
        "broadcasts of metrics rejected",
        "block streams with invalid data",
    ]);
}

#[tokio::test]
async fn lengths_and_values_that_are_too_large() {
    let honest = Honest::start(Trust::Everybody).await;
    let hostile = honest.raw_peer().await;
    let mut said = Vec::new();
    for protocol in RawPeer::BLOCKS..RawPeer::PROTOCOLS {
        for length in [1 << 23, 1 << 31, 1 << 62] {
            said.push((protocol, varint(length)));
        }
    }
    let announced: [&[u8]; 5] = [
        b"\xdb\x80\x00\x00\x00",
        b"\xc6\xff\xff\xff\xff",
        b"\xdd\xff\xff\xff\xff",
        b"\xdf\xff\xff\xff\xff",
        b"\xc9\xff\xff\xff\xff\x01",
    ];
    for protocol in 0..RawPeer::BLOCKS {
        for length in announced {
            said.push((protocol, length.to_vec()));
            said.push((protocol, [&call_to("Consensus.LogPin"), length].concat()));
        }
    }
    for (protocol, bytes) in said {
        let mut stream = hostile.open(protocol).await.unwrap();
        let _ = stream.say(&bytes).await;
        let ended = timeout(ANSWER_LIMIT, stream.until_end()).await;
        assert!(ended.is_ok(), "protocol {protocol} waits for {bytes:?}");
    }
    // Now declare 64 MiB values and actually send that much data.
    let megabyte = vec![0x2e; 1 << 20];
    for (protocol, start) in [
        (RawPeer::CALLS, [call_to("Consensus.LogPin"), b"\xc6\x04\x00\x00\x00".to_vec()].concat()),
        (RawPeer::CALLS, [call_to("PinTracker.Status"), b"\xdb\x04\x00\x00\x00".to_vec()].concat()),
        (RawPeer::CALLS, b"\xdb\x04\x00\x00\x00".to_vec()),
        (RawPeer::BLOCKS, varint(64 << 20)),
    ] {
        let mut stream = hostile.open(protocol).await.unwrap();
        let said = async {
            stream.say(&start).await?;
            for _ in 0..64 {
                stream.say(&megabyte).await?;
            }
            std::io::Result::Ok(())
        };
        // The peer may reset the stream, stop reading, or discard the data, as long as it does not buffer it all.
        let _ = timeout(Duration::from_secs(5), said).await;
    }
    honest.assert_well().await;
}

#[tokio::test]
async fn streams_that_are_slow_or_never_used() {
    hold_streams(1).await;
}

/// These peers can take all slots for calls.
#[tokio::test]
#[ignore = "soak"]
async fn thousands_of_streams_that_are_slow_or_never_used() {
    hold_streams(8).await;
}

/// So many `peers` hold unused streams of all protocols, beside a greedy and a slow one.
async fn hold_streams(peers: usize) {
    let honest = Honest::start(Trust::Everybody).await;
    // Unused Bitswap streams have no time-out, so these exceed the limit for one peer however slowly they open.
    let greedy = honest.raw_peer().await;
    let streams = open_all(&greedy, 250, |_| RawPeer::BLOCKS).await;
    let mut unused = vec![(greedy, streams)];
    for _ in 0..peers {
        let hostile = honest.raw_peer().await;
        let streams = open_all(&hostile, 250, |number| number % RawPeer::PROTOCOLS).await;
        unused.push((hostile, streams));
    }
    let slow = honest.raw_peer().await;
    let mut streams = open_all(&slow, 240, |number| number % RawPeer::PROTOCOLS).await;
    let call = call_to("Consensus.LogPin");
    let drip = async {
        let mut every = tokio::time::interval(Duration::from_secs(1));
        for byte in call.iter().cycle() {
            every.tick().await;
            for stream in &mut streams {
                let _ = stream.say(&[*byte]).await;
            }
        }
    };
    tokio::select! {
        () = drip => {}
        () = honest.assert_well() => {}
    }
    drop(unused);
    honest.assert_counted(&["streams refused"]);
}

/// Opens `strangers` connections without the cluster secret, from many addresses, and `peers` connections with the
/// secret. The victim refuses most of them.
async fn open_many_connections(honest: Honest, strangers: u32, peers: usize) {
    let mut hostile = Vec::new();
    for _ in 0..peers {
        hostile.push(
            RawPeer::meet_unannounced(
                honest.cluster.secret(),
                honest.cluster.members[0].peer.swarm_address(),
            )
            .await
            .unwrap(),
        );
    }
    let port =
        honest.cluster.members[0].peer.swarm_address().split('/').nth(4).unwrap().parse::<u16>().unwrap();
    // Connect concurrently, so that all connections are open before the first handshake times out.
    let open = join_all((0..strangers).map(|number| {
        let [_, _, c, d] = (number / 4 + 2).to_be_bytes();
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind((Ipv4Addr::new(127, 1, c, d), 0).into()).unwrap();
        timeout(ANSWER_LIMIT, socket.connect((Ipv4Addr::LOCALHOST, port).into()))
    }))
    .await;
    let open: Vec<_> = open.into_iter().map(Result::unwrap).collect();
    honest.assert_well().await;
    assert!(strangers == 0 || open.iter().any(Result::is_ok));
    // A legitimate peer can connect once the idle connections opened above have hit the handshake timeout.
    let connects = async || {
        RawPeer::meet(honest.cluster.secret(), honest.cluster.members[0].peer.swarm_address()).await.is_ok()
    };
    assert!(holds_within(ANSWER_LIMIT, connects).await, "a new member could not connect in time");
    drop((open, hostile));
    if strangers > 0 {
        honest.assert_counted(&["connections refused"]);
    }
}

#[tokio::test]
async fn a_thousand_connections() {
    open_many_connections(Honest::start(Trust::Everybody).await, 1000, 2).await;
}

#[tokio::test]
#[ignore = "soak"]
async fn ten_thousand_connections() {
    open_many_connections(Honest::start(Trust::Everybody).await, 9976, 24).await;
}

/// With this many members, the victim's gossip no longer goes directly to the other honest peer.
#[tokio::test]
#[ignore = "soak"]
async fn a_crowd_of_members() {
    // The members forward each ping some 3,000 times, all on this test's one thread. It cannot do that every two seconds.
    let default_interval = [("CLUSTER_MONITORPINGINTERVAL", "15s")];
    let honest = Honest::start_with(Trust::Everybody, &default_interval).await;
    open_many_connections(honest, 0, 120).await;
}

#[tokio::test]
async fn answers_that_nobody_reads() {
    let mut honest = Honest::start(Trust::Everybody).await;
    let mut running = tokio::task::JoinSet::new();
    for part in 0..10 {
        let client = client_of(&honest.cluster.members[0].peer).unwrap();
        running.spawn(async move {
            for number in part * 25..(part + 1) * 25 {
                let options = PinOptions { name: "n".repeat(4000), ..PinOptions::default() };
                client.pin(&ipfs_path(&made_up_cid(number).unwrap()).unwrap(), &options).await.unwrap();
            }
        });
    }
    while let Some(done) = running.join_next().await {
        done.unwrap();
    }
    let has_all = async || pinset(&honest.cluster.members[1].client).await.unwrap().len() >= 250;
    assert!(holds_within(ANSWER_LIMIT, has_all).await, "the other peer did not get all pins in time");
    honest.memory = honest.resident();
    let hostile = honest.raw_peer().await;
    // More than the 64 calls that one peer may have running.
    let mut streams = open_all(&hostile, 80, |_| RawPeer::CALLS).await;
    let status_all = [call_to("PinTracker.StatusAll"), vec![0]].concat();
    for stream in &mut streams {
        let _ = stream.say(&status_all).await;
    }
    honest.assert_well().await;
    // Check that a `StatusAll` reply exceeds the stream's buffer, which proves that the unread replies blocked the
    // peer's writes.
    streams.clear();
    let mut half = vec![0; 1 << 19];
    let deadline = Instant::now() + ANSWER_LIMIT;
    loop {
        let call = async {
            let mut one = hostile.open(RawPeer::CALLS).await?;
            one.say(&status_all).await?;
            anyhow::Ok(one.read_exact(&mut half).await?)
        };
        match timeout(ANSWER_LIMIT, call).await.unwrap() {
            Ok(()) => break,
            // The peer resets new streams until it notices that the earlier ones are closed. Any step may see that.
            Err(error) => assert!(Instant::now() < deadline, "no answer: {error}"),
        }
        tokio::time::sleep(POLL).await;
    }
}

#[tokio::test]
async fn a_member_that_answers_nothing() {
    let honest = Honest::start(Trust::Everybody).await;
    let silent = honest.raw_peer().await;
    silent.become_member().await;
    let is_member = async || {
        honest.cluster.members[0].client.id().await.unwrap().cluster_peers.unwrap_or_default().len() == 3
    };
    assert!(
        holds_within(ANSWER_LIMIT, is_member).await,
        "the silent peer did not become a member\n{}",
        honest.cluster.members[0].peer.log_text()
    );
    // The silent member also announces heads, so that the victim requests blocks from it.
    silent.broadcast_heads(50, |number| field(1, &field(1, &missing_block(number)))).await;
    honest.assert_well().await;
}

#[tokio::test]
async fn heads_whose_blocks_do_not_exist() {
    let honest = Honest::start(Trust::Everybody).await;
    let hostile = honest.forger().await;
    hostile.flood_missing(2000, 1).await;
    hostile.flood_missing(100, 100).await;
    hostile.flood_missing(20, 10_000).await;
    honest.assert_well().await;
    hostile.flood_rootless(20, 5000).await;
    hostile.flood_blocks(50, |seed| noise(seed, 100_000)).await;
    honest.assert_well().await;
    assert!(hostile.block_requests() > 0);
    honest.assert_counted(&["heads dropped"]);
}

#[tokio::test]
async fn too_many_metrics() {
    let honest = Honest::start(Trust::EachOther).await;
    let hostile = honest.forger().await;
    let other = honest.cluster.id(1);
    hostile.flood_metrics(200, Some(other), |_| ("forged".into(), "1".into())).await.unwrap();
    hostile.flood_metrics(200, None, |number| (format!("large-{number}"), "x".repeat(60_000))).await.unwrap();
    hostile.flood_metrics(20, None, |_| ("ping".into(), "x".repeat(900_000))).await.unwrap();
    // Send this flood last. It is larger than any queue, so once it is sent, the earlier floods have left the queues.
    hostile.flood_metrics(2000, None, |number| (format!("name-{number}"), "1".into())).await.unwrap();
    honest.assert_well().await;
    for TestPeer { client, .. } in &honest.cluster.members {
        assert!(client.metrics("forged").await.unwrap().is_empty());
        let names = client.metric_names().await.unwrap();
        assert!(names.len() < 100, "{} names", names.len());
    }
    honest.assert_counted(&["metrics refused", "broadcasts of metrics rejected"]);
}

#[tokio::test]
async fn too_many_wants() {
    // Several times the 8,192 wants that the victim queues, plus those whose answers fit into a stream's buffer.
    flood_wants(8).await;
}

#[tokio::test]
#[ignore = "soak"]
async fn a_million_wants() {
    flood_wants(60).await;
}

/// Sends 20,000 wants on each of so many `streams`, and reads no answer.
async fn flood_wants(streams: usize) {
    let honest = Honest::start(Trust::EachOther).await;
    let hostile = honest.raw_peer().await;
    let mut streams = open_all(&hostile, streams, |number| RawPeer::BLOCKS + number % 4).await;
    for (number, stream) in (0..).zip(&mut streams) {
        for message in 0..4 {
            let wants = (0..5000).flat_map(|want| {
                let cid = missing_block((number * 4 + message) * 5000 + want);
                // All wantlist entries have priority 1. They alternate between want-block and want-have with
                // `sendDontHave`.
                let rest: &[u8] = if want % 2 == 0 { &[0x10, 1] } else { &[0x10, 1, 0x20, 1, 0x28, 1] };
                field(1, &[&field(1, &cid)[..], rest].concat())
            });
            let message = field(1, &wants.collect::<Vec<u8>>());
            // Ignore errors: the peer ends the connection at some point.
            let _ = timeout(ANSWER_LIMIT, stream.say(&framed(&message)))
                .await
                .expect("the peer neither read the wants nor closed the stream");
        }
    }
    honest.assert_well().await;
    honest.assert_counted(&["requests for blocks dropped"]);
}
