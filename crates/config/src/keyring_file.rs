//! The file `keyring.json`, with the secrets of a peer whose cluster has rotated them (reference/trust.md#files).

use crate::{
    Config, SideFileError,
    secret_text::SecretText,
    side_file::{parse_json, read, write_json},
};
use cluster_core::{
    ClusterSecret,
    keyring::{Keyring, KeyringRecord, KeyringStorage, Rotation},
    tables::Row,
};
use data_encoding::BASE64;
use serde::{Deserialize, Serialize};
use std::{
    io,
    path::{Path, PathBuf},
};

const FORMAT: u32 = 1;

const REMEDY: &str = "Copy it from another peer of the cluster";

#[derive(Serialize, Deserialize)]
struct Json {
    format: u32,
    secrets: Vec<SecretText>,
    rotation: Option<String>,
}

/// A handle to the file.
#[derive(Debug, Clone)]
pub struct KeyringFile(PathBuf);

impl KeyringFile {
    /// Names the file in the folder `base`.
    pub fn of(base: &Path) -> Self {
        Self(base.join("keyring.json"))
    }

    /// Reads the record, which is empty without the file.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn read(&self) -> Result<KeyringRecord, SideFileError> {
        let decode = |Json { format, secrets, rotation }| {
            let secrets = secrets.iter().map(|text| ClusterSecret::parse_hex(text.expose()).ok());
            let rotation = match rotation {
                Some(text) => Some(Rotation::decode(&BASE64.decode(text.as_bytes()).ok()?)?),
                None => None,
            };
            (format == FORMAT).then_some(KeyringRecord { secrets: secrets.collect::<Option<_>>()?, rotation })
        };
        Ok(read(&self.0, REMEDY, |bytes| parse_json(bytes, decode))?.unwrap_or_default())
    }

    /// Returns the secret that a peer with `config` uses.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn current(&self, config: &Config) -> Result<Option<ClusterSecret>, SideFileError> {
        Ok(self.clone().open(config.cluster.secret.as_ref())?.map(|keyring| keyring.current()))
    }

    /// Makes the keyring of a peer with the `configured` secret, if it has one.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn open(self, configured: Option<&ClusterSecret>) -> Result<Option<Keyring>, SideFileError> {
        configured.map(|secret| Ok(Keyring::new(secret.clone(), self.read()?, Box::new(self)))).transpose()
    }
}

impl KeyringStorage for KeyringFile {
    fn save(&self, record: &KeyringRecord) -> io::Result<()> {
        let secrets = record.secrets.iter().map(|secret| SecretText::new(&secret.expose_hex())).collect();
        let rotation = record.rotation.as_ref().map(|rotation| BASE64.encode(&rotation.encode()));
        write_json(&self.0, &Json { format: FORMAT, secrets, rotation })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{fs, os::unix::fs::PermissionsExt};

    #[test]
    fn a_rotation_is_stored_privately_and_damage_shows_no_secret() {
        let folder = tempfile::tempdir().unwrap();
        let [old, new] = [0xaa, 0xbb].map(|byte| ClusterSecret::from_bytes([byte; 32]));
        let open = || KeyringFile::of(folder.path()).open(Some(&old));
        let path = KeyringFile::of(folder.path()).0;
        let keyring = open().unwrap().unwrap();
        keyring.rotate(new.clone(), 0, [cluster_core::PeerId::random()].into(), true).unwrap();
        let reopened = open().unwrap().unwrap();
        assert_eq!((reopened.current(), reopened.rotation()), (new, keyring.rotation()));
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);

        fs::write(&path, format!(r#"{{"format":"{}"}}"#, *old.expose_hex())).unwrap();
        assert!(!open().unwrap_err().to_string().contains("aaaaaaaa"));
    }
}
