//! Reads lists in JSON: this cluster's own, those of an IPFS daemon, and those of pinning services.

use super::{
    entry::{Entries, Entry, ListError, Listed, pin},
    header::{CID_NAMES, NAME_NAMES, VAGUE_CID_NAMES, position},
};
use crate::link::Link;
use cluster_client::{PinMode, api_types::BulkChange};
use serde_json::{Map, Value};
use std::{
    io::{BufReader, Read},
    iter,
};

/// Keys under which an answer has its pins: Pinata's `rows` and `data.files`, `results` of the Pinning Service API,
/// and others.
const LISTS: [&str; 8] = ["rows", "results", "data", "files", "pins", "value", "items", "pinlslist"];

/// Returns whether a list whose first line is `line` is JSON. A `[` can also begin a title, or a link in Markdown.
pub(super) fn begins(line: &str) -> bool {
    let line = line.trim();
    let is_array = |rest: &str| rest.is_empty() || rest.trim_start().starts_with(['{', '[', ']', '"']);
    line.starts_with('{') || line.strip_prefix('[').is_some_and(is_array)
}

pub(super) fn entries(input: impl Read + Send + 'static) -> Entries {
    let values = serde_json::Deserializer::from_reader(BufReader::new(input)).into_iter::<Value>();
    let mut walk = Walk::default();
    // `None` marks the end. Only there is it known whether pages are missing.
    Box::new(values.map(Some).chain(iter::once(None)).zip(1..).flat_map(move |(value, number)| {
        match value {
            None => walk.notes().map(|note| Ok(Entry::Note(note))).collect(),
            Some(Err(error)) => vec![Err(error.into())],
            Some(Ok(value)) => match walk.value(value) {
                Ok(()) => walk
                    .pins
                    .drain(..)
                    .map(|change| {
                        Ok(Entry::Pin(Listed { line: None, change, is_exported: walk.is_export }.into()))
                    })
                    .collect(),
                Err(cause) => vec![Err(ListError::NotAPin { number, cause }.into())],
            },
        }
    }))
}

#[derive(Default)]
struct Walk {
    /// The pins that were found and not given out yet.
    pins: Vec<BulkChange>,
    /// How many entries the list has had so far.
    listed: u64,
    /// How many of them the service says were unpinned.
    unpinned: u64,
    /// The largest `count` of a page. It includes the pages that follow.
    announced: u64,
    is_export: bool,
}

impl Walk {
    /// Collects the pins in `value`. An error says why a part of it is no pin.
    fn value(&mut self, value: Value) -> Result<(), String> {
        match value {
            Value::Null => Ok(()),
            Value::Array(values) => values.into_iter().try_for_each(|value| self.value(value)),
            Value::Object(object) => self.object(object),
            Value::String(text) => {
                self.add(pin(&text, ""));
                Ok(())
            }
            other => Err(format!("{other} is not a CID")),
        }
    }

    fn object(&mut self, mut object: Map<String, Value>) -> Result<(), String> {
        // Kubo's `pin/ls` has all pins in one object.
        if let Some(Value::Object(keys)) = object.remove("Keys") {
            return keys.into_iter().try_for_each(|(cid, details)| match details {
                Value::Object(details) => self.pin(&cid, details),
                _ => Err(format!("{cid} has no type")),
            });
        }
        let cid = find(&object, &CID_NAMES).or_else(|| find(&object, &VAGUE_CID_NAMES));
        if let Some(cid) = cid.or(object.get("/")) {
            // DAG-JSON, which `w3 ls` prints, writes a CID as {"/": "…"}.
            let cid = text(cid.get("/").unwrap_or(cid));
            return self.pin(&cid, object);
        }
        // The Pinning Service API wraps each pin in its status.
        if let Some(pin) = object.remove("pin") {
            return self.value(pin);
        }
        let Some(at) = position(object.keys().map(String::as_str), &LISTS) else {
            let keys: Vec<&str> = object.keys().map(String::as_str).collect();
            // An empty object is what Kubo prints if it has no pins.
            return if keys.is_empty() {
                Ok(())
            } else {
                Err(format!("no \"cid\" is among the keys {keys:?}"))
            };
        };
        let count = object.get("count").and_then(Value::as_u64);
        self.announced = self.announced.max(count.unwrap_or_default());
        self.value(object.into_values().nth(at).unwrap_or_default())
    }

    fn pin(&mut self, cid: &str, mut object: Map<String, Value>) -> Result<(), String> {
        object.retain(|_, value| !value.is_null());
        self.is_export |= object.contains_key("max_depth");
        // Pinata also lists what its user has unpinned.
        if object.contains_key("date_unpinned") {
            self.listed += 1;
            self.unpinned += 1;
            return Ok(());
        }
        let kind = object.get("Type").map(text).unwrap_or_default();
        if kind.starts_with("indirect") {
            return Ok(());
        }
        // Pinata has the name and the user's own pairs inside `metadata`.
        if object.contains_key("ipfs_pin_hash")
            && let Some(Value::Object(metadata)) = object.remove("metadata")
        {
            object.extend(metadata);
        }
        let name = find(&object, &NAME_NAMES).map(text).unwrap_or_default();
        let pairs = ["metadata", "meta", "keyvalues"].into_iter().find_map(|key| object.remove(key));
        object.remove("cid");
        object.remove("name");
        let mut change: BulkChange =
            serde_json::from_value(object.into()).map_err(|error| format!("{cid}: {error}"))?;
        change.cid = cid.into();
        change.options.name = name;
        change.options.metadata = match pairs {
            None | Some(Value::Null) => None,
            Some(Value::Object(pairs)) => {
                let pairs = pairs.into_iter().filter(|(_, value)| !value.is_null());
                Some(pairs.map(|(key, value)| (key, text(&value))).collect())
            }
            Some(_) => return Err(format!("{cid}: the metadata is not an object")),
        };
        if kind == "direct" {
            change.options.mode = PinMode::Direct;
        }
        self.add(change);
        Ok(())
    }

    fn add(&mut self, mut change: BulkChange) {
        if let Some(link) = Link::parse(change.cid.trim()) {
            change.cid = link.target.into();
            if change.options.name.is_empty() {
                change.options.name = link.name;
            }
        }
        self.listed += 1;
        self.pins.push(change);
    }

    fn notes(&self) -> impl Iterator<Item = String> {
        let Self { listed, unpinned, announced, .. } = *self;
        let removed = format!("entries that the service lists as unpinned are left out: {unpinned}");
        let cut = format!(
            "the list has {listed} of the {announced} pins that it counts: fetch its other pages too"
        );
        [(unpinned > 0, removed), (announced > listed, cut)]
            .into_iter()
            .filter_map(|(is, note)| is.then_some(note))
    }
}

/// Returns the value of the key that is the most preferred of `names`.
fn find<'a>(object: &'a Map<String, Value>, names: &[&str]) -> Option<&'a Value> {
    object.values().nth(position(object.keys().map(String::as_str), names)?)
}

fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}
