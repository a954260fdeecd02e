//! Writes the cluster's takedowns to a file that Kubo can read as a denylist (reference/takedowns.md#peers-with-kubo).

use cluster_core::takedown::Takedowns;
use std::{
    collections::BTreeSet,
    fs::File,
    io::{self, Read, Write},
    path::{Path, PathBuf},
    time::Duration,
};

pub(crate) const FILE: &str = "takedowns.deny";
const CHECK_EVERY: Duration = Duration::from_secs(1);
const AFTER_FAILURE: Duration = Duration::from_mins(1);

pub(super) async fn keep_up(base: PathBuf, takedowns: Takedowns) {
    let mut written = None;
    loop {
        let path = base.join(FILE);
        let wanted = takedowns.hashes();
        // An unpin appends to the file too.
        let length = path.metadata().ok().map(|file| file.len());
        if written.as_ref().is_none_or(|(all, seen)| *all != wanted || *seen != length) {
            match cluster_runtime::blocking(move || update(&path, &wanted).map(|()| wanted))
                .await
                .map_err(io::Error::other)
                .flatten()
            {
                Ok(all) => written = Some((all, length)),
                Err(error) => {
                    tracing::warn!(target: "service", %error, "cannot write {FILE}");
                    tokio::time::sleep(AFTER_FAILURE).await;
                }
            }
        }
        tokio::time::sleep(CHECK_EVERY).await;
    }
}

/// A running Kubo notices only what is appended, so a rule is lifted by a later one.
fn update(path: &Path, wanted: &BTreeSet<String>) -> io::Result<()> {
    let mut file = File::options().read(true).append(true).create(true).open(path)?;
    let mut text = String::new();
    let mut denied = BTreeSet::new();
    file.read_to_string(&mut text)?;
    for (sign, hash) in text.lines().filter_map(|line| line.split_once("//")) {
        if sign.is_empty() {
            denied.insert(hash.to_owned());
        } else {
            denied.remove(hash);
        }
    }
    // The last line may be torn.
    let mut lines = String::from(if text.ends_with('\n') { "" } else { "\n" });
    lines.extend(
        wanted
            .symmetric_difference(&denied)
            .flat_map(|hash| [if wanted.contains(hash) { "//" } else { "!//" }, hash, "\n"]),
    );
    file.write_all(lines.as_bytes())
}
