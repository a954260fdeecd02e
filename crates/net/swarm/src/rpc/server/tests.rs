mod limits;
mod rights;

use super::*;
use crate::rpc::{
    fake_peer::{Behaviour, FakePeer, status},
    fixtures::{CID_1, Recording, bytes, cid_1, peer_a, peer_b, recordings},
    method::MethodKind,
    mutation::mutated,
    oracle::Plain,
    pipe_opener::{boxed, resetting},
    protocols::GO_PROTOCOL,
    response::Response,
    scanner::split,
    service_id::ServiceId,
    statuses_after::StatusesAfter,
};
use cluster_core::{
    Cid, PinKey,
    ports::{cluster_api::PeerInfo, content::UploadMessage, ipfs_connector::ContentBlock},
};
use cluster_unixfs::cid_format::lengthen;
use futures_util::{FutureExt, poll};
use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

/// Number of recorded calls that a live Go peer made to this crate.
const LIVE_CALLS_OF_GO: usize = 10;

fn server(peer: FakePeer) -> Arc<RpcServer> {
    Arc::new(RpcServer::new(Arc::new(peer), Arc::new(|_| true), false))
}

/// Encodes a call to `name` (`Service.Method`). `argument` is msgpack in hex.
fn call(name: &str, argument: &str) -> Vec<u8> {
    let (name, method) = name.split_once('.').unwrap();
    let mut to = Encoder::default();
    ServiceId { name: name.into(), method: method.into() }.write(&mut to);
    to.encoded(&bytes(argument));
    to.into_bytes()
}

/// Makes a call like Go does: closes the caller's side at once for a streaming call, and after the reply for a unary
/// one.
async fn exchange(server: &RpcServer, protocol: StreamProtocol, call: &[u8], close_early: bool) -> Vec<u8> {
    let (near, mut far) = duplex(1 << 16);
    let caller = async {
        // The server may refuse a call before it has read all of it.
        let _ = far.write_all(call).await;
        if close_early {
            let _ = far.shutdown().await;
        }
        let mut answer = Vec::new();
        let _ = far.read_to_end(&mut answer).await;
        drop(far);
        answer
    };
    let ((), answer) = tokio::join!(server.serve(peer_b(), protocol, boxed(near)), caller);
    answer
}

fn is_streaming(name: &str) -> bool {
    Method::ALL.iter().any(|method| method.full_name() == name && method.kind() == MethodKind::Streaming)
}

async fn reply_to(server: &RpcServer, name: &str, argument: &str) -> Vec<u8> {
    exchange(server, GO_PROTOCOL, &call(name, argument), is_streaming(name)).await
}

/// Reads an error reply, and checks that nil follows. Returns the error's text and type.
fn error_of(answer: &[u8]) -> (String, i64) {
    let all = Plain::read_all(answer);
    assert_eq!((all.len(), &all[1]), (2, &Plain::Nil));
    let response = Response::read(answer).unwrap();
    (response.error, response.error_type)
}

/// Makes a local peer that gives the recorded replies.
fn peer_answering(recording: &Recording) -> FakePeer {
    let mut peer = FakePeer::new();
    peer.statuses.clear();
    peer.peers.clear();
    for reply in split(&recording.reply).chunks(2) {
        let header = Response::read(reply[0]).unwrap();
        if header.is_failure() {
            peer.behaviour = Behaviour::Fails(if header.error_type == 3 {
                CallError::Refused { method: "it" }
            } else {
                CallError::Failed { message: header.error }
            });
        } else {
            match recording.method.as_str() {
                "Cluster.ID" | "Cluster.IDStream" | "Cluster.PeerAdd" => {
                    peer.info = Wire::read(reply[1]).unwrap();
                }
                "Cluster.Peers" => peer.peers.push(PeerInfo::read(reply[1]).unwrap()),
                "Cluster.RepoGCLocal" => peer.garbage = Wire::read(reply[1]).unwrap(),
                "IPFSConnector.SwarmPeers" => peer.swarm = Wire::read(reply[1]).unwrap(),
                "PinTracker.Status"
                | "PinTracker.Recover"
                | "PinTracker.StatusAll"
                | "Cluster.RecoverAllLocal" => {
                    peer.statuses.push(Wire::read(reply[1]).unwrap());
                }
                other => panic!("{other}"),
            }
        }
    }
    peer
}

