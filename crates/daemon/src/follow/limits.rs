//! Writes what a volunteer gives into the follower's own settings.

use cluster_config::ByteSize;

/// `None` leaves a limit as it is, and a size of 0 lifts it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Limits {
    /// The size of the share.
    pub storage: Option<ByteSize>,
    /// Bytes a second, in each direction.
    pub bandwidth: Option<ByteSize>,
}

impl Limits {
    /// Returns the file `old` with these limits in it. It may have other settings, all of the one section.
    pub(super) fn write_into(self, old: &str) -> String {
        let mut lines = Vec::from_iter(old.lines().map(str::to_owned));
        let has_header = lines.iter().any(|line| line.trim_start_matches(['\u{feff}', ' ']).starts_with('['));
        lines.extend((!has_header).then(|| "[cluster]".to_owned()));
        // Before any table below it.
        let place = lines.iter().position(|line| line.contains("[cluster]")).map_or(0, |header| header + 1);
        for (key, size) in [
            ("max_receive_rate", self.bandwidth),
            ("max_send_rate", self.bandwidth),
            ("follower_storage_max", self.storage),
        ] {
            if let Some(size) = size {
                lines.retain(|line| !line.trim_start().starts_with(key));
                lines.insert(place.min(lines.len()), format!("{key} = \"{size}\""));
            }
        }
        lines.join("\n") + "\n"
    }
}
