//! Writes a configuration as Go IPFS Cluster's `service.json` (reference/configuration.md#the-file).

use super::{key_value::KeyValue, kind::Kind, sections::Config, table, walk::FoundKey};
use serde_json::Value;
use zeroize::Zeroizing;

/// A JSON object being built. Its plain values are written before its nested objects, each in insertion order.
#[derive(Default)]
struct Table {
    values: Vec<(String, KeyValue)>,
    tables: Vec<(String, Table)>,
}

impl Config {
    /// Writes the configuration as a `service.json` with a section for `datastore`. Go IPFS Cluster needs the section
    /// of one of its own datastores, such as `pebble`. That section is written empty, so that Go uses its defaults.
    /// Keys marked `hidden` or `ours` are written only if they differ from their defaults. The text contains the
    /// secrets.
    pub fn to_json(&self, datastore: &str) -> Zeroizing<String> {
        let mut root = Table::default();
        let store = format!("datastore.{datastore}");
        for section in self.sections() {
            // A missing datastore section implies fjall with default settings, so omit a section that says only that.
            let is_usual = section.path == "datastore.fjall" && section.path != store;
            if is_usual && section.keys.iter().all(table::has_default) {
                continue;
            }
            for key in &section.keys {
                let may_miss = key.marks.hidden || key.marks.ours;
                if may_miss && (key.value.is_empty() || table::has_default(key)) {
                    continue;
                }
                let (table, name) = key.path.rsplit_once('.').unwrap_or(("", &key.path));
                root.table(table).values.push((name.to_owned(), shape(key)));
            }
        }
        root.table(&store);
        let mut text = Zeroizing::new(String::new());
        root.print(1, &mut text);
        text
    }
}

impl Table {
    /// Returns the table at a dotted path, creating it and its parents if necessary.
    fn table(&mut self, path: &str) -> &mut Self {
        let Some((first, rest)) = path.split_once('.').or((!path.is_empty()).then_some((path, ""))) else {
            return self;
        };
        let place = self.tables.iter().position(|(name, _)| name == first).unwrap_or_else(|| {
            self.tables.push((first.to_owned(), Self::default()));
            self.tables.len() - 1
        });
        self.tables[place].1.table(rest)
    }

    fn print(&self, depth: usize, text: &mut String) {
        let indent = "  ".repeat(depth);
        let mut separator = '{';
        let mut name_next = |name: &str, text: &mut String| {
            text.push(separator);
            separator = ',';
            text.push_str(&format!("\n{indent}{}: ", Value::from(name)));
        };
        for (name, value) in &self.values {
            name_next(name, text);
            let shown = Zeroizing::new(format!("{:#}", **value));
            text.push_str(&shown.replace('\n', &format!("\n{indent}")));
        }
        for (name, table) in &self.tables {
            name_next(name, text);
            table.print(depth + 1, text);
        }
        if self.values.is_empty() && self.tables.is_empty() {
            text.push_str("{}");
        } else {
            text.push_str(&format!("\n{}}}", "  ".repeat(depth - 1)));
        }
    }
}

/// Converts a value to the form that Go expects: a list with a single address becomes a plain string, except in
/// `peer_addresses`, where Go accepts only a list.
fn shape(key: &FoundKey) -> KeyValue {
    match (&*key.value, key.kind) {
        (Value::Array(items), Kind::Multiaddrs) if items.len() == 1 && key.name != "peer_addresses" => {
            items[0].clone().into()
        }
        (Value::Null, Kind::Secret) => "".into(),
        _ => key.value.clone(),
    }
}
