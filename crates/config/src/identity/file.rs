//! Reads and writes `identity.json`. Environment variables can replace its values
//! (reference/configuration.md#variables, reference/configuration.md#identityjson).

use super::{Identity, IdentityError, old_file, parse_id};
use crate::{ConfigFiles, ConfigFormat, Environment, SecretText};
use cluster_core::text;
use cluster_runtime::{PRIVATE, replace_file};
use serde::{Deserialize, Serialize};
use std::{
    fs, io,
    path::{Path, PathBuf},
};
use zeroize::Zeroizing;

/// Environment variables that override the file.
const ID_VARIABLE: &str = "CLUSTER_ID";
const KEY_VARIABLE: &str = "CLUSTER_PRIVATEKEY";

/// The contents of `identity.json`. Fields are serialized in declaration order.
#[derive(Serialize, Deserialize)]
struct RawIdentity {
    id: String,
    private_key: SecretText,
}

impl Identity {
    /// Returns the path of `identity.json` in `base`.
    pub fn path(base: &Path) -> PathBuf {
        base.join("identity.json")
    }

    /// Loads the identity from `identity.json`, falling back to one embedded in a legacy `service.json`.
    /// `CLUSTER_PRIVATEKEY` overrides both key and ID, so no file is needed. `CLUSTER_ID` overrides only the ID, which
    /// must still match the key.
    ///
    /// # Errors
    /// There is no file, it cannot be read, the key is not valid, or key and ID do not match. The error never contains
    /// any part of the key.
    pub fn load(base: &Path, environment: &Environment) -> Result<Self, IdentityError> {
        if let Some(identity) = Self::of_environment(environment)? {
            return Ok(identity);
        }
        let path = Self::path(base);
        let (identity, written_id) = match read(&path) {
            Err(missing @ IdentityError::Missing { .. }) => extract(base)?.ok_or(missing)?,
            found => found?,
        };
        match variable(environment, ID_VARIABLE)? {
            Some(id) => parse_id(id).and_then(|id| identity.matching(id)).map_err(|e| e.at(ID_VARIABLE)),
            None => {
                parse_id(&written_id).and_then(|id| identity.matching(id)).map_err(|e| e.at(path.display()))
            }
        }
    }

    /// Parses a copy of `identity.json`.
    pub fn from_json(text: &str) -> Option<Self> {
        Self::from_private_key(serde_json::from_str::<RawIdentity>(text).ok()?.private_key.expose()).ok()
    }

    /// Returns the identity given by `CLUSTER_PRIVATEKEY`, if that variable is set.
    ///
    /// # Errors
    /// The variable is not a key, or `CLUSTER_ID` is the ID of another key.
    pub fn of_environment(environment: &Environment) -> Result<Option<Self>, IdentityError> {
        let Some(key) = variable(environment, KEY_VARIABLE)? else { return Ok(None) };
        let identity = Self::from_private_key(key).map_err(|error| error.at(KEY_VARIABLE))?;
        match variable(environment, ID_VARIABLE)? {
            Some(id) => {
                let id = parse_id(id).map_err(|error| error.at(ID_VARIABLE))?;
                identity.matching(id).map(Some)
            }
            None => Ok(Some(identity)),
        }
    }

    /// Returns the identity for a new peer: from `CLUSTER_PRIVATEKEY` if set, otherwise freshly generated.
    ///
    /// # Errors
    /// The environment has an invalid key, or an ID without its key.
    pub fn for_new_peer(environment: &Environment) -> Result<Self, IdentityError> {
        match (Self::of_environment(environment)?, variable(environment, ID_VARIABLE)?) {
            (Some(identity), _) => Ok(identity),
            (None, None) => Self::generate(),
            (None, Some(_)) => Err(IdentityError::Mismatch.at(ID_VARIABLE)),
        }
    }

    /// Writes the identity to a base folder, with mode 0600. A crash leaves no partial file.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn save(&self, base: &Path) -> Result<(), IdentityError> {
        let path = Self::path(base);
        let raw = RawIdentity {
            id: self.id().to_string(),
            private_key: SecretText::new(&self.expose_private_key()),
        };
        let mut text = Zeroizing::new(Vec::new());
        let pretty = serde_json::ser::PrettyFormatter::with_indent(b"    ");
        raw.serialize(&mut serde_json::Serializer::with_formatter(&mut *text, pretty))
            .map_err(io::Error::from)
            .and_then(|()| replace_file(&path, PRIVATE, &text))
            .map_err(|source| IdentityError::File { path, source })
    }
}

/// Reads `identity.json`. Returns the identity derived from `private_key`, and the `id` field, without checking that
/// they match.
fn read(path: &Path) -> Result<(Identity, String), IdentityError> {
    let bytes = match fs::read(path) {
        Ok(bytes) => Zeroizing::new(bytes),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return Err(IdentityError::Missing { path: path.to_owned() });
        }
        Err(source) => return Err(IdentityError::File { path: path.to_owned(), source }),
    };
    let text = text::decode(&bytes).map_err(|why| IdentityError::Text { path: path.to_owned(), why })?;
    let text = Zeroizing::new(text);
    // The parse error may quote the private key, so keep only its position.
    let raw: RawIdentity = serde_json::from_str(&text).map_err(|error| IdentityError::Form {
        path: path.to_owned(),
        line: error.line(),
        column: error.column(),
    })?;
    let identity = Identity::from_private_key(raw.private_key.expose()).map_err(|e| e.at(path.display()))?;
    Ok((identity, raw.id))
}

/// Copies the identity embedded in a legacy `service.json` to `identity.json`. Returns `None` if there is none.
fn extract(base: &Path) -> Result<Option<(Identity, String)>, IdentityError> {
    let files = ConfigFiles::of(base);
    let path = files.path(ConfigFormat::Json);
    let Some((identity, id)) = old_file::read(path)? else { return Ok(None) };
    identity.save(base)?;
    let saved = Identity::path(base);
    eprintln!(
        "NOTICE: identity information extracted from {} and saved as {}",
        path.display(),
        saved.display()
    );
    Ok(Some((identity, id)))
}

fn variable<'a>(environment: &'a Environment, name: &'static str) -> Result<Option<&'a str>, IdentityError> {
    environment
        .non_empty(name)
        .map(|value| value.to_str().ok_or(IdentityError::Variable { name }))
        .transpose()
}
