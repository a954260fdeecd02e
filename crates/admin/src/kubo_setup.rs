//! What a Kubo has besides content and keys: its settings, and the other files in its folder (moving-from-kubo.md#what-moves).
//! `ipfs adopt` and `ipfs move` both go through it. Whatever is not known here is named as left behind.

mod settings;

use cluster_config::{Config, EmbeddedConfig};
use cluster_runtime::{READABLE, make_private_folder, replace_keeping_copy};
use serde_json::Value;
use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};
use walkdir::WalkDir;

/// Not in the configuration, which a running peer does not read again, and which may be read-only or come from a URL.
const IMPORT_FILE: &str = "kubo-import.json";

/// What is wrong with a block that Kubo refuses to read.
pub(crate) const DENIED: &str = "is on a denylist (to copy it, start Kubo with IPFS_CONTENT_BLOCKING_DISABLE=1 and --offline. The peer will deny it too)";

/// Why a Kubo's setup cannot be taken over.
#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    /// Its content would become public.
    #[error(
        "this Kubo has a swarm.key, so its content is private, but {0}. Nothing was changed. If everybody may read that content, add --allow-public"
    )]
    Private(String),
    /// A file cannot be read or written.
    #[error("{path}: {1}", path = .0.display())]
    File(PathBuf, io::Error),
}

fn at(path: &Path) -> impl Fn(io::Error) -> SetupError {
    move |error| SetupError::File(path.to_owned(), error)
}

/// Returns the settings `Import.…` of the node in `base`: the configured ones, and else those that came from a Kubo.
pub fn import_settings(base: &Path, node: &EmbeddedConfig) -> BTreeMap<String, String> {
    adopted_import(base).into_iter().chain(node.import.clone()).collect()
}

fn adopted_import(base: &Path) -> BTreeMap<String, String> {
    fs::read(base.join(IMPORT_FILE))
        .ok()
        .and_then(|file| serde_json::from_slice(&file).ok())
        .unwrap_or_default()
}

pub(crate) struct KuboSetup<'a> {
    pub(crate) config: &'a Value,
    /// `None` if it is on another machine, or not readable.
    pub(crate) folder: Option<&'a Path>,
}

/// What becomes of a [`KuboSetup`].
#[derive(Default)]
pub(crate) struct SetupPlan {
    files: Vec<(PathBuf, Vec<u8>)>,
    pub(crate) carried: Vec<String>,
    pub(crate) left: Vec<String>,
}

impl SetupPlan {
    /// Writes the files. Returns whether any has changed.
    pub(crate) fn apply(&self) -> Result<bool, SetupError> {
        let mut has_changed = false;
        for (path, content) in
            self.files.iter().filter(|(path, content)| fs::read(path).ok().as_ref() != Some(content))
        {
            path.parent()
                .map_or(Ok(()), make_private_folder)
                .and_then(|()| replace_keeping_copy(path, READABLE, content))
                .map_err(at(path))?;
            has_changed = true;
        }
        Ok(has_changed)
    }
}

