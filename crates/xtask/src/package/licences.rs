//! The licences of the libraries inside the programs. Most of them demand that their text goes with each copy.

use super::PROGRAMS;
use crate::{Result, cargo::cargo, process::output};
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

/// Returns a list of the libraries, and then each text once, below the libraries that have it.
pub(crate) fn of_libraries(triple: &str) -> Result<String> {
    // `cargo metadata` knows the folders, but also lists what only the tests use.
    let mut tree = cargo(&["tree", "--locked", "--edges=normal", "--prefix=none", "--target", triple]);
    let tree = output(tree.args(PROGRAMS.iter().flat_map(|name| ["--package", name])))?;
    let used = BTreeSet::from_iter(tree.lines().filter_map(|line| line.split(" (").next()));
    let metadata =
        output(&mut cargo(&["metadata", "--locked", "--format-version=1", "--filter-platform", triple]))?;
    let metadata: Value = serde_json::from_str(&metadata)?;

    let mut page = String::from(
        "The programs are built from these libraries. Their source is in Rust's package registry.\n\n",
    );
    let mut texts: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for package in metadata["packages"].as_array().ok_or("cargo lists no packages")? {
        let field = |name: &str| package[name].as_str().unwrap_or_default();
        let name = format!("{} v{}", field("name"), field("version"));
        if package["source"].is_null() || !used.contains(name.as_str()) {
            continue;
        }
        page += &format!("{name}: {}\n", package["license"].as_str().unwrap_or("see below"));
        for text in texts_in(&Path::new(field("manifest_path")).with_file_name(""))? {
            texts.entry(text).or_default().insert(name.clone());
        }
    }
    for (text, names) in texts {
        page += &format!("\n======== {}\n\n{text}\n", Vec::from_iter(names).join(", "));
    }
    Ok(page)
}

/// Also looks in subfolders, where libraries keep the C code that they bring along.
fn texts_in(folder: &Path) -> Result<Vec<String>> {
    let mut texts = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().to_uppercase();
        let is_licence =
            ["LICEN", "COPYING", "COPYRIGHT", "NOTICE"].iter().any(|start| name.starts_with(start));
        if entry.file_type()?.is_dir() {
            texts.extend(texts_in(&entry.path())?);
        } else if is_licence && !name.ends_with(".RS") {
            texts.push(String::from_utf8_lossy(&fs::read(entry.path())?).trim().to_owned());
        }
    }
    Ok(texts)
}
