//! Writes a configuration as Go IPFS Cluster's `service.json` (reference/configuration.md#the-file).

use crate::{kind::Kind, sections::Config, table::Key};
use serde::{Serialize, Serializer};
use serde_json::{Value, json};
use zeroize::Zeroizing;

impl Config {
    /// Writes the configuration as a `service.json` with a section for `datastore`. Go IPFS Cluster needs the section
    /// of one of its own datastores, such as `pebble`. That section is written empty, so that Go uses its defaults.
    /// Keys marked `hidden` or `ours` are written only if they differ from their defaults. The text contains the
    /// secrets.
    pub fn to_json(&self, datastore: &str) -> Zeroizing<String> {
        let store = format!("datastore.{datastore}");
        let mut sections = self.sections();
        // A missing datastore section implies fjall with default settings, so omit a section that says only that.
        sections.retain(|it| {
            it.path != "datastore.fjall" || it.path == store || !it.keys.iter().all(Key::has_default)
        });
        let keys = sections.iter().flat_map(|section| &section.keys);
        let keys = keys.filter(|key| !((key.hidden || key.ours) && key.may_be_omitted()));
        let mut values: Vec<_> = keys.map(|key| (key.path.as_str(), shape(key))).collect();
        if sections.iter().all(|section| section.path != store) {
            values.push((&store, json!({})));
        }
        Zeroizing::new(serde_json::to_string_pretty(&Nested(values)).unwrap_or_default())
    }
}

/// Values by dotted path, serialised as nested objects in the given order. A `Value` would sort them by name.
struct Nested<'a>(Vec<(&'a str, Value)>);

impl Serialize for Nested<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        fn split(path: &str) -> (&str, &str) {
            path.split_once('.').unwrap_or((path, ""))
        }
        if let [("", value)] = &self.0[..] {
            return value.serialize(serializer);
        }
        let groups = self.0.chunk_by(|one, other| split(one.0).0 == split(other.0).0);
        serializer.collect_map(groups.map(|group| {
            let inner = group.iter().map(|(path, value)| (split(path).1, value.clone()));
            (split(group[0].0).0, Nested(inner.collect()))
        }))
    }
}

/// Converts a value to the form that Go expects: a list with a single address becomes a plain string, except in
/// `peer_addresses`, where Go accepts only a list.
fn shape(key: &Key) -> Value {
    match (&key.value, key.kind) {
        (Value::Array(items), Kind::Multiaddrs) if items.len() == 1 && key.name != "peer_addresses" => {
            items[0].clone()
        }
        (Value::Null, Kind::Secret) => "".into(),
        _ => key.value.clone(),
    }
}
