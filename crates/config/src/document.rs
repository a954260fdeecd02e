//! Collects the value of each key from the configuration file and the environment, along with any errors.

use crate::{
    consensus::ConsensusKind,
    environment::Environment,
    format::ConfigFormat,
    go_stores::{self, GO_STORES},
    mistake::{Mistake, Origin, describe, wrong},
    suggestion,
    syntax::Entry,
    table::{self, Section},
    variable,
};
use cluster_datastore::EngineKind;
use serde_json::{Value, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    path::PathBuf,
};

/// The sections that `init` writes only for a peer with an embedded node.
const NODE_SECTIONS: [&str; 2] = ["ipfs_connector.embedded", "api.gateway"];

/// The error message for a `service.toml` that configures one of Go IPFS Cluster's datastores.
const FOR_GO: &str = "this datastore belongs to the Go implementation; use [datastore.fjall]";

/// A configuration being loaded: the values from the file and the environment, and the errors found so far. Does not
/// implement `Debug`, because it holds secrets.
#[derive(Default)]
pub(crate) struct Document {
    /// The paths of the tables that are present.
    pub(crate) sections: BTreeSet<String>,
    /// The keys that are set, by path.
    pub(crate) values: BTreeMap<String, (Value, Origin)>,
    pub(crate) mistakes: Vec<Mistake>,
    /// Unknown keys of a `service.json`, which are ignored.
    pub(crate) warnings: Vec<Mistake>,
    /// The folder configured for each Go IPFS Cluster datastore, by datastore name.
    pub(crate) go_folders: BTreeMap<&'static str, PathBuf>,
    /// Names of the Go IPFS Cluster datastores (such as `pebble`) that have a non-empty section in the file.
    pub(crate) go_stores: Vec<&'static str>,
    /// What `~` stands for.
    pub(crate) home: Option<PathBuf>,
}

impl Document {
    /// Creates a document in which every key has its default. It contains all sections, except those for alternatives
    /// to `engine` and `consensus`, and those that [`Document::add_node`] and [`Document::add_https`] add.
    pub(crate) fn without_file(engine: EngineKind, consensus: ConsensusKind) -> Self {
        let store = if engine == EngineKind::Sled { "datastore.sled" } else { "datastore.fjall" };
        let is_there = |path: &String| match path.split('.').next() {
            Some("datastore") => path == store,
            Some("consensus") => path == consensus.section(),
            _ => !NODE_SECTIONS.contains(&path.as_str()) && path != "api.https",
        };
        let sections = table::SECTIONS.iter().map(|section| section.path.clone()).filter(is_there);
        Self { sections: sections.collect(), ..Self::default() }
    }

    /// Collects the values of a parsed file. A value of the wrong type is an error. An unknown key is an error in TOML,
    /// but only a warning in JSON.
    pub(crate) fn of_file(entries: &[Entry], format: ConfigFormat) -> Self {
        let mut document = Self::default();
        entries.iter().for_each(|entry| document.add_entry(entry, format));
        if !document.has("datastore.sled") {
            document.sections.insert("datastore.fjall".to_owned());
        }
        if format == ConfigFormat::Json {
            for key in document.present_sections().into_iter().flat_map(|section| &section.keys) {
                if let Some(value) = &key.missing_in_json {
                    document.values.entry(key.path.clone()).or_insert((value.clone(), Origin::Default));
                }
            }
        }
        document
    }

    fn add_entry(&mut self, Entry { path, line, value, depth }: &Entry, format: ConfigFormat) {
        let origin = Origin::Line(*line);
        if let Some(key) = table::find(path) {
            match key.kind.shape(value) {
                // Go IPFS Cluster treats an integer value of 0 as unset.
                Some(value) if format == ConfigFormat::Json && value == 0 => {}
                Some(value) => self.set(path, value, origin),
                None => {
                    let problem = wrong(describe(value, key.kind.is_secret()), key.kind.expected());
                    self.mistakes.push(Mistake::new(path, problem, origin));
                }
            }
        } else if let Some(store) = go_stores::with_section(path) {
            match format {
                ConfigFormat::Toml => self.mistakes.push(Mistake::new(path, FOR_GO, origin)),
                ConfigFormat::Json => self.note_go_store(store, value),
            }
        } else if table::is_table(path) && value.is_object() {
            self.sections.insert(path.clone());
        } else if table::is_table(path) || *depth == 0 {
            // Keep the value out of the error message, since it may be a misplaced secret.
            self.mistakes.push(Mistake::new(path, wrong(describe(value, true), "a table"), origin));
        } else {
            let advice =
                suggestion::closest(path).map_or("remove it".to_owned(), |it| format!("did you mean {it}?"));
            let unknown = Mistake::new(path, format!("unknown key; {advice}"), origin);
            match format {
                ConfigFormat::Toml => self.mistakes.push(unknown),
                ConfigFormat::Json => self.warnings.push(unknown),
            }
        }
    }

    /// Records the `folder` setting from a Go datastore's section, and ignores the rest of the section.
    fn note_go_store(&mut self, store: &'static str, section: &Value) {
        if *section != json!({}) {
            self.go_stores.push(store);
        }
        if let Some(folder) = section["folder"].as_str().filter(|folder| !folder.is_empty()) {
            self.go_folders.insert(store, folder.into());
        }
    }

