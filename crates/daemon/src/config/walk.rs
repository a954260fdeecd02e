//! A walk through all keys. The same walk lists, reads and writes them, so that each key is declared only once.

use super::{
    key::{Key, Marks},
    key_type::{KeyType, Wrong},
    key_value::KeyValue,
    kind::Kind,
    layers::Layers,
    mistake::{Mistake, Origin, Problem},
    node::quote,
    secret_file,
};
use std::path::Path;

/// Settings that consist of keys: a section, a table in it, or several keys that make one setting.
pub(crate) trait HasKeys {
    /// Passes each key to the walk, in the order in which files list them. Without a value for a key, its setting stays
    /// as it is.
    fn keys(&mut self, walk: &mut Walk<'_>);
}

/// A walk through all keys, for one purpose.
pub(crate) struct Walk<'a> {
    purpose: Purpose<'a>,
    /// Prefix of the key names at this point of the walk.
    prefix: String,
    sections: Vec<Section>,
    mistakes: Vec<Mistake>,
}

/// What a walk is for.
#[derive(Clone, Copy)]
enum Purpose<'a> {
    /// To list all known keys with their defaults.
    List,
    /// To set settings from layers. Paths of secret files are relative to the given folder.
    Read(&'a Layers, &'a Path),
    /// To list the keys of given settings with their values.
    Write,
}

/// A section that a walk has visited.
pub(crate) struct Section {
    /// Dotted path of the table (`api.restapi`).
    pub(crate) path: &'static str,
    /// Whether the component that the section configures runs only if the section is present
    /// (reference/cluster-service.md#daemon).
    pub(crate) optional: bool,
    /// What that component is for: the comment above the section.
    pub(crate) about: &'static str,
    /// Its keys, in the order in which files list them. Those of its tables come last.
    pub(crate) keys: Vec<FoundKey>,
}

/// A key that a walk has visited.
pub(crate) struct FoundKey {
    /// Name inside the section. A dot separates a table from its key.
    pub(crate) name: String,
    /// Dotted path from the root.
    pub(crate) path: String,
    /// Its environment variable (reference/configuration.md#variables).
    pub(crate) variable: String,
    /// Which values it accepts.
    pub(crate) kind: Kind,
    /// What it is for: the comment above it. Empty if the comment of the previous key covers it.
    pub(crate) about: String,
    /// How it is written to a file.
    pub(crate) marks: Marks,
    /// Its value; null if it has none.
    pub(crate) value: KeyValue,
}

impl<'a> Walk<'a> {
    /// Lists all known keys with their defaults.
    pub(crate) fn list(settings: &mut impl HasKeys) -> Vec<Section> {
        Self::go(Purpose::List, settings).sections
    }

    /// Lists the keys of given settings with their values.
    pub(crate) fn write(settings: &mut impl HasKeys) -> Vec<Section> {
        Self::go(Purpose::Write, settings).sections
    }

    /// Sets settings from layers, and returns the mistakes. A setting with a mistake keeps its default, and the other
    /// keys are still checked. Paths of secret files are relative to `base`.
    pub(crate) fn read(settings: &mut impl HasKeys, layers: &'a Layers, base: &'a Path) -> Vec<Mistake> {
        Self::go(Purpose::Read(layers, base), settings).mistakes
    }

    fn go(purpose: Purpose<'a>, settings: &mut impl HasKeys) -> Self {
        let mut walk = Self { purpose, prefix: String::new(), sections: Vec::new(), mistakes: Vec::new() };
        settings.keys(&mut walk);
        walk
    }

    /// Visits a section that a peer always has, even if its file lacks it.
    pub(crate) fn section(&mut self, path: &'static str, about: &'static str, settings: &mut impl HasKeys) {
        self.enter(path, about, false, settings);
    }

    /// Visits a section that a file may lack. The component that the section configures then does not run.
    pub(crate) fn optional_section<T: HasKeys>(
        &mut self,
        path: &'static str,
        about: &'static str,
        settings: &mut Option<T>,
        default: T,
    ) {
        match self.purpose {
            Purpose::List => *settings = Some(default),
            Purpose::Read(layers, _) => *settings = layers.has(path).then_some(default),
            Purpose::Write => {}
        }
        if let Some(settings) = settings {
            self.enter(path, about, true, settings);
        }
    }

