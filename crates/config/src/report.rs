//! The effective configuration, with the origin of each value.

use crate::{
    environment::Environment,
    error::ConfigError,
    kind::Kind,
    loading::{Loaded, Role},
    mistake::{Mistake, Origin},
    open_api::OpenApiError,
    sections::Config,
    source::Lookup,
    table,
    toml_writer::show,
};
use serde_json::Value;
use std::{fmt::Write, path::Path};

/// Printed in place of every secret.
const HIDDEN: &str = "XXX_hidden_XXX";

/// The effective configuration of a base folder, without its secrets.
#[derive(Debug, Clone)]
pub struct Report {
    /// The path or URL that the configuration was read from.
    pub place: String,
    /// The settings in `service.toml` format, each annotated with where its value came from.
    pub text: String,
    /// Unknown keys of the file.
    pub warnings: Vec<Mistake>,
    /// One message for each setting that was changed from its default but has no effect.
    pub without_effect: Vec<String>,
    /// APIs that are reachable from other machines but have no password.
    pub open_apis: Vec<OpenApiError>,
}

impl Report {
    /// Reads the configuration of a base folder, overridden by the environment.
    ///
    /// # Errors
    /// As [`Config::load`]: all mistakes together.
    pub fn of(base: &Path, environment: &Environment) -> Result<Self, ConfigError> {
        let (loaded, place) = Config::load_layers(base, environment, Role::Peer, Lookup::UrlFirst, None)?;
        let open_apis = loaded.config.open_apis();
        let without_effect = loaded.config.settings_without_effect();
        Ok(Self { place, text: write(&loaded), warnings: loaded.warnings, without_effect, open_apis })
    }
}

impl Loaded {
    /// Returns the value of `key` if it is set for all peers.
    pub(crate) fn shared_value(&self, key: &table::Key) -> Option<Value> {
        let name = key.path.strip_prefix("cluster.")?;
        let (_, text) =
            self.config.cluster_settings.values().into_iter().find(|(shared, _)| *shared == name)?;
        crate::variable::read(key.kind, &text)
    }
}

fn write(loaded: &Loaded) -> String {
    let there = loaded.config.sections();
    let mut text = String::new();
    if let Some(sourced) = &loaded.config.sourced {
        let _ = writeln!(text, "# The settings of the file come from {}.", sourced.url);
    }
    for section in table::SECTIONS.iter() {
        let path = section.path.as_str();
        let separator = if text.is_empty() { "" } else { "\n" };
        let Some(section) = there.iter().find(|section| section.path == path) else {
            // Do not list unused engine and consensus sections as absent: a peer only ever has one of each.
            if !path.starts_with("datastore.") && !path.starts_with("consensus.") {
                let _ = writeln!(text, "{separator}# [{path}] is not there: this part does not run");
            }
            continue;
        };
        let _ = writeln!(text, "{separator}[{path}]");
        for key in &section.keys {
            let name = &key.name;
            let source = match loaded.origins.get(&key.path) {
                Some(Origin::Line(line)) => format!("file, line {line}"),
                Some(Origin::Variable(variable)) => format!("environment, {variable}"),
                Some(Origin::Default) | None => "default".to_owned(),
            };
            let _ = if let Some(shared) = loaded.shared_value(key) {
                let shared = show(&shared, key.kind);
                let own = show(&key.value, key.kind);
                writeln!(
                    text,
                    "{name} = {shared}  # cluster, set with `cluster-ctl config set`; without that {own} ({source})"
                )
            } else if key.value.is_null() {
                writeln!(text, "# {name} is not set")
            } else {
                writeln!(text, "{name} = {}  # {source}", show(&hide(&key.value, key.kind), key.kind))
            };
        }
    }
    text
}

/// Replaces every secret in `value` with `HIDDEN`.
fn hide(value: &Value, kind: Kind) -> Value {
    match (kind, value) {
        (Kind::SecretMap, Value::Object(users)) => {
            users.keys().map(|user| (user.clone(), Value::from(HIDDEN))).collect()
        }
        (kind, _) if kind.is_secret() => Value::from(HIDDEN),
        (_, value) => value.clone(),
    }
}
