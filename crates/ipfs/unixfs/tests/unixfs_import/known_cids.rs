//! Compares our CIDs with the expected values from Kubo's tests and IPIP-499.

use cluster_unixfs::{
    AddFlags, Attributes, Chunk, FileImport, FileTree, FolderOutput, LeafFormat, Link, Mtime, Options,
    Profile, Tree, symlink,
};
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha20Rng;
use ring::{
    aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey},
    digest::{SHA256, digest},
};
use std::{
    collections::VecDeque,
    io::{self, Read},
};

fn import(mut content: impl Read, options: &Options, attributes: Attributes) -> Link {
    let mut file = FileImport::new(options, attributes);
    loop {
        let count = content.read(file.space()).unwrap();
        if count == 0 {
            return file.finish().unwrap().1;
        }
        file.advance(count).unwrap();
        while file.next_block().is_some() {}
    }
}

/// Finishes `tree`, and returns each folder's path and link, with the root folder last.
fn folders(tree: Tree) -> Vec<(String, Link)> {
    let folder = |output| match output {
        FolderOutput::Folder(folder) => Some((String::from_utf8(folder.path).unwrap(), folder.link)),
        FolderOutput::Block(_) => None,
    };
    tree.finish().filter_map(|output| folder(output.unwrap())).collect()
}

fn root(tree: Tree) -> String {
    folders(tree).pop().unwrap().1.cid.to_string()
}

/// Returns the pseudorandom bytes that IPIP-499 derives from a seed: the key stream of ChaCha20.
fn seeded(seed: &str, size: usize) -> Vec<u8> {
    let key: [u8; 32] = digest(&SHA256, seed.as_bytes()).as_ref().try_into().unwrap();
    let mut bytes = vec![0; size];
    // ring's assembly is fast in an unoptimised build too, but its AEAD skips the first block of the stream.
    let (first, rest) = bytes.split_at_mut(64);
    ChaCha20Rng::from_seed(key).fill_bytes(first);
    let key = LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, &key).unwrap());
    _ = key.seal_in_place_separate_tag(Nonce::assume_unique_for_key([0; 12]), Aad::empty(), rest).unwrap();
    bytes
}

#[track_caller]
fn check_seeded(profile: Profile, seed: &str, size: usize, expected: &str) {
    let options = profile.flags().options().unwrap();
    let root = import(&seeded(seed, size)[..], &options, Attributes::default());
    assert_eq!(root.cid.to_string(), expected, "{size} bytes of {seed}");
}

#[test]
fn files_of_the_profiles() {
    let v0 = Profile::UnixfsV0_2015;
    let v1 = Profile::UnixfsV1_2025;
    for (profile, expected) in [
        (v0, "Qmf412jQZiuVUtdgnB36FXFX7xg5V6KEbSJ4dpQuhkLyfD"),
        (v1, "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e"),
    ] {
        let options = profile.flags().options().unwrap();
        let root = import(&b"hello world"[..], &options, Attributes::default());
        assert_eq!(root.cid.to_string(), expected);
    }
    check_seeded(v0, "chunk-v0-seed", 262_144, "QmWmRj3dFDZdb6ABvbmKhEL6TmPbAfBZ1t5BxsEyJrcZhE");
    check_seeded(v0, "chunk-v0-seed", 262_145, "QmYyLxtzZyW22zpoVAtKANLRHpDjZtNeDjQdJrcQNWoRkJ");
    check_seeded(v0, "v0-seed", 174 << 18, "QmUbBALi174SnogsUzLpYbD4xPiBSFANF4iztWCsHbMKh2");
    check_seeded(v0, "v0-seed", (174 << 18) + 1, "QmV81WL765sC8DXsRhE5fJv2rwhS4icHRaf3J9Zk5FdRnW");
    let full = "bafkreiacndfy443ter6qr2tmbbdhadvxxheowwf75s6zehscklu6ezxmta";
    let more = "bafybeigmix7t42i6jacydtquhet7srwvgpizfg7gjbq7627d35mjomtu64";
    check_seeded(v1, "chunk-v1-seed", 1 << 20, full);
    check_seeded(v1, "chunk-v1-seed", (1 << 20) + 1, more);
}

