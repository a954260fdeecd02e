//! Packs the programs, and uses the archive and the Debian package.

use crate::release::{output, programs, source};
use cluster_testkit::programs::Programs;
use std::{fs, path::Path, process::Command};

/// Makes a copy of the system whose changes stay in memory, and runs `install.sh` in it. Its `/run` is empty, so that
/// nothing reaches the machine's systemd.
const IN_A_COPY: &str = r#"
    mount -t tmpfs none "$1" && cd "$1" && mkdir upper work root
    mount -t overlay none -o lowerdir=/,upperdir=upper,workdir=work root
    for folder in run tmp dev; do mount -t tmpfs none root/$folder; done
    for device in null urandom; do touch root/dev/$device && mount --bind /dev/$device root/dev/$device; done
    mount -t proc none root/proc
    cp "$2" root/tmp/package.deb && cp "$3" root/tmp/install.sh
    ip link set lo up
    exec timeout 300 chroot root env -i IN_A_COPY=yes PATH=/usr/sbin:/usr/bin:/sbin:/bin sh /tmp/install.sh
"#;

fn package_release(programs: &Path, out: &Path) -> Command {
    let mut command = Command::new("sh");
    // The modes in the packages must not depend on the umask.
    command.args(["-c", r#"umask 077 && exec "$0" "$@""#]).arg(Programs::xtask().unwrap()).arg("package");
    command.arg("--bin-dir").arg(programs).arg("--out").arg(out);
    command
}

#[test]
#[ignore = "needs overlayfs, dpkg"]
fn the_archive_is_complete_and_the_package_runs_a_peer() {
    let programs = programs();
    let out = tempfile::tempdir().unwrap();
    // As in a release. The symbols would take most of the test's time.
    let stripped = tempfile::tempdir().unwrap();
    for name in ["cluster-service", "cluster-ctl", "cluster-follow"] {
        output(Command::new("strip").arg(programs.join(name)).arg("-o").arg(stripped.path().join(name)));
    }
    let written = output(package_release(stripped.path(), out.path()).arg("--fast"));
    let [archive, deb, sums] = Vec::from_iter(written.lines())[..] else { panic!("{written}") };
    let version = env!("CARGO_PKG_VERSION");
    assert!(archive.contains(&format!("/ipfs-cluster-rs-{version}-")), "{archive}");
    assert_eq!(fs::read_dir(&out).unwrap().count(), 3);
    let checked = output(Command::new("sha256sum").args(["--check", sums]).current_dir(&out));
    assert_eq!(checked.matches(": OK").count(), 2);

    let listed = output(Command::new("tar").args(["-tvf", archive]));
    let has = |mode: &str, end: &str| {
        let is_it = |line: &str| line.starts_with(&format!("{mode} 0/0 ")) && line.ends_with(end);
        assert!(listed.lines().any(is_it), "{mode} {end}\n{listed}");
    };
    for name in ["cluster-service", "cluster-ctl", "cluster-follow"] {
        has("-rwxr-xr-x", &format!("/bin/{name}"));
        has("lrwxrwxrwx", &format!("/bin/ipfs-{name} -> {name}"));
        for end in ["man1/@.1.gz", "completions/@", "functions/_@", "/@.fish"] {
            has("-rw-r--r--", &end.replace('@', name));
        }
    }
    for end in ["LICENSE-MIT", "LICENSE-APACHE", "cluster-service.service", "grafana-dashboard.json"] {
        has("-rw-r--r--", end);
    }
    has("drwxr-xr-x", "/share/");
    let depends = output(Command::new("dpkg-deb").args(["--field", deb, "Depends"]));
    assert!(depends.contains("libc6 (>= "), "{depends}");

    let scratch = tempfile::tempdir().unwrap();
    let mut in_a_copy = Command::new("unshare");
    // With its own process IDs, whatever the script leaves running ends with it.
    in_a_copy
        .args(["--mount", "--net", "--pid", "--kill-child", "sh", "-euc", IN_A_COPY, "sh"])
        .arg(scratch.path());
    output(in_a_copy.arg(deb).arg(source("tests/e2e/tests/e2e/release/install.sh")));
}

#[test]
#[ignore = "needs dpkg"]
fn the_same_programs_give_the_same_checksums() {
    let folder = tempfile::tempdir().unwrap();
    let refused = package_release(folder.path(), folder.path()).output().unwrap();
    assert!(!refused.status.success());
    assert!(String::from_utf8_lossy(&refused.stderr).contains("has no cluster-service"), "{refused:?}");

    // Small stand-ins, so that the full compression takes no time.
    for name in ["cluster-service", "cluster-ctl", "cluster-follow"] {
        fs::copy("/bin/true", folder.path().join(name)).unwrap();
    }
    let sums = |name: &str| {
        let out = folder.path().join(name);
        output(&mut package_release(folder.path(), &out));
        fs::read_to_string(out.join("SHA256SUMS")).unwrap()
    };
    let first = sums("first");
    std::thread::sleep(std::time::Duration::from_secs(1));
    assert_eq!(first, sums("second"));
}
