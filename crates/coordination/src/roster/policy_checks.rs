//! Gives a request its policy, and refuses it if the peers cannot meet that (reference/policies.md#requests).

use super::Roster;
use cluster_core::{
    PeerId, Pin, PinOptions, ReplicationFactors, claims::Owner, placement::Layout,
    ports::cluster_api::ApiError, tables::Tenants,
};

/// So many of the peers that were ruled out are named.
const NAMED: usize = 20;

fn refusal(cause: String) -> ApiError {
    ApiError::Impossible { what: "follow the policy", cause }
}

impl Roster {
    /// Fills in the policy of a request of `owner`, and the factors that it prescribes. `earlier` is the owner's pin that it
    /// replaces. Doing this again changes nothing.
    pub(crate) fn apply_policy(
        &self,
        owner: &Owner,
        options: &mut PinOptions,
        earlier: Option<&Pin>,
    ) -> Result<(), ApiError> {
        let policies = self.policies();
        let before = earlier.map(|pin| &pin.options);
        let is_kept = before.is_some_and(|before| before.policy_entry() == options.policy_entry());
        if !owner.is_operator()
            && !is_kept
            && options.policy_entry().is_some_and(|name| Some(name) != policies.default.as_deref())
        {
            return Err(ApiError::NotForTenant("a tenant cannot choose a policy: leave it out".to_owned()));
        }
        policies.fill_in(options, before);
        if options.policy().is_empty() {
            return Ok(());
        }
        if owner.is_operator() {
            policies.prescribe_factors(options, before).map_err(refusal)?;
        }
        let defaults = self.default_factors(owner, options.policy());
        let factors = options.replication.or(defaults);

        // An edit of something else must work while the policy cannot be met, or is missing.
        if before.is_some_and(|before| before.policy() == options.policy() && before.replication == factors) {
            return Ok(());
        }
        policies.check_use(options.policy(), factors).map_err(refusal)?;
        let mut peers = self.eligible(&[]);
        peers.extend(Vec::from_iter(
            earlier.iter().flat_map(|pin| &pin.allocations).filter(|peer| !peers.contains(peer)),
        ));
        let possible = self.possible_holders();
        let layout = self.layout_of(peers.iter().chain(&possible));
        self.check_peers(&layout, options.policy(), factors.needed(), &peers).map_err(refusal)
    }

    /// Refuses to add an owner to content if the policies of all, which `shared` has, leave too few peers for its copies.
    pub(crate) fn check_shared(&self, shared: &PinOptions) -> Result<(), ApiError> {
        let possible = self.possible_holders();
        let layout = self.layout_of(&possible);
        let rule = layout.rule(shared.policy());
        let allowed = possible.iter().filter(|peer| rule.allows(peer)).count();
        let needed = shared.replication.needed();
        if allowed >= needed || !self.policies().restrict(shared.policy()) {
            return Ok(());
        }
        Err(refusal(format!(
            "the same content is kept with another policy: together they need {needed} of the peers, and allow {allowed}"
        )))
    }

    /// Refuses a call that stores its blocks on this peer, if the policy of their pin would rule this peer out.
    pub(crate) fn check_may_store_here(&self, options: &PinOptions) -> Result<(), ApiError> {
        let policies = self.policies();
        if policies.by_name.is_empty() {
            return Ok(());
        }
        let mut options = options.clone();
        policies.fill_in(&mut options, None);
        let policy = options.policy();
        match self.layout_of([&self.local]).objection_to(&self.local, policy) {
            Some(objection) => Err(refusal(format!(
                "this call stores its blocks on this peer, which {objection}: send it to a peer that {policy} allows"
            ))),
            None => Ok(()),
        }
    }

    /// Returns the factors of a pin of `owner` that has `policy` and sets none. A tenant can get no higher ones.
    pub(crate) fn default_factors(&self, owner: &Owner, policy: &str) -> ReplicationFactors {
        let usual = self.policies().replication(policy).unwrap_or_else(|| self.default_replication());
        match owner {
            Owner::Operator => usual,
            Owner::Tenant(_) => self.rows().get::<Tenants>(owner).unwrap_or_default().factors(usual),
        }
    }

    /// Checks that `policy` allows `needed` of the `available` peers, and that the cluster has the spread that it demands.
    ///
    /// # Errors
    /// Says which peers were ruled out, and why.
    pub(crate) fn check_peers(
        &self,
        layout: &Layout,
        policy: &str,
        needed: usize,
        available: &[PeerId],
    ) -> Result<(), String> {
        let rule = layout.rule(policy);
        let possible = self.possible_holders();
        let allowed = available.iter().filter(|peer| rule.allows(peer)).count();
        // A site that is merely silent gets its copies later.
        let for_spread = Vec::from_iter(
            possible.iter().copied().filter(|peer| rule.allows(peer) && layout.tags(peer).is_some()),
        );
        let lack = if allowed < needed {
            format!("{policy} needs {needed} of the peers, and {allowed} can take the pin")
        } else if rule.lacks_spread(&for_spread) {
            format!("the peers that {policy} allows have fewer values of a tag than it spreads over")
        } else {
            return Ok(());
        };
        let departing = self.departing();
        let objection = |peer: &PeerId| {
            let cause = match layout.objection_to(peer, policy) {
                _ if departing.contains(peer) => "drains".to_owned(),
                Some(objection) => objection,
                None if available.contains(peer) => return None,
                None if self.state(peer).is_running() => "offers no space".to_owned(),
                None => "is silent".to_owned(),
            };
            Some(format!("{} {cause}", self.name_of(peer)))
        };
        let draining = departing.iter().filter(|peer| self.is_admitted(peer));
        let ruled_out = Vec::from_iter(possible.iter().chain(draining).filter_map(objection).take(NAMED));
        Err(if ruled_out.is_empty() { lack } else { format!("{lack}. Ruled out: {}", ruled_out.join("; ")) })
    }
}
