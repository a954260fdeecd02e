//! Tests the files of `docs/install`: the start script of the container image, and the systemd units.

use cluster_testkit::{
    peer::TestPeer,
    ports::{free_ports, loopback},
    process::KillOnDrop,
    programs::Programs,
};
use std::{
    fs,
    net::TcpStream,
    os::unix::net::UnixDatagram,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::{Duration, Instant},
};

const LIMIT: Duration = Duration::from_secs(30);

fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/install").join(name)
}

/// Returns a command that runs `shell`, which finds the programs, and the start script as `$0`. The peer's folder is
/// `data/ipfs-cluster` in `folder`.
fn script(mut shell: Command, folder: &Path) -> Command {
    let programs = Programs::build().unwrap();
    let tools = folder.join("tools");
    let system = std::env::var("PATH").unwrap();
    let path = format!("{}:{}:{system}", tools.display(), programs.service.parent().unwrap().display());
    shell.arg(file("entrypoint.sh")).env("PATH", path).env("IPFS_CLUSTER_PATH", base(folder));
    // `init` looks whether a Kubo answers.
    shell.env("CLUSTER_IPFSHTTP_NODEMULTIADDRESS", format!("/unix{}/no-kubo", folder.display()));
    shell.current_dir(folder).stdin(Stdio::null());
    shell
}

fn base(folder: &Path) -> PathBuf {
    folder.join("data/ipfs-cluster")
}

