//! `doctor`, `init --join` and a peer that was removed connect under identities that never return.

use cluster_core::ClusterSecret;
use cluster_net::Visitor;
use cluster_testkit::{cluster::Cluster, peer::Holder::Node};

#[tokio::test(flavor = "multi_thread")]
async fn a_visitor_is_no_silent_writer() {
    let cluster = Cluster::start("crdt", &[Node], &[]).unwrap();
    let member = &cluster.members[0];
    let secret = ClusterSecret::parse_hex(cluster.secret()).unwrap();
    let address = member.peer.swarm_address().split("/p2p/").next().unwrap().parse().unwrap();
    let visitor = Visitor::new(Some(secret), address).await.unwrap();
    let _connection = visitor.visit(member.peer.id().parse().unwrap()).await.unwrap();
    let listed = member.ctl(&["peers", "ls", "--all"]).unwrap();
    assert!(listed.contains(member.peer.id()) && !listed.contains("silent"), "{listed}");
}
