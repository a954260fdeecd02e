//! API operations on the history of the pinset (reference/history.md).

use super::{
    cluster_api::Answer,
    history::{HistoryReport, PruneOptions},
};

/// Reports on the history of all peers, and prunes it, for the operator.
pub trait HistoryApi: Send + Sync + 'static {
    /// Reports what the history of the pinset costs, and what holds up its pruning.
    fn report(&self) -> Answer<'_, HistoryReport>;

    /// Begins to prune the history on all peers. Returns the report from before.
    fn prune(&self, options: PruneOptions) -> Answer<'_, HistoryReport>;
}
