//! Runs the commands of the README, the tutorial and the guides (internals/contributing.md#commands-in-the-manual).

use cluster_testkit::{kubo::KuboBinary, programs::Programs};
use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

/// `migrating` in the tier interop runs the first, because it needs Go's programs. `resuming` runs the example of the second.
const RUN_ELSEWHERE: [&str; 2] = ["docs/guides/migrating-from-go.md", "docs/guides/rust-programs.md"];

macro_rules! pages {
    ($($test:ident: $page:literal,)*) => {
        const PAGES: &[&str] = &[$($page),*];
        $(
            #[test]
            #[ignore = "needs namespaces, curl"]
            fn $test() {
                follow($page);
            }
        )*
    };
}

pages! {
    readme: "README.md",
    tutorial: "docs/tutorial.md",
    access: "docs/guides/access.md",
    backup: "docs/guides/backup.md",
    collaborative: "docs/guides/collaborative.md",
    configuration: "docs/guides/configuration.md",
    disks: "docs/guides/disks.md",
    install: "docs/guides/install.md",
    machines: "docs/guides/machines.md",
    mirror: "docs/guides/mirror.md",
    monitoring: "docs/guides/monitoring.md",
    moving_from_kubo: "docs/guides/moving-from-kubo.md",
    peers_at_home: "docs/guides/peers-at-home.md",
    pinning_service: "docs/guides/pinning-service.md",
    raft: "docs/guides/raft.md",
    shards: "docs/guides/shards.md",
    sites: "docs/guides/sites.md",
    sizing: "docs/guides/sizing.md",
    troubleshooting: "docs/guides/troubleshooting.md",
    upgrading: "docs/guides/upgrading.md",
    web_page: "docs/guides/web-page.md",
    website: "docs/guides/website.md",
}

fn source(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path)
}

fn follow(page: &str) {
    let mut run = Command::new(source("tests/manual/run"));
    run.arg(source(page)).env("PROGRAMS", Programs::build().unwrap().service.parent().unwrap());
    run.env("IPFS_BIN", KuboBinary::find_or_build(None).unwrap().path());
    assert!(run.status().unwrap().success(), "a command of {page} failed");
}

#[test]
fn every_guide_is_run() {
    let names = fs::read_dir(source("docs/guides")).unwrap().map(|entry| entry.unwrap().file_name());
    let guides =
        names.map(|name| format!("docs/guides/{}", name.display())).filter(|page| page.ends_with(".md"));
    let missing = BTreeSet::from_iter(
        guides.filter(|page| !PAGES.contains(&&**page) && !RUN_ELSEWHERE.contains(&&**page)),
    );
    assert!(missing.is_empty(), "add {missing:?} to {}", file!());
}

#[test]
fn the_guide_for_rust_programs_shows_the_example_as_it_is() {
    let guide = fs::read_to_string(source("docs/guides/rust-programs.md")).unwrap();
    let example = fs::read_to_string(source("crates/transfer/examples/round_trip.rs")).unwrap();
    let (_comment, code) = example.split_once("\n\n").unwrap();
    assert!(guide.contains(code));
}

/// Commands with systemd cannot run in a test, so at least their units must exist.
#[test]
fn the_units_that_the_pages_name_exist() {
    const OF_OTHERS: [&str; 3] = ["ipfs", "nginx", "prometheus"];
    let mut named = 0;
    for page in PAGES {
        for line in fs::read_to_string(source(page)).unwrap().lines() {
            let Some((_, rest)) = line.split_once("systemctl ").or_else(|| line.split_once("journalctl "))
            else {
                continue;
            };
            let command = rest.split(['`', '#', '|', '&', ';']).next().unwrap();
            // The first word that is no flag is systemctl's verb.
            let words = command.split_whitespace().filter(|word| !word.starts_with('-'));
            for unit in words.skip(usize::from(line.contains("systemctl "))) {
                let file = format!(
                    "{}.service",
                    unit.split_inclusive('@').next().unwrap().trim_end_matches(".service")
                );
                assert!(
                    OF_OTHERS.contains(&unit) || source("docs/install").join(file).exists(),
                    "{page}: {line}"
                );
                named += 1;
            }
        }
    }
    assert!(named > 0);
}
