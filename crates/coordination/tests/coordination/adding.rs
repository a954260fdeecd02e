//! Adding content: what is reported, who gets the blocks, and what is pinned if something goes wrong.

use cluster_core::{
    Cid, PinOptions, ReplicationFactors,
    ports::{
        add_api::{
            AddFormat, AddInputError, AddPiece, AddReport, AddRequest, AddedEntry, EntryAttributes,
            ImportChoices,
        },
        cluster_api::ApiError,
    },
};
use cluster_testkit::adding::{Behaviour, FakeCluster, file, long_file};
use cluster_unixfs::cid_format::lengthen;
use futures_util::{StreamExt, stream};
use std::time::Duration;
use tokio::time::Instant;

fn folder(path: &str) -> AddPiece {
    AddPiece::Folder { path: path.into(), attributes: EntryAttributes::default() }
}

fn factors(min: i32, max: i32) -> AddRequest {
    let replication = ReplicationFactors { min, max };
    AddRequest { pin: PinOptions { replication, ..PinOptions::default() }, ..AddRequest::default() }
}

fn names(entries: &[AddedEntry]) -> Vec<String> {
    entries.iter().map(|entry| String::from_utf8(entry.path.clone()).unwrap()).collect()
}

#[tokio::test]
async fn folders_are_reported_after_their_entries_and_only_the_outermost_is_pinned() {
    let cluster = FakeCluster::of(3);
    // The folder arrives after its entries.
    let pieces = [&file("notes/a.txt", "hello")[..], &[folder("notes")], &file("b.txt", "world")].concat();
    let request = AddRequest { wrap: true, ..factors(2, 2) };
    let entries = cluster.entries(request, pieces).await;
    assert_eq!(names(&entries), ["notes/a.txt", "b.txt", "notes", ""]);
    // The same CID as from `ipfs add -w`.
    assert_eq!(entries[3].cid, "QmeoPUAK5J9QNmzyLEKc88YAibQyqZAQXVTYKxnJGv2rja");
    assert_eq!(entries.iter().map(|entry| entry.copies).collect::<Vec<_>>(), [None, None, None, Some(2)]);
    let [pin] = &cluster.pinned()[..] else { panic!("{:?}", cluster.pinned()) };
    assert_eq!((pin.cid.to_string(), &pin.allocations), (entries[3].cid.clone(), &cluster.ids[..2].to_vec()));
    for receiver in &cluster.receivers[..2] {
        let blocks = receiver.blocks.lock().unwrap();
        assert_eq!((blocks.len(), blocks[3].cid), (4, lengthen(&pin.cid)), "the root comes last");
    }
    assert!(cluster.receivers[2].blocks.lock().unwrap().is_empty());
}

