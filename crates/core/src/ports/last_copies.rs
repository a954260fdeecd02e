//! The question that comes before every garbage collection (reference/copies.md#the-release-rule).

use super::{BoxFuture, cluster_api::ApiError};
use crate::Pin;

/// Finds the content that must stay although this peer has released it.
pub trait LastCopies: Send + Sync + 'static {
    /// Lists the pins of other peers whose root block is here, and of which no holder has a living copy.
    ///
    /// A holder that does not answer in time counts as having none. Cancel safe.
    fn find(&self) -> BoxFuture<'_, Result<Vec<Pin>, ApiError>>;
}
