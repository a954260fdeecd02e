//! Errors that occur while loading the configuration.

use crate::{
    format::ConfigFormat,
    mistake::{Mistake, SyntaxMistake},
    source::SourceError,
};
use cluster_core::text::NotText;
use std::path::PathBuf;

/// Failure to load the configuration. The messages contain no secrets.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The folder has both a `service.toml` and a `service.json`.
    #[error(
        "found two configuration files, {} and {}: move one of them out of the folder", toml.display(), json.display()
    )]
    TwoFiles {
        /// Path of the `service.toml`.
        toml: PathBuf,
        /// Path of the `service.json`.
        json: PathBuf,
    },
    /// Writing the file would leave the folder with both a `service.toml` and a `service.json`.
    #[error(
        "cannot write {wanted}: the folder already has the configuration file {}. Move that file away, or use \
         another folder",
        exists.display()
    )]
    OtherFile {
        /// The configuration file that the folder already has.
        exists: PathBuf,
        /// Name of the configuration file that the command would have written.
        wanted: &'static str,
    },
    /// The folder has no configuration.
    #[error(
        "no configuration (service.toml or service.json) found in {}: run init to create one, or select another \
         folder with --config or IPFS_CLUSTER_PATH",
        toml.parent().unwrap_or(toml).display()
    )]
    Missing {
        /// Path where a `service.toml` was looked for.
        toml: PathBuf,
        /// Path where a `service.json` was looked for.
        json: PathBuf,
    },
    /// The file cannot be read.
    #[error("cannot read {}: {source}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// The file is in an unsupported encoding.
    #[error("cannot read {}: {why}", path.display())]
    Text {
        /// The file.
        path: PathBuf,
        /// The detected encoding, with advice on how to fix the file.
        why: NotText,
    },
    /// The text is not valid TOML or JSON.
    #[error("{place} is not valid {}:{}", format.name(), lines(mistakes))]
    Syntax {
        /// The path or URL that the configuration was read from.
        place: String,
        /// The expected format.
        format: ConfigFormat,
        /// All syntax errors.
        mistakes: Vec<SyntaxMistake>,
    },
    /// The syntax is valid, but some keys or values are not.
    #[error("{} in {place}:{}", count(mistakes.len()), lines(mistakes))]
    Mistakes {
        /// Where the errors were found: a file, a URL, or the environment.
        place: String,
        /// All errors found in the configuration.
        mistakes: Vec<Mistake>,
    },
    /// The configuration cannot be loaded from the URL in the file's `source` key.
    #[error(transparent)]
    Source(#[from] SourceError),
}

fn count(mistakes: usize) -> String {
    if mistakes == 1 { "1 mistake".to_owned() } else { format!("{mistakes} mistakes") }
}

fn lines<T: ToString>(mistakes: &[T]) -> String {
    mistakes.iter().map(|mistake| format!("\n  {}", mistake.to_string())).collect()
}
