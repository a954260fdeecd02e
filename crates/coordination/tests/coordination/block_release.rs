//! Tests for when uploaded blocks lose their protection from garbage collection.

use cluster_coordination::BlockRelease;
use cluster_core::{
    Cid, PeerId, Pin, ReplicationFactors, UnixMillis,
    pinset::{NoBackend, TrackerInput, Writer, WriterConfig, mutation::LaneRule, read::tracker_row},
    ports::{
        Datastore,
        consensus::{AppliedOn, Operation, OperationKind},
        ipfs_connector::ContentBlock,
        kept_blocks::KeptStream,
    },
};
use cluster_datastore::MemoryStore;
use cluster_runtime::{now, start_pinset};
use cluster_testkit::adding::Receiver;
use cluster_unixfs::cid_format::lengthen;
use std::{sync::Arc, time::Duration};

fn cid(number: u8) -> Cid {
    Cid::try_from(&[&[1, 0x55, 0x12, 32][..], &[number; 32]].concat()[..]).unwrap()
}

#[tokio::test]
async fn blocks_are_kept_until_their_root_is_pinned_or_no_pin_can_come() {
    let store = Arc::new(MemoryStore::new());
    let config = WriterConfig {
        local: PeerId::random(),
        replication: ReplicationFactors::EVERYWHERE,
        lanes: LaneRule { max_age: Duration::from_secs(86_400), max_retries: 5 },
        applied_on: AppliedOn::Local,
    };
    let writer = Writer::open(store.clone(), NoBackend, config).unwrap();
    let (pinset, _writer) = start_pinset(writer, Arc::new(())).unwrap();
    let pin = async |number: u8| {
        let operation = Operation::new(OperationKind::Pin(Box::new(Pin::new(cid(number)))));
        pinset.submit(operation).await.unwrap().pin
    };
    let ipfs = Arc::new(Receiver::default());
    let release = BlockRelease { store: store.clone(), ipfs: ipfs.clone() };
    let keep = |id: &str, ended: UnixMillis, roots: &[Cid]| {
        ipfs.kept.lock().unwrap().push(KeptStream {
            id: id.to_owned(),
            ended,
            roots: roots.iter().map(lengthen).collect(),
        });
    };
    let left = async || {
        release.release().await.unwrap();
        ipfs.kept.lock().unwrap().iter().map(|stream| stream.id.clone()).collect::<Vec<_>>()
    };

    let waiting = pin(1).await;
    let hour = 3_600_000;
    let hour_ago = UnixMillis(waiting.timestamp.unwrap().millis().0 - hour);
    keep("root waits", now(), &[waiting.cid]);
    keep("no root", now(), &[]);
    keep("hour ago", hour_ago, &[]);
    keep("long ago", UnixMillis(hour_ago.0 - hour), &[]);
    ipfs.blocks.lock().unwrap().push(ContentBlock { cid: lengthen(&waiting.cid), data: Default::default() });
    assert_eq!(left().await, ["root waits", "no root", "hour ago"]);
    // Once the daemon lacks a pending pin's root block, that pin no longer keeps any stream protected.
    ipfs.blocks.lock().unwrap().clear();
    assert_eq!(left().await, ["root waits", "no root"]);

    // A piece of a CAR file stays for as long as its root waits.
    keep("old piece", UnixMillis(1), &[waiting.cid]);
    assert_eq!(left().await, ["root waits", "no root", "old piece"]);

    keep("one of two roots waits", UnixMillis(now().0 - 1), &[cid(2), waiting.cid]);
    let key = waiting.key();
    let revision = tracker_row(&*store.snapshot().unwrap(), &key).unwrap().unwrap().revision;
    pinset.transition(TrackerInput::Pinned { key, revision, size: 0 }).await;
    assert_eq!(left().await, ["no root", "one of two roots waits"]);
}
