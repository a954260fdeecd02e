//! The deliberate defects of `tests/sim/defects.toml`, and how they are patched into a copy of the source.

pub mod command;

use anyhow::{Context, Result, bail, ensure};
use serde::Deserialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};
use walkdir::WalkDir;

/// The environment variable that names the defect which a patched program switches on.
pub const SWITCH: &str = "CLUSTER_DEFECT";

/// The root of the crate that gets the switch. All patched crates depend on it.
const SWITCH_FILE: &str = "crates/core/src/lib.rs";

/// All deliberate defects.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Defects {
    #[serde(rename = "defect")]
    all: Vec<Defect>,
}

/// A bug that a simulator must catch.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Defect {
    /// The name for the command line and for [`SWITCH`].
    pub name: String,
    /// What goes wrong.
    pub what: String,
    /// Each of these simulators must catch it.
    pub caught_by: Vec<Simulator>,
    #[serde(rename = "patch")]
    patches: Vec<Patch>,
}

/// A simulator that catches defects.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Simulator {
    /// Simulates the Merkle-CRDT and the tracker.
    Crdt,
    /// Simulates Raft.
    Raft,
    /// Simulates whole peers under an operator who follows recovery procedures.
    Recovery,
    /// Simulates whole peers among outsiders.
    Trust,
    /// Simulates whole peers with real embedded nodes.
    Deletion,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Patch {
    file: PathBuf,
    find: String,
    put: String,
}

/// Returns the root folder of the workspace.
pub fn workspace() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

impl Simulator {
    /// Returns its subcommand.
    pub fn name(self) -> &'static str {
        match self {
            Self::Crdt => "crdt",
            Self::Raft => "raft",
            Self::Recovery => "recovery",
            Self::Trust => "trust",
            Self::Deletion => "deletion",
        }
    }
}

impl Defects {
    /// Reads `tests/sim/defects.toml`.
    ///
    /// # Errors
    /// If the file is malformed, a name occurs twice, or a defect lacks a patch or a simulator.
    pub fn read() -> Result<Self> {
        let defects: Self = toml::from_str(&read("tests/sim/defects.toml".as_ref())?)?;
        let mut names = BTreeSet::new();
        for Defect { name, caught_by, patches, .. } in &defects.all {
            ensure!(names.insert(name), "two defects are named {name}");
            ensure!(!caught_by.is_empty() && !patches.is_empty(), "{name} needs a simulator and a patch");
        }
        Ok(defects)
    }

    /// Returns the defects with these names, or all if there are no names.
    ///
    /// # Errors
    /// If a name is unknown.
    pub fn named(&self, names: &[String]) -> Result<Vec<&Defect>> {
        if names.is_empty() {
            return Ok(self.all.iter().collect());
        }
        let find = |name: &String| {
            let found = self.all.iter().find(|defect| defect.name == *name);
            found.with_context(|| format!("tests/sim/defects.toml has no defect named {name}"))
        };
        names.iter().map(find).collect()
    }

    /// Applies all patches in memory, and returns the changed files by their paths in the workspace.
    ///
    /// # Errors
    /// If a patch does not apply.
    pub fn patched_files(&self) -> Result<BTreeMap<PathBuf, String>> {
        let switch = format!(
            "extern crate self as cluster_core;
            #[doc(hidden)]
            pub fn is_defect_on(name: &str) -> bool {{
                static ON: std::sync::OnceLock<String> = std::sync::OnceLock::new();
                ON.get_or_init(|| std::env::var({SWITCH:?}).unwrap_or_default()) == name
            }}"
        );
        let mut files = BTreeMap::from([(PathBuf::from(SWITCH_FILE), read(SWITCH_FILE.as_ref())? + &switch)]);
        for Defect { name, patches, .. } in &self.all {
            for patch in patches {
                let text = files.remove(&patch.file).map_or_else(|| read(&patch.file), Ok);
                let text = text.and_then(|text| patch.apply(name, &text)).with_context(|| {
                    format!("{name} of tests/sim/defects.toml does not apply to {}", patch.file.display())
                })?;
                files.insert(patch.file.clone(), text);
            }
        }
        Ok(files)
    }

    /// Makes `copy` a patched copy of the workspace. Files that are right already stay untouched, so that cargo builds
    /// only what has changed.
    ///
    /// # Errors
    /// If a patch does not apply, or a file cannot be read or written.
    pub fn write_copy(&self, copy: &Path) -> Result<()> {
        let mut patched = self.patched_files()?;
        let files = source_files(&workspace())?;
        fs::create_dir_all(copy)?;
        for gone in source_files(copy)?.difference(&files) {
            fs::remove_file(copy.join(gone))?;
        }
        for file in &files {
            let bytes = match patched.remove(file) {
                Some(text) => text.into_bytes(),
                None => fs::read(workspace().join(file))?,
            };
            let to = copy.join(file);
            if !fs::read(&to).is_ok_and(|old| old == bytes) {
                fs::create_dir_all(to.parent().unwrap_or(copy))?;
                fs::write(to, bytes)?;
            }
        }
        Ok(())
    }
}

impl Patch {
    fn apply(&self, defect: &str, text: &str) -> Result<String> {
        ensure!(self.put.contains("DEFECT"), "`put` lacks DEFECT, so the defect would always be on");
        // White space is ignored, so that a patch survives when rustfmt indents or wraps the code differently.
        let visible = |text: &str| -> (Vec<usize>, Vec<u8>) {
            text.bytes().enumerate().filter(|(_, byte)| !byte.is_ascii_whitespace()).unzip()
        };
        let (offsets, code) = visible(text);
        let (_, find) = visible(&self.find);
        ensure!(!find.is_empty(), "`find` is empty");
        let starts: Vec<usize> = (0..code.len()).filter(|at| code[*at..].starts_with(&find)).collect();
        let [at] = starts[..] else { bail!("`{}` occurs {} times, not once", self.find, starts.len()) };
        let start = offsets[at];
        let end = offsets[at + find.len() - 1] + 1;
        let put = self.put.replace("DEFECT", &format!("cluster_core::is_defect_on({defect:?})"));
        Ok([&text[..start], &put.replace("FOUND", &text[start..end]), &text[end..]].concat())
    }
}

fn read(file: &Path) -> Result<String> {
    fs::read_to_string(workspace().join(file)).with_context(|| format!("cannot read {}", file.display()))
}

/// Lists the files below `root`, except for hidden ones and for cargo's output, which holds the copy itself.
fn source_files(root: &Path) -> Result<BTreeSet<PathBuf>> {
    let entries = WalkDir::new(root).min_depth(1).into_iter().filter_entry(|entry| {
        let name = entry.file_name().to_string_lossy();
        !name.starts_with('.')
            && name != "target"
            && name != "node_modules"
            && !entry.path().join("CACHEDIR.TAG").exists()
    });
    let mut files = BTreeSet::new();
    for entry in entries {
        let entry = entry?;
        if entry.file_type().is_file() {
            files.insert(entry.path().strip_prefix(root)?.to_owned());
        }
    }
    Ok(files)
}
