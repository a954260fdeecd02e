//! Finds the commit that `cluster-service version` names.

use std::{env, path::Path, process::Command};

fn main() {
    // Also keeps cargo from running this script after each change of the package.
    println!("cargo::rerun-if-env-changed=SUITE_COMMIT");
    let given = env::var("SUITE_COMMIT").ok().filter(|commit| !commit.is_empty());
    let commit = given.or_else(checked_out);
    println!("cargo::rustc-env=BUILT_COMMIT={}", commit.as_deref().unwrap_or("unknown commit"));
}

fn checked_out() -> Option<String> {
    // Source that was unpacked inside another repository must not take that one's commit.
    if !Path::new("../.git").exists() {
        return None;
    }
    let commit = git(&["rev-parse", "--short=12", "HEAD"])?;
    let branch = git(&["symbolic-ref", "HEAD"]);
    for name in ["HEAD", "reftable"].into_iter().chain(branch.as_deref()) {
        let path = git(&["rev-parse", "--git-path", name])?;
        // Cargo takes a missing file as changed, and would rebuild each time. A packed branch has no file until its
        // next commit, which shows in the folder.
        let depth = if name.starts_with("refs/") { usize::MAX } else { 1 };
        if let Some(watched) = Path::new(&path).ancestors().take(depth).find(|path| path.exists()) {
            println!("cargo::rerun-if-changed={}", watched.display());
        }
    }
    Some(commit)
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
