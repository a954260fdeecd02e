//! Tests the files of `docs/install`: the start script of the container image, and the systemd units.

use cluster_testkit::{
    ports::{free_ports, loopback},
    service::{Programs, Service},
};
use std::{
    fs,
    net::TcpStream,
    os::unix::net::UnixDatagram,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

const LIMIT: Duration = Duration::from_secs(30);

fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/install").join(name)
}

struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        // Ignore errors: the process may have exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Runs the script and waits until the peer's API answers; returns the peer ID.
fn run(folder: &Path, ports: &[u16; 4]) -> String {
    let programs = Programs::build().unwrap();
    let path = format!("{}:{}", programs.service.parent().unwrap().display(), std::env::var("PATH").unwrap());
    let base = folder.join("peer");
    let [rest, swarm, pinning, proxy] = ports.map(loopback);
    let child = Command::new("sh")
        .arg(file("entrypoint.sh"))
        .arg("daemon")
        .env("PATH", path)
        .env("IPFS_CLUSTER_PATH", &base)
        .env("CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS", rest)
        .env("CLUSTER_LISTENMULTIADDRESS", swarm)
        .env("CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS", pinning)
        .env("CLUSTER_IPFSPROXY_LISTENMULTIADDRESS", proxy)
        .env("CLUSTER_MDNSINTERVAL", "0s")
        .env("CLUSTER_ENABLEPORTMAPPING", "false")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut running = Running(child);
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
    let first = run(folder.path(), &ports);
    assert_eq!(run(folder.path(), &ports), first);
}

#[test]
fn the_peer_reports_ready_to_systemd_without_its_kubo() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("notify");
    let manager = UnixDatagram::bind(&path).unwrap();
    manager.set_read_timeout(Some(LIMIT)).unwrap();
    let [nobody] = free_ports::<1>().unwrap().map(loopback);
    let environment = [("NOTIFY_SOCKET", path.to_str().unwrap())];
    let program = Programs::build().unwrap().service;
    let mut peer = Service::init(&program, &folder.path().join("peer"), &nobody, &environment).unwrap();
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
