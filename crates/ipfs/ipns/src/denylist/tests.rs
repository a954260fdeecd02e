use super::*;
use cid::{Cid, multibase::Base, multihash::Multihash};
use ring::digest::{SHA256, digest};
use std::fs;

fn cid(number: u8) -> Cid {
    Cid::new_v1(0x70, Multihash::wrap(0x12, &[number; 32]).unwrap())
}

#[test]
fn the_last_rule_that_matches_decides() {
    let block = cid(1);
    let site = cid(2);
    let key = cluster_core::PeerId::random();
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
fn a_list_is_read_as_people_save_it() {
    let one = format!("/ipfs/{}", cid(1));
    let two = format!("/ipfs/{}", cid(2));
    let published = format!(
        "version: 1\nname: Bad things\ndescription: |\n  Two lines\n  of text\nhints:\n  a: b\n---\n{two}\n"
    );
    let utf16 =
        |text: &str| Vec::from_iter(format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes));
    for bytes in [
        format!("{one}\n{published}").into_bytes(),
        format!("{one}{published}").into_bytes(),
        format!("{published}{published}{one}").into_bytes(),
        format!("\u{feff}{one}\r\n\u{feff}{published}").into_bytes(),
        format!("---\n{one}\r{two} reason:law # since May\r").into_bytes(),
        format!("  \"{one}\",\nipfs://{}\n", cid(2)).into_bytes(),
        format!("{}\n/ipld/{}\n", cid(1), cid(2)).into_bytes(),
        utf16(&format!("{one}\r\n{published}")),
        [b"# Gr\xfc\xdfe\n", format!("{one}\n{two}").as_bytes()].concat(),
    ] {
        let (rules, notes) = file::read(&bytes).unwrap();
        let shown = String::from_utf8_lossy(&bytes);
        let denies = |number| rules.denies(&Root::Block(cid(number).hash().to_bytes()), 0x70, b"");
        assert_eq!(([1, 2, 3].map(denies), notes), ([Some(true), Some(true), None], Vec::new()), "{shown}");
    }
    let appended = [format!("{one}\n").into_bytes(), utf16(&format!("{two}\r\n"))].concat();
    assert!(file::read(&appended).is_err_and(|error| error.contains("line 2 has a NUL")));
}

#[test]
fn a_line_that_may_be_misread_gets_a_note() {
    let one = format!("/ipfs/{}", cid(1));
    for (line, note) in [
        (format!("{one}/my file.txt"), "only its first word"),
        (format!("{one} {one}"), "only its first word"),
        (format!("{one}{one}"), "two rules"),
        (format!("{one}x"), "no rule"),
        (format!("https://gateway.example{one}"), "no rule"),
        (one[1..].to_owned(), "in all content"),
        ("/ipfs/bafkqaaa".to_owned(), "empty"),
    ] {
        // A header after it changes nothing.
        for text in [format!("#\n{line}"), format!("#\n{line}\nname: x\n---\n")] {
            let (_, notes) = file::read(text.as_bytes()).unwrap();
            assert!(
                matches!(&notes[..], [only] if only.starts_with("line 2 ") && only.contains(note)),
                "{text}: {notes:?}"
            );
        }
    }
}

#[test]
fn changed_files_apply_and_a_broken_one_keeps_its_rules() {
    let base = tempfile::tempdir().unwrap();
    let own = base.path().join("lists");
    let of_kubo = vec![base.path().join("kubo")];
    let mut folders = DenylistFolders::open(&own, of_kubo.clone()).unwrap();
    let list = folders.denylist();
    let mut after = |name: &str, text: String| {
        let path = base.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
        folders.refresh();
        (folders.warnings().len(), [1, 2, 3].map(|number| list.denies_block(&cid(number))))
    };
    let both = format!("version: 1\nname: x\n---\r\n/ipfs/{}\r\n/ipfs/{}", cid(1), cid(2));
    assert_eq!(after("lists/a.deny.txt", both.clone()), (1, [false, false, false]));
    fs::remove_file(own.join("a.deny.txt")).unwrap();
    std::os::unix::fs::symlink("ann@machine.4711", own.join(".#a.deny")).unwrap();
    assert_eq!(after("lists/a.deny", both), (0, [true, true, false]));
    assert_eq!(after("lists/b/c.deny", format!("!/ipfs/{}\n", cid(1))), (0, [false, true, false]));
    assert_eq!(after("lists/a.deny", "version: 2\n---\n".into()), (1, [false, true, false]));
    assert!(DenylistFolders::open(&own, of_kubo).is_err());
    assert_eq!(after("kubo/x.deny", format!("/ipfs/{}\n/ipfs/{}", cid(1), cid(3))), (1, [false, true, true]));
    assert_eq!(after("lists/a.deny", "x".repeat(3 << 20)), (1, [false, true, true]));
    assert_eq!(after("lists/a.deny", String::new()), (0, [false, false, true]));
}
