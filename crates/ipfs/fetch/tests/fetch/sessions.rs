//! The decisions of a read session, in virtual time.

use crate::world::{Machine, reader};
use cluster_core::ports::content::{ContentBlock, Priority};
use cluster_fetch::{
    ContentReader, DagScope, Outgoing, ReadFailure, ReadSession, ReaderConfig, Selector, SourceFigures,
};
use cluster_testkit::content::FileBlocks;
use cluster_unixfs::{
    HashFunction, Walk,
    cid_format::{DAG_JSON, of_block},
    read::{FileReader, Step},
};
use futures_util::future::join_all;
use parking_lot::Mutex;
use std::{
    sync::{Arc, LazyLock},
    time::Duration,
};
use tokio::time::Instant;

const MIB: usize = 1 << 20;
const CACHING: ReaderConfig = ReaderConfig { cache_bytes: 64 * MIB, receive_rate: 0 };

/// A file with two levels of links, the root last. Only a number differs between its chunks, so it is quickly made.
fn file(bytes: usize) -> Vec<ContentBlock> {
    let mut content = vec![0; bytes];
    let chunk = bytes / 512;
    content
        .chunks_mut(chunk)
        .zip(0_u16..)
        .for_each(|(chunk, number)| chunk[..2].copy_from_slice(&number.to_be_bytes()));
    FileBlocks::of(&content, chunk).unwrap().blocks
}

static FILM: LazyLock<Vec<ContentBlock>> = LazyLock::new(|| file(16 * MIB));