    /// Overrides values with environment variables (reference/configuration.md#variables). A variable is ignored if its
    /// key belongs to a section that the configuration lacks.
    pub(crate) fn overlay(&mut self, environment: &Environment) {
        self.home = crate::environment::user_home(environment);
        for key in self.present_sections().into_iter().flat_map(|section| &section.keys) {
            let Some(value) = environment.get(&key.variable) else { continue };
            let origin = Origin::Variable(key.variable.clone());
            let problem = match value.to_str().map(|text| (text, variable::read(key.kind, text))) {
                Some((_, Some(value))) => {
                    self.set(&key.path, value, origin);
                    continue;
                }
                Some((text, None)) => {
                    wrong(describe(&text.into(), key.kind.is_secret()), variable::expected(key.kind))
                }
                None => wrong("bytes that are not text", key.kind.expected()),
            };
            self.mistakes.push(Mistake::new(&key.path, problem, origin));
        }
        for store in GO_STORES {
            let variable = format!("CLUSTER_{}_FOLDER", store.to_uppercase());
            if let Some(folder) = environment.non_empty(&variable) {
                self.go_folders.insert(store, folder.into());
            }
        }
    }

    /// Turns a published configuration into that of a follower (reference/cluster-follow.md#run). The sections that
    /// configure the publisher's own APIs, metrics, traces and embedded node are dropped. The follower
    /// has only a REST API with default settings, on a Unix socket.
    pub(crate) fn become_follower(&mut self, socket: &str) {
        let dropped = [
            "api",
            "observations",
            "ipfs_connector.embedded",
            "cluster.follower_storage_max",
            "cluster.follower_volunteer",
        ];
        let is_below = |path: &str, table: &str| {
            path.strip_prefix(table).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        let is_own = |path: &str| !dropped.iter().any(|table| is_below(path, table));
        self.sections.retain(|path| is_own(path));
        self.values.retain(|path, _| is_own(path));
        self.mistakes.retain(|mistake| is_own(&mistake.key));
        self.warnings.retain(|mistake| is_own(&mistake.key));
        self.sections.insert("api.restapi".to_owned());
        self.set("api.restapi.http_listen_multiaddress", json!([format!("/unix{socket}")]), Origin::Default);
    }

    /// Adds `section` with the settings of a file that must have no others.
    pub(crate) fn take_section_from(&mut self, entries: &[Entry], section: &str) -> Result<(), Vec<Mistake>> {
        let Self { values, mut mistakes, .. } = Self::of_file(entries, ConfigFormat::Toml);
        for (path, (_, origin)) in values.iter().filter(|(path, _)| !path.starts_with(section)) {
            let subject =
                if section == NODE_SECTIONS[0] { "the embedded node" } else { "the section cluster" };
            mistakes.push(Mistake::new(path, format!("this file is only for {subject}"), origin.clone()));
        }
        self.sections.insert(section.to_owned());
        self.values.extend(values);
        if mistakes.is_empty() { Ok(()) } else { Err(mistakes) }
    }

    /// Adds the embedded node and the gateway, with their defaults.
    pub(crate) fn add_node(&mut self) {
        self.sections.insert(NODE_SECTIONS[0].to_owned());
        self.add_gateway();
    }

    /// Adds HTTPS, and the gateway that it serves.
    pub(crate) fn add_https(&mut self) {
        self.sections.insert("api.https".to_owned());
        if !self.has(NODE_SECTIONS[1]) {
            self.add_gateway();
            // Kubo's own gateway has the default port.
            self.set("api.gateway.listen_multiaddress", json!([]), Origin::Default);
        }
    }

    fn add_gateway(&mut self) {
        self.sections.insert(NODE_SECTIONS[1].to_owned());
        // They are off by default, so that an upgrade opens nothing on an existing gateway.
        for key in ["api.gateway.websites", "api.gateway.routing_api"] {
            self.set(key, json!(true), Origin::Default);
        }
    }

    /// Sets `trusted_peers` to `"*"` (everyone), the default for a new cluster.
    pub(crate) fn trust_everyone(&mut self) {
        self.set("consensus.crdt.trusted_peers", json!(["*"]), Origin::Default);
    }

    fn set(&mut self, path: &str, value: Value, origin: Origin) {
        self.values.insert(path.to_owned(), (value, origin));
    }

    pub(crate) fn has(&self, section: &str) -> bool {
        self.sections.contains(section)
    }

    pub(crate) fn present_sections(&self) -> Vec<&'static Section> {
        table::SECTIONS.iter().filter(|section| !section.optional || self.has(&section.path)).collect()
    }

    pub(crate) fn origin(&self, path: &str) -> Origin {
        self.values.get(path).map_or(Origin::Default, |(_, origin)| origin.clone())
    }

    /// Records that the value which the key at `path` has is invalid.
    pub(crate) fn reject(&mut self, path: &str, found: impl Display, expected: impl Display) {
        self.mistakes.push(Mistake::new(path, wrong(found, expected), self.origin(path)));
    }

    /// Returns whether a mistake was found in a key whose path starts with `prefix`.
    pub(crate) fn has_mistake_in(&self, prefix: &str) -> bool {
        self.mistakes.iter().any(|mistake| mistake.key.starts_with(prefix))
    }
}
