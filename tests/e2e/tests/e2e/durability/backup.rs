//! Tests `state backup` and `state restore`, including killing the commands at critical points.

use cluster_testkit::{cids::made_up_cid, peer::TestPeer, programs::Programs};
use std::{
    fmt::Write as _,
    fs,
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
    time::{Duration, Instant},
};

/// The number of pins in each pinset that the tests import.
const PINS: u64 = 500;

struct Lab(TestPeer<()>);

impl Lab {
    fn new() -> Self {
        Self::with_consensus("crdt")
    }

    fn with_consensus(consensus: &'static str) -> Self {
        Self(TestPeer::new(consensus, (), &[]).unwrap())
    }

    fn path(&self, name: &str) -> String {
        self.0.path(name).to_str().unwrap().to_owned()
    }

    fn state(&self, arguments: &[&str]) -> Output {
        self.0.peer.command(&[&["state"], arguments].concat()).unwrap()
    }

    fn done(&self, arguments: &[&str]) -> String {
        self.0.peer.run(&[&["state"], arguments].concat()).unwrap()
    }

    fn failed(&self, arguments: &[&str]) -> String {
        let output = self.state(arguments);
        assert_eq!(output.status.code(), Some(1), "{arguments:?}: {output:?}");
        String::from_utf8(output.stderr).unwrap()
    }

    /// Replaces the state with [`PINS`] pins, numbered from `first`.
    fn import(&self, first: u64) {
        let mut pins = String::new();
        for number in first..first + PINS {
            let _ = writeln!(pins, "{{\"cid\":\"{}\",\"max_depth\":-1}}", made_up_cid(number).unwrap());
        }
        fs::write(self.path("pins"), pins).unwrap();
        self.done(&["import", "--force", &self.path("pins")]);
    }

    fn store(&self) -> PathBuf {
        self.0.peer.base().join("store")
    }

    fn current(&self) -> String {
        fs::read_to_string(self.store().join("CURRENT")).unwrap().trim().to_owned()
    }
}

/// Returns the entry in a backup's manifest for the file that holds the store's rows.
fn rows(backup: &str) -> serde_json::Value {
    let text = fs::read(Path::new(backup).join("manifest.json")).unwrap();
    let manifest: serde_json::Value = serde_json::from_slice(&text).unwrap();
    manifest["files"].clone()
}

#[test]
fn a_restored_backup_gives_exactly_the_same_state() {
    let lab = Lab::new();
    lab.import(0);
    let before = lab.done(&["export"]);
    let info = lab.done(&["crdt", "info"]);
    let first = lab.path("first");
    lab.done(&["backup", &first]);
    lab.import(PINS);
    assert_ne!(lab.done(&["crdt", "info"]), info);

    lab.done(&["restore", "--force", &first]);
    assert_eq!(lab.done(&["export"]), before);
    assert_eq!(lab.done(&["crdt", "info"]), info, "the heads are the same as before");
    lab.done(&["check"]);
    let second = lab.path("second");
    lab.done(&["backup", &second]);
    assert_eq!(rows(&second), rows(&first), "every row is the same as before");

    // `restore` also accepts the path of the backup's manifest file, and works even if the current store is unreadable.
    fs::remove_dir_all(lab.store().join(lab.current())).unwrap();
    fs::create_dir(lab.store().join(lab.current())).unwrap();
    fs::write(lab.store().join(lab.current()).join("ENGINE"), "other").unwrap();
    lab.done(&["restore", "--force", &format!("{first}/manifest.json")]);
    assert!(lab.0.peer.base().join("store.old.0").exists(), "an unreadable store may have private keys");
    assert_eq!(lab.done(&["export"]), before);
}

