//! The file into which `state export --tables` writes the rows of the tables (internals/tables.md#backups-and-exports).

use crate::{StateError, output};
use cluster_core::{
    ports::datastore::Datastore,
    tables::{Rows, Spec, Version, stored},
};
use cluster_runtime::{PRIVATE, READABLE};
use data_encoding::BASE64;
use serde::{Deserialize, Serialize};
use std::{io, path::Path};

#[derive(Serialize, Deserialize)]
struct Line {
    name: String,
    /// In Base64; empty in a tombstone.
    value: String,
    time: u64,
    author: String,
}

pub(crate) fn write(
    store: &dyn Datastore,
    kind: &output::Kind,
    file: &Path,
    with_guarded: bool,
) -> Result<(), StateError> {
    let all = stored::all_rows(&*store.snapshot()?)?;
    let (rows, mode) = if with_guarded { (all, PRIVATE) } else { (all.open(), READABLE) };
    output::write_file(kind, file, mode, |out| {
        rows.iter().try_for_each(|(name, Version { val, marker: (time, author) })| {
            let line = Line {
                name: name.to_owned(),
                value: BASE64.encode(val),
                time: *time,
                author: author.to_string(),
            };
            let text = serde_json::to_string(&line).map_err(|error| out.failed(error.into()))?;
            out.write((text + "\n").as_bytes())
        })
    })
}

pub(crate) fn read(file: &Path) -> Result<Rows, StateError> {
    let failed = |source| StateError::File { action: "read", path: file.to_owned(), source };
    let row = |text: &str| {
        let Line { name, value, time, author } = serde_json::from_str(text).ok()?;
        let version =
            Version { val: BASE64.decode(value.as_bytes()).ok()?, marker: (time, author.parse().ok()?) };
        Spec::of(&name).map(|_| (name, version))
    };
    let text = cluster_core::text::read(file).map_err(failed)?;
    let lines = (1_u64..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty());
    let unreadable = |number| {
        failed(io::Error::other(format!("line {number} is no row of a table that this release knows")))
    };
    lines.map(|(number, line)| row(line).ok_or_else(|| unreadable(number))).collect()
}
