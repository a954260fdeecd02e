//! The table of all known keys (reference/configuration.md), taken from the JSON Schema of [`Config`].

use crate::{kind::Kind, sections::Config};
use schemars::generate::SchemaSettings;
use serde_json::Value;
use std::sync::LazyLock;

/// A section of the configuration.
#[derive(Clone)]
pub(crate) struct Section {
    /// Dotted path of the table (`api.restapi`).
    pub(crate) path: String,
    /// Whether omitting the section disables its component (reference/cluster-service.md#daemon).
    pub(crate) optional: bool,
    /// The doc comment, on one line.
    pub(crate) about: String,
    /// The section's keys in file order, with the keys of nested tables last.
    pub(crate) keys: Vec<Key>,
}

/// A key and its value. Does not implement `Debug`, because the value may be a secret.
#[derive(Clone)]
pub(crate) struct Key {
    /// The name relative to the section; `table.key` for a key in a nested table.
    pub(crate) name: String,
    /// The full dotted path, such as `cluster.secret`.
    pub(crate) path: String,
    /// The environment variable that overrides the key (reference/configuration.md#variables).
    pub(crate) variable: String,
    pub(crate) kind: Kind,
    /// The doc comment.
    pub(crate) about: String,
    /// Omit the key from generated files while it has its default value.
    pub(crate) hidden: bool,
    /// Go IPFS Cluster does not have this key, so omit it from `service.json` while it has its default value.
    pub(crate) ours: bool,
    /// What Go IPFS Cluster assumes if a `service.json` omits the key, if that differs from our default.
    pub(crate) missing_in_json: Option<Value>,
    /// The default in [`SECTIONS`], and the configured value in [`Config::sections`]. Null if the key is unset.
    pub(crate) value: Value,
}

/// All sections in file order, including those that exclude each other, such as `consensus.crdt` and `consensus.raft`.
pub(crate) static SECTIONS: LazyLock<Vec<Section>> = LazyLock::new(|| {
    let settings =
        SchemaSettings::default().for_serialize().with(|settings| settings.inline_subschemas = true);
    let schema = settings.into_generator().into_root_schema_for::<Config>();
    fields(schema.as_value()).map(|(path, schema)| Section::of(path, schema)).collect()
});

/// Lists the fields of a struct in the order of their declaration. `required` keeps that order; `properties` is sorted.
fn fields(schema: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let names = schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
    names.map(|name| (name, &schema["properties"][name]))
}

fn comment(schema: &Value) -> Vec<&str> {
    schema["description"].as_str().unwrap_or_default().lines().map(str::trim_start).collect()
}

impl Section {
    fn of(path: &str, schema: &Value) -> Self {
        let optional = schema["type"][1] == "null";
        let about = comment(schema).join(" ");
        let mut section = Self { path: path.to_owned(), optional, about, keys: Vec::new() };
        section.add_keys("", schema);
        section
    }

    fn add_keys(&mut self, prefix: &str, table: &Value) {
        for (field, schema) in fields(table) {
            let name = format!("{prefix}{field}");
            if schema.get("properties").is_some() {
                self.add_keys(&format!("{name}."), schema);
                continue;
            }
            let mut key = Key {
                path: format!("{}.{name}", self.path),
                variable: self.variable(&name),
                name,
                kind: Kind::of(schema),
                about: comment(schema).join("\n"),
                hidden: schema["hidden"] == true,
                ours: schema["ours"] == true,
                missing_in_json: schema.get("missing_in_json").cloned(),
                value: Value::Null,
            };
            // Sections that share a struct override its defaults with `defaults`.
            key.set(table["defaults"].get(field).unwrap_or(&schema["default"]));
            self.keys.push(key);
        }
    }

    fn variable(&self, name: &str) -> String {
        let secret = |key: &&Key| key.kind.is_secret() && name.strip_suffix("_file") == Some(&key.name);
        if let Some(secret) = self.keys.iter().find(secret) {
            return format!("{}_FILE", secret.variable);
        }
        let component = self.path.split_once('.').map_or(String::new(), |(_, last)| format!("{last}_"));
        format!("CLUSTER_{component}{}", name.replace('_', "").replace('.', "_")).to_uppercase()
    }
}

impl Key {
    fn set(&mut self, value: &Value) {
        // Text keys that are not hidden are always written, so an unset one is `""`.
        let is_blank = value.is_null() && self.kind == Kind::Text && !self.hidden;
        self.value = if is_blank { "".into() } else { value.clone() };
    }

    pub(crate) fn has_default(&self) -> bool {
        find(&self.path).is_some_and(|default| default.value == self.value)
    }

    /// Returns whether a file means the same without this key.
    pub(crate) fn may_be_omitted(&self) -> bool {
        is_unset(&self.value) || self.value.as_array().is_some_and(Vec::is_empty) || self.has_default()
    }
}

impl Config {
    /// Lists the sections that are present, with the values of their keys.
    pub(crate) fn sections(&self) -> Vec<Section> {
        let all = serde_json::to_value(self).unwrap_or_default();
        let mut sections: Vec<_> = SECTIONS.iter().filter(|it| !all[&it.path].is_null()).cloned().collect();
        for Section { path, keys, .. } in &mut sections {
            let value = |name: &str| name.split('.').fold(&all[&*path], |table, name| &table[name]);
            for key in keys {
                // A secret that comes from a file of its own must not be copied into the configuration file.
                let is_in_file = key.kind.is_secret() && !is_unset(value(&format!("{}_file", key.name)));
                key.set(if is_in_file { &Value::Null } else { value(&key.name) });
            }
        }
        sections
    }
}

pub(crate) fn is_unset(value: &Value) -> bool {
    value.is_null() || value == ""
}

pub(crate) fn keys() -> impl Iterator<Item = &'static Key> {
    SECTIONS.iter().flat_map(|section| &section.keys)
}

pub(crate) fn find(path: &str) -> Option<&'static Key> {
    keys().find(|key| key.path == path)
}

/// Returns whether `path` names a table that contains known keys, directly or in nested tables.
pub(crate) fn is_table(path: &str) -> bool {
    keys().any(|key| key.path.strip_prefix(path).is_some_and(|rest| rest.starts_with('.')))
}
