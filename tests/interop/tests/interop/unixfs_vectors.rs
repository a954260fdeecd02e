//! Checks CIDs that go-ipfs made for a few files with many combinations of options. The vectors are not part of the
//! repository.

use cluster_unixfs::{
    AddFlags, Attributes, Chunk, ChunkBuffer, FileTree, Leaf, LeafFormat, Options, cid_format::MAX_INLINED,
};
use std::{
    collections::{BTreeMap, VecDeque},
    fs::File,
    io::Read,
    path::{Path, PathBuf},
};

/// A test vector: `ipfs add` flags and the expected CID.
type Row = (AddFlags, String);

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../shared/vectors/unixfs")
}

/// Reads the test vectors from the TSV file, grouped by input file and chunker.
fn rows() -> BTreeMap<(String, String), Vec<Row>> {
    let text = std::fs::read_to_string(folder().join("dagger-go-ipfs.tsv")).unwrap();
    let mut rows: BTreeMap<_, Vec<Row>> = BTreeMap::new();
    for line in text.lines().skip(1) {
        let [file, trickle, raw_leaves, inline, version, chunker, cid] =
            line.split('\t').collect::<Vec<_>>().try_into().unwrap();
        let flags = AddFlags {
            trickle: trickle == "true",
            raw_leaves: Some(raw_leaves == "true"),
            inline: Some(inline.parse().unwrap()).filter(|limit| *limit > 0),
            cid_version: Some(version.parse().unwrap()),
            chunker: Some(chunker.to_owned()),
            ..AddFlags::default()
        };
        rows.entry((file.to_owned(), chunker.to_owned())).or_default().push((flags, cid.to_owned()));
    }
    rows
}

fn chunks(data: &[u8], options: &Options) -> Vec<Vec<u8>> {
    let mut buffer = ChunkBuffer::new(options.chunker);
    let mut rest = data;
    let mut chunks = Vec::new();
    while !rest.is_empty() {
        let count = rest.read(buffer.space()).unwrap();
        buffer.advance(count);
        chunks.extend(std::iter::from_fn(|| buffer.next_chunk()));
    }
    chunks.extend(buffer.last_chunk());
    chunks.iter().map(|chunk| chunk.bytes().to_vec()).collect()
}

/// Checks one file against `rows`, which must all use the same chunker. To save time, chunks are hashed only once per
/// leaf format.
fn check(file: &str, data: &[u8], rows: &[Row]) -> usize {
    let chunks = chunks(data, &rows[0].0.options().unwrap());
    let has_short = chunks.iter().any(|chunk| chunk.len() <= MAX_INLINED);
    let mut made: Vec<(LeafFormat, Vec<Leaf>)> = Vec::new();
    for (flags, expected) in rows {
        let options = flags.options().unwrap();
        let inline = flags.inline.filter(|_| has_short);
        let format = LeafFormat::new(&AddFlags { inline, ..flags.clone() }.options().unwrap());
        if !made.iter().any(|(other, _)| *other == format) {
            let leaf = |chunk: &Vec<u8>| format.leaf(Chunk::copy_from(chunk)).unwrap();
            made.push((format, chunks.iter().map(leaf).collect()));
        }
        let leaves = &made.iter().find(|(other, _)| *other == format).unwrap().1;
        let mut tree = FileTree::new(&options, Attributes::default());
        let mut blocks = VecDeque::new();
        for leaf in leaves {
            tree.push(leaf.clone(), &mut blocks).unwrap();
        }
        let root = tree.finish(&mut blocks).unwrap();
        let cid = root.cid.into_v1().unwrap().to_string();
        assert_eq!(cid, *expected, "{file} with {flags:?}");
    }
    rows.len()
}

#[test]
#[ignore = "needs unixfs-vectors"]
fn files_get_the_cids_that_go_ipfs_gave_them() {
    // The four large files differ only in their lengths. This one is the longest.
    assert_eq!(check_files(|file| !file.starts_with("repeat_") || file.ends_with("_175_1")), 960);
}

#[test]
#[ignore = "soak, needs unixfs-vectors"]
fn all_files_get_the_cids_that_go_ipfs_gave_them() {
    assert_eq!(check_files(|_| true), 1536);
}

/// Checks the vectors of the files that are `wanted`, and returns their number.
fn check_files(wanted: impl Fn(&str) -> bool) -> usize {
    let rows = rows();
    let check_file = |file: &str| -> usize {
        let mut data = Vec::new();
        let packed = File::open(folder().join(format!("{file}.zst"))).unwrap();
        ruzstd::decoding::StreamingDecoder::new(packed).unwrap().read_to_end(&mut data).unwrap();
        rows.iter().filter(|((of, _), _)| of == file).map(|(_, rows)| check(file, &data, rows)).sum()
    };
    let mut files: Vec<&String> = rows.keys().map(|(file, _)| file).filter(|file| wanted(file)).collect();
    files.dedup();
    files.iter().map(|file| check_file(file)).sum()
}
