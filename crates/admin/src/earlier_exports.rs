//! Finds out whether a new export lacks anything of the file that it replaces (reference/backup.md#replacing-a-file).
//!
//! A store lacks nothing of its own earlier exports but what was removed on purpose. So it keeps their hashes, in a file that
//! an import, a restore or a loss takes away with it. It is no row, because the store of a running peer is locked.

use crate::backup_files::Checksummed;
use cluster_config::Config;
use cluster_datastore::{EngineKind, Generations};
use cluster_runtime::{OldFile, READABLE, Sorter, replace_file};
use sha2::{Digest, Sha256};
use std::{
    fs::{self, File},
    io::{self, BufRead, BufReader, Read, Seek},
    path::{Path, PathBuf},
};

const NAME: &str = "EXPORTS";

/// Older exports are forgotten. They are then compared line by line.
const MAX_EXPORTS: usize = 2048;

/// A longer line is compared in pieces.
const MAX_LINE: u64 = 4 << 20;

/// The earlier exports of one kind from a peer's store.
#[derive(Default)]
pub(crate) struct EarlierExports {
    /// `None` if none are remembered.
    list: Option<PathBuf>,
    kind: &'static str,
}

impl EarlierExports {
    /// `kind` tells apart the exports that cannot stand in for each other.
    pub(crate) fn of(base: &Path, config: &Config, kind: &'static str) -> Self {
        // The folder of a store in memory outlives its rows.
        let is_durable = config.datastore.engine != EngineKind::Memory;
        let folder = Generations::current_folder(&base.join(&config.datastore.folder));
        Self { list: folder.filter(|_| is_durable).map(|folder| folder.join(NAME)), kind }
    }

    pub(crate) fn judge(&self, old: &Path, new: &File) -> io::Result<OldFile> {
        let old_file = File::open(old)?;
        if self.entries().contains(&self.entry_of(&old_file)?) {
            return Ok(OldFile::Superseded);
        }
        Ok(match count_lost_lines(&old_file, new, old.parent().unwrap_or(old))? {
            0 => OldFile::Superseded,
            lost => OldFile::Needed(format!(
                "it is no such export of this store, and the new file lacks {lost} of its lines"
            )),
        })
    }

    /// Records a new export. If that fails, as for a user who may only read the peer's folder, the next one compares lines.
    pub(crate) fn remember(&self, new: &File) {
        let Some(list) = &self.list else { return };
        let Ok(entry) = self.entry_of(new) else { return };
        let mut entries = self.entries();
        entries.retain(|known| *known != entry);
        entries.push(entry);
        let newest = &entries[entries.len().saturating_sub(MAX_EXPORTS)..];
        _ = replace_file(list, READABLE, (newest.join("\n") + "\n").as_bytes());
    }

    fn entries(&self) -> Vec<String> {
        let text = self.list.as_ref().and_then(|list| fs::read_to_string(list).ok()).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    fn entry_of(&self, mut file: &File) -> io::Result<String> {
        file.rewind()?;
        let mut bytes = Checksummed::new(BufReader::with_capacity(1 << 20, file));
        io::copy(&mut bytes, &mut io::sink())?;
        Ok(format!("{} {}", bytes.into_file("").sha256, self.kind))
    }
}

/// Counts the lines that only `old` has. Go's exports have another order, so the hashes of the lines are sorted in `folder`.
fn count_lost_lines(old: &File, new: &File, folder: &Path) -> io::Result<u64> {
    const OLD: u8 = 0;
    const NEW: u8 = 1;
    let mut sorter = Sorter::<Vec<u8>>::new(folder.to_owned());
    // Of two rows with one key, the sorter keeps the later.
    for (side, mut file) in [(OLD, old), (NEW, new)] {
        file.rewind()?;
        let mut input = BufReader::new(file);
        let mut line = Vec::new();
        while input.by_ref().take(MAX_LINE).read_until(b'\n', &mut line)? > 0 {
            if !line.trim_ascii().is_empty() {
                sorter.add((Sha256::digest(line.trim_ascii())[..16].to_vec(), vec![side]))?;
            }
            line.clear();
        }
    }
    sorter.finish()?.try_fold(0, |lost, row| Ok(lost + u64::from(row?.1 == [OLD])))
}
