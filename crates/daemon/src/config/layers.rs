//! Configuration values layered from the file and the environment. Values set later override earlier ones.

use super::{key_value::KeyValue, mistake::Origin};
use std::collections::{BTreeMap, BTreeSet};

/// The merged configuration: which sections are present, and each key's value and origin, indexed by dotted path.
#[derive(Default)]
pub(crate) struct Layers {
    sections: BTreeSet<&'static str>,
    values: BTreeMap<String, (KeyValue, Origin)>,
}

impl Layers {
    /// Creates `Layers` in which `sections` are present but no key is set.
    pub(crate) fn with_sections(sections: impl IntoIterator<Item = &'static str>) -> Self {
        Self { sections: sections.into_iter().collect(), values: BTreeMap::new() }
    }

    pub(crate) fn has(&self, section: &str) -> bool {
        self.sections.contains(section)
    }

    pub(crate) fn add(&mut self, section: &'static str) {
        self.sections.insert(section);
    }

    /// Marks a section as absent. Its entries remain in `values`, but are no longer read.
    pub(crate) fn remove(&mut self, section: &str) {
        self.sections.remove(section);
    }

    /// Sets the value of the key at `path`, overriding any earlier value.
    pub(crate) fn set(&mut self, path: String, value: KeyValue, origin: Origin) {
        self.values.insert(path, (value, origin));
    }

    pub(crate) fn unset(&mut self, path: &str) {
        self.values.remove(path);
    }

    /// Keeps only the sections and keys whose paths `is_kept` accepts.
    pub(crate) fn retain(&mut self, is_kept: impl Fn(&str) -> bool) {
        self.sections.retain(|path| is_kept(path));
        self.values.retain(|path, _| is_kept(path));
    }

    pub(crate) fn value(&self, path: &str) -> Option<&KeyValue> {
        self.values.get(path).map(|(value, _)| value)
    }

    /// Returns the origin of a key's value.
    pub(crate) fn origin(&self, path: &str) -> Origin {
        self.values.get(path).map_or(Origin::Default, |(_, origin)| origin.clone())
    }

    /// Returns where each key was set. Keys missing from the map have their default values.
    pub(crate) fn origins(&self) -> BTreeMap<String, Origin> {
        self.values.iter().map(|(path, (_, origin))| (path.clone(), origin.clone())).collect()
    }
}
