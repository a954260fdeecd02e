//! Turns the collected values into a [`Config`], and finds all mistakes in them.

use crate::identity::Identity;
use crate::{
    document::Document,
    mistake::{Mistake, Origin, quote},
    secret_file,
    sections::Config,
    table::{Key, Section, is_unset},
};
use serde::Deserialize;
use serde_json::{Value, json};
use std::{mem, path::Path};

/// Mutually exclusive sections, as `(parent table, section, alternative section)`. A peer uses exactly one of each
/// pair.
const CHOICES: [(&str, &str, &str); 2] = [("consensus", "crdt", "raft"), ("datastore", "fjall", "sled")];

impl Document {
    /// Validates the values and builds a `Config`, or returns all errors. Paths of secret files are relative to `base`.
    pub(crate) fn check(&mut self, base: &Path) -> Result<Config, Vec<Mistake>> {
        self.settle_choices();
        let mut tree = json!({});
        for section in self.present_sections() {
            tree[&section.path] = json!({});
            for key in &section.keys {
                // A key with an invalid value keeps its default, so that the rules can still be checked.
                let value = self.valid_value(section, key, base).unwrap_or_else(|| key.value.clone());
                if !is_unset(&value) {
                    insert(&mut tree, section, key, value);
                }
            }
        }
        // serde's message is not passed on, since it may quote a secret.
        let mut config = Config::deserialize(&tree).unwrap_or_else(|_| {
            self.reject("", "values that are valid only one by one", "a valid configuration");
            Config::default()
        });
        self.expand_disks(&mut config, base);
        self.check_rules(&config);
        // Do not report the `consensus` section as missing if it was already reported as misspelt or invalid.
        if !self.has("consensus.crdt") && !self.has("consensus.raft") && !self.has_mistake_in("consensus") {
            self.reject("consensus", "no consensus section", "[consensus.crdt] or [consensus.raft]");
        }
        // Go IPFS Cluster needs the ID beside the key, in case the configuration is written again.
        for api in [&mut config.restapi, &mut config.pinsvcapi].into_iter().flatten() {
            api.id = api.private_key.as_ref().map(Identity::id);
        }
        // Sort by line number. Errors without one, such as those in environment variables, come last.
        self.mistakes.sort_by_key(|mistake| match mistake.origin {
            Origin::Line(line) => line,
            Origin::Variable(_) | Origin::Default => usize::MAX,
        });
        if self.mistakes.is_empty() { Ok(config) } else { Err(mem::take(&mut self.mistakes)) }
    }

    /// Records an error if two mutually exclusive sections are both present. Drops one of the two, so that the rest of
    /// the configuration can still be validated.
    fn settle_choices(&mut self) {
        for (group, one, other) in CHOICES {
            let one = format!("{group}.{one}");
            let other = format!("{group}.{other}");
            if self.has(&other) && self.sections.remove(&one) {
                self.reject(&other, format!("a section beside [{one}]"), format!("one {group}"));
            }
        }
    }

    /// Returns the value of `key` if it is set and valid. serde stops at the first error, so it is given each key, and
    /// each item of a list, in a configuration of its own.
    fn valid_value(&mut self, section: &Section, key: &Key, base: &Path) -> Option<Value> {
        let (path, value) = self.value_or_secret_file(key, base).filter(|(_, value)| !is_unset(value))?;
        let parts = match &value {
            Value::Array(items) => items.iter().map(|item| json!([item])).collect(),
            _ => vec![value.clone()],
        };
        let known = self.mistakes.len();
        for part in parts {
            let mut tree = json!({});
            insert(&mut tree, section, key, part);
            if let Err(error) = Config::deserialize(&tree) {
                self.mistakes.push(Mistake::new(&path, error, self.origin(&path)));
            }
        }
        (self.mistakes.len() == known).then_some(value)
    }

    /// Returns the path of the key that supplies the value of `key`, and that value. A secret may come from its `_file`
    /// variant. If both are set, an environment variable wins over the configuration file; setting both in the same
    /// source is an error.
    fn value_or_secret_file(&mut self, key: &Key, base: &Path) -> Option<(String, Value)> {
        let own = self.values.get(&key.path).map(|(value, _)| (key.path.clone(), value.clone()));
        let file_key = format!("{}_file", key.path);
        let file = self.values.get(&file_key).and_then(|(file, _)| file.as_str());
        let Some(file) = file.filter(|file| key.kind.is_secret() && !file.is_empty()) else { return own };
        let is_variable = |path| matches!(self.origin(path), Origin::Variable(_));
        let by_variable = is_variable(&key.path);
        let file_by_variable = is_variable(&file_key);
        if own.is_some() && (by_variable || !file_by_variable) {
            if by_variable == file_by_variable {
                let name = &key.name;
                self.reject(
                    &file_key,
                    format!("{name} as well"),
                    format!("only one of {name} and {name}_file"),
                );
            }
            self.values.remove(&file_key);
            return own;
        }
        match secret_file::read(&base.join(file)) {
            Ok(text) => Some((file_key, text.as_str().into())),
            Err(error) => {
                let found = format!("{} ({error})", quote(file));
                self.reject(&file_key, found, "a private text file that contains only the secret");
                None
            }
        }
    }
}

fn insert(tree: &mut Value, section: &Section, key: &Key, value: Value) {
    *key.name.split('.').fold(&mut tree[&section.path], |table, name| &mut table[name]) = value;
}
