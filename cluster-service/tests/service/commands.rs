//! Tests `init`, the start of `daemon`, and the command line.

use crate::program::{NO_IPFS, PROGRAM, failed, run_as, start_and_stop, text};
use std::{fs, os::unix::fs::PermissionsExt, path::Path, process::Output};

pub(crate) const SECRET: &str = "5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5";
const PEER: &str = "12D3KooWEzimCSQfZVrDWeSuz9ybdt3L8G4ioYfsXeRRhN3cwsQW";
/// An environment variable that makes the REST API listen on all interfaces, as Go IPFS Cluster's Docker Compose files
/// do. Port 0 picks a free port.
const OPEN_API: (&str, &str) = ("CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS", "/ip4/0.0.0.0/tcp/0");
/// Variables for `init` that let the daemon bind port 0. The ports of `--randomports` may be taken before it starts.
pub(crate) const ANY_PORTS: &[(&str, &str)] = &[
    ("CLUSTER_LISTENMULTIADDRESS", "/ip4/127.0.0.1/tcp/0"),
    ("CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS", "/ip4/127.0.0.1/tcp/0"),
    ("CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS", "/ip4/127.0.0.1/tcp/0"),
    ("CLUSTER_IPFSPROXY_LISTENMULTIADDRESS", "/ip4/127.0.0.1/tcp/0"),
];

pub(crate) fn run(base: &Path, arguments: &[&str], variables: &[(&str, &str)], input: &str) -> Output {
    let mut all = vec!["--config", base.to_str().unwrap()];
    all.extend(arguments);
    let output = run_as(Path::new(PROGRAM), &all, variables, input);
    for shown in [text(&output.stdout), text(&output.stderr)] {
        assert!(!shown.contains("5ec5ec"), "a secret is shown: {shown}");
    }
    output
}

pub(crate) fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

/// Returns a temporary directory, and a path inside it for `init` to create.
pub(crate) fn new_base() -> (tempfile::TempDir, std::path::PathBuf) {
    let parent = tempfile::tempdir().unwrap();
    let base = parent.path().join("deeper/peer");
    (parent, base)
}