/// Documents of which each links to the one before.
fn chain(length: usize) -> Vec<ContentBlock> {
    let block = |text: String| ContentBlock {
        cid: of_block(DAG_JSON, HashFunction::SHA2_256, None, text.as_bytes()).unwrap(),
        data: text.into(),
    };
    let next = |last: &ContentBlock| Some(block(format!(r#"{{"next":{{"/":"{}"}}}}"#, last.cid)));
    std::iter::successors(Some(block("{}".to_owned())), next).take(length).collect()
}

/// Reads and compares all blocks, and returns the seconds that it took.
async fn read(session: ReadSession, dag: &[ContentBlock]) -> Result<f64, ReadFailure> {
    let root = dag.last().unwrap().cid;
    let began = Instant::now();
    let mut count = 0;
    let mut walk = Walk::new(root, true);
    let mut ahead = session.below(root).read_ahead(&root, DagScope::All);
    while let Some(cid) = walk.next() {
        let data = ahead.get(cid).await?;
        walk.follow(&cid, &data).unwrap();
        count += usize::from(dag.contains(&ContentBlock { cid, data }));
    }
    assert_eq!(count, dag.len());
    Ok(began.elapsed().as_secs_f64())
}

async fn seconds(peers: &[Machine], dag: &[ContentBlock]) -> f64 {
    read(reader(None, peers, CACHING).session(None), dag).await.unwrap()
}

fn figures(reader: &ContentReader, source: impl ToString) -> SourceFigures {
    reader.figures().into_iter().find(|(name, _)| *name == source.to_string()).unwrap().1
}

/// Sends the film in two seconds.
fn holder() -> Machine {
    Machine::new(&FILM, 20, 8 * MIB)
}

/// Is asked before [`holder`].
fn near(blocks: &[ContentBlock]) -> Machine {
    Machine::new(blocks, 2, 8 * MIB)
}

#[tokio::test(start_paused = true)]
async fn the_link_is_full_after_a_few_round_trips_whatever_its_delay_and_rate() {
    let dag = file(64 * MIB);
    for (round_trip, rate) in [(1, 100), (100, 25), (300, 2), (600, 12), (30, 250)] {
        let peers = [Machine::new(&dag, round_trip, rate * MIB)];
        let lost = seconds(&peers, &dag).await - 64.1 / rate as f64;
        assert!(lost * 1000.0 < (6 * round_trip + 20) as f64, "{round_trip} ms, {rate} MiB/s: {lost} s");
        assert!(peers[0].sent() < 65 * MIB, "{}", peers[0].sent());
    }
}

#[tokio::test(start_paused = true)]
async fn depth_costs_no_round_trips() {
    let dag = chain(1000);
    let peers = [Machine::new(&dag, 100, MIB)];
    assert!(seconds(&peers, &dag).await < 0.4);

    let root = dag[999].cid;
    let before = peers[0].1.lock().messages;
    let session = reader(None, &peers, ReaderConfig::default()).session(Some(root));
    let path = b"next/".repeat(20);
    let selector = Selector { root, path, scope: DagScope::Block };
    for block in dag.iter().rev().take(21) {
        assert_eq!(session.get_along(block.cid, &selector).await.unwrap(), block.data);
    }
    assert_eq!(peers[0].1.lock().messages - before, 1);
}

#[tokio::test(start_paused = true)]
async fn a_range_costs_only_its_blocks() {
    let peers = [holder()];
    let root = FILM.last().unwrap().cid;
    let range = 5_000_000..7_000_000;
    let mut ahead =
        reader(None, &peers, CACHING).session(Some(root)).read_ahead(&root, DagScope::Bytes(range.clone()));
    let mut file = FileReader::new(&root, range);
    let mut length = 0;
    let began = Instant::now();
    loop {
        match file.step().unwrap() {
            Step::Need(cid) => file.supply(ahead.get(cid).await.unwrap()).unwrap(),
            Step::Ready(bytes) => length += bytes.len(),
            Step::End => break,
        }
    }
    assert!(
        length == 2_000_000 && peers[0].sent() < 2_100_000 && began.elapsed().as_millis() < 400,
        "{}",
        peers[0].sent()
    );
}

#[tokio::test(start_paused = true)]
async fn peers_that_hold_nothing_get_only_a_few_probes() {
    for (is_allocated, most) in [(true, 1), (false, 3)] {
        let others = Vec::from_iter((0..40).map(|_| near(&[])));
        let peers =
            [&others[..], &[near(&[]).frozen_after(0), holder().with(|it| it.is_allocated = is_allocated)]]
                .concat();
        assert!(seconds(&peers, &FILM).await < 2.4);
        let asked = others.iter().map(|other| other.1.lock().messages).max();
        assert!(asked <= Some(most), "{asked:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn holders_add_up_and_the_near_one_serves_a_small_read() {
    let took = seconds(&[holder(), holder(), holder()], &FILM).await;
    assert!(took < 1.0, "{took}");
    let dag = chain(1);
    assert!(seconds(&[200, 2, 100].map(|round_trip| Machine::new(&dag, round_trip, MIB)), &dag).await < 0.01);
}

#[tokio::test(start_paused = true)]
async fn a_frozen_slow_lying_or_half_empty_holder_costs_under_a_second() {
    type Fault = fn(Machine) -> Machine;
    let faults: [(Fault, bool, bool); 5] = [
        (|bad| bad.frozen_after(0), true, false),
        (|bad| bad.frozen_after(300), true, false),
        (|bad| bad.with(|it| it.rate = MIB / 10), true, false),
        (|bad| bad.with(|it| it.blocks.values_mut().for_each(|block| *block = "forged".into())), false, true),
        (
            |bad| {
                bad.with(|it| {
                    it.blocks.retain(|cid, block| block.len() < 20_000 || cid.hash().digest()[0] % 2 == 0)
                })
            },
            false,
            false,
        ),
    ];
    for (number, (fault, is_hedged, has_failed)) in faults.into_iter().enumerate() {
        let peers = [fault(near(&FILM)), holder()];
        let reader = reader(None, &peers, CACHING);
        let took = read(reader.session(None), &FILM).await.unwrap();
        let bad = figures(&reader, &peers[0]);
        assert!(
            took < 3.0 && (bad.hedges > 0 || !is_hedged) && (bad.failures > 0) == has_failed,
            "{number}: {took}, {bad:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn two_halves_make_a_whole_and_a_gap_is_told_from_a_failure() {
    let half = |first| near(&Vec::from_iter(FILM.iter().skip(first).step_by(2).cloned()));
    assert!(seconds(&[half(0), half(1).with(|it| it.is_allocated = false)], &FILM).await < 3.0);
    let failure =
        async |peers: &[Machine]| read(reader(None, peers, CACHING).session(None), &FILM).await.unwrap_err();
    assert!(matches!(failure(&[half(1), near(&[])]).await, ReadFailure::Missing));
    assert!(matches!(failure(&[half(1), near(&[]).frozen_after(0)]).await, ReadFailure::Source(_)));
}

#[tokio::test(start_paused = true)]
async fn a_peer_stands_in_for_a_local_store_that_hangs_or_has_rotted() {
    let rotted = near(&FILM).with(|it| _ = it.blocks.insert(FILM[7].cid, "rot".into()));
    for (local, most) in [(near(&FILM), 0), (rotted, MIB), (near(&FILM).frozen_after(0), 17 * MIB)] {
        let peers = [holder()];
        let took = read(reader(Some(local), &peers, CACHING).session(None), &FILM).await.unwrap();
        assert!(took < 3.0 && peers[0].sent() <= most, "{took}, {}", peers[0].sent());
    }
}

#[tokio::test(start_paused = true)]
async fn a_hot_block_comes_from_memory_until_the_store_changes_or_a_second_has_passed() {
    let local = near(&[]);
    let epoch = Arc::new(Mutex::new(Some(0)));
    let cid = FILM[0].cid;
    let reader = reader(Some(local.clone()), &[], CACHING);
    let shared = epoch.clone();
    reader.cache_hot_blocks(Box::new(move || *shared.lock()));
    let session = || reader.session(None);
    let selector = Selector { root: cid, path: Vec::new(), scope: DagScope::Block };
    let is_read = async |session: ReadSession| session.get_along(cid, &selector).await.is_ok();
    let leave_only_in_memory = async || {
        local.1.lock().blocks.insert(cid, FILM[0].data.clone());
        assert!(is_read(session()).await);
        local.1.lock().blocks.clear();
        assert_eq!(session().get(cid).await.unwrap(), FILM[0].data);
        assert!(is_read(session()).await);
    };
    leave_only_in_memory().await;
    assert!(!is_read(session().uncached()).await && !is_read(session().only_local()).await);
    tokio::time::advance(Duration::from_secs(1)).await;
    assert!(!is_read(session()).await);
    for changed in [Some(1), None] {
        leave_only_in_memory().await;
        *epoch.lock() = changed;
        assert!(!is_read(session()).await, "{changed:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn readers_share_fetches_and_the_cache_is_bounded_and_no_copy() {
    let peers = [holder()];
    let small = reader(None, &peers, ReaderConfig { cache_bytes: MIB, ..CACHING });
    assert!(join_all([(); 5].map(|()| read(small.session(None), &FILM))).await.iter().all(Result::is_ok));
    assert!(peers[0].sent() < 17 * MIB && (1..=MIB).contains(&small.cached_bytes()), "{}", peers[0].sent());

    let reader = reader(None, &peers, CACHING);
    let session = || reader.session(None);
    read(session(), &FILM).await.unwrap();
    peers[0].1.lock().blocks.clear();
    assert_eq!(read(session(), &FILM).await.unwrap(), 0.0);
    assert_eq!(figures(&reader, &peers[0]).cache_hits, FILM.len() as u64);
    for session in [session().uncached(), session().only_local(), session().background(Priority::AtRisk)] {
        assert!(session.get(FILM[0].cid).await.is_err());
    }
    reader.clear_cache();
    assert!(session().get(FILM[0].cid).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_block_from_outside_is_not_cached() {
    let reader = reader(None, &[near(&[])], CACHING);
    let outside = [std::sync::Arc::new(holder()) as _].into_iter().collect();
    assert!(reader.session(None).with_outside(Some(outside)).get(FILM[0].cid).await.is_ok());
    assert!(reader.session(None).get(FILM[0].cid).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn the_receive_cap_serves_content_at_risk_first_and_spares_people() {
    let reader = reader(
        None,
        &[Machine::new(&FILM, 2, 100 * MIB)],
        ReaderConfig { receive_rate: MIB as u64, ..CACHING },
    );
    let took = async |priority| read(reader.session(None).background(priority), &FILM).await.unwrap() as u64;
    let took = tokio::join!(took(Priority::Maintenance), took(Priority::AtRisk), took(Priority::Interactive));
    assert!(matches!(took, (32, 16..=20, 0)), "{took:?}");
}

#[tokio::test(start_paused = true)]
async fn a_crowd_of_slow_clients_holds_a_budget_and_gets_its_bytes() {
    let block = FileBlocks::of(&[1, 2, 3].repeat(MIB / 3), MIB).unwrap().blocks.remove(0);
    let session = reader(Some(near(std::slice::from_ref(&block))), &[], CACHING).session(None);
    let mut clients = Vec::new();
    for _ in 0..300 {
        let mut outgoing = Outgoing::new(&session, block.cid, block.data.clone(), 5..block.data.len());
        clients.push((outgoing.take(&session).await.unwrap(), outgoing));
    }
    assert!(clients.iter().map(|(piece, _)| piece.len()).sum::<usize>() < 42 * MIB);
    let (first, evicted) = &mut clients[100];
    let mut all = first.to_vec();
    while !evicted.is_empty() {
        all.extend_from_slice(&evicted.take(&session).await.unwrap());
    }
    assert!(all == block.data[5..]);
}

#[tokio::test(start_paused = true)]
async fn a_read_waits_for_a_block_of_a_running_upload_and_for_no_other() {
    let [sent, lost, unknown] = chain(3).try_into().unwrap();
    let holder = Machine::new(&[], 10, 100 * MIB);
    let reader = reader(None, std::slice::from_ref(&holder), CACHING);
    let upload = reader.begin_upload();
    let session = reader.session(None);
    let began = Instant::now();
    upload.note(&sent.cid);
    upload.note(&lost.cid);
    assert!(matches!(session.get(unknown.cid).await, Err(ReadFailure::Missing)));
    assert_eq!(began.elapsed().as_secs(), 0);

    let store_and_fail = async {
        tokio::time::sleep(std::time::Duration::from_secs(2)).await;
        holder.1.lock().blocks.insert(sent.cid, sent.data.clone());
        tokio::time::sleep(std::time::Duration::from_secs(2)).await;
        drop(upload);
    };
    let timed = async |cid| (session.get(cid).await.ok(), began.elapsed().as_secs());
    let (first, second, ()) = tokio::join!(timed(sent.cid), timed(lost.cid), store_and_fail);
    assert_eq!([first, second], [(Some(sent.data), 2), (None, 4)]);
}
