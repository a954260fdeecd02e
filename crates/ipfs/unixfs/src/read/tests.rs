use super::*;
use crate::{
    AddFlags, Attributes, Block, FileImport, FolderOutput, Link, Options, Tree, node::UnixFs, symlink,
};
use rand::{Rng as _, RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, HashMap};

type Store = HashMap<LongCid, Bytes>;

fn keep(store: &mut Store, blocks: impl IntoIterator<Item = Block>) {
    store.extend(blocks.into_iter().map(|block| (block.cid, block.data)));
}

fn import(store: &mut Store, options: &Options, mut content: &[u8]) -> Link {
    let mut file = FileImport::new(options, Attributes::default());
    while !content.is_empty() {
        content = &content[file.write(content).unwrap()..];
        keep(store, std::iter::from_fn(|| file.next_block()));
    }
    let (blocks, root) = file.finish().unwrap();
    keep(store, blocks);
    root
}

/// Drives a reader to completion, supplying blocks from the store. Fails if a block is missing.
fn run<R, T>(
    mut reader: R,
    store: &Store,
    step: fn(&mut R) -> Result<Step<T>, ReadError>,
    supply: fn(&mut R, Bytes) -> Result<(), ReadError>,
) -> Result<Vec<T>, ReadError> {
    let mut found = Vec::new();
    loop {
        match step(&mut reader)? {
            Step::Need(cid) => {
                let block = store.get(&cid).ok_or_else(|| ReadError::Format(cid.into()))?;
                supply(&mut reader, block.clone())?;
            }
            Step::Ready(item) => found.push(item),
            Step::End => return Ok(found),
        }
    }
}

fn read(store: &Store, root: &LongCid, range: std::ops::Range<u64>) -> Result<Vec<u8>, ReadError> {
    let pieces = run(FileReader::new(root, range), store, FileReader::step, FileReader::supply)?;
    Ok(pieces.concat())
}

fn list(store: &Store, root: &LongCid) -> Result<Vec<FolderEntry>, ReadError> {
    run(FolderReader::new(root), store, FolderReader::step, FolderReader::supply)
}

fn find(store: &Store, root: &LongCid, path: &str) -> Result<LongCid, ReadError> {
    let found = run(PathReader::new(root, path), store, PathReader::step, PathReader::supply)?;
    assert_eq!(found.len(), 1);
    Ok(found[0])
}

#[test]
fn files_of_all_shapes_are_read_whole_and_in_part() {
    let mut random = ChaCha8Rng::seed_from_u64(2);
    let mut content = vec![0; 30_000];
    random.fill_bytes(&mut content);
    for (trickle, raw_leaves, width, inline) in [
        (false, true, 2, None),
        (true, false, 2, Some(128)),
        (false, false, 174, None),
        (true, true, 3, None),
    ] {
        let flags = AddFlags {
            trickle,
            raw_leaves: Some(raw_leaves),
            max_file_links: Some(width),
            inline,
            chunker: Some("size-100".to_owned()),
            ..AddFlags::default()
        };
        let options = flags.options().unwrap();
        for length in [0, 1, 100, 101, 30_000] {
            let content = &content[..length];
            let mut store = Store::new();
            let root = import(&mut store, &options, content).cid;
            assert_eq!(read(&store, &root, 0..u64::MAX).unwrap(), content, "{flags:?}");
            for _ in 0..20 {
                let start = random.random_range(0..=length + 9);
                let end = random.random_range(0..=length + 9);
                let expected = content.get(start..end.min(length)).unwrap_or_default();
                assert_eq!(
                    read(&store, &root, start as u64..end as u64).unwrap(),
                    expected,
                    "{start}..{end}"
                );
            }
            let needed = Store::new();
            assert_eq!(read(&needed, &root, 0..9).is_err(), cid_format::inlined(&root).is_none());
        }
    }
}

