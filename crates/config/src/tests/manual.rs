//! Generates the list of configuration keys in `docs/reference/configuration.md` from the structs of the sections.

use super::{effective, nothing};
use crate::{Config, ConsensusKind, IpfsKind, kind::Kind, table};
use cluster_datastore::EngineKind;
use serde_json::Value;
use std::{fmt::Write, fs, path::Path};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/configuration.md");

/// The heading at which the generated part of the manual starts. The text above it is left unchanged.
const HEADING: &str = "\n## All keys\n";

/// Placeholder for the table cell of a key that has no default.
const NOTHING: &str = "–";

fn takes(kind: Kind) -> &'static str {
    match kind {
        Kind::Bool => "`true` or `false`",
        Kind::Integer => "whole number",
        Kind::Float => "number",
        Kind::Label | Kind::Text => "text",
        Kind::Duration => "duration",
        Kind::Size => "size",
        Kind::Multiaddr => "address",
        Kind::Multiaddrs => "addresses",
        Kind::PeerId => "peer ID",
        Kind::Texts => "list of texts",
        Kind::Map => "table of texts",
        Kind::ListMap => "table of lists",
        Kind::Secret => "secret",
        Kind::SecretMap => "table of passwords",
    }
}

/// Formats a default value for a Markdown table cell.
fn shown(value: &Value) -> String {
    match value {
        Value::Null => NOTHING.to_owned(),
        Value::String(text) if text.is_empty() => NOTHING.to_owned(),
        Value::Array(items) if items.is_empty() => NOTHING.to_owned(),
        Value::Array(items) => items.iter().map(shown).collect::<Vec<_>>().join(", "),
        Value::String(text) => format!("`{text}`"),
        other => format!("`{other}`"),
    }
}

fn list() -> String {
    let on = |engine, consensus, ipfs| {
        Config::initial_with(engine, consensus, ipfs, Path::new("/nowhere"), &nothing())
            .expect("the defaults are good")
    };
    let usual = on(EngineKind::Fjall, ConsensusKind::Crdt, IpfsKind::Kubo);
    let other = on(EngineKind::Sled, ConsensusKind::Raft, IpfsKind::Embedded);
    let mut text = HEADING.to_owned();
    for section in table::SECTIONS.iter() {
        let config = if effective(&usual, &section.path).is_null() { &other } else { &usual };
        let _ = write!(
            text,
            "\n### {}\n\n{}\n\n| key | takes | default | variable | meaning |\n|---|---|---|---|---|\n",
            section.path, section.about
        );
        for key in &section.keys {
            let meaning = key.about.replace('<', "\\<").replace('\n', " ").replace('|', "\\|");
            let default = match key.name.as_str() {
                "peername" => "the host's name".to_owned(),
                _ if section.path == "api.https" => shown(&key.value),
                _ => shown(&effective(config, &key.path)),
            };
            let _ = writeln!(
                text,
                "| `{}` | {} | {default} | `{}` | {meaning} |",
                key.name,
                takes(key.kind),
                key.variable
            );
        }
    }
    text.push_str(
        "\n## Keys that a service.json leaves out\n\nA key that a `service.json` leaves out has the default above, except for these keys:\n\n| key | value if left out |\n|---|---|\n",
    );
    for key in table::keys() {
        if let Some(value) = &key.missing_in_json {
            let _ = writeln!(text, "| `{}` | `{value}` |", key.path);
        }
    }
    text
}

#[test]
fn the_manual_lists_the_keys_as_they_are() {
    let page = fs::read_to_string(PAGE).unwrap();
    let at = page.find(HEADING).expect("the page has a list of keys");
    assert!(
        page[at..] == list(),
        "{PAGE} is not up to date: cargo test -p cluster-config --lib -- --ignored write_the_keys"
    );
}

#[test]
#[ignore = "helper: writes the page"]
fn write_the_keys() {
    let page = fs::read_to_string(PAGE).unwrap();
    let at = page.find(HEADING).expect("the page has a list of keys");
    fs::write(PAGE, format!("{}{}", &page[..at], list())).unwrap();
}
