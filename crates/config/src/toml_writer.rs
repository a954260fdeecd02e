//! Writes a configuration as a commented `service.toml`. The crate `toml` writes the values, but cannot write comments.

use crate::{kind::Kind, sections::Config};
use serde_json::Value;
use zeroize::Zeroizing;

const HEADING: &str = "\
# Configuration of this cluster peer. A missing key has its default.
# Environment variables override keys: CLUSTER_RESTAPI_READTIMEOUT is read_timeout of [api.restapi].
# Durations are written as 5m0s, 1h30m or 200ms. Addresses are multiaddresses: one as a text, several as a list.
";

impl Config {
    /// Serializes the configuration as a commented `service.toml`. Keys marked `hidden` are omitted while they have
    /// their default values. The result contains secrets in plain text.
    pub fn to_toml(&self) -> Zeroizing<String> {
        let mut text = Zeroizing::new(HEADING.to_owned());
        for section in self.sections() {
            text.push_str(&format!("\n# {}\n[{}]\n", section.about, section.path));
            let mut group = "";
            for key in &section.keys {
                if key.hidden && key.may_be_omitted() {
                    continue;
                }
                let (parent, name) = key.name.rsplit_once('.').unwrap_or(("", &key.name));
                if parent != group {
                    text.push_str(&format!("\n[{}.{parent}]\n", section.path));
                    group = parent;
                }
                for line in key.about.lines() {
                    text.push_str(&format!("# {line}\n"));
                }
                match (&key.value, key.kind) {
                    (Value::Null, Kind::SecretMap) => {
                        text.push_str(&format!("# {name} = {{ user = \"password\" }}\n"))
                    }
                    (Value::Null, _) => text.push_str(&format!("# {name} = \"\"\n")),
                    (value, kind) => {
                        let shown = Zeroizing::new(show(value, kind));
                        text.push_str(&format!("{name} = {}\n", *shown));
                    }
                }
            }
        }
        text
    }
}

/// Formats a value as TOML.
pub(crate) fn show(value: &Value, kind: Kind) -> String {
    match (value, kind) {
        // A single address is written as a string, several as an array (reference/configuration.md#the-file).
        (Value::Array(items), Kind::Multiaddrs) if items.len() == 1 => show(&items[0], Kind::Multiaddr),
        // `toml` would quote only keys that need it. Scripts that edit the file look for quoted ones.
        (Value::Object(entries), _) if !entries.is_empty() => {
            let entry = |(key, value): (&String, _)| format!("{} = {}", quoted(key), show(value, kind));
            format!("{{ {} }}", Vec::from_iter(entries.iter().map(entry)).join(", "))
        }
        _ => toml::Value::try_from(value).map(|value| value.to_string()).unwrap_or_default(),
    }
}

/// Quotes a key. TOML has the escapes of JSON, but needs one for the character DEL too.
fn quoted(key: &str) -> String {
    Value::from(key).to_string().replace('\x7f', "\\u007f")
}
