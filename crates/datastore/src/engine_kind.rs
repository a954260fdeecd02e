//! The available storage engines and their names in the configuration.

use std::fmt;

/// A supported storage engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum EngineKind {
    /// Log-structured, on disk; the default.
    Fjall,
    /// On disk. Slower than fjall in use and at startup, and takes more space. Refuses writes while a `long_snapshot`
    /// is open, for example during an export.
    Sled,
    /// In memory, for tests. The data is lost when the process ends.
    Memory,
}

impl EngineKind {
    /// Parses an engine name as written in the configuration.
    ///
    /// # Errors
    /// When there is no engine of that name.
    pub fn parse(name: &str) -> Result<Self, UnknownEngine> {
        match name {
            "fjall" => Ok(Self::Fjall),
            "memory" => Ok(Self::Memory),
            "sled" => Ok(Self::Sled),
            _ => Err(UnknownEngine(name.to_owned())),
        }
    }

    /// Returns the engine's name as written in the configuration.
    pub fn name(self) -> &'static str {
        match self {
            Self::Fjall => "fjall",
            Self::Sled => "sled",
            Self::Memory => "memory",
        }
    }
}

impl fmt::Display for EngineKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The configuration names an engine that does not exist.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("there is no datastore engine {0:?}: use \"fjall\" or \"sled\" (or \"memory\" for tests)")]
pub struct UnknownEngine(String);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip_and_others_are_refused_by_name() {
        for kind in [EngineKind::Fjall, EngineKind::Sled, EngineKind::Memory] {
            assert_eq!(EngineKind::parse(kind.name()), Ok(kind));
        }
        let other = EngineKind::parse("pebble").unwrap_err();
        assert!(other.to_string().contains("pebble"), "{other}");
    }
}
