//! Collects the value of each key from the configuration file and the environment, along with any errors.

use super::{
    consensus::ConsensusKind,
    environment::Environment,
    format::ConfigFormat,
    go_stores::{self, GO_STORES},
    layers::Layers,
    mistake::{Mistake, Origin, Problem},
    node::{Node, NodeValue, quote},
    sections::Config,
    suggestion, table, variable,
    walk::Walk,
};
use cluster_datastore::EngineKind;
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

/// Mutually exclusive sections, as `(parent table, section, alternative section)`. A peer uses exactly one of each
/// pair.
const CHOICES: [(&str, &str, &str); 2] = [("consensus", "crdt", "raft"), ("datastore", "fjall", "sled")];

/// The sections that `init` writes only for a peer with an embedded node.
const NODE_SECTIONS: [&str; 2] = ["ipfs_connector.embedded", "api.gateway"];

/// The error message for a `service.toml` that configures one of Go IPFS Cluster's datastores.
const FOR_GO: &str = "this datastore belongs to the Go implementation; use [datastore.fjall]";

/// A configuration being loaded: the values from the file and the environment, and the errors found so far. Does not
/// implement `Debug`, because it holds secrets.
pub(crate) struct Document {
    pub(super) layers: Layers,
    mistakes: Vec<Mistake>,
    format: ConfigFormat,
    /// Unknown keys of a `service.json`, which are ignored.
    pub(super) warnings: Vec<Mistake>,
    /// The folder configured for each Go IPFS Cluster datastore, by datastore name.
    pub(super) go_folders: BTreeMap<&'static str, PathBuf>,
    /// Names of the Go IPFS Cluster datastores (such as `pebble`) that have a non-empty section in the file.
    pub(super) go_stores: Vec<&'static str>,
}

impl Document {
    /// Creates a document in which every key has its default. It contains all sections, except those for alternatives
    /// to `engine` and `consensus`, and those that [`Document::add_node`] adds.
    pub(crate) fn without_file(engine: EngineKind, consensus: ConsensusKind) -> Self {
        let store = if engine == EngineKind::Sled { "datastore.sled" } else { "datastore.fjall" };
        let is_there = |path: &&str| match path.split('.').next() {
            Some("datastore") => *path == store,
            Some("consensus") => *path == consensus.section(),
            _ => !NODE_SECTIONS.contains(path),
        };
        let sections = table::SECTIONS.iter().map(|section| section.path).filter(is_there);
        Self::new(Layers::with_sections(sections), ConfigFormat::Toml)
    }

    fn new(layers: Layers, format: ConfigFormat) -> Self {
        let (mistakes, warnings) = (Vec::new(), Vec::new());
        Self { layers, mistakes, format, warnings, go_folders: BTreeMap::new(), go_stores: Vec::new() }
    }

    /// Collects the values of a parsed file. A value of the wrong type is an error. An unknown key is an error in TOML,
    /// but only a warning in JSON.
    pub(crate) fn of_file(root: &Node, format: ConfigFormat) -> Self {
        let mut document = Self::new(Layers::default(), format);
        document.read_table("", root);
        if !document.has("datastore.sled") {
            document.layers.add("datastore.fjall");
        }
        if format == ConfigFormat::Json {
            document.fill_as_go();
        }
        document
    }

    /// Fills in missing keys with the values that Go IPFS Cluster would use.
    fn fill_as_go(&mut self) {
        for section in table::SECTIONS.iter() {
            if section.optional && !self.has(section.path) {
                continue;
            }
            for key in &section.keys {
                if let (Some(value), None) = (&key.marks.missing_in_json, self.layers.value(&key.path)) {
                    self.layers.set(key.path.clone(), value.clone(), Origin::Default);
                }
            }
        }
    }

