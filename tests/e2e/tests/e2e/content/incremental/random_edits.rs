//! Edits a tree at random, and compares the CID of each incremental upload with that of a full import.

use super::Site;
use cluster_testkit::{content::random_bytes, dice::Dice, peer::Holder::Node};
use std::{
    fs::{self, File, FileTimes},
    os::unix::fs::{FileExt, PermissionsExt, symlink},
    path::Path,
};

const ROUNDS: u64 = 24;
const OPTIONS: [&str; 3] =
    ["", "--cid-version 1 --inline --max-directory-links 4", "--preserve-mode --preserve-mtime"];

/// Few names, so that edits meet. One that does not fit the tree, as a rename of nothing, is left out.
fn edit(tree: &Path, dice: &mut Dice) -> std::io::Result<()> {
    let mut place = || tree.join(["", "p", "q", "p/r"][dice.index(4)]).join(dice.below(5).to_string());
    let path = place();
    let other = place();
    let seed = dice.next_u64();
    fs::create_dir_all(path.parent().unwrap())?;
    match dice.below(10) {
        0..=2 => fs::write(path, random_bytes(seed % 8, [0, 20, 9000, 300_000][dice.index(4)])),
        3 | 4 => {
            let file = File::options().write(true).open(path)?;
            let found = file.metadata()?;
            file.write_all_at(&seed.to_be_bytes()[..1], dice.below(found.len()))?;
            file.set_times(FileTimes::new().set_modified(found.modified()?))
        }
        5 => fs::rename(path, other),
        6 => fs::hard_link(path, other),
        7 => symlink("1", path),
        8 => fs::set_permissions(path, PermissionsExt::from_mode(0o600 | (seed as u32 & 0o177))),
        _ if dice.chance(70) => fs::remove_file(path),
        _ => fs::rename(tree.join("p"), tree.join("q")).or_else(|_| fs::remove_dir_all(tree.join("q"))),
    }
}

#[test]
fn the_incremental_cid_is_that_of_a_full_import() {
    let seed = std::env::var("SEED").map_or(1, |seed| seed.parse().unwrap());
    let site = Site::start(&[Node], &[]);
    let mut dice = Dice::new(seed);
    site.run("rm -r tree/a; truncate -s 2M tree/b/large");
    let mut pinned = None::<String>;
    for round in 0..ROUNDS {
        (0..12).for_each(|_| _ = edit(&site.peer().path("tree"), &mut dice));
        let options = OPTIONS[dice.index(OPTIONS.len())];
        let root = site.ctl(&format!("add -rQ --wait {options} tree")).ok();
        // The full import must neither supply blocks before this, nor delete the cache.
        site.peer().own_blocks(&root).unwrap();
        let full = site.run(&format!("XDG_CACHE_HOME=/dev/null ctl add -rQ --full {options} tree"));
        assert_eq!(root, full, "SEED={seed}, round {round}");
        if let Some(old) = pinned.replace(root).filter(|old| *old != full) {
            site.run(&format!(
                "ctl pin rm --wait {old}; {}",
                if dice.chance(40) { "ctl ipfs gc" } else { "" }
            ));
        }
    }
}
