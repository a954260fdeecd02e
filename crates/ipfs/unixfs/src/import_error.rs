//! Errors from importing files and folders.

/// The content cannot be imported with the chosen options.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ImportError {
    /// The hash function is `identity`, and a block of this size is too large to inline in its CID.
    #[error("digest too large: identity digest got {0} bytes, maximum 128")]
    TooLongToInline(usize),
    /// Two names in a sharded folder have colliding hashes, so the HAMT cannot separate them.
    #[error("sharded directory too deep")]
    TooDeep,
}