/// A restored peer must not rejoin its old cluster, because it lacks the changes it acknowledged after the backup.
#[test]
fn a_restored_raft_peer_forms_a_new_cluster() {
    let lab = Lab::with_consensus("raft");
    lab.import(0);
    let before = lab.done(&["export"]);
    let backup = lab.path("backup");
    lab.done(&["backup", &backup]);
    lab.import(PINS);
    let restored = lab.state(&["restore", "--force", &backup]);
    let logged = String::from_utf8(restored.stderr).unwrap();
    assert!(restored.status.success() && logged.contains("the only member of a new cluster"), "{logged}");
    assert_eq!(lab.done(&["export"]), before);
    lab.done(&["check"]);
    assert!(lab.0.peer.base().join("store.old.0").exists(), "the old store is kept");
    let refused = lab.failed(&["crdt", "info"]);
    assert!(refused.contains("crdt subcommands can only be run on peers initialized with crdt consensus"));
}

#[test]
fn a_bad_backup_changes_nothing() {
    let lab = Lab::new();
    lab.import(0);
    let backup = lab.path("backup");
    let before = lab.done(&["export"]);
    lab.done(&["backup", &backup]);
    assert!(lab.failed(&["backup", &backup]).contains("is not empty"));
    let file = Path::new(&backup).join("rows");
    let good = fs::read(&file).unwrap();
    let restore = ["restore", "--force", backup.as_str()];

    let mut bad = good.clone();
    bad[good.len() / 2] ^= 1;
    fs::write(&file, &bad).unwrap();
    let logged = lab.failed(&restore);
    assert!(logged.starts_with("error restoring state: ") && logged.contains("checksum"), "{logged}");
    fs::write(&file, &good[..good.len() - 1]).unwrap();
    assert!(lab.failed(&restore).contains("bytes, but the manifest says"));
    fs::write(&file, &good).unwrap();
    let manifest = Path::new(&backup).join("manifest.json");
    let text = fs::read_to_string(&manifest).unwrap();
    fs::write(&manifest, text.replace("\"rows\",", "\"../rows\",")).unwrap();
    assert!(lab.failed(&restore).contains("which is outside the folder"));
    fs::remove_file(&manifest).unwrap();
    assert!(lab.failed(&restore).contains("the folder is not a backup, or the backup is incomplete"));
    fs::write(&manifest, &text).unwrap();
    let other = Lab::new();
    let logged = other.failed(&restore);
    assert!(logged.contains("it belongs to peer ") && logged.contains("identity.json"), "{logged}");

    let silence = lab.failed(&["restore", &backup]);
    assert!(silence.contains("asking for confirmation"), "{silence}");
    assert_eq!(lab.current(), "2", "no new generation of the store was made");
    assert_eq!(lab.done(&["export"]), before);
}

/// When to kill a command that replaces the store with a newly built copy (a "generation").
#[derive(Debug, Clone, Copy)]
enum Moment {
    /// This long after the command starts writing the new generation.
    Building(Duration),
    /// Once the new copy of the store is fully written.
    Built,
    /// Once the command has switched over to the new copy of the store.
    Flipped,
}

#[test]
fn a_killed_restore_leaves_the_old_or_the_new_state_and_the_log_says_which() {
    let lab = Lab::new();
    let one = lab.path("one");
    let other = lab.path("other");
    lab.import(0);
    lab.done(&["backup", &one]);
    let new = lab.done(&["export"]);
    lab.import(PINS);
    lab.done(&["backup", &other]);
    killed(&lab, &format!("the restore of {one}"), ["restore", &one], ["restore", &other], &new);
}

#[test]
fn a_killed_import_leaves_the_old_or_the_new_state_and_the_log_says_which() {
    let lab = Lab::new();
    let one = lab.path("one");
    let other = lab.path("other");
    lab.import(0);
    let new = lab.done(&["export"]);
    fs::write(&one, &new).unwrap();
    lab.import(PINS);
    fs::write(&other, lab.done(&["export"])).unwrap();
    killed(&lab, &format!("the import of {one}"), ["import", &one], ["import", &other], &new);
}

