//! Fuzz targets for the configuration parser, whose input may come from a remote URL. Any panic is a bug.

use crate::{Config, ConfigFormat, Environment};
use cluster_core::text;
use std::path::Path;

/// A fuzz target: its name, and the function that gets the fuzzer's bytes.
pub type Target = (&'static str, fn(&[u8]));

/// All targets.
pub const TARGETS: [Target; 1] = [("config", config)];

/// Parses `bytes` as a TOML and as a JSON configuration, and checks that any valid result round-trips through TOML.
pub fn config(bytes: &[u8]) {
    let Ok(text) = text::decode(bytes) else { return };
    let read = |text: &str, format| {
        let path = Path::new("/nowhere/service");
        Config::from_text(text, path, format, &Environment::of::<&str, &str>([]))
            .map(|(config, _)| config)
            .ok()
    };
    for format in [ConfigFormat::Toml, ConfigFormat::Json] {
        let Some(config) = read(&text, format) else { continue };
        let written = config.to_toml();
        let again = read(&written, ConfigFormat::Toml).map(|config| config.to_toml());
        assert!(again.is_some_and(|again| *again == *written), "a configuration changes");
    }
}