#[test]
fn every_hash_function_that_kubo_takes() {
    for (hash, expected) in [
        ("identity", "bafkqac3imvwgy3zao5xxe3de"),
        ("sha1", "bafkrcfbkvzwdlskpz62blw7jl5aixhhjd3uen3i"),
        ("sha3-224", "bafkrohg7w7yyy57jfc5vn6xlfwrhfen5pef4cbc43zc7giilw3cq"),
        ("sha3-256", "bafkrmidejpgh4vsdomcatgnkzcphmixtzjy7xiozol6zjiy4hp57etrzha"),
        ("sha3-384", "bafkrkmedx7zi3xq3dp2ycadryzsdychfwbn5xa3o77lqwqb6vdvauy2nysmx5mifhkrvsp2zb6oggyyn3efq"),
        ("dbl-sha2-256", "bafkvmif4mlklqdm6g3nctqlmlvgz6eltd43akldsianhnqr4b622tn2eem"),
        ("keccak-256", "bafkrwichc4zilkgxgqpf5fzpyz3sqy4e7abpr32cuxwf6a537isuzma7vu"),
        ("blake3", "bafkr4igxjga67jykbseaxdmmdgc5a5o3zp3htom2l6mrjznk7fvyggu6eq"),
        ("blake2b-160", "bafkzjzaccryor3hf4kj6dpnamtpo62yib3o6gvybb4"),
        ("blake2b-256", "bafk2bzaceaswza5ss4iu2ia3galz6pyo6dfm5f4dmiw2lf2de22dmf4k533ba"),
        ("blake2s-256", "bafk6bzacecnoy2agpfcwced6lffr62uknmgjfiglvgwplzpjhtfan54bqe5qw"),
        ("sha2-512", {
            "bafkrgqbqt3gerhas23vuzrapkdeqf4vu2dwxp3srdj6hvg6nhsug2tgyn6mj3u23yx7utftq3i2ckw2fwdh5qmhid5qf3t35yvkc5e5ottlw6"
        }),
        ("sha3", {
            "bafkriqeeaadgkpu2zhuvcf5blsivzkvyczrjdduslxu6abhxot7yfvyhtjanjut3dm3smv6gdvdni4bqjsempcfturjhvudu2homx3s5xkuzu"
        }),
        ("keccak-512", {
            "bafkr2qb64k2aar5yayhwrrtsiilvmyhuc5gqv5oadvdrndwcb3lbtmfxyqqyd5akuecg6opc56ppy2iqpavjtdqacpixermjk6kx7leuaw3h2"
        }),
        ("shake-256", {
            "bafkrsqbws5y3wlfz2kyeyhkuzssipy3s3hyyp5z7por7mw4vzdxhpggfe72phqwvlqwuniu7f2kf2ru4hxzhqu5ionjhd5omfwpirfkegvyrm"
        }),
        ("blake2b-512", {
            "bafk4bzaciabbz3mhteuwz3ffk6bsvokbuufuuepygr4m6fa7kh4th5stvop3zqc2an6n3pwqnyyjx4zusqwe4wgn6gsg4i3zchgnp7hzpb6ly76q"
        }),
    ] {
        let options = AddFlags { hash: Some(hash.to_owned()), ..AddFlags::default() }.options().unwrap();
        let root = import(&b"hello world"[..], &options, Attributes::default());
        assert_eq!(root.cid.to_string(), expected, "{hash}");
    }
}

#[test]
#[ignore = "slow"]
fn large_files_of_the_newer_profile() {
    let full = "bafybeihmf37wcuvtx4hpu7he5zl5qaf2ineo2lqlfrapokkm5zzw7zyhvm";
    let more = "bafybeibdsi225ugbkmpbdohnxioyab6jsqrmkts3twhpvfnzp77xtzpyhe";
    let options = Profile::UnixfsV1_2025.flags().options().unwrap();
    let size = 1 << 30;
    let bytes = seeded("v1-2025-seed", size + 1);
    let format = LeafFormat::new(&options);
    let leaf = |chunk: &[u8]| format.leaf(Chunk::copy_from(chunk)).unwrap();
    // The second file is the first and one more byte, so each leaf is hashed once for both.
    let mut trees = [(); 2].map(|()| FileTree::new(&options, Attributes::default()));
    let mut blocks = VecDeque::new();
    for leaf in bytes[..size].chunks(options.chunker.longest()).map(leaf) {
        trees.iter_mut().for_each(|tree| tree.push(leaf.clone(), &mut blocks).unwrap());
        blocks.clear();
    }
    trees[1].push(leaf(&bytes[size..]), &mut blocks).unwrap();
    assert_eq!(trees.map(|tree| tree.finish(&mut blocks).unwrap().cid.to_string()), [full, more]);
}

