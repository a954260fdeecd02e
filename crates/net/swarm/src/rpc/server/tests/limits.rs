//! Tests the server's timeouts on slow method handlers.

use super::*;
use crate::rpc::fixtures::encoded;
use tokio::time::Instant;

/// Callers of unary methods give up after this time.
const CALLER_LIMIT: Duration = Duration::from_secs(15);

/// How long storing a block may take.
const BLOCK_TIME: Duration = Duration::from_secs(10 * 60);

fn late(method: Method, after: Duration) -> (String, i64) {
    let name = method.full_name();
    (format!("context deadline exceeded: no answer to {name} within {}s", after.as_secs()), 0)
}

#[tokio::test(start_paused = true)]
async fn if_the_local_peer_hangs_callers_get_a_timeout_before_they_give_up() {
    let hanging = FakePeer { behaviour: Behaviour::Hangs, ..FakePeer::new() };
    let server = server(hanging);
    for (name, argument) in [
        ("Cluster.ID", "80"),
        ("Cluster.IDStream", ""),
        ("PinTracker.Status", "da0024<C1>"),
        ("PinTracker.Recover", "da0024<C1>"),
        ("PinTracker.StatusAll", "00"),
        ("Cluster.RecoverAllLocal", ""),
        ("Consensus.LogPin", "82a163da0024<C1>a17402"),
    ] {
        let start = Instant::now();
        let answer = reply_to(&server, name, argument).await;
        let method = *Method::ALL.iter().find(|method| method.full_name() == name).unwrap();
        assert_eq!(error_of(&answer), late(method, Duration::from_secs(14)));
        assert!(start.elapsed() < CALLER_LIMIT, "{name}");
    }
    // Methods that call other peers have a slightly longer timeout. Garbage collection times out after a day.
    let answer = reply_to(&server, "Cluster.PeerAdd", "da0026<B>").await;
    assert_eq!(error_of(&answer), late(Method::ClusterPeerAdd, Duration::from_secs(20)));
    assert!(Method::ClusterRepoGcLocal.time_limit() >= Duration::from_secs(24 * 60 * 60));
}

#[tokio::test(start_paused = true)]
async fn a_caller_of_a_stream_that_keeps_its_side_open_gets_the_timeout_too() {
    let server = server(FakePeer { behaviour: Behaviour::Hangs, ..FakePeer::new() });
    let answer = exchange(&server, GO_PROTOCOL, &call("PinTracker.StatusAll", "00"), false).await;
    assert_eq!(error_of(&answer), late(Method::TrackerStatusAll, Duration::from_secs(14)));
}

#[tokio::test(start_paused = true)]
async fn a_stream_of_statuses_that_stops_halfway_ends_with_an_error() {
    for behaviour in [Behaviour::HangsAfterOnePage, Behaviour::FailsAfterOnePage] {
        let stalls = behaviour == Behaviour::HangsAfterOnePage;
        let server = server(FakePeer { behaviour, ..FakePeer::new() });
        let answer = reply_to(&server, "PinTracker.StatusAll", "00").await;
        // Three items, each with its header, and then the error.
        let mut good = Encoder::default();
        for number in 0..3 {
            write_success(&mut good, &Method::TrackerStatusAll.service_id());
            good.encoded(&encoded(&status(number)));
        }
        let rest = answer.strip_prefix(good.bytes()).unwrap();
        let wanted = if stalls {
            late(Method::TrackerStatusAll, Duration::from_secs(14))
        } else {
            ("the store failed".to_owned(), 0)
        };
        assert_eq!(error_of(rest), wanted);
    }
}

#[tokio::test(start_paused = true)]
async fn storing_blocks_has_a_time_limit() {
    let server = server(FakePeer { behaviour: Behaviour::Hangs, ..FakePeer::new() });
    let start = Instant::now();
    let answer = exchange(&server, GO_PROTOCOL, &call("IPFSConnector.BlockStream", ""), true).await;
    assert_eq!(error_of(&answer), late(Method::IpfsBlockStream, BLOCK_TIME));
    assert!(start.elapsed() < BLOCK_TIME + CALLER_LIMIT);
}
