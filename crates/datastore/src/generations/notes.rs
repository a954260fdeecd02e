//! Names of the files that say which generation is in use, and whether the others are complete.

/// File that names the current generation.
pub(super) const CURRENT: &str = "CURRENT";

/// Marker file in a generation that is still being built. It records the `BuildPurpose`.
pub(super) const BUILDING: &str = "BUILDING";

/// `BUILDING` is renamed to this when the generation is complete. On the next start, the peer logs that the new state
/// is in use and removes the file.
pub(super) const BUILT: &str = "BUILT";
