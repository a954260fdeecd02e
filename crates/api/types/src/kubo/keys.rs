//! The answers of Kubo's calls about keys and names.

use serde::Serialize;

/// The answer of `key/gen` and `key/import`.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Key {
    /// What its owner calls it.
    pub name: String,
    /// Its address below `/ipns/`.
    pub id: String,
}

/// The answer of `key/list` and `key/rm`.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct KeyList {
    /// The keys.
    pub keys: Vec<Key>,
}

/// The answer of `key/rename`.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct RenamedKey {
    /// Its old name.
    pub was: String,
    /// Its new name.
    pub now: String,
    /// Its address below `/ipns/`.
    pub id: String,
    /// Whether another key was deleted for it.
    pub overwrite: bool,
}

/// The answer of `name/publish`.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Published {
    /// The address below `/ipns/`.
    pub name: String,
    /// The path that it leads to.
    pub value: String,
}
