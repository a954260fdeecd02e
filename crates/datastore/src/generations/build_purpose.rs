//! Records which operation is building a replacement store (a new generation).

use std::fmt;

/// The operation that is building a replacement store (a new generation).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BuildPurpose {
    /// An import of exported pins.
    Import {
        /// Where the pins come from.
        source: String,
    },
    /// The restore of a backup.
    Restore {
        /// Where the backup comes from.
        source: String,
    },
    /// `state cleanup`, which replaces the store with an empty one.
    Cleanup,
    /// `state convert`, which copies the pins into a store for a different consensus.
    Convert {
        /// Name of the new consensus.
        consensus: String,
    },
}

impl BuildPurpose {
    fn parts(&self) -> (&'static str, &str) {
        match self {
            Self::Import { source } => ("import", source),
            Self::Restore { source } => ("restore", source),
            Self::Cleanup => ("cleanup", ""),
            Self::Convert { consensus } => ("convert", consensus),
        }
    }

    /// Serializes `self` for the `BUILDING` marker file as three lines: the purpose, the source and an empty line.
    pub(super) fn text(&self) -> String {
        let (purpose, source) = self.parts();
        // The file format is line-based, so replace any line breaks in the source path.
        let source = source.replace(['\n', '\r'], " ");
        format!("{purpose}\n{source}\n\n")
    }

    /// Parses the contents of the `BUILDING` marker file.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let purpose = lines.next()?;
        let source = lines.next().unwrap_or_default().to_owned();
        Some(match purpose {
            "import" => Self::Import { source },
            "restore" => Self::Restore { source },
            "cleanup" => Self::Cleanup,
            "convert" => Self::Convert { consensus: source },
            _ => return None,
        })
    }
}

impl fmt::Display for BuildPurpose {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Import { source } => write!(f, "the import of {source}"),
            Self::Restore { source } => write!(f, "the restore of {source}"),
            Self::Cleanup => f.write_str("the cleanup"),
            Self::Convert { consensus } => write!(f, "the conversion to {consensus}"),
        }
    }
}