    /// Overrides values with environment variables (reference/configuration.md#variables). A variable is ignored if its
    /// key belongs to a section that the configuration lacks.
    pub(crate) fn overlay(&mut self, environment: &Environment) {
        for section in table::SECTIONS.iter() {
            if section.optional && !self.has(section.path) {
                continue;
            }
            for key in &section.keys {
                let Some(value) = environment.get(&key.variable) else { continue };
                let (path, origin) = (key.path.clone(), Origin::Variable(key.variable.clone()));
                match value.to_str().map(|text| (text, variable::read(key.kind, text))) {
                    Some((_, Some(value))) => self.layers.set(path, value.into(), origin),
                    Some((text, None)) => {
                        let hidden = key.kind.is_secret();
                        let found = if hidden { "a text (not shown)".to_owned() } else { quote(text) };
                        self.mistake(path, found, variable::expected(key.kind), origin);
                    }
                    None => {
                        let found = "bytes that are not text".to_owned();
                        self.mistake(path, found, key.kind.expected(), origin);
                    }
                }
            }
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
        let dropped = ["api", "observations", "ipfs_connector.embedded"];
        let is_below = |path: &str, table: &str| {
            path.strip_prefix(table).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        let is_own = |path: &str| !dropped.iter().any(|table| is_below(path, table));
        self.layers.retain(is_own);
        self.mistakes.retain(|mistake| is_own(&mistake.key));
        self.warnings.retain(|mistake| is_own(&mistake.key));
        self.layers.add("api.restapi");
        let listen = vec![format!("/unix{socket}")];
        self.layers.set("api.restapi.http_listen_multiaddress".to_owned(), listen.into(), Origin::Default);
    }

    /// Adds the embedded node and the gateway, with their defaults.
    pub(crate) fn add_node(&mut self) {
        NODE_SECTIONS.into_iter().for_each(|section| self.layers.add(section));
    }

    /// Sets `trusted_peers` to `"*"` (everyone), the default for a new cluster.
    pub(crate) fn trust_everyone(&mut self) {
        self.layers.set("consensus.crdt.trusted_peers".to_owned(), vec!["*"].into(), Origin::Default);
    }

    pub(crate) fn has(&self, section: &str) -> bool {
        self.layers.has(section)
    }

    /// Validates the values and builds a `Config`, or returns all errors. Paths of secret files are relative to `base`.
    pub(crate) fn check(mut self, base: &Path) -> Result<Config, Vec<Mistake>> {
        self.settle_choices();
        self.settle_secrets();
        let mut config = Config::default();
        let mut mistakes = self.mistakes;
        mistakes.extend(Walk::read(&mut config, &self.layers, base));
        // Sort by line number. Errors without one, such as those in environment variables, come last.
        mistakes.sort_by_key(|mistake| match mistake.origin {
            Origin::Line(line) => line,
            Origin::Variable(_) | Origin::Default => usize::MAX,
        });
        if mistakes.is_empty() { Ok(config) } else { Err(mistakes) }
    }

    /// Records an error if two mutually exclusive sections are both present. Drops one of the two, so that the rest of
    /// the configuration can still be validated.
    fn settle_choices(&mut self) {
        for (group, one, other) in CHOICES {
            let (one, other) = (format!("{group}.{one}"), format!("{group}.{other}"));
            if self.has(&one) && self.has(&other) {
                self.layers.remove(&one);
                let found = format!("a section beside [{one}]");
                self.mistake(other, found, &format!("one {group}"), Origin::Default);
            }
        }
    }

    /// Resolves conflicts between a secret key and its `_file` variant, such as `secret` and `secret_file`. An
    /// environment variable wins over the configuration file; setting both in the same source is an error.
    fn settle_secrets(&mut self) {
        for secret in table::keys().filter(|key| key.kind.is_secret()) {
            let file = format!("{}_file", secret.path);
            let has_file = self.layers.value(&file).is_some_and(|path| !path.is_empty());
            if !has_file || self.layers.value(&secret.path).is_none() {
                continue;
            }
            let origin = self.layers.origin(&file);
            let is_variable = |origin: &Origin| matches!(origin, Origin::Variable(_));
            match (is_variable(&self.layers.origin(&secret.path)), is_variable(&origin)) {
                (false, true) => self.layers.unset(&secret.path),
                (true, false) => self.layers.unset(&file),
                (true, true) | (false, false) => {
                    self.layers.unset(&file);
                    let name = &secret.name;
                    let expected = format!("only one of {name} and {name}_file");
                    self.mistake(file, format!("{name} as well"), &expected, origin);
                }
            }
        }
    }

    fn mistake(&mut self, key: String, found: String, expected: &str, origin: Origin) {
        let problem = Problem::Value { found, expected: expected.to_owned() };
        self.mistakes.push(Mistake { key, problem, origin });
    }

    fn read_table(&mut self, path: &str, node: &Node) {
        let NodeValue::Table(entries) = &node.value else {
            // Keep the value out of the error message, since it may be a misplaced secret.
            self.mistake(path.to_owned(), node.describe(true), "a table", Origin::Line(node.line));
            return;
        };
        if let Some(section) = table::section(path) {
            self.layers.add(section.path);
        }
        for (name, entry) in entries {
            let path = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
            let origin = Origin::Line(entry.name_line);
            if let Some(key) = table::find(&path) {
                match key.kind.shape(&entry.node) {
                    // Go IPFS Cluster treats an integer value of 0 as unset.
                    Some(value) if self.format == ConfigFormat::Json && value == 0 => {}
                    Some(value) => self.layers.set(path, value.into(), origin),
                    None => {
                        let found = entry.node.describe(key.kind.is_secret());
                        self.mistake(path, found, key.kind.expected(), origin);
                    }
                }
            } else if let Some(store) = go_stores::with_section(&path) {
                match self.format {
                    ConfigFormat::Toml => {
                        let problem = Problem::Refused { reason: FOR_GO };
                        self.mistakes.push(Mistake { key: path, problem, origin });
                    }
                    ConfigFormat::Json => self.note_go_store(store, &entry.node),
                }
            } else if table::is_table(&path) {
                self.read_table(&path, &entry.node);
            } else {
                let suggestion = suggestion::closest(&path);
                let unknown = Mistake { key: path, problem: Problem::Unknown { suggestion }, origin };
                match self.format {
                    ConfigFormat::Toml => self.mistakes.push(unknown),
                    ConfigFormat::Json => self.warnings.push(unknown),
                }
            }
        }
    }

    /// Records the `folder` setting from a Go datastore's section, and ignores the rest of the section.
    fn note_go_store(&mut self, store: &'static str, node: &Node) {
        let folder = match &node.value {
            NodeValue::Table(entries) if entries.is_empty() => return,
            NodeValue::Table(entries) => entries.get("folder").map(|entry| &entry.node.value),
            _ => None,
        };
        self.go_stores.push(store);
        if let Some(NodeValue::Text(folder)) = folder
            && !folder.is_empty()
        {
            self.go_folders.insert(store, folder.into());
        }
    }
}
