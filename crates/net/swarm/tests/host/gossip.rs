//! Broadcasts of metrics and heads.

use cluster_core::ports::{Broadcast, Network};
use cluster_testkit::{
    swarm_host::{Heard, Host, config, metric},
    waiting::eventually,
};

/// Connects three hosts as `a - b - c`. `a` and `c` block each other, so gossip between them must pass through `b`.
async fn line() -> (Host, Host, Host) {
    let a = Host::start(config()).await;
    let b = Host::start(config()).await;
    let c = Host::start(config()).await;
    a.swarm.forget(c.id());
    c.swarm.forget(a.id());
    a.meet(&b).await;
    c.meet(&b).await;
    a.listened_to_by(&b).await;
    b.listened_to_by(&a).await;
    b.listened_to_by(&c).await;
    c.listened_to_by(&b).await;
    (a, b, c)
}

#[tokio::test]
async fn metrics_and_heads_arrive_with_their_author() {
    let (a, b, c) = line().await;
    let sent = metric(a.id(), "1");
    a.swarm.publish_metric(&sent);
    a.swarm.publish_heads(b"heads".to_vec());
    for host in [&b, &c] {
        host.heard.wait("the metric", |heard| *heard == Heard::Metric(sent.clone())).await;
        host.heard.wait("the heads", |heard| *heard == Heard::Heads(a.id(), b"heads".to_vec())).await;
    }
}

#[tokio::test]
async fn rejected_messages_are_not_forwarded() {
    let (a, b, c) = line().await;
    a.swarm.publish_heads(b"bad".to_vec());
    b.heard.wait("the bad heads", |heard| *heard == Heard::Heads(a.id(), b"bad".to_vec())).await;
    a.swarm.publish_heads(b"good".to_vec());
    let good = Heard::Heads(a.id(), b"good".to_vec());
    c.heard.wait("the good heads", |heard| *heard == good).await;
    assert!(!c.heard.heard().contains(&Heard::Heads(a.id(), b"bad".to_vec())));
    assert_eq!(b.swarm.counters().rejected_heads.get(), 1);
}

#[tokio::test]
async fn a_metric_in_the_name_of_another_peer_is_rejected() {
    let (a, b, c) = line().await;
    a.swarm.publish_metric(&metric(c.id(), "forged"));
    a.swarm.publish_metric(&metric(a.id(), "true"));
    let sent = Heard::Metric(metric(a.id(), "true"));
    c.heard.wait("the true metric", |heard| *heard == sent).await;
    eventually("rejected", || b.swarm.counters().rejected_metrics.get() == 1).await;
    for host in [&b, &c] {
        assert!(!host.heard.heard().contains(&Heard::Metric(metric(c.id(), "forged"))));
    }
}

/// Simulates a power cut: the peer reconnects before its old connection has timed out.
#[tokio::test]
async fn gossip_reaches_a_peer_that_reconnects_before_its_old_connection_ends() {
    let settings = config();
    let a = Host::start(config()).await;
    let before = Host::start(settings.clone()).await;
    before.meet(&a).await;
    a.listened_to_by(&before).await;
    let b = Host::start(settings).await;
    b.swarm.connect(a.id(), vec![a.address()]).await.unwrap();
    before.swarm.stop().await;
    b.listened_to_by(&a).await;
    b.swarm.publish_heads(b"heads".to_vec());
    a.heard.wait("the heads", |heard| *heard == Heard::Heads(b.id(), b"heads".to_vec())).await;
    a.swarm.publish_heads(b"answer".to_vec());
    b.heard.wait("the answer", |heard| *heard == Heard::Heads(a.id(), b"answer".to_vec())).await;
}

#[tokio::test]
async fn messages_without_listeners_and_too_large_ones_are_dropped() {
    let a = Host::start(config()).await;
    a.swarm.publish_heads(b"alone".to_vec());
    a.swarm.publish_heads(vec![0; (1 << 20) + 1]);
    eventually("both dropped", || a.swarm.counters().dropped_publishes.get() == 2).await;
}
