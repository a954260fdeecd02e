//! API operations that back the cluster up (reference/rest-api.md#backups).

use super::cluster_api::Answer;
use crate::backup::{Backup, BackupKeys, Contents};

/// Makes backups.
pub trait BackupApi: Send + Sync + 'static {
    /// Catches up with the other writers, and streams one snapshot of the pins and tables.
    fn backup(&self, keys: BackupKeys) -> Answer<'_, Backup>;

    /// Encrypts the key of the backup that begins with `header` to `recipient`, if this peer's identity or secret decrypts it.
    fn file_key(&self, header: Vec<u8>, recipient: String) -> Answer<'_, Vec<u8>>;

    /// Counts what this peer's store has, and names what else is on this peer. It asks no other peer.
    fn preview(&self) -> Answer<'_, (Contents, Vec<String>)>;
}
