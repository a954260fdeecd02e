//! Pinning a CID again replaces all its options. This names those that go without anybody having said so.

use super::{Pin, PinOptions};

/// So many keys of the metadata are named, and so many letters of each text.
const KEYS: usize = 10;
const LETTERS: usize = 100;

impl Pin {
    /// Describes the options of this pin that its replacement lacks. `asked` is what the request gave, and `stored` the
    /// result, with the peer's defaults.
    pub fn dropped_by(&self, asked: &PinOptions, stored: &PinOptions) -> Vec<String> {
        let old = &self.options;
        let mut dropped = Vec::new();
        if !old.name.is_empty() && asked.name.is_empty() && stored.name != old.name {
            dropped.push(format!("the name {}", quoted(&old.name)));
        }
        let lost = Vec::from_iter(old.metadata.iter().filter(|(key, _)| !stored.metadata.contains_key(*key)));
        let pairs = lost.iter().take(KEYS).map(|(key, value)| quoted(&format!("{key}={value}")));
        dropped.extend(pairs.map(|pair| format!("the metadata {pair}")));
        if lost.len() > KEYS {
            dropped.push(format!("{} more keys of metadata", lost.len() - KEYS));
        }
        let was = old.replication;
        let is = stored.replication;
        let given = asked.replication;
        if (given.min == 0 && was.min != is.min) || (given.max == 0 && was.max != is.max) {
            dropped.push(format!("the replication factor ({was}, now {is})"));
        }
        if old.expire_at.is_some() && stored.expire_at.is_none() {
            dropped.push("the expiry".to_owned());
        }
        if !old.origins.is_empty() && stored.origins.is_empty() {
            dropped.push("the origins".to_owned());
        }
        dropped
    }
}

pub(super) fn quoted(text: &str) -> String {
    match text.char_indices().nth(LETTERS) {
        Some((end, _)) => format!("\"{}…\"", &text[..end]),
        None => format!("\"{text}\""),
    }
}
