//! The formats of a configuration.

/// Format of a configuration file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ConfigFormat {
    /// `service.toml`, our native format. Unknown keys are errors, and missing keys get their defaults.
    #[default]
    Toml,
    /// `service.json`, Go IPFS Cluster's format. Unknown keys are ignored with a warning, and missing keys get the
    /// values that Go would assume.
    Json,
}

impl ConfigFormat {
    /// Returns the configuration file name for this format: `service.toml` or `service.json`.
    pub fn file_name(self) -> &'static str {
        match self {
            Self::Toml => "service.toml",
            Self::Json => "service.json",
        }
    }

    /// Detects the format from the content alone. Unlike JSON, TOML never starts with `{`.
    pub(crate) fn of_text(text: &str) -> Self {
        if text.trim_start().starts_with('{') { Self::Json } else { Self::Toml }
    }

    /// Returns the other format.
    pub fn other(self) -> Self {
        match self {
            Self::Toml => Self::Json,
            Self::Json => Self::Toml,
        }
    }

    /// Returns the name of the format.
    pub fn name(self) -> &'static str {
        match self {
            Self::Toml => "TOML",
            Self::Json => "JSON",
        }
    }
}
