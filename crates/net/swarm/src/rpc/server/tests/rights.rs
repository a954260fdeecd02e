//! Tests which callers may use which method, and that no reply holds a nil value, which would crash a Go peer.

use super::*;

/// Returns a valid argument for a method; `None` if the method has none.
fn good_argument(method: Method) -> Option<&'static str> {
    match method {
        Method::ClusterIdStream
        | Method::ClusterPeers
        | Method::ClusterRecoverAllLocal
        | Method::IpfsBlockStream
        | Method::UploadSession => None,
        Method::TrackerStatusAll => Some("00"),
        Method::TrackerStatusAllAfter => Some("82a16600a161da0024<C1>"),
        Method::TrackerConfirm | Method::TrackerStatusOf => Some("91da0024<C1>"),
        Method::ClusterPeerAdd
        | Method::ClusterPeerRemove
        | Method::ConsensusAddPeer
        | Method::ConsensusRmPeer => Some("da0026<B>"),
        Method::ClusterRecoverLocal
        | Method::TrackerRecover
        | Method::TrackerStatus
        | Method::UploadAbandon => Some("da0024<C1>"),
        Method::ConsensusLogPin | Method::ConsensusLogUnpin => Some("82a163da0024<C1>a17402"),
        Method::ClusterAsk | Method::CrdtExchangeHeads | Method::CrdtReconcile => Some("a3010203"),
        Method::UploadBatch => Some("90"),
        // These methods have an empty argument, or are refused before the argument is read.
        _ => Some("80"),
    }
}

/// Checks that a reply is a success: pairs of a header without an error and a value that is not nil.
fn assert_good(answer: &[u8], method: Method) {
    let all = Plain::read_all_of(answer);
    match method.kind() {
        MethodKind::Unary => assert_eq!(all.len(), 2, "{method:?}"),
        MethodKind::Streaming => assert_eq!(all.len() % 2, 0, "{method:?}"),
    }
    for pair in all.chunks(2) {
        assert_eq!((pair[0].field("Error"), pair[0].field("ErrType")), (None, None), "{method:?}");
        assert_ne!(pair[1], Plain::Nil, "{method:?} sends nil, which crashes a Go peer");
    }
}

#[tokio::test(start_paused = true)]
async fn exactly_the_permitted_callers_get_a_result() {
    let mut answered = Vec::new();
    for (follower, trusted) in [(false, false), (false, true), (true, false), (true, true)] {
        let peer = Arc::new(FakePeer::new());
        let server = RpcServer::new(peer.clone(), Arc::new(move |_| trusted), follower);
        let mut count = 0;
        for method in Method::ALL.iter().filter(|method| !method.is_own()) {
            let argument = good_argument(*method).unwrap_or_default();
            let answer = reply_to(&server, method.full_name(), argument).await;
            let allowed = match method.policy(follower) {
                Policy::Open => true,
                Policy::Trusted => trusted,
                Policy::Closed => false,
            };
            if allowed {
                assert_good(&answer, *method);
                count += 1;
            } else {
                let text = format!("client does not have permissions to call {}", method.full_name());
                assert_eq!(error_of(&answer), (text, 3), "{method:?}");
            }
        }
        answered.push(count);
        assert_eq!(peer.logged.lock().len(), if trusted { 2 } else { 0 });
    }
    // Anyone may call 4 methods, and trusted peers 15 more. A follower refuses one of those 15.
    assert_eq!(answered, [4, 19, 4, 18]);
}

#[tokio::test(start_paused = true)]
async fn an_untrusted_peer_is_refused_before_it_sends_an_argument() {
    let strangers = RpcServer::new(Arc::new(FakePeer::new()), Arc::new(|_| false), false);
    let text = "client does not have permissions to call Consensus.LogPin".to_owned();
    assert_eq!(error_of(&reply_to(&strangers, "Consensus.LogPin", "").await), (text, 3));
}

#[tokio::test(start_paused = true)]
async fn a_successful_reply_is_never_nil_even_if_it_is_empty() {
    let nobody = FakePeer {
        info: PeerInfo {
            addresses: vec![],
            cluster_peers: vec![],
            version: String::new(),
            rpc_protocol_version: String::new(),
            peername: String::new(),
            ipfs: Err(String::new()),
            ..crate::rpc::fake_peer::info()
        },
        peers: vec![],
        statuses: vec![],
        swarm: vec![],
        ..FakePeer::new()
    };
    let server = server(nobody);
    for method in Method::ALL.iter().filter(|method| method.policy(false) != Policy::Closed) {
        let call = call(method.full_name(), good_argument(*method).unwrap_or_default());
        let streaming = method.kind() == MethodKind::Streaming;
        assert_good(&exchange(&server, OUR_PROTOCOL, &call, streaming).await, *method);
    }
}
