//! Tests of searches in the pinset, and of building their indexes while the pinset changes.

use cluster_core::{
    Cid, PeerId, Pin, PinKind, PinKindFilter, ReplicationFactors, UnixMillis, UnixSeconds,
    metric::UnixNanos,
    pinset::{
        Input, NoBackend, Writer, WriterConfig,
        check::check,
        format,
        indexing::{self, IndexState},
        mutation::LaneRule,
        search::{self, PinSearch, SearchError, SearchOrder},
        search_index::SearchIndex,
    },
    ports::{
        consensus::{AppliedOn, Operation, OperationKind},
        datastore::{Batch, Cursor, Datastore, Durability, Tree},
    },
};
use cluster_datastore::MemoryStore;
use rand::{RngExt, SeedableRng, seq::IndexedRandom};
use rand_chacha::ChaCha8Rng;
use std::{collections::BTreeSet, path::Path, sync::Arc, time::Duration};

const NOW: UnixMillis = UnixMillis(1_700_000_000_000);

fn cid(n: u32) -> Cid {
    let digest = [n.to_be_bytes(); 8].concat();
    Cid::new_v1(0x55, multihash::Multihash::wrap(0x12, &digest).unwrap())
}

/// Creates a pin whose name and metadata come from a small pool, so that searches have several matches.
fn some_pin(n: u32, rng: &mut ChaCha8Rng) -> Pin {
    let mut pin = Pin::new(cid(n));
    let names =
        ["", "a", "a\0", "ab", "abc", "b", "ü", &"long".repeat(100), &format!("{}x", "long".repeat(100))];
    pin.options.name = (*names.choose(rng).unwrap()).to_owned();
    for key in ["k", "l", ""] {
        if rng.random_bool(0.5) {
            pin.options.metadata.insert(key.to_owned(), format!("v{}", rng.random_range(0..4)));
        }
    }
    pin.created =
        rng.random_bool(0.5).then(|| UnixNanos::from_millis(UnixMillis(NOW.0 + rng.random_range(0..50_000))));
    pin
}

struct World {
    store: Arc<MemoryStore>,
    writer: Writer<NoBackend>,
    local: PeerId,
    rng: ChaCha8Rng,
}

fn open(store: &Arc<MemoryStore>, local: PeerId) -> Writer<NoBackend> {
    format::ensure(&**store, Path::new("store")).unwrap();
    let config = WriterConfig {
        local,
        replication: ReplicationFactors::EVERYWHERE,
        lanes: LaneRule { max_age: Duration::from_secs(86_400), max_retries: 5 },
        applied_on: AppliedOn::Local,
    };
    Writer::open(store.clone(), NoBackend, config).unwrap()
}

impl World {
    fn new(seed: u64) -> Self {
        let store = Arc::new(MemoryStore::new());
        let local = PeerId::random();
        Self { writer: open(&store, local), store, local, rng: ChaCha8Rng::seed_from_u64(seed) }
    }

    /// Commits `count` random pin and unpin operations with random timestamps. `of` is the number of CIDs to pick from.
    fn change(&mut self, count: u32, of: u32) {
        for _ in 0..count {
            let n = self.rng.random_range(0..of);
            let kind = if self.rng.random_bool(0.8) {
                OperationKind::Pin(Box::new(some_pin(n, &mut self.rng)))
            } else {
                OperationKind::Unpin(Pin::new(cid(n)).key())
            };
            let at = UnixMillis(NOW.0 + self.rng.random_range(0..50) * 1000);
            self.writer.stage(Input::Submit(Box::new(Operation::new(kind))), at);
        }
        self.writer.commit(NOW).unwrap();
    }

    fn pins(&self) -> Vec<Pin> {
        let search = PinSearch::default();
        let found = search::page(&*self.store.snapshot().unwrap(), &search, None, usize::MAX - 1).unwrap();
        assert_eq!(found.next, None);
        found.pins
    }

