//! Adding with a real Kubo that collects garbage all the time.

use cluster_core::{
    Cid, PinKey, UnixMillis,
    ports::{
        IpfsConnector, KeptBlocks,
        add_api::{AddPiece, AddRequest},
        ipfs_connector::IpfsPinRequest,
    },
};
use cluster_kubo::{Kubo, KuboConfig};
use cluster_testkit::{
    adding::{FakeCluster, file, long_file},
    kubo::{Kubo as Daemon, KuboBinary},
};
use cluster_unixfs::cid_format::shorten;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

fn daemon() -> Daemon {
    Daemon::start(&KuboBinary::find_or_build(None).unwrap()).unwrap()
}

fn connector(daemon: &Daemon, records: &std::path::Path) -> Arc<Kubo> {
    let config = KuboConfig::new(daemon.api().parse().unwrap());
    Arc::new(Kubo::new(config).unwrap().keeping_blocks(records.join("kept")))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn no_garbage_collection_takes_what_is_added_before_it_is_pinned() {
    let daemon = Arc::new(daemon());
    let records = tempfile::tempdir().unwrap();
    let ipfs = connector(&daemon, records.path());
    let cluster = FakeCluster::with_ipfs(vec![Arc::default()], ipfs.clone());
    let done = Arc::new(AtomicBool::new(false));
    let rounds = Arc::new(AtomicUsize::new(0));
    let collector = {
        let daemon = daemon.clone();
        let done = done.clone();
        let rounds = rounds.clone();
        std::thread::spawn(move || {
            while !done.load(Ordering::SeqCst) {
                daemon.ipfs(&["repo", "gc", "--quiet"]).unwrap();
                rounds.fetch_add(1, Ordering::SeqCst);
            }
        })
    };
    let mut pieces = long_file(40);
    let small = (0..3000).flat_map(|number| file(&format!("d/{number}"), format!("small {number}")));
    pieces.extend(small);
    let entries = cluster.entries(AddRequest { wrap: true, ..AddRequest::default() }, pieces).await;
    // Let two more garbage collections run, to simulate a tracker that is slow to pin.
    let before = rounds.load(Ordering::SeqCst);
    while rounds.load(Ordering::SeqCst) < before + 2 {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    done.store(true, Ordering::SeqCst);
    collector.join().unwrap();
    let root = entries.last().unwrap().cid.clone();
    assert!(before > 0, "nothing was collected meanwhile");
    let content = daemon.read_offline(&format!("{root}/long")).unwrap();
    let sent = long_file(40).into_iter().filter_map(|piece| match piece {
        AddPiece::Bytes(bytes) => Some(bytes),
        _ => None,
    });
    assert!(content == sent.collect::<Vec<_>>().concat());
    assert_eq!(daemon.read_offline(&format!("{root}/d/2999")).unwrap(), b"small 2999");

    let cid: Cid = root.parse().unwrap();
    let request = IpfsPinRequest {
        cid,
        depth: cluster_core::PinDepth::RECURSIVE,
        origins: Vec::new(),
        update_from: None,
        holders: Default::default(),
    };
    ipfs.pin(request, Arc::new(|_| ())).await.unwrap();
    let kept = ipfs.ended().await.unwrap();
    let [stream] = &kept[..] else { panic!("{kept:?}") };
    assert_eq!(
        Vec::from_iter(stream.roots.iter().map(|root| PinKey::from_cid(&shorten(root).unwrap()))),
        [PinKey::from_cid(&cid)]
    );
    assert!(stream.ended > UnixMillis(0) && daemon.pins("recursive").unwrap().len() > 5);
    ipfs.release(stream).await.unwrap();
    assert_eq!(ipfs.ended().await.unwrap(), []);
    // Two pins remain: the added root, and the empty directory that every repository has.
    assert_eq!(daemon.pins("recursive").unwrap().len(), 2);
    daemon.ipfs(&["repo", "gc", "--quiet"]).unwrap();
    assert_eq!(daemon.read_offline(&format!("{root}/d/0")).unwrap(), b"small 0");
}