/// Kills `command` at several points, and checks that the state is then either unchanged or equal to `new`. `name` is
/// the command's name in the log; the command `back` restores the old state.
fn killed(lab: &Lab, name: &str, command: [&str; 2], back: [&str; 2], new: &str) {
    let old = lab.done(&["export"]);
    let mut interrupted = 0;
    let mut complete = 0;
    let moments = [0, 5, 30].map(|ms| Moment::Building(Duration::from_millis(ms)));
    let mut is_new = false;
    for moment in moments.into_iter().chain([Moment::Flipped, Moment::Built]) {
        if is_new {
            lab.done(&[back[0], "--force", back[1]]);
        }
        kill(lab, command, moment);

        let output = lab.state(&["export"]);
        assert!(output.status.success(), "{moment:?}: {output:?}");
        let pins = String::from_utf8(output.stdout).unwrap();
        let logged = String::from_utf8(output.stderr).unwrap();
        is_new = pins == new;
        if is_new {
            complete += 1;
            assert!(logged.contains(&format!("{name} is complete")), "{moment:?}: {logged}");
        } else {
            interrupted += 1;
            assert!(pins == old, "{moment:?}: the state is neither the old nor the new one");
            assert!(logged.contains(&format!("{name} was interrupted")), "{moment:?}: {logged}");
        }
    }
    lab.done(&["check"]);
    assert!(interrupted > 0 && complete > 0, "{interrupted} interrupted, {complete} complete");
}

fn kill(lab: &Lab, [command, source]: [&str; 2], moment: Moment) {
    let current = lab.current();
    let next = lab.store().join((current.parse::<u64>().unwrap() + 1).to_string());
    let is_here = || match moment {
        Moment::Building(_) => next.join("BUILDING").exists() || next.join("BUILT").exists(),
        Moment::Built => next.join("BUILT").exists(),
        Moment::Flipped => lab.current() != current,
    };
    let after = if let Moment::Building(after) = moment { after } else { Duration::ZERO };
    kill_once(lab, &[command, "--force", source], is_here, after);
}

/// Runs a command, waits for `is_here` to return true and then for `after`, and kills the command if it still runs.
fn kill_once(lab: &Lab, arguments: &[&str], is_here: impl Fn() -> bool, after: Duration) {
    let mut running = Command::new(Programs::build().unwrap().service)
        .arg("--config")
        .arg(lab.0.peer.base())
        .arg("state")
        .args(arguments)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let deadline = Instant::now() + Duration::from_secs(20);
    while !is_here() && running.try_wait().unwrap().is_none() {
        assert!(Instant::now() < deadline, "{arguments:?}: timed out waiting for the time to kill it");
        // Sleep to leave the CPU to the command, but only briefly so as not to miss the condition.
        std::thread::sleep(Duration::from_micros(100));
    }
    std::thread::sleep(after);
    running.kill().unwrap();
    running.wait().unwrap();
}

#[test]
fn a_killed_backup_is_complete_or_refused_and_the_state_is_unchanged() {
    let lab = Lab::new();
    lab.import(0);
    let pins = lab.done(&["export"]);
    let mut whole = 0;
    let mut unfinished = 0;
    for (number, ms) in [0, 1, 2, 4, 8, 16, 2_000].into_iter().enumerate() {
        let backup = lab.path(&format!("backup-{number}"));
        let rows = Path::new(&backup).join("rows");
        kill_once(&lab, &["backup", &backup], || rows.exists(), Duration::from_millis(ms));
        assert_eq!(lab.done(&["export"]), pins, "killed after {ms} ms");
        if Path::new(&backup).join("manifest.json").exists() {
            whole += 1;
            lab.done(&["restore", "--force", &backup]);
            assert_eq!(lab.done(&["export"]), pins, "killed after {ms} ms");
        } else {
            unfinished += 1;
            let logged = lab.failed(&["restore", "--force", &backup]);
            assert!(logged.contains("the folder is not a backup, or the backup is incomplete"), "{logged}");
        }
    }
    lab.done(&["check"]);
    assert!(whole > 0 && unfinished > 0, "{whole} whole, {unfinished} unfinished");
}
