//! What `backup verify` prints, and its exit status (reference/backup.md#verifying).

use crate::{failure::Failure, text::Text};
use cluster_backup::Manifest;
use cluster_client::api_types::{
    Timestamp,
    core::{
        UnixMillis,
        backup::{Counts, Differences},
    },
};
use serde::Serialize;
use std::io::{self, Write};

/// Describes a backup that is intact.
#[derive(Serialize)]
pub(super) struct Report {
    #[serde(flatten)]
    pub(super) backup: Manifest,
    /// What has decrypted it.
    pub(super) key: String,
    /// What a backup would have now.
    pub(super) cluster: Option<Manifest>,
    pub(super) differences: Option<Differences>,
    /// Why those two are not known.
    pub(super) not_compared: Option<String>,
}

impl Report {
    pub(super) fn verdict(&self) -> Result<(), Failure> {
        let is_missing = self.differences.as_ref().is_some_and(|found| found.missing().is_some());
        let is_peer_behind = self.cluster.as_ref().is_some_and(Manifest::lacks_cluster_state);
        match (is_missing, is_peer_behind) {
            (true, false) => Err(Failure::NotSafe),
            // A peer that does not answer may have it.
            (true, true) => Err(Failure::NotKnown),
            (false, _) if self.backup.lacks_cluster_state() => Err(Failure::NotKnown),
            (false, _) => Ok(()),
        }
    }
}

impl Text for Report {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let Self { backup, key, cluster, differences, not_compared } = self;
        let created = Timestamp::from(UnixMillis(backup.created_unix_ms));
        writeln!(out, "The file is intact | taken {created} on {} | decrypted with {key}", backup.peer)?;
        backup.write_text(out)?;
        backup.lacks.iter().try_for_each(|what| writeln!(out, "  > it lacks {what}"))?;
        if let Some(cause) = not_compared {
            writeln!(out, "Not compared with the cluster: {cause}")?;
        }
        let (Some(cluster), Some(differences)) = (cluster, differences) else { return Ok(()) };
        let mut differing = differences.by_kind().to_vec();
        differing.retain(|(_, counts)| *counts != Counts::default());
        match differences.missing() {
            Some(missing) => {
                writeln!(out, "The cluster LACKS some of what the file has ({missing}). Keep the file")?
            }
            None if differing.is_empty() => writeln!(out, "The cluster has the same as the file")?,
            None => writeln!(out, "The cluster has changed since")?,
        }
        for (kind, Counts { added, changed, removed, missing }) in differing {
            let all = [(added, "added"), (changed, "changed"), (removed, "removed"), (missing, "missing")];
            let listed =
                all.iter().filter(|(count, _)| *count > 0).map(|(count, how)| format!("{count} {how}"));
            writeln!(out, "  > {kind}: {}", Vec::from_iter(listed).join(", "))?;
        }
        differences.missing_examples.iter().try_for_each(|name| writeln!(out, "  > missing: {name}"))?;
        if cluster.lacks_cluster_state() {
            cluster.lacks.iter().try_for_each(|what| writeln!(out, "  > the comparison lacks {what}"))?;
        }
        Ok(())
    }
}
