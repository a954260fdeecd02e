//! API operations on policies, sites and the bytes that they hold (reference/policies.md).

use super::cluster_api::Answer;
use crate::{
    PeerId,
    policy::{Policy, Tags},
};
use std::{collections::BTreeMap, time::Duration};

/// A policy and its use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PolicyReport {
    /// Its name.
    pub name: String,
    /// Its rules.
    pub policy: Policy,
    /// Whether new pins get it unless they name another.
    pub is_default: bool,
    /// How many pins have it. Each shard counts.
    pub pins: u64,
    /// The peers that it allows.
    pub peers: Vec<PeerId>,
}

/// What a change of a policy does to its pins.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PolicyChange {
    /// The pins that get or lose a copy. Each shard counts.
    pub pins: u64,
    /// About the bytes that are copied for that; `None` if that is not known.
    pub bytes: Option<u64>,
    /// What the operator should know.
    pub warnings: Vec<String>,
}

/// The size of some content. Blocks that pins share count once.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Size {
    /// The bytes of one copy.
    pub logical: u64,
    /// The bytes of all its copies.
    pub stored: u64,
}

/// The bytes of a cluster, as its running peers report them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ByteTotals {
    /// All content.
    pub all: Size,
    /// What each site has.
    pub sites: BTreeMap<String, Size>,
    /// The content of each policy.
    pub policies: BTreeMap<String, Size>,
    /// The bytes that the peers can still store.
    pub free: u64,
    /// By how many bytes a day they have grown lately, and over which time. `None` right after their start.
    pub growth: Option<(i64, Duration)>,
    /// What the figures leave out.
    pub gaps: Vec<String>,
}

/// Manages policies, and reports on sites.
pub trait PlacementApi: Send + Sync + 'static {
    /// Lists the policies by name.
    fn policies(&self) -> Answer<'_, Vec<PolicyReport>>;

    /// Makes or replaces a policy, and gives its pins its factors. A dry run only says what that would move.
    ///
    /// # Errors
    /// `Impossible` if the peers cannot meet it.
    fn set_policy(&self, name: String, policy: Policy, is_dry_run: bool) -> Answer<'_, PolicyChange>;

    /// Removes a policy.
    ///
    /// # Errors
    /// `NotFound`; `Impossible` while it is in use.
    fn remove_policy(&self, name: String) -> Answer<'_, ()>;

    /// Lists the tags of the peers, also of silent ones.
    fn tags(&self) -> BTreeMap<PeerId, Tags>;

    /// Asks the peers for the sizes of their pins, which each reads all of its own for.
    fn byte_totals(&self) -> Answer<'_, ByteTotals>;
}
