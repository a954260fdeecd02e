//! Checks that the workspace's crates depend on each other only as [`MAP`] allows.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
    process::Command,
};

/// Each crate with the crates of this workspace that it may import. The packages below `tests/` may import all.
const MAP: &[(&str, &[&str])] = &[
    ("core", &[]),
    ("unixfs", &[]),
    ("xsalsa20", &[]),
    ("http-proxy", &["core"]),
    ("runtime", &["core"]),
    ("ipns", &["unixfs", "runtime", "core"]),
    ("mfs", &["unixfs", "core"]),
    ("backup", &["core"]),
    ("api-types", &["core"]),
    ("datastore", &["runtime", "core"]),
    ("net-common", &["unixfs", "core"]),
    ("public-net", &["net-common", "ipns", "kubo", "unixfs", "runtime", "core"]),
    ("transport", &["net-common", "xsalsa20", "runtime", "core"]),
    ("net", &["transport", "net-common", "runtime", "core"]),
    ("consensus", &["runtime", "core"]),
    ("kubo", &["http-proxy", "unixfs", "runtime", "core"]),
    ("blockstore", &["unixfs", "runtime", "core"]),
    ("certificates", &["http-proxy", "runtime", "core"]),
    ("fetch", &["unixfs", "runtime", "core"]),
    ("import", &["unixfs", "runtime", "core"]),
    ("shards", &["unixfs"]),
    ("config", &["http-proxy", "kubo", "datastore", "runtime", "core"]),
    (
        "admin",
        &[
            "backup",
            "mfs",
            "client",
            "ipns",
            "unixfs",
            "config",
            "fetch",
            "consensus",
            "kubo",
            "blockstore",
            "datastore",
            "api-types",
            "runtime",
            "core",
        ],
    ),
    ("logging", &["config", "api-types", "runtime", "core"]),
    ("coordination", &["backup", "mfs", "fetch", "import", "shards", "ipns", "unixfs", "runtime", "core"]),
    ("api-server", &["api-types", "runtime", "core"]),
    ("rest", &["api-server", "api-types", "ipns", "unixfs", "runtime", "core"]),
    ("pinsvc", &["api-server", "api-types", "runtime", "core"]),
    ("gateway", &["api-server", "fetch", "ipns", "unixfs", "runtime", "core"]),
    (
        "kubo-rpc",
        &["http-proxy", "gateway", "api-server", "api-types", "mfs", "ipns", "unixfs", "runtime", "core"],
    ),
    (
        "daemon",
        &[
            "core",
            "unixfs",
            "runtime",
            "api-types",
            "datastore",
            "net",
            "transport",
            "public-net",
            "certificates",
            "consensus",
            "kubo",
            "blockstore",
            "coordination",
            "api-server",
            "rest",
            "pinsvc",
            "gateway",
            "kubo-rpc",
            "ipns",
            "fetch",
            "config",
            "logging",
            "http-proxy",
            "admin",
        ],
    ),
    ("client", &["http-proxy", "api-types"]),
    ("transfer", &["client", "http-proxy", "fetch", "import", "unixfs", "runtime"]),
    ("cli", &["core"]),
    ("xtask", &[]),
    ("same-features", &[]),
    ("service", &["daemon", "admin", "config", "cli", "same-features"]),
    ("follow", &["daemon", "config", "client", "cli", "same-features"]),
    (
        "ctl",
        &[
            "runtime",
            "backup",
            "client",
            "transfer",
            "transport",
            "net-common",
            "cli",
            "unixfs",
            "same-features",
        ],
    ),
];

/// Crates that `core` may not depend on, directly or indirectly.
const NOT_BELOW_CORE: &[&str] = &["tokio", "libp2p", "fjall", "sled", "axum", "reqwest", "openraft"];