#[test]
fn init_makes_private_files_and_says_so() {
    let (_parent, base) = new_base();
    let output = run(&base, &["init"], &[], "");
    assert!(output.status.success(), "{output:?}");
    let shown = text(&output.stderr);
    let place = |name: &str| base.join(name).display().to_string();
    assert_eq!(
        shown.lines().collect::<Vec<_>>(),
        [
            format!("configuration written to {}.", place("service.toml")),
            format!("new identity written to {}", place("identity.json")),
            format!("new empty peerstore written to {}.", place("peerstore")),
            format!(
                "no IPFS daemon answers at {} yet. Start Kubo there, or run `init --force --ipfs embedded` for \
             a peer that needs none.",
                *NO_IPFS
            ),
        ]
    );
    assert_eq!(mode(&base), 0o700);
    let mut names: Vec<_> =
        fs::read_dir(&base).unwrap().map(|e| e.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    assert_eq!(names, ["identity.json", "peerstore", "service.toml"], "something else is left");
    for name in names {
        assert_eq!(mode(&base.join(&name)), 0o600, "{name}");
    }
    assert_eq!(fs::read(base.join("peerstore")).unwrap(), b"");
    let secret = fs::read_to_string(base.join("service.toml")).unwrap();
    let secret = secret.lines().find_map(|line| line.strip_prefix("secret = ")).unwrap().to_owned();
    assert_eq!(secret.len(), 66);
    assert!(!shown.contains(secret.trim_matches('"')));
    let identity: serde_json::Value =
        serde_json::from_slice(&fs::read(base.join("identity.json")).unwrap()).unwrap();
    assert!(identity["id"].as_str().unwrap().starts_with("12D3KooW"));
}

#[test]
fn a_second_init_needs_a_confirmation_and_keeps_the_identity() {
    let (_parent, base) = new_base();
    run(&base, &["init"], &[], "");
    let read = |name: &str| fs::read_to_string(base.join(name)).unwrap();
    let config = read("service.toml");
    let identity = read("identity.json");

    let no = run(&base, &["init"], &[], "n\n");
    assert!(no.status.success());
    assert!(text(&no.stdout).contains("The configuration file will be overwritten. Continue? [y/n]:"));
    assert_eq!(read("service.toml"), config);

    let silence = failed(&run(&base, &["init"], &[], ""));
    assert!(silence.starts_with("error asking for confirmation:"), "{silence}");
    assert_eq!(read("service.toml"), config);

    let yes = run(&base, &["init"], &[], "perhaps\ny\n");
    assert!(yes.status.success() && text(&yes.stdout).contains("Please press either 'y' or 'n'"));
    let renewed = read("service.toml");
    assert_ne!(renewed, config, "the secret is new");
    assert!(run(&base, &["init", "--force"], &[], "").status.success());
    assert_ne!(read("service.toml"), renewed);
    assert_eq!(read("identity.json"), identity);
}

#[test]
fn secrets_come_from_environment_and_input_and_are_never_shown() {
    let (_parent, base) = new_base();
    let config = || fs::read_to_string(base.join("service.toml")).unwrap();
    assert!(run(&base, &["init"], &[("CLUSTER_SECRET", SECRET)], "").status.success());
    assert!(config().contains(SECRET));
    let other = "ab".repeat(32);
    let output = run(&base, &["init", "-f", "-s"], &[("CLUSTER_SECRET", SECRET)], &format!("{other}\n"));
    assert!(text(&output.stdout).contains("Enter cluster secret (32-byte hex string): "), "{output:?}");
    assert!(config().contains(&other) && !config().contains(SECRET));

    let before = config();
    for (arguments, variables, input, expected) in [
        (&["init", "-f"][..], &[("CLUSTER_SECRET", "5ec5ec")][..], "", "64 hexadecimal digits"),
        (&["init", "-f"], &[("CLUSTER_SECRET", "5ec5ecXY")], "", "64 hexadecimal digits"),
        (
            &["init", "-f", "--custom-secret"],
            &[],
            "5ec5ec\n",
            "error reading cluster secret: found 6 characters",
        ),
        (&["init", "-f", "--custom-secret"], &[], "", "error reading cluster secret: no secret was given"),
    ] {
        let error = failed(&run(&base, arguments, variables, input));
        assert!(error.contains(expected), "{error}");
    }
    assert_eq!(config(), before, "a failed init changed the configuration");
    // Run each command that reads the secret with debug logging, and check that the secret is never logged.
    run(&base, &["init", "-f"], &[ANY_PORTS, &[("CLUSTER_SECRET", SECRET)]].concat(), "");
    assert!(run(&base, &["--debug", "state", "check"], &[], "").status.success());
    for arguments in [&["--debug", "daemon"][..], &["daemon", "--loglevel", "trace"]] {
        let said =
            start_and_stop(&base, arguments, &[("CLUSTER_RESTAPI_BASICAUTHCREDENTIALS", "user:5ec5ec")]);
        assert!(!said.contains("5ec5ec"), "a secret is shown: {said}");
    }
}

#[test]
fn peers_become_trusted_and_known() {
    let (_parent, base) = new_base();
    let address = format!("/dns4/example.org/tcp/9096/p2p/{PEER}");
    let output = run(&base, &["init", "--consensus", "crdt", "--peers", &address], &[], "");
    let place = base.join("peerstore");
    assert!(
        text(&output.stderr).contains(&format!("peerstore written to {} with 1 entries.", place.display()))
    );
    assert_eq!(fs::read_to_string(place).unwrap(), format!("{address}\n"));
    let config = fs::read_to_string(base.join("service.toml")).unwrap();
    assert!(config.contains(&format!("trusted_peers = [\"{PEER}\"]")), "{config}");
    let error = failed(&run(&base, &["init", "-f", "--peers", "/ip4/1.2.3.4/tcp/1"], &[], ""));
    assert!(error.contains("/p2p/<peer ID>"), "{error}");

    // A `/dnsaddr` entry is saved as an address to connect to, but the peers it resolves to are not trusted.
    let both = format!("{address},/dnsaddr/cluster.example");
    assert!(run(&base, &["init", "-f", "--peers", &both], &[], "").status.success());
    let known = fs::read_to_string(base.join("peerstore")).unwrap();
    assert_eq!(known, format!("{address}\n/dnsaddr/cluster.example\n"));
    let config = fs::read_to_string(base.join("service.toml")).unwrap();
    assert!(config.contains(&format!("trusted_peers = [\"{PEER}\"]")), "{config}");
    let members = ["init", "-f", "--consensus", "raft", "--peers", "/dnsaddr/cluster.example"];
    assert!(failed(&run(&base, &members, &[], "")).contains("each initial Raft member"));
}

#[test]
fn choices_that_do_not_exist_are_one_sentence_and_leave_nothing() {
    for (arguments, expected) in [
        (
            &["init", "-consensus", "paxos"][..],
            "error choosing consensus: \"paxos\" is unknown; choose crdt or raft",
        ),
        (
            &["init", "--datastore", "floppy"],
            "error choosing datastore: \"floppy\" is unknown; choose fjall or sled",
        ),
        (&["init", "--format", "xml"], "error choosing format: \"xml\" is unknown; choose toml or json"),
        (&["init", "ftp://example.org/x"], "the URL scheme must be http or https, not ftp"),
    ] {
        let (_parent, base) = new_base();
        let error = failed(&run(&base, arguments, &[], ""));
        assert!(error.starts_with("error ") && error.contains(expected), "{error}");
        assert_eq!(error.lines().count(), 1, "{error}");
        assert!(!base.exists());
    }
    let (_parent, base) = new_base();
    let output = run(&base, &["init", "--datastore", "badger3"], &[], "");
    assert!(output.status.success() && text(&output.stderr).contains("using fjall instead"), "{output:?}");
}

#[test]
fn a_store_of_sled_is_made_and_used() {
    let (_parent, base) = new_base();
    assert!(run(&base, &["init", "--datastore", "sled"], &[], "").status.success());
    let path = base.join("service.toml");
    let config = fs::read_to_string(&path).unwrap();
    assert!(config.contains("[datastore.sled]") && !config.contains("[datastore.fjall]"), "{config}");
    let imported = run(&base, &["state", "import", "-f"], &[], "");
    assert!(imported.status.success(), "{imported:?}");
    assert!(run(&base, &["state", "check"], &[], "").status.success());
    let marked: Vec<_> =
        fs::read_dir(base.join("store")).unwrap().map(|e| e.unwrap().path().join("ENGINE")).collect();
    let marked = marked.iter().find_map(|path| fs::read_to_string(path).ok());
    assert_eq!(marked.as_deref(), Some("sled\n"));
    fs::write(&path, config.replace("[datastore.sled]", "[datastore.fjall]")).unwrap();
    let error = failed(&run(&base, &["state", "check"], &[], ""));
    assert!(error.contains("uses the engine \"sled\", but \"fjall\" is configured"), "{error}");
}

#[test]
fn random_ports_are_other_ones() {
    let (_parent, base) = new_base();
    assert!(run(&base, &["init", "--randomports"], &[], "").status.success());
    let config = fs::read_to_string(base.join("service.toml")).unwrap();
    for usual in ["/tcp/9094", "/tcp/9095", "/tcp/9096", "/udp/9096", "/tcp/9097"] {
        assert!(!config.contains(usual), "{usual}");
    }
}

#[test]
fn a_configuration_with_three_mistakes_reports_three() {
    let (_parent, base) = new_base();
    run(&base, &["init"], &[], "");
    let path = base.join("service.toml");
    let broken = fs::read_to_string(&path)
        .unwrap()
        .replace("pin_timeout = \"2m0s\"", "pin_timeout = \"two minutes\"")
        .replace("concurrent_pins = 10", "concurrent_pin = 10")
        .replace("low_water = 100", "low_water = 1000");
    fs::write(&path, broken).unwrap();
    let error = failed(&run(&base, &["daemon"], &[], ""));
    assert!(error.starts_with("error loading configurations: 3 mistakes in "), "{error}");
    for expected in [
        "ipfs_connector.ipfshttp.pin_timeout: found \"two minutes\"",
        "did you mean pin_tracker.stateless.concurrent_pins?",
        "cluster.connection_manager.low_water: found 1000 with high_water 400",
    ] {
        assert_eq!(error.matches(expected).count(), 1, "{expected} in {error}");
    }
    let short = "5ec".repeat(10);
    let text = fs::read_to_string(&path).unwrap();
    let (index, secret) = text.lines().enumerate().find(|(_, line)| line.starts_with("secret = ")).unwrap();
    fs::write(&path, text.replace(secret, &format!("secret = \"{short}\""))).unwrap();
    let error = failed(&run(&base, &["daemon"], &[], ""));
    assert!(
        error.contains("found 30 characters") && error.contains(&format!("(32 bytes) (line {})", index + 1)),
        "{error}"
    );
    assert!(!error.contains(&short), "a part of the secret is shown: {error}");
    fs::write(&path, "[cluster\n").unwrap();
    let error = failed(&run(&base, &["daemon"], &[], ""));
    assert!(error.contains("line 1, column"), "{error}");
    fs::write(base.join("service.json"), "{}").unwrap();
    let error = failed(&run(&base, &["daemon"], &[], ""));
    assert!(error.contains("service.toml") && error.contains("service.json"), "{error}");
}

#[test]
fn an_api_that_the_file_opens_to_the_network_is_refused_before_anything_starts() {
    let (_parent, base) = new_base();
    // `init` writes the 0.0.0.0 address from the environment to the config file. Without the variable, `daemon` rejects
    // that address, because the operator may not have meant to expose the API.
    run(&base, &["init"], &[OPEN_API], "");
    let error = failed(&run(&base, &["daemon"], &[], ""));
    assert!(error.contains("api.restapi") && error.contains("--allow-open-api"), "{error}");
    assert!(!base.join("store").exists());
}

#[test]
fn an_api_that_a_variable_opens_is_served_with_a_warning() {
    let (_parent, base) = new_base();
    run(&base, &["init"], &[ANY_PORTS, &[OPEN_API]].concat(), "");
    let said = start_and_stop(&base, &["daemon"], &[OPEN_API]);
    let expected = format!(
        "ANYBODY WHO REACHES {} CAN CHANGE THE PINSET: api.restapi has no password. The address comes from the variable {}",
        OPEN_API.1, OPEN_API.0
    );
    assert!(said.contains(&expected), "{said}");
    let said = start_and_stop(&base, &["daemon", "--allow-open-api"], &[OPEN_API]);
    assert!(!said.contains("ANYBODY"), "{said}");
}

#[test]
fn a_mistyped_folder_is_named_and_not_made() {
    let parent = tempfile::tempdir().unwrap();
    let empty = parent.path().join("empty");
    fs::create_dir(&empty).unwrap();
    for base in [&parent.path().join("typo"), &empty] {
        let was_there = base.exists();
        for arguments in [&["daemon"][..], &["state", "export"], &["config", "check"], &["config", "convert"]]
        {
            let error = failed(&run(base, arguments, &[], ""));
            let expected =
                format!("no configuration (service.toml or service.json) found in {}:", base.display());
            assert!(error.contains(&expected) && !error.contains("lock"), "{error}");
        }
        assert_eq!(base.exists(), was_there);
    }
    assert_eq!(fs::read_dir(empty).unwrap().count(), 0);
}

#[test]
fn the_pins_outlast_a_new_consensus_datastore_or_identity() {
    let (_parent, base) = new_base();
    let pin = "{\"cid\": \"bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku\", \"max_depth\": -1}";
    let init = |arguments: &[&str]| {
        let output = run(&base, &[&["init", "--force"], arguments].concat(), ANY_PORTS, "");
        assert!(output.status.success(), "{output:?}");
        text(&output.stderr)
    };
    let pins = || {
        let output = run(&base, &["state", "export"], &[], "");
        assert!(output.status.success(), "{output:?}");
        text(&output.stdout).lines().count()
    };
    let variables = [ANY_PORTS, &[("CLUSTER_FJALL_FOLDER", "elsewhere")]].concat();
    assert!(run(&base, &["init"], &variables, "").status.success());
    assert!(run(&base, &["state", "import", "--force"], &[], pin).status.success());
    // Re-running `init` with the same consensus and datastore leaves the store where it is.
    assert!(!init(&[]).contains("elsewhere.old"));
    assert_eq!(pins(), 1);
    assert!(init(&["--consensus", "raft"]).contains("converted to raft"));
    start_and_stop(&base, &["daemon"], &[]);
    assert_eq!(pins(), 1);

    fs::remove_file(base.join("identity.json")).unwrap();
    assert!(failed(&run(&base, &["daemon"], &[], "")).contains("state new-identity"));
    init(&["--consensus", "raft"]);
    assert!(failed(&run(&base, &["daemon"], &[], "")).contains("state new-identity"));
    assert_eq!(pins(), 1, "an export needs no identity");
    assert!(run(&base, &["state", "new-identity"], &[], "").status.success());

    assert!(init(&["--datastore", "sled"]).contains("copied to the new datastore"));
    start_and_stop(&base, &["daemon"], &[]);
    assert_eq!(pins(), 1);
}

#[test]
fn logs_as_json_are_an_object_a_line() {
    let (_parent, base) = new_base();
    run(&base, &["init"], ANY_PORTS, "");
    let said = start_and_stop(&base, &["daemon"], &[("GOLOG_LOG_FMT", "json")]);
    let lines: Vec<serde_json::Value> =
        said.lines().map(|line| serde_json::from_str(line).unwrap_or_else(|_| panic!("{line}"))).collect();
    assert!(lines.iter().all(|line| line["ts"].is_string() && line["logger"].is_string()), "{said}");
    assert!(lines.iter().any(|line| line["level"] == "info" && line["msg"] == "peer started"), "{said}");
}

#[test]
fn a_locked_folder_is_left_alone() {
    let (_parent, base) = new_base();
    run(&base, &["init"], &[], "");
    let _held = cluster_config::ExecutionLock::acquire(&base).unwrap();
    let lock = base.join("cluster.lock");
    for arguments in [&["daemon"][..], &["state", "export"], &["init", "-f"]] {
        let error = failed(&run(&base, arguments, &[], ""));
        let expected =
            format!("error obtaining execution lock: lock {}: someone else has the lock.", lock.display());
        assert!(error.starts_with(&expected), "{error}");
    }
    assert!(lock.exists());
}

#[test]
fn files_that_others_can_read_are_pointed_out() {
    let (_parent, base) = new_base();
    run(&base, &["init"], &[], "");
    let warned = || {
        let output = run(&base, &["state", "export"], &[], "");
        assert!(output.status.success(), "{output:?}");
        text(&output.stderr).contains("is readable by other users")
    };
    assert!(!warned());
    fs::set_permissions(base.join("service.toml"), fs::Permissions::from_mode(0o644)).unwrap();
    assert!(warned());
}

#[test]
fn questions_of_state_commands_need_an_answer() {
    let (_parent, base) = new_base();
    run(&base, &["init"], &[], "");
    let question = "The peer state will be removed.  Existing pins may be lost. Continue? [y/n]:";
    let silence = run(&base, &["state", "cleanup"], &[], "");
    assert!(failed(&silence).contains("asking for confirmation"));
    assert!(text(&silence.stdout).contains(question));
    assert!(run(&base, &["state", "cleanup"], &[], "n\n").status.success());
    assert!(run(&base, &["state", "import"], &[], "\n").status.success());
    let bad = run(&base, &["state", "import", "-rmin", "-1", "--allocs", "nobody"], &[], "");
    assert_eq!(bad.status.code(), Some(1));
    assert!(
        text(&bad.stdout).starts_with("Incorrect Usage: ") && text(&bad.stdout).contains("not a peer ID"),
        "{bad:?}"
    );
    let nameless = failed(&run(&base, &["daemon", "--bootstrap=/ip4/1.2.3.4/tcp/1"], &[], ""));
    assert!(nameless.contains("\"/ip4/1.2.3.4/tcp/1\": it does not end in /p2p/<peer ID>"), "{nameless}");
}

#[test]
fn names_versions_and_help_are_the_expected_ones() {
    let plain = |arguments: &[&str]| run_as(Path::new(PROGRAM), arguments, &[], "");
    assert_eq!(text(&plain(&["--version"]).stdout), "cluster-service version 1.1.6\n");
    assert_eq!(
        text(&plain(&["--version"]).stderr),
        format!("ipfs-cluster-rs {}\n", cluster_cli::SUITE_VERSION)
    );
    assert_eq!(text(&plain(&["-v"]).stdout), "cluster-service version 1.1.6\n");
    assert_eq!(text(&plain(&["version"]).stdout), "1.1.6\n");
    let own = format!("ipfs-cluster-rs {} ({})\n", env!("CARGO_PKG_VERSION"), env!("BUILT_COMMIT"));
    assert_eq!(text(&plain(&["version"]).stderr), own);
    let folder = tempfile::tempdir().unwrap();
    let other = folder.path().join("ipfs-cluster-service");
    std::os::unix::fs::symlink(PROGRAM, &other).unwrap();
    assert_eq!(text(&run_as(&other, &["--version"], &[], "").stdout), "ipfs-cluster-service version 1.1.6\n");
    let help = run_as(&other, &["-help"], &[], "");
    assert!(help.status.success() && text(&help.stdout).contains("USAGE:\n   ipfs-cluster-service"));
    for (arguments, code, name) in [
        (&[][..], 1, "cluster-service"),
        (&["dance"], 1, "cluster-service"),
        (&["help"], 0, "cluster-service"),
        (&["state"], 0, "cluster-service state"),
        (&["h", "state", "crdt"], 0, "cluster-service state crdt"),
        (&["state", "import", "-help"], 0, "cluster-service state import"),
    ] {
        let output = plain(arguments);
        assert_eq!(output.status.code(), Some(code), "{arguments:?}");
        let shown = text(&output.stdout);
        assert!(shown.starts_with(&format!("NAME:\n   {name} - ")), "{arguments:?} {output:?}");
        assert!(shown.lines().all(|line| line.chars().count() <= 120), "{shown}");
        assert_eq!(shown.contains("\nGLOBAL OPTIONS:\n"), name == "cluster-service", "{shown}");
    }
    let unknown = plain(&["state", "dance"]);
    assert_eq!(
        (unknown.status.code(), text(&unknown.stderr).as_str()),
        (Some(3), "No help topic for 'dance'\n")
    );
    let bad = plain(&["init", "--no-such-flag"]);
    assert_eq!(bad.status.code(), Some(1));
    assert!(text(&bad.stdout).starts_with("Incorrect Usage: ") && text(&bad.stdout).contains("\nOPTIONS:\n"));
    let levels = plain(&["--loglevel", "a:b:c", "daemon"]);
    assert!(text(&levels.stderr).contains("log level not in expected format"), "{levels:?}");
}

#[test]
fn the_folder_comes_from_flag_variable_or_home() {
    let home = tempfile::tempdir().unwrap();
    let home_path = home.path().to_str().unwrap();
    let output = run_as(Path::new(PROGRAM), &["init"], &[("HOME", home_path), ("IPFS_CLUSTER_PATH", "")], "");
    assert!(output.status.success(), "{output:?}");
    assert!(home.path().join(".ipfs-cluster/service.toml").exists());
    let variable = home.path().join("variable");
    let variables = [("HOME", home_path), ("IPFS_CLUSTER_PATH", variable.to_str().unwrap())];
    assert!(run_as(Path::new(PROGRAM), &["init"], &variables, "").status.success());
    assert!(variable.join("service.toml").exists());
    let flag = home.path().join("flag");
    let flag_text = format!("-config={}", flag.display());
    assert!(run_as(Path::new(PROGRAM), &[&flag_text, "init"], &variables, "").status.success());
    assert!(flag.join("service.toml").exists());
}
