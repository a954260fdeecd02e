//! Calls every RPC method of Go IPFS Cluster on real peers of ours. `TABLE` gives the expected outcome for each kind of
//! caller.

use super::hostile::{Trust, honest_cluster};
use Outcome::{Answered, Failed, Refused};
use cluster_e2e::{
    calls::METHODS,
    hostile::{Identity, RawPeer},
};
use cluster_testkit::{cids::made_up_cid, cluster::Cluster, mock_kubo::MockKubo};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::timeout;

/// Timeout for a reply, the same as Go peers use.
const ANSWER_LIMIT: Duration = Duration::from_secs(15);

/// The result of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    /// The method returned a value, or its stream ended without an error.
    Answered,
    /// The peer returned an authorization error (type 3). Cluster-wide calls omit such a peer from their results.
    Refused,
    /// The method failed with this error.
    Failed(&'static str),
}

/// A method and its expected outcomes, in this order: untrusted caller to ordinary peer, untrusted caller to follower,
/// trusted caller to ordinary peer, trusted caller to follower.
type Row = (&'static str, [Outcome; 4]);

const OPEN: [Outcome; 4] = [Answered; 4];
const TRUSTED: [Outcome; 4] = [Refused, Refused, Answered, Answered];
const CLOSED: [Outcome; 4] = [Refused; 4];

/// A follower does not let other peers, even trusted ones, trigger garbage collection on its IPFS daemon.
const TRUSTED_NO_FOLLOWER: [Outcome; 4] = [Refused, Refused, Answered, Refused];

/// Expected outcomes for removing a peer. It fails even for trusted callers: the Merkle-CRDT has no membership list.
const NO_MEMBERS: [Outcome; 4] = {
    let fails = Failed("crdt consensus component cannot remove peers");
    [Refused, Refused, fails, fails]
};

/// Expected outcomes for methods that change the pinset. A follower rejects them even from trusted callers.
const WRITE: [Outcome; 4] = {
    let off = Failed("this peer is configured to be in follower mode. Write operations are disabled");
    [Refused, Refused, Answered, off]
};

/// Expected outcomes for the block streaming method. The test sends an empty stream, which Go rejects as well.
const NO_BLOCKS: [Outcome; 4] = [Refused, Refused, Failed("no blocks"), Failed("no blocks")];

const TABLE: [Row; 55] = [
    ("Cluster.Alerts", CLOSED),
    ("Cluster.BandwidthByProtocol", CLOSED),
    ("Cluster.BlockAllocate", CLOSED),
    ("Cluster.ConnectGraph", CLOSED),
    ("Cluster.ID", OPEN),
    ("Cluster.IDStream", OPEN),
    ("Cluster.IPFSID", CLOSED),
    ("Cluster.Join", CLOSED),
    ("Cluster.PeerAdd", OPEN),
    ("Cluster.PeerRemove", NO_MEMBERS),
    ("Cluster.Peers", TRUSTED),
    ("Cluster.PeersWithFilter", CLOSED),
    ("Cluster.Pin", CLOSED),
    ("Cluster.PinGet", CLOSED),
    ("Cluster.PinPath", CLOSED),
    ("Cluster.Pins", CLOSED),
    ("Cluster.Recover", CLOSED),
    ("Cluster.RecoverAll", CLOSED),
    ("Cluster.RecoverAllLocal", TRUSTED),
    ("Cluster.RecoverLocal", TRUSTED),
    ("Cluster.RepoGC", CLOSED),
    ("Cluster.RepoGCLocal", TRUSTED_NO_FOLLOWER),
    ("Cluster.SendInformerMetrics", CLOSED),
    ("Cluster.SendInformersMetrics", CLOSED),
    ("Cluster.Status", CLOSED),
    ("Cluster.StatusAll", CLOSED),
    ("Cluster.StatusAllLocal", CLOSED),
    ("Cluster.StatusLocal", CLOSED),
    ("Cluster.Unpin", CLOSED),
    ("Cluster.UnpinPath", CLOSED),
    ("Cluster.Version", OPEN),
    ("PinTracker.PinQueueSize", CLOSED),
    ("PinTracker.Recover", TRUSTED),
    ("PinTracker.RecoverAll", CLOSED),
    ("PinTracker.Status", TRUSTED),
    ("PinTracker.StatusAll", TRUSTED),
    ("PinTracker.Track", CLOSED),
    ("PinTracker.Untrack", CLOSED),
    ("IPFSConnector.BlockGet", CLOSED),
    ("IPFSConnector.BlockStream", NO_BLOCKS),
    ("IPFSConnector.ConfigKey", CLOSED),
    ("IPFSConnector.Pin", CLOSED),
    ("IPFSConnector.PinLs", CLOSED),
    ("IPFSConnector.PinLsCid", CLOSED),
    ("IPFSConnector.RepoStat", TRUSTED),
    ("IPFSConnector.Resolve", CLOSED),
    ("IPFSConnector.SwarmPeers", TRUSTED),
    ("IPFSConnector.Unpin", CLOSED),
    ("Consensus.AddPeer", TRUSTED),
    ("Consensus.LogPin", WRITE),
    ("Consensus.LogUnpin", WRITE),
    ("Consensus.Peers", CLOSED),
    ("Consensus.RmPeer", NO_MEMBERS),
    ("PeerMonitor.LatestMetrics", CLOSED),
    ("PeerMonitor.MetricNames", CLOSED),
];

/// Starts an ordinary peer and a follower. Both trust the identity `friend`.
async fn start(friend: &Identity) -> Cluster<MockKubo> {
    let mut cluster = honest_cluster(Trust::Everybody, &[("CLUSTER_CRDT_TRUSTEDPEERS", &friend.id())]);
    cluster.members[1].peer.set_variable("CLUSTER_FOLLOWERMODE", "true");
    cluster.members.iter_mut().for_each(|member| member.peer.start().unwrap());
    cluster.until_all_see(2).await.unwrap();
    cluster
}

fn outcome(row: usize, answer: &[u8]) -> Result<Outcome, String> {
    let method = METHODS[row];
    let success = method.success();
    if answer == method.refusal() {
        return Ok(Refused);
    }
    for (_, outcomes) in TABLE {
        for outcome in outcomes {
            if let Failed(text) = outcome
                && answer == method.failure(text)
            {
                return Ok(outcome);
            }
        }
    }
    match answer.strip_prefix(success.as_slice()) {
        // An empty reply counts as success for a streaming method.
        None if answer.is_empty() && method.streams => Ok(Answered),
        // The return value must not be MessagePack nil (`0xc0`), which would crash a Go caller.
        Some([first, ..]) if *first != 0xc0 => Ok(Answered),
        _ => Err(String::from_utf8_lossy(answer).into_owned()),
    }
}

#[tokio::test]
async fn every_method_has_the_outcome_of_the_table() {
    let names: BTreeSet<&str> = METHODS.iter().map(|method| method.name).collect();
    assert_eq!((names.len(), TABLE.len()), (55, 55));
    let friend = Identity::random();
    let called = start(&friend).await;
    let cid = made_up_cid(7).unwrap();
    let mut wrong = Vec::new();
    for (number, victim) in called.members.iter().enumerate() {
        // Where a method takes a peer ID, pass the ID of the other peer, which is running and responsive.
        let other = id_bytes(called.id(1 - number));
        for (trusted, identity) in [(false, Identity::random()), (true, friend.clone())] {
            let caller =
                RawPeer::meet_as(identity, called.secret(), victim.peer.swarm_address()).await.unwrap();
            for (row, method) in METHODS.iter().enumerate() {
                let wanted = TABLE[row].1[2 * usize::from(trusted) + number];
                assert_eq!(TABLE[row].0, method.name);
                let call = method.call(&cid, &other);
                let answer = timeout(ANSWER_LIMIT, caller.call(RawPeer::CALLS, &call, method.streams)).await;
                let answer = answer.map_err(|_| "no answer".to_owned());
                let answer = answer.and_then(|answer| answer.map_err(|error| format!("{error:#}")));
                let found = answer.and_then(|answer| outcome(row, &answer));
                if found != Ok(wanted) {
                    wrong.push(format!(
                        "{} on peer {number}, trusted: {trusted}: {found:?}, not {wanted:?}",
                        method.name
                    ));
                }
            }
            // The next caller may use the same peer ID, so neither peer may keep an old connection under that ID.
            caller.leave().await;
        }
    }
    assert!(wrong.is_empty(), "{}\n{}", wrong.join("\n"), called.logs());
}

#[tokio::test]
async fn a_peer_that_may_have_missed_a_rotation_refuses_a_stranger_as_any_untrusted_caller() {
    let mut cluster = honest_cluster(Trust::Everybody, &[]);
    cluster.members.iter_mut().for_each(|member| member.peer.start().unwrap());
    cluster.until_all_see(2).await.unwrap();
    let record = cluster.members[0].peer.base().join("trust.json");
    let knows_other = || Ok(std::fs::read_to_string(&record).is_ok_and(|text| text.contains(cluster.id(1))));
    cluster.members[0].until("it has noted the other writer", knows_other).unwrap();
    cluster.members.iter_mut().for_each(|member| member.peer.stop().unwrap());
    cluster.members[0].peer.start().unwrap();

    let stranger = RawPeer::meet(cluster.secret(), cluster.members[0].peer.swarm_address()).await.unwrap();
    let cid = made_up_cid(7).unwrap();
    let other = id_bytes(cluster.id(1));
    for (row, method) in METHODS.iter().enumerate().filter(|(row, _)| TABLE[*row].1[0] == Refused) {
        let call = method.call(&cid, &other);
        let answer = stranger.call(RawPeer::CALLS, &call, method.streams).await.unwrap();
        assert_eq!(outcome(row, &answer), Ok(Refused), "{}", method.name);
    }
}

/// Returns a peer ID's bytes.
fn id_bytes(id: &str) -> Vec<u8> {
    cluster_client::parse_peer_id(id).unwrap().to_bytes()
}
