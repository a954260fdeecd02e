//! The kinds of state of which a peer can be the only holder (ADR 0029).

/// A kind of state that can be lost with one peer.
///
/// Every procedure that gives a verdict, copies state or deletes it goes through [`StateKind::ALL`], and matches without a
/// wildcard. So a new kind does not compile until each procedure carries it along, refuses, or names it as left behind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StateKind {
    /// Pins, and the copies that are allocated to the peer.
    Pins,
    /// Copies that the peer keeps although their pins have moved or were replaced.
    SurplusCopies,
    /// Acknowledged changes that no other peer has stored.
    UnsentChanges,
    /// Uploaded blocks whose pin is yet to come.
    UnpinnedUploads,
    /// MFS roots of the embedded node, which get their copies only after a change is acknowledged.
    MfsRoots,
    /// Tokens, tenants, claims, and names with their private keys.
    GuardedTables,
    /// The MFS of the peer's Kubo.
    KuboMfs,
    /// The IPNS keys of the peer's Kubo.
    KuboKeys,
}

impl StateKind {
    /// All kinds.
    pub const ALL: [Self; 8] = [
        Self::Pins,
        Self::SurplusCopies,
        Self::UnsentChanges,
        Self::UnpinnedUploads,
        Self::MfsRoots,
        Self::GuardedTables,
        Self::KuboMfs,
        Self::KuboKeys,
    ];
}