fn metadata(arguments: &[&str]) -> serde_json::Value {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--format-version", "1", "--offline"])
        .args(arguments)
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

fn short(name: &str) -> Option<&str> {
    name.strip_prefix("cluster-")
}

#[test]
fn crates_import_only_what_the_map_allows() {
    let map: BTreeMap<&str, BTreeSet<&str>> =
        MAP.iter().map(|(name, imports)| (*name, imports.iter().copied().collect())).collect();
    let metadata = metadata(&["--no-deps"]);
    let packages = metadata["packages"].as_array().unwrap();
    let ours: BTreeSet<&str> = packages.iter().filter_map(|p| short(p["name"].as_str()?)).collect();
    let mut seen = 0;
    for package in packages {
        let name = package["name"].as_str().unwrap();
        let name = short(name).unwrap_or(name);
        if package["manifest_path"].as_str().unwrap().ends_with(&format!("/tests/{name}/Cargo.toml")) {
            continue;
        }
        let allowed = map.get(name).unwrap_or_else(|| panic!("crate {name} is missing in MAP"));
        for dependency in package["dependencies"].as_array().unwrap() {
            let Some(import) = short(dependency["name"].as_str().unwrap()).filter(|d| ours.contains(d))
            else {
                continue;
            };
            if dependency["kind"].as_str() == Some("dev") {
                continue;
            }
            seen += 1;
            assert!(
                allowed.contains(import),
                "crate {name} may not import {import}; docs/architecture.md says why"
            );
        }
    }
    assert!(seen > 10, "only {seen} imports were found: the test does not read the metadata correctly");
}

#[test]
fn core_depends_on_no_runtime_network_or_engine() {
    // Filter by the host platform: otherwise cargo needs other platforms' dependencies, which are not downloaded.
    let rustc = Command::new("rustc").arg("-vV").output().unwrap();
    let rustc = String::from_utf8(rustc.stdout).unwrap();
    let host = rustc.lines().find_map(|line| line.strip_prefix("host: ")).unwrap();
    let metadata = metadata(&["--filter-platform", host]);
    let names: BTreeMap<&str, &str> = metadata["packages"]
        .as_array()
        .unwrap()
        .iter()
        .map(|p| (p["id"].as_str().unwrap(), p["name"].as_str().unwrap()))
        .collect();
    let nodes: BTreeMap<&str, &serde_json::Value> = metadata["resolve"]["nodes"]
        .as_array()
        .unwrap()
        .iter()
        .map(|node| (node["id"].as_str().unwrap(), node))
        .collect();
    let core = *names.iter().find(|(_, name)| **name == "cluster-core").unwrap().0;
    let mut reached = BTreeSet::new();
    let mut next = vec![core];
    while let Some(id) = next.pop() {
        if !reached.insert(id) {
            continue;
        }
        for dependency in nodes[id]["deps"].as_array().unwrap() {
            let normal = dependency["dep_kinds"].as_array().unwrap().iter().any(|k| k["kind"].is_null());
            if normal {
                next.push(dependency["pkg"].as_str().unwrap());
            }
        }
    }
    assert!(reached.len() > 5);
    for id in reached {
        assert!(!NOT_BELOW_CORE.contains(&names[id]), "crate core depends on {}", names[id]);
    }
}

/// Code that ranked peers by itself would soon disagree with the planner about where copies belong.
#[test]
fn only_placement_ranks_peers_for_pins() {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../crates");
    let rules = [
        // What peers are ranked by.
        (".crowding(", "core/src/placement"),
        (".weight", "core/src/placement/by_metrics core/src/monitor roster/informers"),
        (".partitionable", "core/src/placement/by_metrics roster/metrics_board.rs roster/informers"),
        // The ways in.
        ("by_metrics(", "core/src/placement roster/metrics_board.rs"),
        ("least_full_first(", "core/src/placement core/src/planner"),
        ("placement::order(", "core/src/planner roster/placing.rs"),
    ];
    let mut paths = vec![crates.join("core/src"), crates.join("coordination/src")];
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
            continue;
        }
        let text = fs::read_to_string(&path).unwrap();
        let code = text.split("#[cfg(test)]").next().unwrap();
        let name = path.to_str().unwrap();
        for (call, allowed) in rules {
            let is_allowed = allowed.split(' ').any(|place| name.contains(place));
            assert!(
                is_allowed || !code.contains(call),
                "{name} has `{call}`: ask `placement::order` instead"
            );
        }
    }
}

#[test]
fn users_install_no_unoptimised_code() {
    let manifest = include_str!("../../../../Cargo.toml");
    let (_, release) = manifest.split_once("[profile.release]").unwrap();
    assert!(!release.contains("opt-level = 0"));
}

#[test]
fn the_programs_share_the_build_of_their_libraries() {
    let libraries = |program| {
        let output = Command::new(env!("CARGO"))
            .args([
                "tree",
                "--offline",
                // Otherwise a library that macros use too is listed with only one of its two sets of dependencies.
                "--target=host-tuple",
                "--edges=normal,build",
                "--prefix=none",
                "--format={p} {f}",
                "--all-features",
                "--package",
                program,
            ])
            .output()
            .unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let lines = String::from_utf8(output.stdout).unwrap();
        BTreeSet::from_iter(lines.lines().map(|line| line.trim_end_matches(" (*)").to_owned()))
    };
    let service = libraries("cluster-service");
    let mut others = libraries("cluster-ctl");
    others.extend(libraries("cluster-follow"));
    others.retain(|line| !line.starts_with("cluster-same-features "));
    let name = |line: &String| line.split(' ').next().unwrap().to_owned();
    let in_both = |library: &String| service.iter().any(|line| name(line) == *library);
    let differing = Vec::from_iter(others.difference(&service).map(name).filter(in_both));
    assert!(differing.is_empty(), "add their features to crates/support/same-features: {differing:?}");
}
