//! Two machines, and the costs of a client that uses the first. Clients and peers have separate links, whose counters give the bytes.

use crate::data_path::far::{run, seconds};
use cluster_bench::table::Record;
use cluster_e2e::far_apart::FarApart;
use cluster_testkit::{
    files::fill,
    kubo::{Kubo, KuboBinary, write_random},
    peer::TestPeer,
    process::KillOnDrop,
    programs::Programs,
    two_sides::TwoSides,
};
use std::{
    ffi::OsStr,
    fs,
    path::PathBuf,
    process::{Command, Stdio},
    sync::Arc,
    thread::sleep,
    time::Duration,
};

pub(super) const MIB: f64 = 1_048_576.0;

/// The importer's cache leaves out files that were changed less than 2 s before they were read.
const AGE: Duration = Duration::from_millis(2100);

pub(super) struct Lab {
    pub(super) machines: FarApart,
    folder: tempfile::TempDir,
}

/// A daemon on the first machine, and the command line of its client.
pub(super) struct Side {
    pub(super) name: &'static str,
    pid: u32,
    client: Vec<String>,
}

/// What a command has cost.
pub(super) struct Cost {
    pub(super) output: String,
    pub(super) seconds: f64,
    pub(super) client_mib: f64,
    peers_mib: f64,
    memory_mib: f64,
}

impl Side {
    pub(super) fn ours(peer: &TestPeer) -> Self {
        let ctl = Programs::build().unwrap().ctl.display().to_string();
        Self {
            name: "ours",
            pid: peer.peer.pid().unwrap(),
            client: vec![ctl, "-l".into(), peer.peer.rest().into()],
        }
    }

    pub(super) fn kubo(kubo: &Kubo) -> Self {
        let ipfs = KuboBinary::find_or_build(None).unwrap().path().display().to_string();
        let client =
            vec![ipfs, format!("--repo-dir={}", kubo.repo_path().display()), format!("--api={}", kubo.api())];
        Self { name: "Kubo", pid: kubo.pid().unwrap(), client }
    }

    /// Returns the MiB that it has exchanged so far with clients, and with the other machine. Headers are included.
    pub(super) fn traffic(&self) -> [f64; 2] {
        let links = fs::read_to_string(format!("/proc/{}/net/dev", self.pid)).unwrap();
        ["control:", "side:"].map(|link| {
            let counters = links.lines().find_map(|line| line.trim().strip_prefix(link)).unwrap();
            counters.split_whitespace().step_by(8).map(|bytes| bytes.parse::<f64>().unwrap()).sum::<f64>()
                / MIB
        })
    }
}

impl Cost {
    pub(super) fn record(&self, work: &str, record: Record<'_>) {
        record(&format!("{work}: s"), self.seconds);
        record(&format!("{work}: client, MiB"), self.client_mib);
        record(&format!("{work}: between peers, MiB"), self.peers_mib);
        record(&format!("{work}: client's peak memory, MiB"), self.memory_mib);
    }
}

impl Lab {
    pub(super) fn new() -> Self {
        Self::on(FarApart(Arc::new(TwoSides::build(1, 1).unwrap())))
    }

    pub(super) fn on(machines: FarApart) -> Self {
        Self { machines, folder: tempfile::tempdir().unwrap() }
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(super) fn cluster(&self, environment: &[(&str, &str)]) -> [TestPeer; 2] {
        self.machines.cluster(&Programs::build().unwrap().service, "crdt", environment)
    }

    /// Makes the folder `mirror`, with about so many files and bytes in a hundred folders.
    pub(super) fn make_mirror(&self, files: f64, bytes: f64) {
        let each = ((files / 100.0) as usize).max(2);
        for folder in 0..100 {
            let parent = self.path(&format!("mirror/{}", folder / 10));
            fs::create_dir_all(&parent).unwrap();
            fill(&parent.join((folder % 10).to_string()), each, bytes as u64 / 100 / each as u64).unwrap();
        }
        sleep(AGE);
    }

    /// Gives new content to a file in each of up to ten folders.
    pub(super) fn change(&self, files: usize) {
        for path in (0..files).map(|folder| self.path(&format!("mirror/{folder}/3/0"))) {
            write_random(&path, path.metadata().unwrap().len()).unwrap();
        }
    }

    fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(program);
        command.current_dir(&self.folder).env("XDG_CACHE_HOME", self.path("cache"));
        command
    }

    pub(super) fn client(&self, side: &Side, words: &str) -> Command {
        let mut command = self.command(&side.client[0]);
        command.args(&side.client[1..]).args(words.split(' '));
        command
    }

    fn measure<'a>(&self, words: impl Iterator<Item = &'a str>) -> Cost {
        let mut time = self.command("time");
        let mut output = Vec::new();
        let seconds = seconds(|| output = run(time.args(["-f%M", "-o", "memory"]).args(words)));
        let kib: f64 = fs::read_to_string(self.path("memory")).unwrap().trim().parse().unwrap();
        let output = String::from_utf8(output).unwrap().trim().to_owned();
        Cost { output, seconds, client_mib: 0.0, peers_mib: 0.0, memory_mib: kib / 1024.0 }
    }

    pub(super) fn cost(&self, side: &Side, words: &str) -> Cost {
        let before = side.traffic();
        let cost = self.measure(side.client.iter().map(String::as_str).chain(words.split(' ')));
        let after = side.traffic();
        Cost { client_mib: after[0] - before[0], peers_mib: after[1] - before[1], ..cost }
    }

    /// Runs a local rsync. The client's bytes are those between its two processes.
    pub(super) fn rsync(&self, words: &str) -> Cost {
        let cost =
            self.measure(["rsync", "--stats", "--no-human-readable"].into_iter().chain(words.split(' ')));
        let totals =
            cost.output.lines().filter_map(|line| line.strip_prefix("Total bytes ")?.split(' ').nth(1));
        Cost { client_mib: totals.map(|bytes| bytes.parse::<f64>().unwrap()).sum::<f64>() / MIB, ..cost }
    }

    /// Kills the client once it has moved about `mib`, and returns how much it was.
    pub(super) fn break_off(&self, side: &Side, words: &str, mib: f64) -> f64 {
        let before = side.traffic()[0];
        let mut client = self.client(side, words);
        let mut client = KillOnDrop(client.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
        while side.traffic()[0] - before < mib {
            assert!(client.0.try_wait().unwrap().is_none(), "`{words}` has ended too soon");
            sleep(Duration::from_millis(1));
        }
        drop(client);
        // The daemon cleans up meanwhile.
        sleep(Duration::from_secs(2));
        side.traffic()[0] - before
    }
}
