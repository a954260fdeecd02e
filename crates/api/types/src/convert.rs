//! Conversions between the JSON structs and the types of `core`.

mod graph;
mod metric;
mod peer;
mod pin;
mod repo;
mod status;

/// An error converting a field of a JSON struct to its `cluster_core` type.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {problem}")]
pub struct ConvertError {
    field: &'static str,
    problem: ConvertProblem,
}

/// The reason a field could not be converted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub enum ConvertProblem {
    /// The field is missing.
    #[error("a value is required")]
    Missing,
    /// The text is not a CID.
    #[error("\"{0}\" is not a CID")]
    NotACid(String),
    /// The text is not a peer ID.
    #[error("\"{0}\" is not a peer ID")]
    NotAPeerId(String),
    /// The text is not a multiaddress.
    #[error("\"{0}\" is not a multiaddress")]
    NotAnAddress(String),
    /// The time is before 1970. Stored pins cannot contain such times.
    #[error("cannot store the time {0}: it is before 1970")]
    BeforeEpoch(crate::Timestamp),
}

impl ConvertError {
    /// Creates an error from the field's JSON key and what is wrong with it.
    pub fn new(field: &'static str, problem: ConvertProblem) -> Self {
        Self { field, problem }
    }

    /// Returns the JSON key of the field.
    pub fn field(&self) -> &'static str {
        self.field
    }

    /// Returns what is wrong with the field.
    pub fn problem(&self) -> &ConvertProblem {
        &self.problem
    }
}
