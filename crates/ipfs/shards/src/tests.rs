use crate::*;
use cluster_unixfs::{
    LongCid,
    cid_format::{DAG_PB, RAW, shorten},
    links::{links, stated_size},
    node::DagWriter,
};
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::SliceRandom};
use std::collections::{BTreeMap, BTreeSet};

const LIMIT: u64 = 4000;

/// Blocks by their hashes, as a daemon has them.
#[derive(Default)]
struct Store(BTreeMap<Vec<u8>, Block>);

impl Store {
    /// Makes a tree, and appends its blocks with the children first. Some leaves and subtrees occur twice.
    fn grow(&mut self, rng: &mut StdRng, depth: u32, order: &mut Vec<Block>) -> Block {
        let block = if depth == 0 || (!order.is_empty() && rng.random_ratio(1, 4)) {
            let length = if rng.random_ratio(1, 5) { 7 } else { rng.random_range(1..900) };
            named(RAW, vec![length as u8; length])
        } else {
            let mut node = DagWriter::default();
            for _ in 0..rng.random_range(1..7) {
                let child = self.grow(rng, depth - 1, order);
                let size = stated_size(&child.cid, &child.data);
                (0..rng.random_range(1..3)).for_each(|_| node.link(&[], &child.cid.to_bytes(), size));
            }
            named(DAG_PB, node.finish(&[8, 1]).0)
        };
        self.0.insert(block.cid.hash().to_bytes(), block.clone());
        order.push(block.clone());
        block
    }

    fn get(&self, cid: &LongCid) -> Block {
        Block { cid: *cid, data: self.0[&cid.hash().to_bytes()].data.clone() }
    }

    /// Returns the hashes of the blocks that pins of `entries` keep.
    fn pinned_by(&self, entries: impl IntoIterator<Item = LongCid>) -> BTreeSet<Vec<u8>> {
        let mut open = Vec::from_iter(entries);
        let mut seen = BTreeSet::new();
        while let Some(cid) = open.pop() {
            if seen.insert(cid) {
                open.extend(links(&cid, &self.get(&cid).data).unwrap());
            }
        }
        seen.iter().map(|cid| cid.hash().to_bytes()).collect()
    }

    fn cut(&self, blocks: &[Block]) -> Vec<List> {
        self.cut_runs([blocks])
    }

    /// Ends a shard after each run of blocks, and checks that each shard pins exactly those that were sent to it.
    fn cut_runs<'a>(&self, runs: impl IntoIterator<Item = &'a [Block]>) -> Vec<List> {
        let mut cutter = Cutter::new(LIMIT);
        let mut sent = BTreeSet::new();
        let mut lists = vec![List::default()];
        let mut cuts = Vec::new();
        for blocks in runs {
            cuts.extend(blocks.iter().flat_map(|block| cutter.push(block.clone()).unwrap()));
            cuts.extend(cutter.finish());
            assert_eq!(cutter.pending_bytes(), 0);
        }
        for cut in cuts {
            match cut {
                Cut::Data(block) => _ = sent.insert(block.cid.hash().to_bytes()),
                Cut::Interior(block) => lists[0].push(Entry::alone(&block)),
                Cut::End(list) => {
                    assert_eq!(
                        self.pinned_by(list.entries().iter().map(|it| it.cid)),
                        std::mem::take(&mut sent)
                    );
                    assert!(list.bytes() <= LIMIT * 3 / 2, "{}", list.bytes());
                    lists.push(list);
                }
            }
        }
        lists
    }

    /// Returns the entries of `lists` that `root` needs, and those that it lacks.
    fn cover(&self, root: LongCid, lists: &[List]) -> Vec<LongCid> {
        let mut cover = Cover::new(LIMIT);
        lists.iter().for_each(|list| cover.add_shard(list));
        cover.start(root).unwrap();
        while let Some(read) = cover.next_reads(1).pop() {
            cover.on_block(&self.get(&read.cid), read.shard.is_some()).unwrap();
        }
        let strays = cover.take_strays().into_iter().map(|stray| stray.entry);
        let used = lists
            .iter()
            .enumerate()
            .flat_map(|(number, list)| cover.used_entries(number, list).entries().to_vec());
        used.chain(strays).map(|entry| entry.cid).collect()
    }
}

#[test]
fn shards_pin_all_blocks_of_the_root_and_no_others() {
    for seed in 0..150 {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut store = Store::default();
        let mut order = Vec::new();
        let root = store.grow(&mut rng, 4, &mut order).cid;
        let entries = store.cover(root, &store.cut(&order));
        assert_eq!(store.pinned_by(entries), store.pinned_by([root]), "{seed}");

        // A CAR file may have any order and other blocks, and an incremental upload lacks some.
        store.grow(&mut rng, 2, &mut order);
        order.shuffle(&mut rng);
        order.truncate(rng.random_range(0..=order.len()));
        let entries = store.cover(root, &store.cut(&order));
        assert_eq!(store.pinned_by(entries), store.pinned_by([root]), "{seed}");
    }
}

#[test]
fn a_shard_may_end_after_any_block() {
    for seed in 0..50 {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut store = Store::default();
        let mut order = Vec::new();
        let root = store.grow(&mut rng, 4, &mut order).cid;
        let lists = store.cut_runs(order.chunks(rng.random_range(1..12)));
        assert_eq!(store.pinned_by(store.cover(root, &lists)), store.pinned_by([root]), "{seed}");
    }
}

fn manifest_of(count: u64) -> Manifest {
    let cid = |number: u64| shorten(&named(DAG_PB, number.to_be_bytes().into()).cid).unwrap();
    Manifest {
        root: cid(0),
        shards: (1..=count).map(|size| Shard { cid: cid(size), size, is_interior: size == 2 }).collect(),
    }
}

#[test]
fn a_manifest_of_several_pages_is_read_back() {
    let manifest = manifest_of(8193);
    let blocks = manifest.encode().unwrap();
    let head = ManifestHead::decode(&blocks[2].data).unwrap();
    assert_eq!((head.root, &head.pages[..]), (manifest.root, &[blocks[0].cid, blocks[1].cid][..]));
    assert_eq!(
        [0, 1].map(|page| head.decode_page(page, &blocks[page].data).unwrap()).concat(),
        manifest.shards
    );
    assert!(head.decode_page(0, &blocks[1].data).is_err() && head.decode_page(2, &blocks[1].data).is_err());
}

/// The seeds of the fuzzer are blocks as release 0.6.0 stores them.
#[test]
fn format_1_stays_as_it_is_and_a_later_one_is_named() {
    let blocks = manifest_of(3).encode().unwrap();
    let stored = [&[blocks[1].data.len() as u8], &blocks[1].data[..], &blocks[0].data].concat();
    let list = List::from_iter(blocks.iter().map(Entry::alone)).encode().0.data;
    let corpus = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/fuzz/corpus/manifest");
    for (name, bytes) in [("format-1", &stored[..]), ("shard-1", &list)] {
        assert_eq!(std::fs::read(corpus.join(name)).unwrap(), bytes);
        fuzzing::TARGETS[0].1(bytes);
    }
    let later = DagWriter::default().finish(b"ipfs-cluster-manifest/\x08\x02").0;
    assert_eq!(ManifestHead::decode(&later), Err(FormatError::Newer(2)));
    assert!(ManifestHead::decode(&list).is_err() && List::decode(&blocks[1].data).is_err());
}
