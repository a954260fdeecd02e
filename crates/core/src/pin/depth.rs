//! Pin depth, and the corresponding mode (recursive or direct) shown to clients.

/// How many levels of the DAG below the root are pinned (reference/objects.md#pins): −1 for all, 0 for just the root.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct PinDepth(pub i32);

impl PinDepth {
    /// The whole graph.
    pub const RECURSIVE: Self = Self(-1);
    /// The root block alone.
    pub const DIRECT: Self = Self(0);

    /// Converts the depth to the pin mode shown to clients: depth 0 is direct, any other depth is recursive.
    pub fn mode(self) -> PinMode {
        if self.0 == 0 { PinMode::Direct } else { PinMode::Recursive }
    }
}

/// Whether a pin covers its whole graph or its root alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum PinMode {
    /// The whole graph.
    #[default]
    Recursive,
    /// The root block alone.
    Direct,
}

impl PinMode {
    /// Returns the name used in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Recursive => "recursive",
            Self::Direct => "direct",
        }
    }

    /// Parses a mode name. Anything other than `direct` means recursive (reference/objects.md#pin-options).
    pub fn from_name(name: &str) -> Self {
        if name == "direct" { Self::Direct } else { Self::Recursive }
    }

    /// Returns the depth that goes with the mode.
    pub fn depth(self) -> PinDepth {
        match self {
            Self::Recursive => PinDepth::RECURSIVE,
            Self::Direct => PinDepth::DIRECT,
        }
    }
}
