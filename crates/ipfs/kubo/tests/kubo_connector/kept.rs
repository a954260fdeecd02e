//! Tests that uploaded blocks are protected from garbage collection and recorded on disk.

use super::*;
use cluster_core::ports::{ContentBlocks, KeptBlocks, ipfs_connector::ContentBlock, kept_blocks::KeptStream};
use cluster_testkit::mock_kubo::{End, Endpoint, PinnedAs, Script};
use cluster_unixfs::cid_format::{lengthen, shorten};
use futures_util::{StreamExt, stream};
use sha2::{Digest, Sha256};

fn blocks(count: usize, size: usize) -> Vec<ContentBlock> {
    let block = |number: usize| {
        let mut data = vec![0; size];
        data[..8].copy_from_slice(&number.to_be_bytes());
        let hash = cid::multihash::Multihash::wrap(0x12, &Sha256::digest(&data)).unwrap();
        ContentBlock { cid: lengthen(&cid::Cid::new_v1(0x70, hash)), data: data.into() }
    };
    (0..count).map(block).collect()
}

#[tokio::test]
async fn guards_are_noted_before_they_are_pinned_and_found_again_after_a_crash() {
    let mock = MockKubo::start().await.unwrap();
    let folder = tempfile::tempdir().unwrap();
    let start = || Kubo::new(config(&mock)).unwrap().keeping_blocks(folder.path().join("kept"));
    let kubo = start();
    let sent = blocks(20, 1 << 20);
    kubo.put_blocks(stream::iter(sent.clone()).boxed()).await.unwrap();
    assert!(sent.iter().all(|block| mock.has_block(&shorten(&block.cid).unwrap())));
    // The 20 MiB upload is split into three `dag/import` requests, each protected by a temporary pin.
    assert_eq!((mock.calls(Endpoint::DagImport), mock.pin_count(PinnedAs::Recursive)), (3, 3));
    let [whole] = &kubo.ended().await.unwrap()[..] else { panic!() };
    assert_eq!(whole.roots, [sent[19].cid]);

    // Start a second upload that stalls after its first batch of blocks, and cancel it.
    let endless = stream::iter(blocks(9, 1 << 20)).chain(stream::pending());
    tokio::select! {
        outcome = kubo.put_blocks(endless.boxed()) => panic!("{outcome:?}"),
        is_sent = mock.wait_until(LIMIT, |m| m.calls(Endpoint::DagImport) == 4) => assert!(is_sent),
    }
    drop(kubo);
    let kubo = start();
    let ended = kubo.ended().await.unwrap();
    assert_eq!((ended.len(), mock.pin_count(PinnedAs::Recursive)), (2, 4));
    for stream in &ended {
        assert!(stream.ended.0 > 1_700_000_000_000, "{stream:?}");
        kubo.release(stream).await.unwrap();
    }
    assert_eq!(
        (kubo.ended().await.unwrap(), mock.pin_count(PinnedAs::Recursive)),
        (Vec::<KeptStream>::new(), 0)
    );
}

#[tokio::test]
async fn guards_are_found_again_after_their_records_were_deleted() {
    let mock = MockKubo::start().await.unwrap();
    let folder = tempfile::tempdir().unwrap();
    let records = folder.path().join("kept");
    let kubo = Kubo::new(config(&mock)).unwrap().keeping_blocks(records.clone());
    kubo.put_blocks(stream::iter(blocks(2, 100)).boxed()).await.unwrap();
    kubo.find_unlisted().await.unwrap();
    std::fs::remove_dir_all(&records).unwrap();
    kubo.put_blocks(stream::iter(blocks(3, 100)).boxed()).await.unwrap();
    kubo.find_unlisted().await.unwrap();
    let ended = kubo.ended().await.unwrap();
    let unlisted = ended.iter().find(|stream| stream.roots.is_empty()).unwrap();
    kubo.release(unlisted).await.unwrap();
    assert_eq!((ended.len(), mock.pin_count(PinnedAs::Recursive)), (2, 1));
}

#[tokio::test]
async fn an_upload_that_the_daemon_refuses_is_due_for_release() {
    let mock = MockKubo::start().await.unwrap();
    let folder = tempfile::tempdir().unwrap();
    let kubo = Kubo::new(config(&mock)).unwrap().keeping_blocks(folder.path().join("kept"));
    let refusal = br#"{"Message":"no space left on device","Code":0,"Type":"error"}"#;
    mock.script(Endpoint::DagImport, Script::ending(End::Status(500, refusal.to_vec())));
    assert!(kubo.put_blocks(stream::iter(blocks(2, 100)).boxed()).await.unwrap_err().is_no_room());
    assert_eq!(kubo.ended().await.unwrap()[0].ended.0, 0);
}

#[tokio::test]
async fn a_batch_waits_for_a_garbage_collection_and_not_for_a_daemon_that_hangs() {
    use_virtual_time();
    let mock = MockKubo::start().await.unwrap();
    let second = Duration::from_secs(1);
    let kubo = Kubo::new(KuboConfig { ipfs_request_timeout: second, ..config(&mock) }).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let kubo = kubo.keeping_blocks(folder.path().join("kept"));
    mock.script(Endpoint::BlockPut, Script::after(3 * second));
    kubo.put_blocks(stream::iter(blocks(2, 100)).boxed()).await.unwrap();
    mock.script(Endpoint::BlockPut, Script::default());
    for hanging in [&[Endpoint::DagImport][..], &[Endpoint::BlockPut, Endpoint::BlockStat]] {
        for endpoint in hanging {
            mock.script(*endpoint, Script::ending(End::Hang));
        }
        let error = kubo.put_blocks(stream::iter(blocks(2, 100)).boxed()).await.unwrap_err();
        assert!(matches!(error, IpfsError::Timeout { .. }), "{error}");
    }
}

#[tokio::test]
async fn the_connector_keeps_the_contract_with_the_mock() {
    let mock = cluster_testkit::mock_kubo::MockKubo::start().await.unwrap();
    let kubo = cluster_kubo::Kubo::new(cluster_kubo::KuboConfig::new(mock.api().parse().unwrap())).unwrap();
    cluster_testkit::connector_conformance::check(&kubo).await.unwrap();
}