    /// Collects all pages of a search.
    fn search(&self, search: &PinSearch, limit: usize) -> Vec<Pin> {
        let mut all = Vec::new();
        let mut after = None;
        loop {
            let found = search::page(&*self.store.snapshot().unwrap(), search, after, limit).unwrap();
            assert!(found.pins.len() <= limit);
            all.extend(found.pins);
            after = found.next;
            if after.is_none() {
                return all;
            }
        }
    }

    fn check(&self) {
        let report = check(&*self.store, &self.local).unwrap();
        assert_eq!(report.total_mismatches(), 0, "{report}");
    }
}

fn searches() -> Vec<PinSearch> {
    let text = |text: &str| Some(text.to_owned());
    let metadata = |key: &str, value: &str| (key.to_owned(), value.to_owned());
    let at = |seconds: u64| Some(UnixMillis(NOW.0 + seconds * 1000));
    let any = PinSearch::default;
    let mut searches = vec![any()];
    for name in ["a", "a\0", "ab", "none", &"long".repeat(100), &"long".repeat(64)] {
        searches.push(PinSearch { name: text(name), ..any() });
        searches.push(PinSearch { name_prefix: text(name), ..any() });
        let both = vec![metadata("k", "v1"), metadata("l", "v2")];
        searches.push(PinSearch { name_prefix: text(name), metadata: both, created_from: at(10), ..any() });
    }
    for order in [SearchOrder::Any, SearchOrder::Newest, SearchOrder::Oldest] {
        searches.push(PinSearch { order, ..any() });
        searches.push(PinSearch { created_before: at(20), order, ..any() });
        searches.push(PinSearch { metadata: vec![metadata("", "v0")], order, ..any() });
        searches.push(PinSearch { created_from: at(5), created_before: at(20), order, ..any() });
        searches.push(PinSearch { created_before: at(7), name: text("b"), order, ..any() });
        searches.push(PinSearch { created_from: at(20), created_before: at(5), order, ..any() });
    }
    searches.push(PinSearch { kinds: PinKindFilter::parse(PinKind::Meta.name()).0, ..any() });
    searches
}

#[test]
fn a_search_finds_the_same_pins_as_a_full_scan() {
    compare_with_a_scan(100);
}

#[test]
#[ignore = "slow"]
fn a_search_of_a_large_pinset_finds_the_same_pins_as_a_full_scan() {
    compare_with_a_scan(1000);
}

fn compare_with_a_scan(at_least: u32) {
    let mut world = World::new(1);
    world.change(4 * at_least, 3 * at_least);
    world.check();
    let pins = world.pins();
    assert!(pins.len() > at_least as usize);
    let mut hits = 0;
    for search in searches() {
        let expected: BTreeSet<_> = pins.iter().filter(|pin| search.matches(pin)).map(Pin::key).collect();
        for limit in [7, 1000] {
            let found = world.search(&search, limit);
            let keys: BTreeSet<_> = found.iter().map(Pin::key).collect();
            assert_eq!((keys, found.len()), (expected.clone(), expected.len()), "{search:?}");
            let mut times: Vec<Option<UnixSeconds>> = found.iter().map(Pin::created_second).collect();
            match search.order {
                SearchOrder::Any | SearchOrder::Name | SearchOrder::Largest => {}
                SearchOrder::Oldest => assert!(times.is_sorted()),
                SearchOrder::Newest => {
                    times.reverse();
                    assert!(times.is_sorted());
                }
            }
        }
        hits += usize::from(!expected.is_empty());
    }
    assert!(hits > 20, "only {hits} searches find anything");
}