    fn enter(
        &mut self,
        path: &'static str,
        about: &'static str,
        optional: bool,
        settings: &mut impl HasKeys,
    ) {
        self.sections.push(Section { path, optional, about, keys: Vec::new() });
        self.group("", settings);
    }

    /// Visits keys whose names share a prefix.
    pub(crate) fn group(&mut self, prefix: &str, settings: &mut impl HasKeys) {
        let outside = self.prefix.len();
        self.prefix.push_str(prefix);
        settings.keys(self);
        self.prefix.truncate(outside);
    }

    /// Visits a key: sets its value or lists it, depending on the purpose of the walk.
    pub(crate) fn key<T: KeyType>(&mut self, name: &str, about: &str, value: &mut T, key: Key<T>) {
        if !matches!(self.purpose, Purpose::Read(..)) {
            return self.list_key(name, about, value, key);
        }
        let Some((given, name)) = self.given(name, key.kind) else { return };
        // An empty text means that there is no value.
        if given.is_null() || given.as_str() == Some("") || key.zero_is_default && *given == 0 {
            return;
        }
        match T::read(&given, key.rule) {
            Ok(read) => *value = read,
            Err(all) => {
                all.into_iter().for_each(|Wrong { found, expected }| self.reject(&name, found, expected))
            }
        }
    }

    /// Returns the value of a key, and the name of the key that sets it: for a secret this can be the key with `_file`
    /// added to its name.
    fn given(&mut self, name: &str, kind: Kind) -> Option<(KeyValue, String)> {
        let Purpose::Read(layers, base) = self.purpose else { return None };
        let file_key = format!("{name}_file");
        let file = layers.value(&self.path(&file_key)).and_then(|file| file.as_str());
        let Some(file) = file.filter(|file| kind.is_secret() && !file.is_empty()) else {
            return Some((layers.value(&self.path(name))?.clone(), name.to_owned()));
        };
        match secret_file::read(&base.join(file)) {
            Ok(text) => Some((text.as_str().into(), file_key)),
            Err(error) => {
                let found = format!("{} ({error})", quote(file));
                self.reject(&file_key, found, "a private text file that contains only the secret");
                None
            }
        }
    }

    /// Says whether a layer has a non-empty value for a key.
    pub(crate) fn gives(&self, name: &str) -> bool {
        let Purpose::Read(layers, _) = self.purpose else { return false };
        layers.value(&self.path(name)).is_some_and(|value| !value.is_empty())
    }

    pub(crate) fn reject(&mut self, name: &str, found: impl Into<String>, expected: impl Into<String>) {
        let key = self.path(name);
        let origin = match self.purpose {
            Purpose::Read(layers, _) => layers.origin(&key),
            Purpose::List | Purpose::Write => Origin::Default,
        };
        let problem = Problem::Value { found: found.into(), expected: expected.into() };
        self.mistakes.push(Mistake { key, problem, origin });
    }

    fn path(&self, name: &str) -> String {
        let section = self.sections.last().map_or("", |section| section.path);
        format!("{section}.{}{name}", self.prefix)
    }

    fn list_key<T: KeyType>(&mut self, name: &str, about: &str, value: &T, key: Key<T>) {
        let path = self.path(name);
        let Some(section) = self.sections.last_mut() else { return };
        let name = format!("{}{name}", self.prefix);
        let mut value = value.write();
        if value.is_null() && key.kind == Kind::Text && !key.marks.hidden {
            // This key is always written: without a value, as an empty text.
            value = "".into();
        }
        let secret = name.strip_suffix("_file");
        let secret = section.keys.iter_mut().find(|key| key.kind.is_secret() && secret == Some(&key.name));
        let variable = match &secret {
            Some(secret) => format!("{}_FILE", secret.variable),
            None => variable(section.path, &name),
        };
        if let Some(secret) = secret.filter(|_| !value.is_empty()) {
            // The secret is in its own file, so it is not written here again.
            secret.value = KeyValue::default();
        }
        let about = about.lines().map(str::trim_start).collect::<Vec<_>>().join("\n");
        section.keys.push(FoundKey { name, path, variable, kind: key.kind, about, marks: key.marks, value });
    }
}

/// Returns the name of a key's environment variable.
fn variable(section: &str, name: &str) -> String {
    let component = match section.rsplit_once('.') {
        Some((_, component)) => format!("CLUSTER_{component}"),
        None => section.to_owned(),
    };
    format!("{component}_{}", name.replace('_', "").replace('.', "_")).to_uppercase()
}