#[tokio::test]
async fn every_top_level_entry_is_pinned_or_none() {
    let cluster = FakeCluster::of(1);
    let pieces = || [&file("a/x", "1")[..], &file("a/deep/y", "2"), &file("b", "3"), &[folder("c")]].concat();
    let request = || {
        let mut request = AddRequest::default();
        request.pin.name = "mine".to_owned();
        request
    };
    let entries = cluster.entries(request(), pieces()).await;
    assert_eq!(names(&entries), ["a/x", "a/deep/y", "a/deep", "a", "b", "c"]);
    let pinned = cluster.pinned();
    let roots: Vec<String> = pinned.iter().map(|pin| pin.cid.to_string()).collect();
    assert_eq!(roots, [3, 4, 5].map(|place: usize| entries[place].cid.clone()));
    assert!(pinned.iter().all(|pin| pin.options.name == "mine" && pin.allocations.is_empty()));
    assert_eq!(
        *cluster.receivers[0].roots.lock().unwrap(),
        Vec::from_iter(pinned.iter().map(|pin| lengthen(&pin.cid)))
    );

    *cluster.pins.refused.lock().unwrap() = Some(pinned[2].cid);
    let error = cluster.add(request(), pieces()).await.unwrap_err();
    assert!(matches!(error, ApiError::Submit(_)), "{error}");
    let unpinned: Vec<Cid> = cluster.pins.unpinned.lock().unwrap().iter().map(|key| key.cid()).collect();
    assert_eq!(unpinned, [pinned[0].cid, pinned[1].cid]);
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_hangs_is_left_behind_and_one_that_is_needed_is_not() {
    let cluster = FakeCluster::of(3);
    *cluster.receivers[1].behaviour.lock().unwrap() = Behaviour::HangsAfter(2);
    let began = Instant::now();
    let entries = cluster.entries(factors(2, 3), long_file(20)).await;
    assert!(began.elapsed() < Duration::from_secs(15), "{:?}", began.elapsed());
    assert_eq!((entries[0].copies, entries[0].allocations.len()), (Some(2), 3));
    // The hung peer stays allocated: it can fetch the missing blocks when it pins the content.
    assert_eq!(cluster.pinned()[0].allocations, cluster.ids);
    let waits = cluster.add(factors(3, 3), long_file(20));
    assert!(tokio::time::timeout(Duration::from_secs(3600), waits).await.is_err());
    assert_eq!(cluster.pinned().len(), 1);
}

#[tokio::test]
async fn too_few_copies_are_an_error_and_nothing_is_pinned() {
    let pieces = long_file(20);
    for count in [0, 3, 80] {
        let cluster = FakeCluster::of(3);
        *cluster.receivers[2].behaviour.lock().unwrap() = Behaviour::FailsAfter(count);
        let error = cluster.add(factors(3, 3), pieces.clone()).await.unwrap_err();
        let text = error.to_string();
        assert!(text.starts_with("failed to put block on all destinations: "), "{text}");
        assert!(text.contains("of 3 copies") && text.contains("the disk is full"), "{text}");
        assert_eq!(cluster.pinned(), []);
        let entries = cluster.entries(factors(-1, -1), pieces.clone()).await;
        assert_eq!(entries[0].copies, Some(2));
        assert_eq!(cluster.pinned()[0].allocations, []);
    }
}

#[tokio::test(start_paused = true)]
async fn an_upload_that_breaks_off_or_is_dropped_pins_nothing() {
    let cluster = FakeCluster::of(1);
    let broken = AddInputError::Broken("the client went away".to_owned());
    let pieces = long_file(2).into_iter().map(Ok).chain([Err(broken.clone())]);
    let reports = cluster.peer.api.uploads.add(AddRequest::default(), stream::iter(pieces).boxed()).unwrap();
    let reports: Vec<_> = reports.collect().await;
    assert!(matches!(&reports[..], [Err(ApiError::AddInput(error))] if *error == broken), "{reports:?}");
    let endless = stream::iter(long_file(2).into_iter().map(Ok)).chain(stream::pending());
    let request = AddRequest { progress: true, ..AddRequest::default() };
    let mut reports = cluster.peer.api.uploads.add(request, endless.boxed()).unwrap();
    assert!(matches!(reports.next().await, Some(Ok(AddReport::Read { bytes: 262_144, .. }))));
    drop(reports);
    // Paused time advances only when no task has work left.
    tokio::time::sleep(Duration::from_secs(3600)).await;
    assert_eq!((cluster.pinned().len(), *cluster.receivers[0].ended.lock().unwrap()), (0, 0));
}

#[tokio::test]
async fn local_adds_go_to_this_peer_alone_and_it_is_among_the_allocations() {
    let cluster = FakeCluster::of(3);
    let mut request = AddRequest { is_local: true, ..factors(1, 1) };
    request.pin.user_allocations = vec![cluster.ids[2]];
    cluster.entries(request.clone(), file("a", "1").into()).await;
    assert_eq!(cluster.pinned()[0].allocations, [cluster.ids[2]]);
    assert_eq!(cluster.receivers[0].blocks.lock().unwrap().len(), 1);
    assert!(cluster.receivers[2].blocks.lock().unwrap().is_empty());
    cluster.entries(AddRequest { no_pin: true, ..request }, file("a", "2").into()).await;
    assert_eq!(cluster.pinned().len(), 1);
}

#[tokio::test]
async fn small_entries_may_need_no_blocks_at_all() {
    let cluster = FakeCluster::of(2);
    let mut import = ImportChoices::default();
    import.inline = Some(32);
    import.cid_version = Some(1);
    let entries =
        cluster.entries(AddRequest { import, ..AddRequest::default() }, file("a", "hi").into()).await;
    assert_eq!((entries[0].cid.as_str(), entries[0].copies), ("bafkqaatine", Some(2)));
    assert_eq!(cluster.pinned()[0].cid.to_string(), "bafkqaatine");
    assert!(cluster.receivers[0].blocks.lock().unwrap().is_empty());
}

#[tokio::test]
async fn car_files_are_added_as_they_are() {
    use cluster_unixfs::{Attributes, Block, FileImport, Options, car};
    let mut import = FileImport::new(&Options::default(), Attributes::default());
    let mut blocks = Vec::new();
    let content = vec![7; 1 << 20];
    let mut rest = &content[..];
    while !rest.is_empty() {
        let count = import.write(rest).unwrap();
        rest = &rest[count..];
        blocks.extend(std::iter::from_fn(|| import.next_block()));
    }
    let (last, root) = import.finish().unwrap();
    blocks.extend(last);
    blocks.reverse();
    let car = |roots: &[_], blocks: &[Block]| {
        let mut car = car::car_header(roots).unwrap();
        for block in blocks {
            car.extend(car::before_block(block));
            car.extend(&block.data);
        }
        file("x.car", car).to_vec()
    };
    let cluster = FakeCluster::of(1);
    let request = || AddRequest { format: AddFormat::Car, ..AddRequest::default() };
    let entries = cluster.entries(request(), car(&[root.cid], &blocks)).await;
    let total: usize = blocks.iter().map(|block| block.data.len()).sum();
    let [AddedEntry { cid, size, bytes, copies, .. }] = &entries[..] else { panic!("{entries:?}") };
    assert_eq!((cid, *size, *bytes, *copies), (&root.cid.to_string(), 1 << 20, total as u64, Some(1)));
    let last = cluster.receivers[0].blocks.lock().unwrap().last().unwrap().cid;
    assert_eq!((last, lengthen(&cluster.pinned()[0].cid)), (blocks[0].cid, blocks[0].cid));

    let error = |pieces| async { cluster.add(request(), pieces).await.unwrap_err().to_string() };
    let single = "only CAR files with a single root are supported";
    assert_eq!(error(car(&[root.cid, root.cid], &blocks)).await, single);
    assert_eq!(error(car(&[], &blocks)).await, single);
    blocks[2].data = vec![1; 9].into();
    assert!(error(car(&[root.cid], &blocks)).await.starts_with("mismatch in content integrity"));
    assert_eq!(error(vec![folder("a")]).await, "expected CAR file is not of type file");
    let wrapped = cluster.add(AddRequest { wrap: true, ..request() }, Vec::new()).await.unwrap_err();
    assert_eq!(wrapped.to_string(), "cannot wrap a CAR file upload");
    assert_eq!(cluster.pinned().len(), 1);
}
