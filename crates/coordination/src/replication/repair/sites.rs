//! The part of `health content` about sites and policies (reference/policies.md#health).

use super::{RepairService, content_health::Evidence, live_copies::Living};
use cluster_core::{
    PeerId,
    pinset::holder_sets::{ChosenBy, HolderSet},
    planner::{Seen, Situation},
    policy::SITE,
    ports::{
        cluster_api::ApiError,
        repair_api::{ContentHealth, Loss, Misplaced, Problem, Supposed},
    },
};
use std::collections::{BTreeMap, BTreeSet};

/// The losses whose cost is counted, each as the peers that it destroys.
pub(super) struct SupposedLosses {
    /// Empty unless there are several.
    sites: BTreeMap<String, Vec<PeerId>>,
    asked: Option<Vec<PeerId>>,
}

impl SupposedLosses {
    /// The census numbers them in this order.
    pub(super) fn all(&self) -> impl Iterator<Item = &Vec<PeerId>> {
        self.sites.values().chain(&self.asked)
    }

    /// Fills in what each would cost, from the finished census.
    pub(super) fn report(&self, health: &mut ContentHealth) {
        let census = &health.census;
        let mut losses = self.all().enumerate().map(|(number, peers)| Loss {
            peers: peers.clone(),
            pins: census.lost_with(number, false),
            single_site_pins: census.lost_with(number, true),
            bytes: None,
        });
        health.sites = self.sites.keys().cloned().zip(&mut losses).collect();
        health.without = losses.next();
    }
}

/// Judges whether pins are where they belong.
pub(super) struct Places<'a> {
    living: &'a Living,
    /// Silent and full peers are among these, so that a spread which cannot be reached now is counted too.
    possible_holders: Vec<PeerId>,
}

impl Places<'_> {
    pub(super) fn is_against_policy(&self, set: &HolderSet) -> bool {
        self.living.layout.rule(&set.policy).is_broken_by(&set.peers)
    }

    pub(super) fn is_misplaced(&self, set: &HolderSet) -> bool {
        let rule = self.living.layout.rule(&set.policy);
        let is_everywhere = *set == self.living.everywhere();
        let could_spread = !is_everywhere
            && set.chosen_by != ChosenBy::User
            && rule.is_poorly_spread(set, &self.possible_holders);
        could_spread || rule.is_missing() || rule.is_broken_by(&set.peers)
    }
}

impl RepairService {
    pub(super) fn supposed_losses(
        &self,
        situation: &Situation,
        without: &[Supposed],
    ) -> Result<SupposedLosses, ApiError> {
        let roster = &self.roster;
        let mut peers = BTreeSet::from_iter(roster.possible_holders());
        // A removed peer counts for as long as pins are allocated to it.
        let counts = |(peer, seen): &(&PeerId, &Seen)| seen.pins > 0 || roster.is_admitted(peer);
        peers.extend(situation.peers.iter().filter(counts).map(|(peer, _)| *peer));
        let tags = BTreeMap::from_iter(peers.iter().filter_map(|peer| Some((*peer, roster.tags(peer)?))));
        let mut sites = BTreeMap::<_, Vec<_>>::new();
        for (peer, tags) in &tags {
            tags.get(SITE).into_iter().for_each(|site| sites.entry(site.clone()).or_default().push(*peer));
        }
        if sites.len() < 2 {
            sites.clear();
        }

        // A slip must not be called safe to lose.
        let mut asked = BTreeSet::new();
        for supposed in without {
            let (found, missing) = match supposed {
                Supposed::Peer(peer) => (Vec::from_iter(peers.get(peer)), format!("there is no peer {peer}")),
                Supposed::Tagged(tag) => {
                    let tagged = tags.iter().filter(|(_, tags)| tag.matches(tags));
                    (tagged.map(|(peer, _)| peer).collect(), format!("no peer has the tag {tag}"))
                }
            };
            if found.is_empty() {
                return Err(ApiError::NotFound(format!(
                    "{missing}: `cluster-ctl peers ls --all` lists the peers"
                )));
            }
            asked.extend(found);
        }
        Ok(SupposedLosses { sites, asked: (!without.is_empty()).then(|| Vec::from_iter(asked)) })
    }

    pub(super) fn places<'a>(&self, living: &'a Living) -> Places<'a> {
        Places { living, possible_holders: self.roster.possible_holders() }
    }

    pub(super) fn count_misplaced(&self, evidence: &Evidence) -> Misplaced {
        let places = self.places(&evidence.living);
        let all = evidence.count_pins(|set| places.is_misplaced(set));
        if all == 0 {
            return Misplaced::default();
        }
        let is_left_alone =
            |set: &HolderSet| !set.may_be_spread() && set.policy.is_empty() && places.is_misplaced(set);
        Misplaced {
            all,
            against_policy: evidence.count_pins(|set| places.is_against_policy(set)),
            awaiting_rebalance: evidence.count_pins(is_left_alone),
        }
    }

    /// Names the policies that pins have, but the cluster lacks.
    pub(super) fn problems_of_policies(&self, evidence: &Evidence) -> Vec<Problem> {
        let policies = self.roster.policies();
        let named = evidence.whole_pins.iter().flat_map(|(set, _)| policies.named(&set.policy));
        let missing = BTreeSet::from_iter(named.filter(|(_, policy)| policy.is_none()).map(|(name, _)| name));
        let problem = |name: &str| Problem {
            pins: evidence.count_pins(|set| policies.named(&set.policy).any(|(other, _)| other == name)),
            cause: format!(
                "their policy {name:?} does not exist, so no copy of them moves or is replaced: make it with `cluster-ctl policy set`"
            ),
            example: None,
        };
        missing.into_iter().map(problem).filter(|problem| problem.pins > 0).collect()
    }
}
