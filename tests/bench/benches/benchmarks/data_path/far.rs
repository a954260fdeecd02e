//! Transfers between two distant machines. The content is on machine 0, and the clients are on machine 1.

use cluster_bench::{
    table::Record,
    timing::{remove, timed},
};
use cluster_e2e::far_apart::FarApart;
use cluster_testkit::{
    cids::made_up_cid,
    files::{files_below, fill},
    kubo::{Kubo, KuboBinary},
    process::KillOnDrop,
};
use std::{
    fs,
    net::{Ipv4Addr, TcpStream},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread::sleep,
    time::Duration,
};

const FILE: &str = "a large file";
const TREE: &str = "1,000 files";

pub(crate) struct Link {
    far: FarApart,
    size: u64,
    folder: tempfile::TempDir,
}

/// What the cluster and Kubo both do.
struct Host<'a> {
    /// Adds content to machine 0, and returns its CID.
    add: &'a dyn Fn(&Path) -> String,
    copy: &'a dyn Fn(&str),
    /// Makes a client for the API at this address.
    client: &'a dyn Fn(Ipv4Addr) -> Command,
    /// The gateway's URL on machine 1.
    gateway: &'a str,
}

pub(crate) fn run(command: &mut Command) -> Vec<u8> {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

pub(crate) fn seconds<T>(work: impl FnOnce() -> T) -> f64 {
    timed(work).1.as_secs_f64()
}

/// Times a download to `-o`, and compares it with `content`.
pub(crate) fn download(command: &mut Command, source: &str, content: &Path) -> f64 {
    let got = content.with_file_name("got");
    let took = seconds(|| run(command.arg("-o").arg(&got).arg(source)));
    run(Command::new("diff").arg("-rq").args([content, &got]));
    remove(&got);
    took
}

/// Starts a Kubo on each machine, and connects them.
pub(crate) fn kubos(far: &FarApart) -> [Kubo; 2] {
    let binary = KuboBinary::find_or_build(None).unwrap();
    let sides = &far.0;
    let [first, second] = [0, 1].map(|machine| {
        let control = sides.control_address(machine);
        let own = sides.address(machine);
        let mut kubo = Kubo::start_by(&binary, &sides.launcher(machine), control, own).unwrap();
        kubo.ipfs(&[
            "config",
            "--json",
            "Addresses.API",
            &format!(r#"["/ip4/{control}/tcp/5001", "/ip4/{own}/tcp/5001"]"#),
        ])
        .unwrap();
        kubo.restart().unwrap();
        kubo
    });
    second.connect(&first).unwrap();
    [first, second]
}

impl Link {
    pub(crate) fn new(round_trip: Duration, mbit: u64, size: u64) -> Self {
        Self { far: FarApart::build(round_trip, mbit), size, folder: tempfile::tempdir().unwrap() }
    }

    fn fresh(&self, shape: &str) -> PathBuf {
        let path = self.folder.path().join("content");
        if path.exists() {
            remove(&path);
        }
        match shape {
            FILE => fill(&path, 1, self.size).unwrap(),
            _ => (0..100).for_each(|folder| {
                let parent = path.join((folder / 10).to_string());
                fs::create_dir_all(&parent).unwrap();
                fill(&parent.join((folder % 10).to_string()), 10, 8192).unwrap();
            }),
        }
        path
    }

    fn curl(&self) -> Command {
        let mut curl = self.far.command(1, "curl");
        curl.args(["-sSf", "--noproxy", "*"]);
        curl
    }

    fn reads(&self, host: &Host<'_>, record: Record<'_>) {
        let add = |shape| {
            let path = self.fresh(shape);
            let cid = (host.add)(&path);
            sleep(Duration::from_secs(1));
            (cid, path)
        };
        let (cid, path) = add(FILE);
        for row in ["gateway: a large file, s", "gateway: the large file again, s"] {
            record(row, download(&mut self.curl(), &format!("{}/ipfs/{cid}", host.gateway), &path));
        }
        let (cid, path) = add(TREE);
        let files = files_below(&path).unwrap();
        let visit = |file: &PathBuf| {
            let url = format!("{}/ipfs/{cid}/{}", host.gateway, file.strip_prefix(&path).unwrap().display());
            assert!(run(self.curl().arg(url)) == fs::read(file).unwrap());
        };
        for row in ["gateway: 20 small files, s", "gateway: the 20 files again, s"] {
            record(row, seconds(|| files.iter().step_by(2).take(20).for_each(visit)));
        }
        for shape in [FILE, TREE] {
            let get = |machine, (cid, path): &(String, PathBuf)| {
                download((host.client)(self.far.0.address(machine)).arg("get"), cid, path)
            };
            let content = add(shape);
            record(&format!("second copy of {shape}, s"), seconds(|| (host.copy)(&content.0)));
            record(&format!("distant client: `get` of {shape}, s"), get(0, &content));
            record(&format!("`get` of {shape} through the other peer, s"), get(1, &add(shape)));
        }
    }

    pub(crate) fn cluster(&self, programs: &Path, record: Record<'_>) {
        let service = programs.join("cluster-service");
        let [first, second] = self.far.cluster(&service, "crdt", &[]);
        let client = |address| {
            let mut ctl = self.far.command(1, programs.join("cluster-ctl"));
            ctl.args(["-l", &format!("/ip4/{address}/tcp/9094")]);
            ctl
        };
        let copy = |cid: &str| {
            second.ctl(&["pin", "add", "--no-status", "--replication=2", cid]).unwrap();
            while !second.ctl(&["status", "--local", cid]).unwrap().contains(" PINNED") {
                sleep(Duration::from_millis(50));
            }
        };
        let add = |path: &Path| first.add(path, &["--rmin=1", "--rmax=1"]).unwrap();
        self.reads(
            &Host { add: &add, copy: &copy, client: &client, gateway: "http://127.0.0.1:8080" },
            record,
        );
        for (row, machine, command) in [
            ("`add` of a large file to both peers, s", 1, ["add", "-Q"]),
            ("distant client: `publish` of a large file, s", 0, ["publish", "site"]),
        ] {
            let path = self.fresh(FILE);
            record(row, seconds(|| run(client(self.far.0.address(machine)).args(command).arg(path))));
        }
        drop((first, second));
        for (peer, (role, numbers)) in
            self.far.cluster(&service, "raft", &[]).iter().zip([("leader", 0..10), ("follower", 10..20)])
        {
            let pin = |number| {
                _ = peer
                    .ctl(&["pin", "add", "--no-status", &made_up_cid(number).unwrap().to_string()])
                    .unwrap()
            };
            record(&format!("10 pins in a row on Raft's {role}, s"), seconds(|| numbers.for_each(pin)));
        }
    }

    pub(crate) fn kubo(&self, record: Record<'_>) {
        let binary = KuboBinary::find_or_build(None).unwrap();
        let [first, second] = kubos(&self.far);
        let client = |address| {
            let mut ipfs = self.far.command(1, binary.path());
            ipfs.env("IPFS_PATH", second.repo_path()).args(["--api", &format!("/ip4/{address}/tcp/5001")]);
            ipfs
        };
        let add =
            |path: &Path| first.ipfs(&["add", "-Qr", path.to_str().unwrap()]).unwrap().trim().to_owned();
        let copy = |cid: &str| _ = second.ipfs(&["pin", "add", cid]).unwrap();
        self.reads(
            &Host { add: &add, copy: &copy, client: &client, gateway: &second.gateway().unwrap() },
            record,
        );
    }

    pub(crate) fn plain_http(&self, record: Record<'_>) {
        let path = self.fresh(FILE);
        let mut python = self.far.command(0, "python3");
        python.args(["-m", "http.server", "8000"]).current_dir(self.folder.path());
        let mut server = KillOnDrop(python.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
        while TcpStream::connect((self.far.0.control_address(0), 8000)).is_err()
            && server.0.try_wait().unwrap().is_none()
        {
            sleep(Duration::from_millis(50));
        }
        record(
            "gateway: a large file, s",
            download(&mut self.curl(), &format!("http://{}:8000/content", self.far.0.address(0)), &path),
        );
    }
}