#[test]
#[ignore = "slow"]
fn a_search_with_few_matches_returns_short_pages_and_misses_nothing() {
    let mut world = World::new(2);
    for n in 0..40_000 {
        let mut pin = Pin::new(cid(n));
        pin.options.name = if n % 13_000 == 5 { "wanted" } else { "other" }.to_owned();
        world.writer.stage(Input::Import(Box::new(pin)), NOW);
    }
    world.writer.commit(NOW).unwrap();
    let search = PinSearch {
        name_prefix: Some(String::new()),
        name: Some("wanted".to_owned()),
        ..PinSearch::default()
    };
    assert_eq!(world.search(&search, 1000).len(), 4);
    // Pin types are not indexed, so this search scans every pin.
    let by_kind = PinSearch { kinds: PinKindFilter::parse("meta-pin").0, ..PinSearch::default() };
    let first = search::page(&*world.store.snapshot().unwrap(), &by_kind, None, 1000).unwrap();
    assert!(first.pins.is_empty() && first.next.is_some());
    assert_eq!(world.search(&by_kind, 1000), []);
    // Looking up pins from an index costs more than scanning them, so a page examines fewer.
    let mut after = None;
    let mut pages = 0;
    let by_both = PinSearch { name_prefix: Some("o".to_owned()), ..by_kind };
    while pages == 0 || after.is_some() {
        after = search::page(&*world.store.snapshot().unwrap(), &by_both, after, 10).unwrap().next;
        pages += 1;
    }
    assert_eq!(pages, 40);
}

/// Downgrades a store to format 3, which predates search indexes, and leaves stray index rows of an unknown version.
fn forget_indexes(store: &MemoryStore) {
    let mut batch = Batch::new();
    format::stamp(&mut batch, 3);
    for index in SearchIndex::ALL {
        batch.delete(Tree::Meta, [b"index/".as_slice(), &[index.tree().number()]].concat());
        let mut cursor = Cursor::all(index.tree());
        while !cursor.is_done() {
            for (key, _) in cursor.next_page(store, 4096).unwrap() {
                batch.delete(index.tree(), key);
            }
        }
        for n in 0..1500u32 {
            batch.put(
                index.tree(),
                [b"of another version".as_slice(), &n.to_be_bytes()].concat(),
                Vec::new(),
            );
        }
    }
    store.commit(batch, Durability::Flushed).unwrap();
}

#[test]
fn indexes_are_built_while_the_pinset_changes_and_after_a_restart() {
    build_indexes(60, 4, 9);
}

#[test]
#[ignore = "slow"]
fn large_indexes_are_built_across_an_early_restart() {
    [1, 2, 4].into_iter().for_each(|stop_after| build_indexes(1200, stop_after, 15));
}

#[test]
#[ignore = "slow"]
fn large_indexes_are_built_across_a_late_restart_or_none() {
    [9, 14, usize::MAX].into_iter().for_each(|stop_after| build_indexes(1200, stop_after, 15));
}

/// Builds the indexes of up to `cids` pins, and restarts the writer after the step `stop_after`.
fn build_indexes(cids: u32, stop_after: usize, min_steps: usize) {
    let mut world = World::new(stop_after as u64);
    world.change(cids / 4 * 5, cids);
    forget_indexes(&world.store);
    world.writer = open(&world.store, world.local);
    let search = PinSearch { name: Some("a".to_owned()), ..PinSearch::default() };
    let error = search::page(&*world.store.snapshot().unwrap(), &search, None, 1).unwrap_err();
    assert!(matches!(error, SearchError::NotReady { index: "name", .. }), "{error}");
    let mut steps = 0;
    while let Some((index, state)) = world.writer.stage_index_step(NOW) {
        steps += 1;
        // Change one pin in the same batch as the indexing step, then more pins in a separate batch.
        world.change(1, cids);
        world.change(20, cids);
        world.check();
        if state == IndexState::Ready {
            assert_eq!(indexing::state(&*world.store.snapshot().unwrap(), index).unwrap(), IndexState::Ready);
        }
        if steps == stop_after {
            // A restart discards an uncommitted indexing step.
            world.writer.stage_index_step(NOW);
            world.writer = open(&world.store, world.local);
        }
    }
    assert!(steps > min_steps, "{steps}");
    assert_eq!(world.writer.unfinished_index(), None);
    world.check();
    let pins = world.pins();
    for search in searches() {
        let expected = pins.iter().filter(|pin| search.matches(pin)).count();
        assert_eq!(world.search(&search, 100).len(), expected, "{search:?}");
    }
}