#[test]
fn a_reader_needs_only_the_blocks_of_its_range() {
    let options = AddFlags { chunker: Some("size-10".to_owned()), ..AddFlags::default() }.options().unwrap();
    let content = (0..100).collect::<Vec<u8>>();
    let mut store = Store::new();
    let root = import(&mut store, &options, &content).cid;
    let mut reader = FileReader::new(&root, 25..70);
    assert_eq!(reader.size(), None);
    reader.supply(store[&root].clone()).unwrap();
    assert_eq!(reader.size(), Some(100));
    // The requested byte range overlaps five of the file's ten chunks.
    for _ in 0..5 {
        let Ok(Step::Need(cid)) = reader.step() else { panic!("no block is needed") };
        reader.supply(store[&cid].clone()).unwrap();
        assert!(matches!(reader.step().unwrap(), Step::Ready(_)));
    }
    assert_eq!(reader.step().unwrap(), Step::End);
    assert_eq!(reader.supply(Bytes::new()), Err(ReadError::NotNeeded));
}

/// Builds a folder with `count` files and the symlink `below/one/link`. Returns its CID and its direct children.
fn folder(store: &mut Store, count: usize, threshold: usize) -> (LongCid, BTreeMap<Vec<u8>, LongCid>) {
    let mut options = AddFlags { max_hamt_fanout: Some(8), ..AddFlags::default() }.options().unwrap();
    options.sharding.threshold = threshold;
    let mut tree = Tree::new(&options, Attributes::default());
    let mut expected = BTreeMap::new();
    for number in 0..count {
        let file = import(store, &options, format!("file {number}").as_bytes());
        tree.add(format!("name {number}"), &file).unwrap();
        expected.insert(format!("name {number}").into_bytes(), file.cid);
    }
    let (block, link) = symlink(&options, b"target", Attributes::default()).unwrap();
    keep(store, block);
    tree.add("below/one/link", &link).unwrap();
    for output in tree.finish() {
        match output.unwrap() {
            FolderOutput::Block(block) => keep(store, [block]),
            FolderOutput::Folder(folder) if folder.path == b"below" => {
                expected.insert(folder.path, folder.link.cid);
            }
            FolderOutput::Folder(folder) if folder.path.is_empty() => return (folder.link.cid, expected),
            FolderOutput::Folder(_) => {}
        }
    }
    panic!("there is no root");
}

#[test]
fn folders_are_listed_and_searched_whole_and_split() {
    for (count, threshold) in [(0, 1 << 20), (300, 1 << 20), (0, 1), (300, 1)] {
        let mut store = Store::new();
        let (root, expected) = folder(&mut store, count, threshold);
        let entries = list(&store, &root).unwrap();
        let listed: BTreeMap<Vec<u8>, LongCid> =
            entries.iter().map(|entry| (entry.name.to_vec(), entry.link.cid)).collect();
        assert_eq!((entries.len(), &listed), (count + 1, &expected));
        for (name, cid) in &expected {
            assert_eq!(find(&store, &root, std::str::from_utf8(name).unwrap()).unwrap(), *cid);
        }
        let link = find(&store, &root, "/below//one/link/").unwrap();
        let inspected = inspect(&link, &store[&link]).unwrap();
        assert_eq!(inspected.content, Content::Symlink(b"target".to_vec()));
        assert_eq!(find(&store, &root, "").unwrap(), root);
        let missing = find(&store, &root, "below/none").unwrap_err().to_string();
        assert_eq!(missing, format!("no link named \"none\" under {}", expected[&b"below"[..]]));
        assert_eq!(read(&store, &root, 0..1), Err(ReadError::NotAFile(root.into())));
        assert_eq!(list(&store, &link), Err(ReadError::NotAFolder(link.into())));
    }
}

fn decode(hex: &str) -> Bytes {
    data_encoding::HEXLOWER.decode(hex.as_bytes()).unwrap().into()
}

#[test]
fn invalid_nodes_are_errors() {
    for hex in [
        "",
        "0a00",
        "0a050001020304",
        "0a03010203",
        "12240a2212207521fe19c374a97759226dc5c0c8e674e73950e81b211f7dd3b6b30883a08a51",
        "120b0a09015500050001020304",
        "12140a0901550005000102030418ffffffffffffff0f",
        "120e0a09015500050001020304120161120e0a09015500050001020304120161",
        // In order: two `Data` fields; `Data` between links; a block size with no matching link; a file size larger
        // than the content; an unknown UnixFS type; a truncated field.
        "0a0208020a020802",
        "120b0a090155000500010203040a020801120b0a09015500050001020304",
        "0a0408022005",
        "0a0408021805",
        "0a020809",
        "0a0508021280",
    ] {
        let block = decode(hex);
        let cid = crate::CidFormat::default().cid(DAG_PB, &block).unwrap();
        let store = Store::from([(cid, block)]);
        assert!(read(&store, &cid, 0..u64::MAX).is_err(), "{hex} is read as a file");
        assert!(list(&store, &cid).is_err(), "{hex} is listed");
    }
}