/// Runs shell `commands` with mounts of their own. Returns their output.
fn with_mounts(folder: &Path, commands: &str) -> String {
    let mut shell = Command::new("unshare");
    shell.args(["-rnm", "sh", "-ec", commands]);
    let output = script(shell, folder).output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

/// Runs the script and waits until the peer's API answers; returns the peer ID.
fn run(folder: &Path, ports: &[u16; 4], arguments: &[&str]) -> String {
    let base = base(folder);
    let [rest, swarm, pinning, proxy] = ports.map(loopback);
    let child = script(Command::new("sh"), folder)
        .args(arguments)
        .env("CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS", rest)
        .env("CLUSTER_LISTENMULTIADDRESS", swarm)
        .env("CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS", pinning)
        .env("CLUSTER_IPFSPROXY_LISTENMULTIADDRESS", proxy)
        .env("CLUSTER_MDNSINTERVAL", "0s")
        .env("CLUSTER_ENABLEPORTMAPPING", "false")
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut running = KillOnDrop(child);
    let deadline = Instant::now() + LIMIT;
    while TcpStream::connect(("127.0.0.1", ports[0])).is_err() {
        assert_eq!(running.0.try_wait().unwrap(), None, "the script ended");
        assert!(Instant::now() < deadline, "the API did not answer in time");
        std::thread::sleep(Duration::from_millis(20));
    }
    // The script must have replaced itself by the peer (`exec`), so that signals reach the peer.
    let name = fs::read_to_string(format!("/proc/{}/comm", running.0.id())).unwrap();
    assert_eq!(name.trim(), "cluster-service");
    let identity: serde_json::Value =
        serde_json::from_str(&fs::read_to_string(base.join("identity.json")).unwrap()).unwrap();
    identity["id"].as_str().unwrap().to_owned()
}

#[test]
fn the_start_script_initialises_the_peer_once_and_execs_it() {
    let folder = tempfile::tempdir().unwrap();
    let ports = free_ports::<4>().unwrap();
    let first = run(folder.path(), &ports, &["--loglevel", "debug", "daemon"]);
    assert_eq!(run(folder.path(), &ports, &["daemon --upgrade --no-trust"]), first);

    // The volume that was mounted at /data is now mounted at /data/ipfs-cluster.
    let data = folder.path().join("data");
    let volume = folder.path().join("volume");
    fs::rename(&data, &volume).unwrap();
    fs::create_dir(&data).unwrap();
    fs::rename(&volume, base(folder.path())).unwrap();
    assert_eq!(run(folder.path(), &ports, &["daemon", "--loglevel info"]), first);
    assert!(!base(folder.path()).join("ipfs-cluster").exists());
}

#[test]
fn the_start_script_makes_the_peer_that_is_asked_for_before_any_command() {
    for (ipfs, arguments, has_gateway) in [
        ("", &["state export", "--file", "my pins"][..], false),
        ("embedded", &["state", "export", "--file", "my pins"], true),
        ("", &["init", "--ipfs", "embedded"], true),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let mut command = script(Command::new("sh"), folder.path());
        let output = command.args(arguments).env("IPFS_CLUSTER_IPFS", ipfs).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        assert!(
            arguments[0] == "init" || (output.stdout.is_empty() && folder.path().join("my pins").exists())
        );
        let settings = fs::read_to_string(base(folder.path()).join("service.toml")).unwrap();
        assert_eq!(settings.contains("/ip4/0.0.0.0/tcp/8080"), has_gateway, "{arguments:?}");
    }
}

#[test]
#[ignore = "needs namespaces"]
fn the_start_script_takes_a_read_only_configuration() {
    // The namespace has only the user root, so two tools pretend that the script becomes the user ipfs.
    let commands = r#"
        mkdir tools
        printf '#!/bin/sh\n[ -e dropped ] && echo 1000 || echo 0\n' >tools/id
        printf '#!/bin/sh\n: >dropped; shift 3; exec sh "$@"\n' >tools/setpriv
        echo ipfs:x:1000:1000::/:/bin/sh >passwd && mount --bind passwd /etc/passwd
        chmod +x tools/*
        cluster-service init --format json
        file=$IPFS_CLUSTER_PATH/service.json
        mount --bind -o ro "$file" "$file"
        sh "$0" state check"#;
    let folder = tempfile::tempdir().unwrap();
    let said = with_mounts(folder.path(), commands);
    assert!(said.contains("0 mismatches") && folder.path().join("dropped").exists(), "{said}");
}

#[test]
#[ignore = "needs namespaces"]
fn the_start_script_gives_all_disks_to_the_user_but_no_other_files() {
    // The namespace has only the user root, so `chown` just names its files.
    let commands = r#"
        mkdir tools mnt && mount -t tmpfs none mnt
        printf '#!/bin/sh\nprintf "%%s\\n" "$@"\n' >tools/chown
        printf '#!/bin/sh\n' >tools/setpriv
        echo ipfs:x:1000:1000::/:/bin/sh >passwd && mount --bind passwd /etc/passwd
        chmod +x tools/*
        mkdir -p mnt/a/packs mnt/a/photos mnt/b && : >mnt/a/packs/1.pack
        CLUSTER_EMBEDDED_FOLDER=$PWD/mnt/ssd cluster-service init --ipfs embedded --disk "$PWD/mnt/a" --disk "$PWD/mnt/b=1GB" >/dev/null 2>&1
        CLUSTER_EMBEDDED_DISKS="$PWD/mnt/c=1GB, $PWD/mnt/d/new" sh "$0" "init --disk $PWD/mnt/e" "--disk=$PWD/mnt/f g""#;
    let folder = tempfile::tempdir().unwrap();
    let said = with_mounts(folder.path(), commands);
    for given in ["a", "a/packs/1.pack", "b", "c", "d/new", "e", "f g", "ssd"] {
        assert!(said.contains(&format!("/mnt/{given}\n")), "{given}: {said}");
    }
    assert!(!said.contains("photos"), "{said}");
}

#[test]
#[ignore = "needs namespaces"]
fn the_start_script_starts_no_new_peer_over_a_hidden_one() {
    let commands = r#"
        unnamed=volumes/$(printf %064d 0)/_data
        mkdir -p "$unnamed" "$IPFS_CLUSTER_PATH"
        mount --bind data data
        mount --bind "$unnamed" "$IPFS_CLUSTER_PATH"
        sh "$0" state check"#;
    let folder = tempfile::tempdir().unwrap();
    let said = with_mounts(folder.path(), commands);
    assert!(said.contains("is hidden by an empty one") && !said.contains("mismatches"), "{said}");
}

#[test]
#[ignore = "needs namespaces"]
fn a_content_folder_that_systemd_protects_is_explained() {
    let commands = r#"
        mkdir disk
        mount --bind -o ro disk disk
        CLUSTER_EMBEDDED_FOLDER=$PWD/disk/blocks cluster-service init --ipfs embedded
        timeout 30 cluster-service daemon"#;
    let folder = tempfile::tempdir().unwrap();
    let said = with_mounts(folder.path(), commands);
    assert!(said.contains("ReadWritePaths=/") && said.contains("/disk/blocks to the section"), "{said}");
}

#[test]
fn the_peer_reports_ready_to_systemd_without_its_kubo() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("notify");
    let manager = UnixDatagram::bind(&path).unwrap();
    manager.set_read_timeout(Some(LIMIT)).unwrap();
    let environment = [("NOTIFY_SOCKET", path.to_str().unwrap())];
    let TestPeer { peer, .. } = &mut TestPeer::new("crdt", (), &environment).unwrap();
    peer.launch().unwrap();
    let heard = || {
        let mut buffer = [0; 4096];
        let length = manager.recv(&mut buffer).expect("the peer sent no further notification");
        String::from_utf8(buffer[..length].to_vec()).unwrap()
    };
    assert_eq!(heard(), "STATUS=the IPFS daemon has not answered yet\n");
    assert_eq!(heard(), "READY=1\n");
    TcpStream::connect(peer.socket().unwrap()).expect("the API does not answer yet");
    peer.stop().unwrap();
    assert_eq!(heard(), "STOPPING=1\n");
}

#[test]
fn the_units_use_existing_programs_and_arguments() {
    let programs = Programs::build().unwrap();
    for (unit, program, arguments) in [
        ("cluster-service.service", programs.service, "daemon"),
        ("cluster-follow@.service", programs.follow, "%i run"),
    ] {
        let text = fs::read_to_string(file(unit)).unwrap();
        let name = program.file_name().unwrap().to_str().unwrap();
        let start = format!("ExecStart=/usr/bin/{name} {arguments}");
        assert!(text.lines().any(|line| line == start), "{unit}: {start}");
        let words: Vec<String> = arguments.replace("%i", "friends").split(' ').map(str::to_owned).collect();
        let help = Command::new(&program).args(words).arg("--help").output().unwrap();
        assert!(help.status.success(), "{unit}: {help:?}");
    }
}
