//! Runs a test in a network namespace of its own. There every port is free, the test decides how names are resolved,
//! and nothing that it sends leaves the machine.

use anyhow::{Context, Result, ensure};
use std::{env, fs, path::PathBuf, process::Command};

/// The environment variable that tells a test that it runs in its own network. Its value is the folder with the test's
/// `resolv.conf` and `hosts`.
const FOLDER: &str = "CLUSTER_TEST_OWN_NETWORK";

/// A shell script that sets up the new namespace: it brings up loopback, bind-mounts the files in the folder `$0` over
/// `/etc/resolv.conf` and `/etc/hosts`, and then `exec`s its remaining arguments.
const ENTER: &str = "ip link set lo up && for f in resolv.conf hosts; do mount --bind \"$0/$f\" /etc/$f || exit 1; done && exec \"$@\"";

/// A handle to the test's private network namespace.
#[derive(Debug)]
pub struct OwnNetwork {
    folder: PathBuf,
}

impl OwnNetwork {
    /// Re-runs the calling test in a child process, in a network namespace that has only loopback. Call this at the
    /// very start of the test and on its own thread, which the test harness names after it. On the main thread, as in a
    /// benchmark, it re-runs the program with the same arguments.
    ///
    /// Returns `Some` in the child. Returns `None` in the parent, where the test must then return: the child has
    /// passed.
    ///
    /// # Errors
    /// If namespaces are not permitted, or the test fails in the child process.
    pub fn enter() -> Result<Option<Self>> {
        if let Some(folder) = env::var_os(FOLDER) {
            return Ok(Some(Self { folder: folder.into() }));
        }
        let folder = tempfile::tempdir()?;
        fs::write(folder.path().join("resolv.conf"), "")?;
        fs::write(folder.path().join("hosts"), "127.0.0.1 localhost\n")?;
        let mut unshare = Command::new("unshare");
        unshare.args(["-rnm", "sh", "-c", ENTER]).arg(folder.path()).arg(env::current_exe()?);
        unshare.env(FOLDER, folder.path());
        let thread = std::thread::current();
        let test = thread.name().context("this is not the thread of a test")?;
        if test == "main" {
            let status = unshare.args(env::args_os().skip(1)).status().context("cannot run unshare")?;
            ensure!(status.success(), "the program failed in a network of its own: {status}");
            return Ok(None);
        }
        unshare.args(["--exact", test, "--nocapture", "--include-ignored"]);
        let output = unshare.output().context("cannot run unshare")?;
        let said = [output.stdout, output.stderr].map(|said| String::from_utf8_lossy(&said).into_owned());
        ensure!(output.status.success(), "the test failed in a network of its own:\n{}", said.join("\n"));
        ensure!(said[0].contains("1 passed"), "there is no test {test}:\n{}", said[0]);
        print!("{}", said[0]);
        Ok(None)
    }

    /// Replaces `/etc/resolv.conf`.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn resolve_by(&self, text: &str) -> Result<()> {
        // Write in place. The file is bind-mounted over `/etc/resolv.conf`, and the mount would not follow a
        // replacement file.
        Ok(fs::write(self.folder.join("resolv.conf"), text)?)
    }
}
