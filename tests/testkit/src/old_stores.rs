//! The stores of earlier releases in `tests/fixtures/stores`.

use crate::files::files_below;
use anyhow::Result;
use data_encoding::{BASE64, HEXLOWER};
use std::{fs, path::Path};

/// Returns the identity to which the stores belong: the Ed25519 key whose seed is all zeros.
///
/// # Errors
/// Never: the key is valid hexadecimal.
pub fn owner() -> Result<serde_json::Value> {
    let public = "3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29";
    let pair = HEXLOWER.decode(format!("08011240{}{public}", "00".repeat(32)).as_bytes())?;
    let id = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN";
    Ok(serde_json::json!({ "id": id, "private_key": BASE64.encode(&pair) }))
}

/// Copies a store, because opening it would convert it.
///
/// # Errors
/// When a file cannot be copied.
pub fn copy_store(from: &Path, to: &Path) -> Result<()> {
    for file in files_below(from)? {
        let copy = to.join(file.strip_prefix(from)?);
        // Git keeps no empty folders, such as that for the tables of a keyspace without rows.
        let folder =
            if file.ends_with("current") { copy.with_file_name("tables") } else { copy.with_file_name("") };
        fs::create_dir_all(folder)?;
        fs::copy(file, copy)?;
    }
    Ok(())
}