#[test]
fn a_cid_holds_at_most_128_bytes() {
    let long = "bafkqbaibifaucqkbifaucqkbifaucqkbifaucqkbifaucqkbifaucqkbifaucqkbifaucqkbifaucqkbifaucqkbifaucqkbifau\
                cqkbifaucqkbifaucqkbifaucqkbifaucqkbifaucqkbifaucqkbifaucqkbifaucqkbifaucqkbifaucqkbifaucqkbifaucqi";
    assert!(long.parse::<LongCid>().is_err());
    let options =
        AddFlags { inline: Some(128), cid_version: Some(1), ..AddFlags::default() }.options().unwrap();
    let mut store = Store::new();
    let root = import(&mut store, &options, &[b'B'; 128]).cid;
    assert!(store.is_empty() && root.to_string().starts_with("bafkqbaabijbeeqscijbeeqsc"));
    assert_eq!(read(&store, &root, 0..u64::MAX).unwrap(), [b'B'; 128]);
}

#[test]
fn a_split_folder_cannot_repeat_its_parts_without_end() {
    // Build a chain of shards in which all eight slots of each link to the same child.
    let mut store = Store::new();
    let (mut below, _) = folder(&mut store, 0, 1);
    for _ in 0..20 {
        let mut node = crate::node::DagWriter::default();
        for slot in 0..8 {
            node.link(&[slot.to_string().as_bytes()], &below.to_bytes(), 1);
        }
        let message = UnixFs {
            data: Some(vec![0xff].into()),
            hash_type: Some(crate::hamt::HASH_TYPE),
            fanout: Some(8),
            ..UnixFs::new(crate::node::Kind::Shard, Attributes::default())
        };
        let (block, _) = node.finish(&message.into_bytes());
        below = crate::CidFormat::default().cid(DAG_PB, &block).unwrap();
        store.insert(below, block.into());
    }
    assert!(matches!(list(&store, &below), Err(ReadError::Malformed { .. })));
}

#[test]
fn damaged_blocks_never_panic() {
    let rounds = 2_000;
    let mut random = ChaCha8Rng::seed_from_u64(3);
    let mut whole = Store::new();
    let (split, _) = folder(&mut whole, 40, 1);
    let (plain, _) = folder(&mut whole, 40, 1 << 20);
    let options =
        AddFlags { chunker: Some("size-10".into()), max_file_links: Some(3), ..AddFlags::default() }
            .options();
    let file = import(&mut whole, &options.unwrap(), &[7; 200]).cid;
    let cids: Vec<LongCid> = whole.keys().copied().collect();
    let reads = |store: &Store, root: &LongCid| {
        let is_read = read(store, root, 0..100_000).is_ok();
        [is_read, list(store, root).is_ok(), find(store, root, "below/one/link").is_ok()]
    };
    let mut noticed = 0;
    for round in 0..rounds {
        let root = [split, plain, file][round % 3];
        // Corrupt the root in every other round, since a random pick would rarely hit it.
        let damaged = if round % 2 == 0 { root } else { cids[random.random_range(0..cids.len())] };
        let good = whole[&damaged].clone();
        let mut bad = good.to_vec();
        for _ in 0..random.random_range(1..4) {
            let at = random.random_range(0..bad.len());
            match random.random_range(0..3) {
                0 => bad[at] = random.random(),
                1 => bad[at] ^= 1 << random.random_range(0..8),
                _ => bad.truncate(at.max(1)),
            }
        }
        whole.insert(damaged, bad.into());
        let damaged_reads = reads(&whole, &root);
        whole.insert(damaged, good);
        noticed += usize::from(damaged_reads != reads(&whole, &root));
    }
    assert!(noticed > rounds / 4, "{noticed} of {rounds} damages were noticed");
}
