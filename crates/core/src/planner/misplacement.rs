//! Finds out from the counts by holder set which pins are not where they belong.

use super::SpreadScope;
use crate::{PeerId, pinset::holder_sets::HolderSet, placement::Layout};
use std::collections::BTreeSet;

/// What the planner is to do for the policies and the spread.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Misplacement {
    /// The peers that hold a pin against its policy.
    pub(super) forbidden_holders: BTreeSet<PeerId>,
    /// The scopes that have pins which could be spread better.
    pub(super) poorly_spread: BTreeSet<SpreadScope>,
    /// What these were judged by. If that changes, pins that were stuck may be able to move.
    pub(super) layout: Layout,
    pub(super) takers: Vec<PeerId>,
}

impl Misplacement {
    /// Judges `sets`. The `takers` are the peers that can take a copy now.
    pub fn of<'a>(
        sets: impl IntoIterator<Item = &'a HolderSet>,
        layout: Layout,
        takers: Vec<PeerId>,
    ) -> Self {
        let mut forbidden_holders = BTreeSet::new();
        let mut poorly_spread = BTreeSet::new();
        for set in sets {
            let rule = layout.rule(&set.policy);
            forbidden_holders.extend(set.peers.iter().filter(|peer| rule.forbids(peer)));
            for scope in [SpreadScope::AgainstPolicy, SpreadScope::Unrequested] {
                if !poorly_spread.contains(&scope)
                    && scope.covers(set, &rule)
                    && rule.is_poorly_spread(set, &takers)
                {
                    poorly_spread.insert(scope);
                }
            }
        }
        Self { forbidden_holders, poorly_spread, layout, takers }
    }

    /// Returns whether it was judged by the same `layout` and `takers`.
    pub fn has_basis(&self, layout: &Layout, takers: &[PeerId]) -> bool {
        self.layout == *layout && self.takers == takers
    }

    /// Returns whether there is nothing to do.
    pub fn is_empty(&self) -> bool {
        self.forbidden_holders.is_empty() && self.poorly_spread.is_empty()
    }
}