impl KuboSetup<'_> {
    pub(crate) fn is_private(&self) -> bool {
        self.folder.is_some_and(|folder| folder.join("swarm.key").symlink_metadata().is_ok())
    }

    /// Decides about each setting and file, for the peer in `base`. Changes nothing.
    pub(crate) fn plan(
        &self,
        base: &Path,
        peer: &Config,
        node: &EmbeddedConfig,
    ) -> Result<SetupPlan, SetupError> {
        let mut plan = SetupPlan { left: settings::left_behind(self.config), ..SetupPlan::default() };
        self.plan_import(base, node, &mut plan);
        let Some(folder) = self.folder else {
            plan.left.push(
                "any denylists, swarm.key and other files in Kubo's folder, which cannot be read here"
                    .to_owned(),
            );
            return Ok(plan);
        };
        self.plan_denylists(folder, &base.join(&peer.cluster.denylist_folder), &mut plan)?;
        for entry in fs::read_dir(folder).map_err(at(folder))? {
            let name = entry.map_err(at(folder))?.file_name().to_string_lossy().into_owned();
            plan.left.push(match name.as_str() {
                // Dealt with here, or read through Kubo.
                "config" | "denylists" | "keystore" => continue,
                _ if is_datastore(&self.config["Datastore"]["Spec"], &name) => continue,
                // Kubo's bookkeeping and caches.
                "api" | "autoconf" | "datastore_spec" | "gateway" | "provider-keystore" | "repo.lock"
                | "telemetry_uuid" | "version" => continue,
                "swarm.key" => {
                    "swarm.key: the nodes of that private swarm cannot connect to this peer".to_owned()
                }
                "p2p-forge-certs" => "the certificates of AutoTLS: see api.https".to_owned(),
                _ => format!("{name:?} in Kubo's folder"),
            });
        }
        Ok(plan)
    }

    fn plan_import(&self, base: &Path, node: &EmbeddedConfig, plan: &mut SetupPlan) {
        let of_kubo = settings::import(self.config);
        let mut adopted = adopted_import(base);
        // Those of a second Kubo would change the CIDs for the programs of the first.
        if adopted.is_empty() && !of_kubo.is_empty() {
            adopted.clone_from(&of_kubo);
            plan.files
                .push((base.join(IMPORT_FILE), serde_json::to_vec_pretty(&adopted).unwrap_or_default()));
        }
        adopted.extend(node.import.clone());
        for key in EmbeddedConfig::IMPORT_KEYS {
            let value = of_kubo.get(key);
            let setting = format!("Import.{key} = {}", value.map_or("the default", String::as_str));
            if value != adopted.get(key) {
                plan.left.push(format!(
                    "{setting}: this peer's differs, so a file may get another CID. See ipfs_connector.embedded.import"
                ));
            } else if let Some(value) = value {
                if !mfs_follows(key, value) {
                    plan.left
                        .push(format!("{setting} for the MFS: what `ipfs files` writes may get another CID"));
                }
                plan.carried.push(setting);
            }
        }
    }

    /// The peer reads `/etc/ipfs/denylists` by itself. The other folders go with Kubo, or belong to another user.
    fn plan_denylists(&self, folder: &Path, own: &Path, plan: &mut SetupPlan) -> Result<(), SetupError> {
        let id = self.config["Identity"]["PeerID"].as_str().unwrap_or_default().replace(['/', '.'], "");
        let variable = |name| std::env::var_os(name).map(PathBuf::from);
        // Which user runs Kubo is not known: that of this command, or the one whose home has its folder.
        let places = [
            ("config", Some(folder.join("../.config/ipfs"))),
            (
                "home",
                variable("XDG_CONFIG_HOME")
                    .or(variable("HOME").map(|home| home.join(".config")))
                    .map(|it| it.join("ipfs")),
            ),
            ("repo", Some(folder.to_owned())),
        ];
        let mut seen = std::collections::HashSet::new();
        for (label, place) in places {
            let lists = place.and_then(|place| place.join("denylists").canonicalize().ok());
            let Some(lists) = lists.filter(|lists| seen.insert(lists.clone())) else { continue };
            if own.canonicalize().is_ok_and(|own| own.starts_with(&lists)) {
                plan.left.push(format!(
                    "the denylists in {}, which is also this peer's cluster.denylist_folder",
                    lists.display()
                ));
                continue;
            }
            for entry in WalkDir::new(&lists).follow_links(true).sort_by_file_name() {
                let path = entry.map_err(io::Error::from).map_err(at(&lists))?.into_path();
                if path.is_file() && path.extension().is_some_and(|ending| ending == "deny") {
                    // First in order, so that the peer's own lists can lift their rules.
                    let copy = own
                        .join(format!("0-kubo-{id}/{label}"))
                        .join(path.strip_prefix(&lists).unwrap_or(&path));
                    plan.files.push((copy, fs::read(&path).map_err(at(&path))?));
                    plan.carried.push(format!("the denylist {}", path.display()));
                } else if !path.is_dir() {
                    plan.left.push(format!("{}, which Kubo does not read", path.display()));
                }
            }
        }
        Ok(())
    }
}

/// The MFS cuts chunks of a fixed size, and shards folders by Kubo's defaults.
fn mfs_follows(key: &str, value: &str) -> bool {
    match key {
        "UnixFSChunker" => value.starts_with("size-"),
        "UnixFSDirectoryMaxLinks" => value == "0",
        "UnixFSHAMTDirectoryMaxFanout" => value == "256",
        "UnixFSHAMTDirectorySizeEstimation" => value == "links",
        "UnixFSHAMTDirectorySizeThreshold" => matches!(value, "256KiB" | "262144"),
        _ => true,
    }
}

fn is_datastore(spec: &Value, name: &str) -> bool {
    let mut parts = spec["mounts"].as_array().into_iter().flatten().chain(spec.get("child"));
    spec["path"] == name || parts.any(|part| is_datastore(part, name))
}
