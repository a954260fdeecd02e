//! Rotates the `store.old.<n>` folders, which keep the stores that `state` commands have replaced
//! (reference/behaviour.md#raft).

use crate::StateError;
use cluster_config::Prepared;
use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// How many replaced stores to keep as backups if `consensus.raft.backups_rotate` is not configured.
const DEFAULT_BACKUPS: u32 = 6;

/// Rotates the `store.old.<n>` folders, deleting any beyond the limit. Returns the freed path, `store.old.0`.
pub(crate) fn make_room(prepared: &Prepared) -> Result<PathBuf, StateError> {
    let keep = prepared.config.consensus.raft().map_or(DEFAULT_BACKUPS, |raft| raft.backups_rotate);
    let store = prepared.base.join(&prepared.config.datastore.folder);
    shift(&store, keep).map_err(|source| StateError::File {
        action: "move the kept states beside",
        path: store,
        source,
    })
}

/// Returns the path `<store>.old.<number>`; 0 is the newest.
fn place(store: &Path, number: u32) -> PathBuf {
    let mut name = store.as_os_str().to_owned();
    name.push(format!(".old.{number}"));
    name.into()
}

fn shift(store: &Path, keep: u32) -> io::Result<PathBuf> {
    let newest = place(store, 0);
    // Only the folders before the first unused number need to be renamed.
    let used = (0..).take_while(|number| place(store, *number).exists()).count();
    let used = u32::try_from(used).unwrap_or(u32::MAX);
    for number in keep.saturating_sub(1)..used {
        fs::remove_dir_all(place(store, number))?;
    }
    for number in (0..used.min(keep.saturating_sub(1))).rev() {
        fs::rename(place(store, number), place(store, number + 1))?;
    }
    Ok(newest)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the content of the `mark` file in each `store.old.<n>` folder, newest first.
    fn kept(store: &Path) -> Vec<String> {
        let numbers = (0..).map_while(|number| fs::read_to_string(place(store, number).join("mark")).ok());
        numbers.collect()
    }

    fn keep(store: &Path, rotate: u32, mark: &str) {
        let place = shift(store, rotate).unwrap();
        assert!(!place.exists());
        fs::create_dir(&place).unwrap();
        fs::write(place.join("mark"), mark).unwrap();
    }

    #[test]
    fn the_newest_states_are_kept() {
        let folder = tempfile::tempdir().unwrap();
        let store = folder.path().join("store");
        ["a", "b", "c", "d"].iter().for_each(|mark| keep(&store, 3, mark));
        assert_eq!(kept(&store), ["d", "c", "b"]);
        // Lowering the limit deletes the surplus folders.
        keep(&store, 1, "e");
        assert_eq!(kept(&store), ["e"]);
        keep(&store, 2, "f");
        assert_eq!(kept(&store), ["f", "e"]);
    }
}