#[tokio::test(start_paused = true)]
async fn recorded_calls_of_go_get_the_recorded_replies() {
    // These recorded replies have headers without values, which Go reports as errors. We never reply like that.
    let broken = ["Cluster.IDStream-33", "PinTracker.Status-36", "PinTracker.StatusAll-39"];
    let mut seen = 0;
    for recording in recordings().iter().filter(|recording| recording.name.starts_with("go-calls-")) {
        let known = !broken.iter().any(|name| recording.name.ends_with(name));
        let name = &recording.name;
        if !known || recording.method == "IPFSConnector.BlockStream" {
            continue;
        }
        let server = server(peer_answering(recording));
        let streaming = is_streaming(&recording.method);
        let answer = exchange(&server, GO_PROTOCOL, &recording.call, streaming).await;
        assert_eq!(Plain::read_all(&answer), Plain::read_all(&recording.reply), "{name}");
        // The `-live` recordings contain replies that this crate encoded, so they must match byte for byte.
        assert!(!name.contains("-live") || answer == recording.reply, "{name}");
        seen += 1;
    }
    assert_eq!(seen, 17 + LIVE_CALLS_OF_GO);
}

/// Sends `call` as a trusted caller to a server backed by `peer`, and returns the reply bytes.
async fn answer_by(peer: &Arc<FakePeer>, call: &[u8]) -> Vec<u8> {
    let server = RpcServer::new(peer.clone(), Arc::new(|_| true), false);
    exchange(&server, GO_PROTOCOL, call, true).await
}

#[tokio::test(start_paused = true)]
async fn blocks_streamed_by_go_reach_the_local_peer() {
    let recordings = recordings();
    let streamed = recordings
        .iter()
        .find(|recording| recording.name == "go-calls-IPFSConnector.BlockStream-43")
        .unwrap();
    let peer = Arc::new(FakePeer::new());
    assert_eq!(answer_by(&peer, &streamed.call).await, b"");
    let values = Plain::read_all(&streamed.call);
    let stored = std::mem::take(&mut *peer.stored.lock());
    assert!(!stored.is_empty());
    assert_eq!(stored.len(), values.len() - 1);
    for (block, value) in stored.iter().zip(&values[1..]) {
        let UploadMessage::Block(block) = block else { panic!("{block:?}") };
        assert_eq!(value.field("c"), Some(&Plain::Raw(block.cid.to_bytes())));
        assert_eq!(value.field("d"), Some(&Plain::Raw(block.data.to_vec())));
    }
    // An untrusted peer cannot store blocks.
    let server = RpcServer::new(peer.clone(), Arc::new(|_| false), false);
    let answer = exchange(&server, GO_PROTOCOL, &streamed.call, true).await;
    let refusal = "client does not have permissions to call IPFSConnector.BlockStream".to_owned();
    assert_eq!(error_of(&answer), (refusal, 3));
}

