use super::*;
use cid::{Cid, multibase::Base, multihash::Multihash};
use ring::digest::{SHA256, digest};
use std::fs;

fn cid(number: u8) -> Cid {
    Cid::new_v1(0x70, Multihash::wrap(0x12, &[number; 32]).unwrap())
}

#[test]
fn the_last_rule_that_matches_decides() {
    let (block, site, key) = (cid(1), cid(2), cluster_core::PeerId::random());
    let list = Denylist::of(&format!(
        "# why\n/ipfs/{block} reason:law\n/ipfs/{site}/a%20b/\n/ipfs/{site}/old/*\n!/ipfs/{site}/old/ok\nnonsense\n\
         !/ipns/Bad.example\n/ipns/bad.example\n/ipns/{key}/x*\n"
    ));
    assert!(list.denies_block(&Cid::new_v0(*block.hash()).unwrap()));
    assert!(list.denies_block(&Cid::new_v1(0x71, *block.hash())));
    for (path, is_denied) in
        [("", false), ("a b", true), ("a b/c", false), ("old", true), ("old/x", true), ("old/ok", false)]
    {
        assert_eq!(list.denies_path(&site, path.as_bytes()), is_denied, "{path}");
    }
    assert!(list.denies_name(&"BAD.example.".parse().unwrap(), b""));
    assert!(list.denies_name(&IpnsName::Key(key), b"xy") && !list.denies_name(&IpnsName::Key(key), b""));
}

#[test]
fn hashed_rules_match_in_all_forms() {
    let base58 = |number| Base::Base58Btc.encode(cid(number).hash().to_bytes());
    let sha2 = |text: &str| {
        Base::Base58Btc.encode([&[0x12, 32], digest(&SHA256, text.as_bytes()).as_ref()].concat())
    };
    let blake3 = |text: &str| {
        Base::Base58Btc.encode([&[0x1e, 32], &blake3::hash(text.as_bytes()).as_bytes()[..]].concat())
    };
    let legacy = |text: &str| data_encoding::HEXLOWER.encode(digest(&SHA256, text.as_bytes()).as_ref());
    let hashes = [
        sha2(&base58(1)),
        blake3(&format!("{}/a/b", base58(2))),
        legacy(&format!("{}/", cid(3))),
        sha2("/ipns/one.example"),
        legacy("two.example/"),
    ];
    let list = Denylist::of(&hashes.map(|hash| format!("//{hash}\n")).concat());
    assert_eq!([1, 2, 3].map(|number| list.denies_block(&cid(number))), [true, false, true]);
    assert!(list.denies_path(&cid(2), b"a/b") && list.denies_block(&Cid::new_v1(0x55, *cid(3).hash())));
    let names = ["one.example", "two.example", "three.example"];
    assert_eq!(names.map(|name| list.denies_name(&name.parse().unwrap(), b"")), [true, true, false]);
}

#[test]
fn changed_files_apply_and_a_broken_one_changes_nothing() {
    let base = tempfile::tempdir().unwrap();
    let path = base.path().join("lists");
    let mut folder = DenylistFolder::open(path.clone()).unwrap();
    let list = folder.denylist();
    let mut after = |name: &str, text: String| {
        fs::create_dir_all(&path).unwrap();
        fs::write(path.join(name), text).unwrap();
        (folder.refresh().is_ok(), [1, 2].map(|number| list.denies_block(&cid(number))))
    };
    let both = format!("version: 1\nname: x\n---\r\n/ipfs/{}\r\n/ipfs/{}", cid(1), cid(2));
    assert_eq!(after("a.txt", both.clone()), (true, [false, false]));
    assert_eq!(after("a.deny", both), (true, [true, true]));
    assert_eq!(after("b.deny", format!("!/ipfs/{}\n", cid(1))), (true, [false, true]));
    assert_eq!(after("a.deny", "version: 2\n---\n".into()), (false, [false, true]));
    assert_eq!(after("a.deny", "x".repeat(3 << 20)), (false, [false, true]));
    assert_eq!(after("a.deny", String::new()), (true, [false, false]));
}
