//! Errors that occur while reading or writing a peer's identity.

use cluster_core::text::NotText;
use std::{io, path::PathBuf};

/// Failure to read or write an identity. The messages never contain any part of the key.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The peer ID does not match the private key.
    #[error("identity ID does not match the private_key")]
    Mismatch,
    /// The private key is not base64.
    #[error("the private key is not base64 (character {position})")]
    Base64 {
        /// Position of the first wrong character, counted from 1.
        position: usize,
    },
    /// The bytes are not a private key.
    #[error("not a private key in libp2p encoding")]
    Key(#[source] libp2p_identity::DecodingError),
    /// The text is not a peer ID.
    #[error("{found:?} is not a peer ID")]
    Id {
        /// The text that is not a peer ID.
        found: String,
    },
    /// The file does not exist.
    #[error("{} does not exist; run init first. If this peer has lost it, put back a copy, or run `cluster-service state new-identity`", path.display())]
    Missing {
        /// Where the file was looked for.
        path: PathBuf,
    },
    /// The file cannot be read or written.
    #[error("{}: {source}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The file is in an unsupported encoding.
    #[error("cannot read {}: {why}", path.display())]
    Text {
        /// The file.
        path: PathBuf,
        /// The detected encoding, with advice on how to fix the file.
        why: NotText,
    },
    /// The file is not JSON with the expected keys.
    #[error(
        "invalid identity file {} (line {line}, column {column}): expected JSON with the keys id and private_key",
        path.display()
    )]
    Form {
        /// The file.
        path: PathBuf,
        /// Line number of the error, starting at 1.
        line: usize,
        /// Column of the error, starting at 1.
        column: usize,
    },
    /// An environment variable is not valid UTF-8.
    #[error("the value of the environment variable {name} is not valid UTF-8")]
    Variable {
        /// Name of the variable.
        name: &'static str,
    },
    /// Wraps another error with the file or environment variable that caused it.
    #[error("{place}: {source}")]
    In {
        /// The file or environment variable that holds the invalid value.
        place: String,
        /// The underlying error.
        source: Box<IdentityError>,
    },
}

impl IdentityError {
    /// Wraps the error with the name of the file or environment variable that caused it.
    pub(super) fn at(self, place: impl ToString) -> Self {
        Self::In { place: place.to_string(), source: Box::new(self) }
    }
}