#[tokio::test(start_paused = true)]
async fn a_failed_stream_of_blocks_is_read_to_its_end_and_gets_the_error() {
    let block = UploadMessage::Block(ContentBlock { cid: lengthen(&cid_1()), data: vec![7; 1 << 20].into() });
    let mut many = call("IPFSConnector.BlockStream", "");
    for _ in 0..20 {
        let mut value = Encoder::default();
        block.write(&mut value);
        many.extend_from_slice(value.bytes());
    }
    let failing = CallError::Failed { message: "the disk is full".to_owned() };
    let peer = Arc::new(FakePeer { behaviour: Behaviour::Fails(failing), ..FakePeer::new() });
    assert_eq!(error_of(&answer_by(&peer, &many).await), ("the disk is full".to_owned(), 0));
    assert_eq!(peer.stored.lock().len(), 1);
    let peer = Arc::new(FakePeer::new());
    for (argument, text) in [
        ("80", "no cid"),
        ("07", "expected a map"),
        ("81a164dbffffffff", "larger than 8388608 bytes"),
        ("81a164", "unexpected EOF in the middle of an RPC message"),
    ] {
        let (error, kind) = error_of(&answer_by(&peer, &call("IPFSConnector.BlockStream", argument)).await);
        assert!(error.contains(text) && kind == 1, "{argument}: {error} {kind}");
    }
    // When the caller disconnects, the running handler is cancelled.
    let hanging = FakePeer { behaviour: Behaviour::Hangs, ..FakePeer::new() };
    let abandoned = hanging.abandoned.clone();
    let server = server(hanging);
    let (near, mut far) = duplex(1 << 16);
    let serving = tokio::spawn(async move { server.serve(peer_b(), GO_PROTOCOL, resetting(near)).await });
    far.write_all(&call("IPFSConnector.BlockStream", "")).await.unwrap();
    drop(far);
    abandoned.notified().await;
    serving.await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn arguments_reach_the_local_peer() {
    let peer = Arc::new(FakePeer::new());
    let server = RpcServer::new(peer.clone(), Arc::new(|_| true), false);
    for (name, argument) in [
        ("PinTracker.Status", "da0024<C1>"),
        ("PinTracker.Recover", "c424<C1>"),
        ("Cluster.RecoverLocal", "da0024<C1>"),
        ("Cluster.PeerAdd", "da0026<B>"),
        ("Consensus.AddPeer", "da0026<B>"),
        ("Consensus.RmPeer", "da0026<B>"),
        ("Cluster.PeerRemove", "da0026<B>"),
        ("PinTracker.StatusAll", "1e"),
        ("PinTracker.StatusAll", "d10200"),
        ("PinTracker.StatusAll", ""),
        ("PinTracker.StatusAll", "c0"),
    ] {
        reply_to(&server, name, argument).await;
    }
    let calls = std::mem::take(&mut *peer.calls.lock());
    let expected = [
        format!("status {CID_1}"),
        format!("recover {CID_1}"),
        format!("recover {CID_1}"),
        format!("add {}", peer_b()),
        format!("add member {}", peer_b()),
        format!("remove member {}", peer_b()),
        format!("remove member {}", peer_b()),
        "status_all 30".to_owned(),
        "status_all 512".to_owned(),
        "status_all 0".to_owned(),
        "status_all 0".to_owned(),
    ];
    assert_eq!(calls, expected);
    // A filter with only unknown status bits matches nothing, whereas a filter of 0 matches everything.
    assert!(reply_to(&server, "PinTracker.StatusAll", "01").await.is_empty());
    assert!(peer.calls.lock().is_empty());
}

#[tokio::test(start_paused = true)]
async fn pins_are_logged_unchanged() {
    let peer = Arc::new(FakePeer::new());
    let server = RpcServer::new(peer.clone(), Arc::new(|_| true), false);
    for recording in recordings().iter().filter(|r| r.method.starts_with("Consensus.Log")) {
        let answer = exchange(&server, GO_PROTOCOL, &recording.call, false).await;
        assert_eq!(Plain::read_all(&answer), Plain::read_all(&recording.reply), "{}", recording.name);
    }
    let logged = std::mem::take(&mut *peer.logged.lock());
    let pin = logged[0].1.as_ref().unwrap();
    assert_eq!((pin.options.name.as_str(), pin.key()), ("logpin", logged[0].0.clone()));
    assert!(pin.is_everywhere());
    assert_eq!(logged[1], (pin.key(), None));
    // `LogPin` requires the pin type, whereas `LogUnpin` needs only the CID.
    let answer = reply_to(&server, "Consensus.LogPin", "81a163da0024<C1>").await;
    assert_eq!(error_of(&answer), ("msgpack decode error: no pin type".to_owned(), 1));
    reply_to(&server, "Consensus.LogUnpin", "81a163da0024<C1>").await;
    assert_eq!(*peer.logged.lock(), [(PinKey::from_cid(&cid_1()), None)]);
}

#[tokio::test(start_paused = true)]
async fn version_peers_and_repository_are_returned() {
    let server = server(FakePeer::new());
    let version = reply_to(&server, "Cluster.Version", "80").await;
    assert_eq!(Plain::read_all(&version)[1].field("v").unwrap().text(), "1.1.6");
    let peers = Plain::read_all(&reply_to(&server, "Cluster.Peers", "").await);
    assert_eq!(peers.len(), 4);
    assert_eq!(peers[3].field("i"), Some(&Plain::Raw(peer_b().to_bytes())));
    let stat = reply_to(&server, "IPFSConnector.RepoStat", "80").await;
    assert!(stat.ends_with(&bytes("82a172cd03e8a173cf00000002540be400")));
    assert_eq!(Plain::read_all(&reply_to(&server, "Cluster.RecoverAllLocal", "").await).len(), 6);
}

#[tokio::test(start_paused = true)]
async fn statuses_after_a_key_exist_only_on_our_own_protocol() {
    let peer = Arc::new(FakePeer::new());
    let server = RpcServer::new(peer.clone(), Arc::new(|_| true), false);
    let after: Cid = "bafkqaaa".parse().unwrap();
    let mut argument = Encoder::default();
    StatusesAfter { filter: 16, after }.write(&mut argument);
    let request = call("PinTracker.StatusAllAfter", &data_encoding::HEXLOWER.encode(argument.bytes()));
    assert_eq!(Plain::read_all_of(&exchange(&server, OUR_PROTOCOL, &request, true).await).len() % 2, 0);
    assert_eq!(*peer.calls.lock(), ["statuses_after 16 bafkqaaa"]);
    let answer = exchange(&server, GO_PROTOCOL, &request, true).await;
    assert_eq!(error_of(&answer).0, "rpc: can't find method StatusAllAfter");
    // A call without the `after` CID is rejected.
    let nowhere = call("PinTracker.StatusAllAfter", "81a16610");
    assert!(error_of(&exchange(&server, OUR_PROTOCOL, &nowhere, true).await).0.contains("cid"));
}

#[tokio::test(start_paused = true)]
async fn heads_are_exchanged_on_our_own_protocol_only() {
    let server = server(FakePeer::new());
    let heads = call("Crdt.ExchangeHeads", "a3010203");
    let answer = exchange(&server, OUR_PROTOCOL, &heads, false).await;
    assert_eq!(Plain::read_all(&answer)[1], Plain::Raw(vec![3, 2, 1]));
    let answer = exchange(&server, GO_PROTOCOL, &heads, false).await;
    assert_eq!(error_of(&answer), ("rpc: can't find service Crdt".to_owned(), 1));
    let ours = exchange(&server, OUR_PROTOCOL, &call("Cluster.Version", "80"), false).await;
    assert_eq!(Plain::read_all(&ours).len(), 2);
}

#[tokio::test(start_paused = true)]
async fn invalid_calls_get_a_specific_error() {
    let server = server(FakePeer::new());
    let error = async |name: &str, argument: &str| error_of(&reply_to(&server, name, argument).await);
    assert_eq!(error("Nope.X", "80").await, ("rpc: can't find service Nope".to_owned(), 1));
    assert_eq!(error("Cluster.Nope", "80").await, ("rpc: can't find method Nope".to_owned(), 1));
    for (name, argument, text) in [
        ("PinTracker.Status", "a2beef", "invalid cid"),
        ("PinTracker.Status", "da0025<C1>00", "trailing bytes in data buffer"),
        ("PinTracker.Status", "c0", "no cid"),
        ("PinTracker.Status", "80", "expected a borrowed byte array"),
        ("Cluster.PeerAdd", "a0", "no peer ID"),
        ("PinTracker.StatusAll", "a161", "expected a number"),
        ("PinTracker.Status", "c1", "0xc1"),
        ("PinTracker.Status", "da0400", "larger than 1024 bytes"),
        ("Consensus.LogPin", "db00200000", "larger than 1048576 bytes"),
    ] {
        let (found, kind) = error(name, argument).await;
        assert!(found.contains(text) && kind == 1, "{name} {argument}: {found}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_service_that_cannot_be_read_is_answered_twice_without_names() {
    let server = server(FakePeer::new());
    let recordings = recordings();
    let recorded = recordings.iter().find(|recording| recording.name == "call-go-bad-service-id-1").unwrap();
    let answers = async |garbage: &[u8]| exchange(&server, GO_PROTOCOL, garbage, false).await;
    let mut all = vec![recorded.reply.clone(), answers(&recorded.call).await];
    for garbage in ["83ffff", "c1", "07", "db00001000", "81a44e616d6507"] {
        all.push(answers(&bytes(garbage)).await);
    }
    for answer in all {
        let all = Plain::read_all(&answer);
        assert_eq!(all.len(), 4, "{all:?}");
        assert!(all[0].field("Error").unwrap().text().starts_with("error reading service ID: "), "{all:?}");
        assert_eq!(all[2].field("Error").unwrap().text(), "rpc: can't find service ");
        for header in [&all[0], &all[2]] {
            assert_eq!((header.field("Service"), header.field("ErrType")), (None, Some(&Plain::Number(1))));
        }
        assert_eq!((&all[1], &all[3]), (&Plain::Nil, &Plain::Nil));
    }
}

#[tokio::test(start_paused = true)]
async fn a_failure_without_a_text_is_still_reported_as_a_failure() {
    let mut peer = FakePeer::new();
    peer.behaviour = Behaviour::Fails(CallError::Failed { message: String::new() });
    let server = server(peer);
    for (name, argument) in [("Cluster.ID", "80"), ("Cluster.Peers", "")] {
        assert_eq!(error_of(&reply_to(&server, name, argument).await), ("unknown error".to_owned(), 0));
    }
}

#[tokio::test(start_paused = true)]
async fn a_unary_method_ends_when_its_caller_closes_or_disconnects() {
    for disconnects in [false, true] {
        let mut peer = FakePeer::new();
        peer.behaviour = Behaviour::Hangs;
        let started = peer.started.clone();
        let abandoned = peer.abandoned.clone();
        let server = server(peer);
        let (near, mut far) = duplex(1 << 16);
        let serve = tokio::spawn(async move { server.serve(peer_b(), GO_PROTOCOL, boxed(near)).await });
        far.write_all(&call("PinTracker.Status", "da0024<C1>")).await.unwrap();
        started.notified().await;
        // The method keeps running whether the caller stays idle or sends stray bytes.
        far.write_all(&[0xc0; 10]).await.unwrap();
        tokio::task::yield_now().await;
        assert!(abandoned.notified().now_or_never().is_none());
        if disconnects {
            drop(far);
        } else {
            far.shutdown().await.unwrap();
            let mut answer = Vec::new();
            far.read_to_end(&mut answer).await.unwrap();
            assert_eq!(error_of(&answer), ("context canceled".to_owned(), 0));
        }
        abandoned.notified().await;
        serve.await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn the_reply_is_sent_before_the_caller_closes_and_the_stream_is_not_reset() {
    let server = server(FakePeer::new());
    let (near, mut far) = duplex(1 << 16);
    let mut serve = Box::pin(server.serve(peer_b(), GO_PROTOCOL, boxed(near)));
    far.write_all(&call("Cluster.ID", "80")).await.unwrap();
    assert!(poll!(&mut serve).is_pending());
    let mut answer = Vec::new();
    far.read_to_end(&mut answer).await.unwrap();
    assert_eq!(Plain::read_all(&answer).len(), 2);
    // The server keeps the stream until the caller closes it.
    assert!(poll!(&mut serve).is_pending());
    drop(far);
    serve.await;
}

#[tokio::test(start_paused = true)]
async fn a_caller_that_sends_no_complete_request_is_dropped() {
    let server = server(FakePeer::new());
    for start in [&b""[..], &call("PinTracker.Status", "da0024"), &call("PinTracker.StatusAll", "")[..20]] {
        let (near, mut far) = duplex(1 << 16);
        far.write_all(start).await.unwrap();
        server.serve(peer_b(), GO_PROTOCOL, boxed(near)).await;
        let mut answer = Vec::new();
        far.read_to_end(&mut answer).await.unwrap();
        assert!(answer.is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn a_caller_that_reads_nothing_loses_the_call() {
    let mut peer = FakePeer::new();
    peer.behaviour = Behaviour::Endless;
    peer.statuses = (0..1000).map(status).collect();
    let server = server(peer);
    let (near, mut far) = duplex(1 << 12);
    far.write_all(&call("PinTracker.StatusAll", "00")).await.unwrap();
    server.serve(peer_b(), GO_PROTOCOL, boxed(near)).await;
    // Backpressure: the server wrote no more than the pipe's buffer holds.
    let mut rest = Vec::new();
    far.read_to_end(&mut rest).await.unwrap();
    assert!(rest.len() <= 1 << 12);
}

#[tokio::test(start_paused = true)]
async fn a_stream_ends_when_its_caller_disconnects() {
    for behaviour in [Behaviour::Endless, Behaviour::Hangs] {
        let mut peer = FakePeer::new();
        peer.behaviour = behaviour;
        let server = server(peer);
        let (near, mut far) = duplex(1 << 12);
        far.write_all(&call("PinTracker.StatusAll", "00")).await.unwrap();
        let mut serve = Box::pin(server.serve(peer_b(), GO_PROTOCOL, resetting(near)));
        assert!(poll!(&mut serve).is_pending());
        drop(far);
        serve.await;
    }
}

#[tokio::test(start_paused = true)]
async fn calls_beyond_the_limit_are_dropped_and_counted() {
    let mut peer = FakePeer::new();
    peer.behaviour = Behaviour::Hangs;
    let server = server(peer);
    let mut running = Vec::new();
    for _ in 0..slots::CALLS_PER_PEER {
        let (near, mut far) = duplex(1 << 12);
        far.write_all(&call("Cluster.ID", "80")).await.unwrap();
        let mut serve = Box::pin(server.serve(peer_b(), GO_PROTOCOL, boxed(near)));
        assert!(poll!(&mut serve).is_pending());
        running.push((serve, far));
    }
    let (near, mut far) = duplex(1 << 12);
    server.serve(peer_b(), GO_PROTOCOL, boxed(near)).await;
    assert_eq!((server.dropped_calls(), far.read_u8().await.is_err()), (1, true));
    // Other peers are not affected, and a call that ends makes room for another.
    let (near, far) = duplex(1 << 12);
    assert!(poll!(Box::pin(server.serve(peer_a(), GO_PROTOCOL, boxed(near)))).is_pending());
    drop(far);
    running.pop();
    let (near, _far) = duplex(1 << 12);
    assert!(poll!(Box::pin(server.serve(peer_b(), GO_PROTOCOL, boxed(near)))).is_pending());
    assert_eq!(server.dropped_calls(), 1);
}

#[tokio::test(start_paused = true)]
async fn damaged_calls_end_and_every_reply_is_valid_msgpack() {
    let mut calls: Vec<Vec<u8>> = recordings().into_iter().map(|recording| recording.call).collect();
    calls.extend(Method::ALL.iter().map(|method| call(method.full_name(), "80")));
    let arguments: Vec<Vec<u8>> = calls
        .iter()
        .filter_map(|call| Plain::read_first(call).ok().map(|(_, length)| call[length..].to_vec()))
        .collect();
    let server = server(FakePeer::new());
    let mut good = 0;
    for seed in 0..5_000_u64 {
        let protocol = if seed % 2 == 0 { GO_PROTOCOL } else { OUR_PROTOCOL };
        let damaged = if seed % 3 == 0 {
            mutated(&calls, seed)
        } else {
            let method = Method::ALL[usize::try_from(seed).unwrap() % Method::ALL.len()];
            [call(method.full_name(), ""), mutated(&arguments, seed)].concat()
        };
        let answer = exchange(&server, protocol, &damaged, seed % 5 == 0).await;
        let all = Plain::read_all(&answer);
        assert_eq!(all.len() % 2, 0, "seed {seed}");
        good += usize::from(all.len() >= 2 && all[0].field("Error").is_none());
    }
    assert!(good > 300, "{good}");
    assert_eq!(server.dropped_calls(), 0);
}

#[tokio::test(start_paused = true)]
async fn statuses_of_many_keys_need_one_call() {
    let peer = Arc::new(FakePeer::new());
    let server = RpcServer::new(peer.clone(), Arc::new(|_| true), false);
    let ask = async |keys: usize| {
        let mut argument = Encoder::default();
        vec![cluster_core::PinKey::from_cid(&"bafkqaaa".parse().unwrap()); keys].write(&mut argument);
        let request = call("PinTracker.StatusOf", &data_encoding::HEXLOWER.encode(argument.bytes()));
        exchange(&server, OUR_PROTOCOL, &request, true).await
    };
    // Each status comes after a header.
    assert_eq!(Plain::read_all_of(&ask(4096).await).len(), 2 * 4096);
    assert!(!error_of(&ask(4097).await).0.is_empty());
    assert_eq!(*peer.calls.lock(), ["statuses_of 4096 keys"]);
}
