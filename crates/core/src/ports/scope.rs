//! Whether a request applies to this peer only or to the whole cluster.

/// Whether to query this peer alone or every member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// This peer alone (`local=true`).
    Local,
    /// Every member.
    Cluster,
}
