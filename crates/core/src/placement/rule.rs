//! What a pin's policies mean for the peers that there are.

use super::PeerTags;
use crate::{
    PeerId,
    pinset::holder_sets::HolderSet,
    policy::{Policies, SITE, SpreadOver, Tags},
};
use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The tags of the peers, and the policies.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Layout {
    /// The peers whose tags are known.
    peers: BTreeMap<PeerId, Arc<Tags>>,
    /// The keys over which a pin is spread unless its policy names some.
    default_keys: Arc<[String]>,
    policies: Arc<Policies>,
    /// The rule of pins without a policy.
    default_rule: Rule,
}

/// Where the pins with the same policies may be, and over what they are spread.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rule {
    /// The peers' values of the tags to spread over.
    pub tags: PeerTags,
    /// The peers that may get a copy; `None` if all may.
    allowed: Option<BTreeSet<PeerId>>,
    /// The peers that must give their copy up. One whose tags are not known is neither allowed nor forbidden.
    forbidden: BTreeSet<PeerId>,
    /// For each tag, how many values the holders must have.
    least_spread: Vec<usize>,
    /// Whether one of the policies does not exist. Then nothing is known about where the pin may go, and it stays.
    is_missing: bool,
}

impl Layout {
    /// Describes the `peers` whose tags are known.
    pub fn new(
        peers: BTreeMap<PeerId, Arc<Tags>>,
        default_keys: Arc<[String]>,
        policies: Arc<Policies>,
    ) -> Self {
        let mut layout = Self { peers, default_keys, policies, default_rule: Rule::default() };
        layout.default_rule.tags =
            layout.values_of(&Vec::from_iter(layout.default_keys.iter().map(String::as_str)));
        layout
    }

    /// Returns the tags of `peer`, if they are known.
    pub fn tags(&self, peer: &PeerId) -> Option<&Tags> {
        self.peers.get(peer).map(Arc::as_ref)
    }

    /// Returns whether every set of holders is as good as any other.
    pub fn is_uniform(&self) -> bool {
        self.policies.by_name.is_empty() && !self.default_rule.tags.differ()
    }

    /// Returns the rule of the pins whose [policies](crate::PinOptions::policy) are `names`.
    pub fn rule(&self, names: &str) -> Cow<'_, Rule> {
        if names.is_empty() {
            return Cow::Borrowed(&self.default_rule);
        }
        let Some(policies) = self.policies.named(names).map(|(_, policy)| policy).collect::<Option<Vec<_>>>()
        else {
            return Cow::Owned(Rule {
                allowed: Some(BTreeSet::new()),
                is_missing: true,
                ..self.default_rule.clone()
            });
        };
        let is_forbidden =
            |peer: &PeerId| policies.iter().any(|policy| policy.objection_to(&self.peers[peer]).is_some());
        let (forbidden, allowed): (_, BTreeSet<_>) = self.peers.keys().copied().partition(is_forbidden);
        let spread = strictest_of_each_key(policies.iter().flat_map(|policy| &policy.spread));
        let keys = Vec::from_iter(spread.iter().map(|over| over.key.as_str()));
        let tags = if keys.is_empty() { self.default_rule.tags.clone() } else { self.values_of(&keys) };
        let mut least_spread = Vec::from_iter(spread.iter().map(|over| over.at_least));
        // One owner's wish for a spread yields to the peers that another one allows.
        if policies.len() > 1 && self.policies.restrict(names) {
            tags.spread(&Vec::from_iter(allowed.iter().copied())).limit(&mut least_spread);
        }
        Cow::Owned(Rule {
            tags,
            allowed: self.policies.restrict(names).then_some(allowed),
            forbidden,
            least_spread,
            is_missing: false,
        })
    }

    /// Returns whether the policies called `names` rule out all sites but one.
    pub fn allows_one_site(&self, names: &str) -> bool {
        let rule = self.rule(names);
        let allowed = self.peers.iter().filter(|(peer, _)| rule.allows(peer));
        self.policies.restrict(names)
            && BTreeSet::from_iter(allowed.map(|(_, tags)| tags.get(SITE))).len() == 1
    }

    /// Says why the policies called `names` keep pins from `peer`; `None` if they do not.
    pub fn objection_to(&self, peer: &PeerId, names: &str) -> Option<String> {
        let Some(tags) = self.tags(peer) else {
            return self.policies.restrict(names).then(|| "has not sent its tags".to_owned());
        };
        self.policies.named(names).find_map(|(_, policy)| policy?.objection_to(tags))
    }

    /// A tag counts only within the earlier ones, so a peer's values end at the first key that it lacks.
    fn values_of(&self, keys: &[&str]) -> PeerTags {
        let values = |tags: &Tags| keys.iter().map_while(|key| tags.get(*key).cloned()).collect();
        self.peers.iter().map(|(peer, tags)| (*peer, values(tags))).collect()
    }
}

fn strictest_of_each_key<'a>(all: impl Iterator<Item = &'a SpreadOver>) -> Vec<&'a SpreadOver> {
    let mut strictest = Vec::<&SpreadOver>::new();
    for over in all {
        match strictest.iter_mut().find(|earlier| earlier.key == over.key) {
            Some(earlier) if earlier.at_least < over.at_least => *earlier = over,
            Some(_) => {}
            None => strictest.push(over),
        }
    }
    strictest
}

impl Rule {
    /// Returns whether `peer` may get a copy.
    pub fn allows(&self, peer: &PeerId) -> bool {
        self.allowed.as_ref().is_none_or(|allowed| allowed.contains(peer))
    }

    /// Returns whether `peer` must not keep a copy.
    pub fn forbids(&self, peer: &PeerId) -> bool {
        self.forbidden.contains(peer)
    }

    /// Returns whether one of the policies does not exist.
    pub fn is_missing(&self) -> bool {
        self.is_missing
    }

    /// Returns whether `holders` have fewer values of a tag than a policy demands. That is not known if the tags of one are not.
    pub fn lacks_spread(&self, holders: &[PeerId]) -> bool {
        self.least_spread.iter().any(|least| *least > 0)
            && self.tags.knows_all(holders)
            && !self.tags.spread(holders).reaches(&self.least_spread)
    }

    /// Returns whether a pin on `holders` breaks a policy.
    pub fn is_broken_by(&self, holders: &[PeerId]) -> bool {
        holders.iter().any(|peer| self.forbids(peer)) || self.lacks_spread(holders)
    }

    /// Returns whether a move to one of `takers` would spread the pins of `set` better. That is not known while a copy moves or
    /// has to, or if the tags of a holder are not.
    pub fn is_poorly_spread(&self, set: &HolderSet, takers: &[PeerId]) -> bool {
        let is_known = !set.is_irregular()
            && self.tags.knows_all(&set.peers)
            && !set.peers.iter().any(|peer| self.forbids(peer));
        let helps = |taker| {
            self.allows(taker)
                && set.peers.iter().any(|giver| self.tags.move_raises_spread(set, giver, taker))
        };
        is_known && self.tags.differ() && takers.iter().any(helps)
    }
}