/// Builds a folder of one-byte files with pseudorandom names derived from `seed`, and returns its CID.
fn named_by_seed(profile: Profile, seed: &str, count: usize, length: usize, last: usize) -> String {
    const LETTERS: &[u8; 39] = b"abcdefghijklmnopqrstuvwxyz01234567890-_";
    let options = profile.flags().options().unwrap();
    let content = import(&b"x"[..], &options, Attributes::default());
    let mut names = seeded(seed, length * (count - 1) + last);
    names.iter_mut().for_each(|byte| *byte = LETTERS[usize::from(*byte) % LETTERS.len()]);
    let mut tree = Tree::new(&options, Attributes::default());
    for number in 0..count {
        let end = if number + 1 == count { names.len() } else { (number + 1) * length };
        tree.add(&names[number * length..end], &content).unwrap();
    }
    root(tree)
}

#[test]
fn folders_at_the_size_where_they_are_split() {
    let v0 = Profile::UnixfsV0_2015;
    let v1 = Profile::UnixfsV1_2025;
    for (profile, seed, count, length, last, expected) in [
        (v0, "hamt-unixfs-v0-2015", 4096, 30, 30, "QmX5GtRk3TSSEHtdrykgqm4eqMEn3n2XhfkFAis5fjyZmN"),
        (v0, "hamt-unixfs-v0-2015", 4033, 31, 31, "QmeMiJzmhpJAUgynAcxTQYek5PPKgdv3qEvFsdV3XpVnvP"),
        (v1, "hamt-unixfs-v1-2025", 4766, 11, 21, {
            "bafybeic3h7rwruealwxkacabdy45jivq2crwz6bufb5ljwupn36gicplx4"
        }),
        (v1, "hamt-unixfs-v1-2025", 4766, 11, 22, {
            "bafybeiegvuterwurhdtkikfhbxcldohmxp566vpjdofhzmnhv6o4freidu"
        }),
    ] {
        assert_eq!(named_by_seed(profile, seed, count, length, last), expected, "{count} names of {length}");
    }
}

#[test]
fn a_long_file_of_zeros_in_both_layouts() {
    for (trickle, expected) in [
        (false, "QmRdPboiJQoZ5cdazR9a8vGqdJvWg6M5bfdtUSKNHpuscj"),
        (true, "QmdZcefqMZ3tzdS4CRBN5s1c67eS3nQzN8TNXFBYfgofoy"),
    ] {
        let options = AddFlags { trickle, ..AddFlags::default() }.options().unwrap();
        let root = import(io::repeat(0).take(45_900_000), &options, Attributes::default());
        assert_eq!(root.cid.to_string(), expected);
    }
}

#[test]
fn the_same_folder_whole_and_split() {
    for (threshold, expected) in [
        (1 << 30, "QmavrTrQG4VhoJmantURAYuw3bowq3E2WcvP36NRQDAC1N"),
        (1, "QmSCJD1KYLhVVHqBK3YyXuoEqHt7vggyJhzoFYbT8v1XYL"),
    ] {
        let mut options = Options::default();
        options.sharding.threshold = threshold;
        let mut tree = Tree::new(&options, Attributes::default());
        for number in 1..=2000 {
            let content = format!("{number}\n");
            let file = import(content.as_bytes(), &options, Attributes::default());
            tree.add(format!("file{number}"), &file).unwrap();
        }
        assert_eq!(root(tree), expected);
    }
}

fn attributes(mode: u32, seconds: i64, nanos: u32) -> Attributes {
    let mtime = (seconds != 0).then_some(Mtime { seconds, nanos });
    Attributes { mode: Some(mode).filter(|mode| *mode != 0), mtime }
}

