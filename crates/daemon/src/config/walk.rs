//! A visitor over all configuration keys. It is used for listing, reading and writing, so each key is declared only
//! once.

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

/// A settings type whose keys a `Walk` can visit: a section, a nested table, or one setting made up of several keys.
pub(crate) trait HasKeys {
    /// Passes each key to `walk`, in file order. When reading, a field is left unchanged if its key is not set.
    fn keys(&mut self, walk: &mut Walk<'_>);
}

/// A visitor that lists, reads or writes configuration keys, depending on its `purpose`.
pub(crate) struct Walk<'a> {
    purpose: Purpose<'a>,
    /// The prefix of the group being visited, which is prepended to key names.
    prefix: String,
    sections: Vec<Section>,
    mistakes: Vec<Mistake>,
}

/// The operation that a `Walk` performs on the keys it visits.
#[derive(Clone, Copy)]
enum Purpose<'a> {
    /// List all known keys with their defaults.
    List,
    /// Fill in the settings from the values in `Layers`. Paths of secret files are relative to the `Path`.
    Read(&'a Layers, &'a Path),
    /// Collect the keys with their current values, for writing them out.
    Write,
}

/// A configuration section, as recorded by the `Walk` visitor.
pub(crate) struct Section {
    /// Dotted path of the table (`api.restapi`).
    pub(crate) path: &'static str,
    /// Whether omitting the section disables its component (reference/cluster-service.md#daemon).
    pub(crate) optional: bool,
    /// The description written as a comment above the section.
    pub(crate) about: &'static str,
    /// The section's keys in file order, with the keys of nested tables last.
    pub(crate) keys: Vec<FoundKey>,
}

/// A configuration key, as recorded by the `Walk` visitor.
pub(crate) struct FoundKey {
    /// The name relative to the section; `table.key` for a key in a nested table.
    pub(crate) name: String,
    /// The key's full dotted path, such as `cluster.secret`.
    pub(crate) path: String,
    /// The environment variable that overrides the key (reference/configuration.md#variables).
    pub(crate) variable: String,
    /// The type of the key's value.
    pub(crate) kind: Kind,
    /// The description written as a comment above the key. Empty if the key shares the previous key's comment.
    pub(crate) about: String,
    /// Flags such as `hidden`, which control when the key is written to a file.
    pub(crate) marks: Marks,
    /// The key's value, or null if it is unset.
    pub(crate) value: KeyValue,
}

impl<'a> Walk<'a> {
    /// Lists all known keys with their defaults.
    pub(crate) fn list(settings: &mut impl HasKeys) -> Vec<Section> {
        Self::go(Purpose::List, settings).sections
    }

    /// Collects the keys of `settings` with their current values, ready to be written to a file.
    pub(crate) fn write(settings: &mut impl HasKeys) -> Vec<Section> {
        Self::go(Purpose::Write, settings).sections
    }

    /// Fills in `settings` from `layers`, and returns all errors. A key with an invalid value keeps its default, and
    /// the remaining keys are still checked. Paths of secret files are relative to `base`.
    pub(crate) fn read(settings: &mut impl HasKeys, layers: &'a Layers, base: &'a Path) -> Vec<Mistake> {
        Self::go(Purpose::Read(layers, base), settings).mistakes
    }

    fn go(purpose: Purpose<'a>, settings: &mut impl HasKeys) -> Self {
        let mut walk = Self { purpose, prefix: String::new(), sections: Vec::new(), mistakes: Vec::new() };
        settings.keys(&mut walk);
        walk
    }

    /// Visits a section whose component always runs, even if the file omits the section.
    pub(crate) fn section(&mut self, path: &'static str, about: &'static str, settings: &mut impl HasKeys) {
        self.enter(path, about, false, settings);
    }

    /// Visits a section that the file may omit in order to disable the section's component.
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

    /// Visits the keys of the nested struct `settings`, prepending `prefix` to their names.
    pub(crate) fn group(&mut self, prefix: &str, settings: &mut impl HasKeys) {
        let outside = self.prefix.len();
        self.prefix.push_str(prefix);
        settings.keys(self);
        self.prefix.truncate(outside);
    }

    /// Visits one key. When reading a configuration, this sets `value`; otherwise it records the key in the output.
    pub(crate) fn key<T: KeyType>(&mut self, name: &str, about: &str, value: &mut T, key: Key<T>) {
        if !matches!(self.purpose, Purpose::Read(..)) {
            return self.list_key(name, about, value, key);
        }
        let Some((given, name)) = self.given(name, key.kind) else { return };
        // Treat an empty string as unset.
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

    /// Returns the configured value of `name`, and the key that supplied it: `name` itself, or `<name>_file` for a
    /// secret read from a file.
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

    /// Returns whether the file or the environment sets the key to a non-empty value.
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
            // String keys that are not hidden are always written, so write an unset one as `""`.
            value = "".into();
        }
        let secret = name.strip_suffix("_file");
        let secret = section.keys.iter_mut().find(|key| key.kind.is_secret() && secret == Some(&key.name));
        let variable = match &secret {
            Some(secret) => format!("{}_FILE", secret.variable),
            None => variable(section.path, &name),
        };
        if let Some(secret) = secret.filter(|_| !value.is_empty()) {
            // The secret comes from a `_file` key, so do not also write it into the configuration file.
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