#[test]
fn attributes_of_files_symlinks_and_folders() {
    let options = Options::default();
    for (mode, seconds, nanos, expected) in [
        (0, 0, 0, "QmbFMke1KXqnYyBBWxB74N4c5SBnJMVAiMNRcGu6x1AwQH"),
        (0o640, 0, 0, "QmQLgxypSNGNFTuUPGCecq6dDEjb6hNB5xSyVmP3cEuNtq"),
        (0, 1_604_320_482, 0, "QmQ6kErEW8kztQFV8vbwNU8E4dmtGsYpRiboiLxUEwibvj"),
        (0o640, 1_604_320_482, 0, "QmYkvboLsvLFcSYmqVJRxvBdYRQLroLv9kELf3LRiCqBri"),
        (0o764, 0, 0, "QmchD3BN8TQ3RW6jPLxSaNkqvfuj7syKhzTRmL4EpyY1Nz"),
        (0, 1_603_539_720, 0, "QmT3aY4avDcYXCWpU8CJzqUkW7YEuEsx36S8cTNoLcuK1B"),
        (0, 1_603_539_720, 54_321, "QmaKH8H5rXBUBCX4vdxi7ktGQEL7wejV7L9rX2qpZjwncz"),
        (0o764, 1_603_539_720, 54_321, "QmUkxrtBA8tPjwCYz1HrsoRfDz6NgKut3asVeHVQNH4C8L"),
    ] {
        let file = import(io::empty(), &options, attributes(mode, seconds, nanos));
        assert_eq!(file.cid.to_string(), expected, "file with {mode:o}, {seconds}, {nanos}");
    }
    for (mode, seconds, nanos, expected) in [
        (0o777, 1_604_320_482, 0, "QmbJwotgtr84JxcnjpwJ86uZiyMoxbZuNH4YrdJMypkYaB"),
        (0, 1_603_539_720, 0, "QmV1Uot2gy4bhY9yvYiZxhhchhyYC6MKKoGV1XtWNmpCLe"),
        (0, 1_603_539_720, 54_321, "QmPHYCxYvvHj6VxiPNJ3kXxcPsnJLDYUJqsDJWjvytmrmY"),
    ] {
        let (_, link) = symlink(&options, b"nothing", attributes(mode, seconds, nanos)).unwrap();
        assert_eq!(link.cid.to_string(), expected, "symlink with {mode:o}, {seconds}, {nanos}");
    }
    for (mode, seconds, nanos, expected) in [
        (0, 0, 0, "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn"),
        (0o755, 0, 0, "QmRviohgafvCsbkiTgfQFipbuXJ6k1YtoiaQW4quttJPKu"),
        (0, 1_655_158_722, 0, "QmYMy7CZGb498QFSQBF5ZFwv1FYbrAtYZMe4VxhDXxAcvf"),
        (0o713, 0, 0, "QmQ1ABnw2iip7sj23EzzBZ9T77KyyfESP6SUboiXPyzNQe"),
        (0, 1_603_539_720, 54_321, "QmZFdCLJay31hT3Tx1LygJ7XfiLEs3qLCXtbeBfhf38aZg"),
    ] {
        let tree = Tree::new(&options, attributes(mode, seconds, nanos));
        assert_eq!(root(tree), expected, "folder with {mode:o}, {seconds}, {nanos}");
    }
}

#[test]
fn attributes_of_a_tree_do_not_depend_on_the_order_of_entries() {
    const TIME: i64 = 1_655_158_632;
    let options = Options::default();
    let file = |seconds| import(io::empty(), &options, attributes(0o644, TIME + seconds, 0));
    let mut tree = Tree::new(&options, attributes(0o700, TIME, 0));
    let link = symlink(&options, b"../sub2/file3", attributes(0o777, TIME + 20, 0)).unwrap().1;
    tree.add("dir2/sub1/link1", &link).unwrap();
    tree.add("dir2/sub1/sub2/file3", &file(10)).unwrap();
    for (path, seconds) in
        [("dir2/sub1", 40), ("dir2/sub1/sub2", 30), ("dir2", 50), ("dir1", 90), ("dir3", 70)]
    {
        tree.add_folder(path, attributes(0o755, TIME + seconds, 0)).unwrap();
    }
    tree.add("file1", &file(80)).unwrap();
    tree.add("dir3/file2", &file(60)).unwrap();
    let folders = folders(tree);
    let paths: Vec<&str> = folders.iter().map(|(path, _)| path.as_str()).collect();
    assert_eq!(paths, ["dir1", "dir2/sub1/sub2", "dir2/sub1", "dir2", "dir3", ""]);
    assert_eq!(folders[2].1.cid.to_string(), "QmeQwX5qAX18fcPDxDdkfM6ttuFCZetF5hgeUa6ov8D5oc");
    assert_eq!(folders[5].1.cid.to_string(), "QmSioyvQuXetxg7uo8FswGn9XKKEsisDq1HTMzGyWbw2R6");
}
