//! Keeps claims to their policies. All claims on a CID share its copies, so these follow the policies of all.

use super::{ClaimService, unless_outdated};
use cluster_core::{
    Pin, PinDepth, PinKey, PinOptions,
    claims::{Action, Admission, Claim, Owner},
    policy::Policies,
    ports::{
        cluster_api::ApiError,
        consensus::{Operation, OperationKind, Precondition},
    },
    shards,
};

impl ClaimService {
    /// Gives `operation` the peers from which the derived pin gets further holders.
    pub(super) async fn add_candidates(&self, operation: &mut Operation) -> Result<(), ApiError> {
        let roster = &self.roster;
        // Otherwise each claim saves a read of the store.
        let holders_matter = !roster.layout_of(&roster.running()).is_uniform();
        let current = if holders_matter { self.pinset.pin_of(operation.kind.key()).await? } else { None };
        let current = current.map(|(pin, _)| pin);
        let mut shared = PinOptions::default();
        current.iter().chain(operation.kind.pin()).for_each(|pin| shared.add_policies_of(&pin.options));
        let policy = shared.policy();

        // These may be the holders of an earlier version, or of a removed pin.
        operation.ranked_candidates.retain(|peer| roster.is_allowed(peer, policy));
        if let OperationKind::Claim(change) = &mut operation.kind
            && let Action::Put { claim, .. } = &mut change.action
        {
            claim.pin.allocations.retain(|peer| roster.is_allowed(peer, policy));
        }
        let chosen = current.iter().chain(operation.kind.pin()).flat_map(|pin| &pin.allocations);
        let staying = Vec::from_iter(chosen.chain(&operation.ranked_candidates).copied());
        operation.ranked_candidates.extend(roster.candidates_for_claim(policy, &staying));
        Ok(())
    }

    /// Applies the policy to a `pin` that `owner` asks for. The holders that come with it may be from before that.
    pub(super) async fn apply_policy(&self, owner: &Owner, pin: &mut Pin) -> Result<(), ApiError> {
        if self.roster.policies().by_name.is_empty() && pin.options.policy_entry().is_none() {
            return Ok(());
        }
        let stored = self.pinset.pin_of(pin.key()).await?.map(|(pin, _)| pin);
        let is_shared = stored.as_ref().is_some_and(|stored| stored.is_claimed || !owner.is_operator());
        let earlier = match is_shared {
            true => self.pinset.requested_by(owner.clone(), pin.key()).await?.map(|(own, _)| own),
            false => stored.clone(),
        };
        let asked = pin.options.replication;
        self.roster.apply_policy(owner, &mut pin.options, earlier.as_ref())?;
        if earlier.is_some() && asked.or(pin.options.replication) != pin.options.replication {
            pin.allocations.clear();
        }
        // The planner moves the copies that exist, and drops none before the new ones are there.
        let holds = |peer: &_| stored.as_ref().is_some_and(|stored| stored.allocations.contains(peer));
        let policy = pin.options.policy();
        pin.allocations.retain(|peer| holds(peer) || self.roster.is_allowed(peer, policy));
        if is_shared && owner.is_operator() {
            self.check_beside_other_claims(&self.draft(owner, pin.clone())).await?;
        }
        Ok(())
    }

    /// Returns the options of the pin that `owner` has of `key`, if it has a policy.
    pub(crate) async fn options_with_policy(
        &self,
        owner: &Owner,
        key: PinKey,
    ) -> Result<Option<PinOptions>, ApiError> {
        if self.roster.policies().by_name.is_empty() {
            return Ok(None);
        }
        let own = self.pinset.requested_by(owner.clone(), key).await?;
        Ok(own.map(|(own, _)| own.options).filter(|options| !options.policy().is_empty()))
    }

    /// Fails if `claim` and the others on its CID cannot all be served, because a policy rules out too many peers.
    pub(super) async fn check_beside_other_claims(&self, claim: &Claim) -> Result<(), ApiError> {
        let policies = self.roster.policies();
        let is_restricted = |pin: &Pin| policies.restrict(pin.options.policy());
        if !policies.any_restricts_beside("") {
            return Ok(());
        }
        let mut others = self.pinset.claims_on(claim.pin.key(), None).await?;
        others.retain(Claim::is_live);
        let asks_the_same = |own: &Claim| {
            own.pin.options.policy() == claim.pin.options.policy()
                && own.pin.options.replication == claim.pin.options.replication
                && own.pin.kind == claim.pin.kind
                && own.pin.depth == claim.pin.depth
        };
        let is_own = |other: &mut Claim| other.owner == claim.owner && other.source == claim.source;
        let earlier = Vec::from_iter(others.extract_if(.., is_own));
        let is_renewal = earlier.iter().any(asks_the_same);
        let plain = self
            .pinset
            .pin_of(claim.pin.key())
            .await?
            .filter(|(pin, _)| !pin.is_claimed && !claim.is_operators_pin());
        let sharded = self.operators_shards_beside(claim).await?;
        if let Some(sharded) = &sharded
            && escapes_from(&policies, claim, &sharded.options)
            && !is_renewal
        {
            let cause = "the same content is kept in shards, with a policy that a whole copy would not follow: pin it in shards";
            return Err(ApiError::Impossible { what: "follow the policy", cause: cause.to_owned() });
        }
        let pins = others.iter().map(|other| &other.pin).chain(plain.iter().map(|(pin, _)| pin));
        let pins = Vec::from_iter(pins.chain(&sharded));
        // A tenant has not chosen its policy, and adds no copy to a pin that is on every peer already.
        let is_operators_wish =
            !matches!(claim.owner, Owner::Tenant(_)) || claim.owner.shard_record().is_some();
        let is_everywhere_already = pins.iter().any(|pin| pin.is_everywhere());

        let cause = if claim.pin.is_everywhere() && pins.iter().any(|pin| is_restricted(pin)) {
            "the same content is kept with a policy that rules out some peers: give a number of copies"
        } else if is_everywhere_already && is_operators_wish && is_restricted(&claim.pin) {
            "the same content is kept on every peer for a tenant, a name or another pin: lower that replication first"
        } else if pins.is_empty() || is_everywhere_already || is_renewal {
            return Ok(());
        } else {
            let mut shared = claim.pin.options.clone();
            for pin in pins {
                shared.replication = shared.replication.at_least(pin.options.replication);
                shared.add_policies_of(&pin.options);
            }
            return self.roster.check_shared(&shared);
        };
        Err(ApiError::Impossible { what: "follow the policy", cause: cause.to_owned() })
    }

    /// Reads the operator's sharded pin of the CID of `claim`, unless the claim is the whole form of that pin.
    async fn operators_shards_beside(&self, claim: &Claim) -> Result<Option<Pin>, ApiError> {
        if claim.is_operators_pin() || claim.owner.shard_record().is_some() {
            return Ok(None);
        }
        let root = claim.pin.key();
        let record = self.pinset.view(move |view| shards::read::of_operator(view, &root)).await?;
        Ok(record.and_then(|record| record.to_pin()))
    }

    /// Fails if the operator's shards of `root` cannot have these `options` beside the claims of tenants and names.
    pub(crate) async fn check_shards_beside_claims(
        &self,
        root: PinKey,
        options: &PinOptions,
    ) -> Result<(), ApiError> {
        let policies = self.roster.policies();
        if !policies.any_restricts_beside("") {
            return Ok(());
        }
        self.check_beside_whole_copies(root.clone(), options, &policies).await?;
        let mut others = self.pinset.claims_on(root, None).await?;
        others.retain(|claim| {
            claim.is_live() && !claim.is_operators_pin() && claim.owner.shard_record().is_none()
        });
        let mut shared = options.clone();
        others.iter().for_each(|claim| shared.add_policies_of(&claim.pin.options));
        if shared.policy() == options.policy() { Ok(()) } else { self.roster.check_shared(&shared) }
    }

    /// Fails if a tenant keeps `root` whole, and its copies would not follow the `policies` that the operator's shards have in `options`.
    pub(crate) async fn check_beside_whole_copies(
        &self,
        root: PinKey,
        options: &PinOptions,
        policies: &Policies,
    ) -> Result<(), ApiError> {
        let is_of_tenant = |claim: &&Claim| {
            claim.is_live() && !claim.owner.is_operator() && claim.owner.shard_record().is_none()
        };
        let claims = self.pinset.claims_on(root.clone(), None).await?;
        if claims.iter().filter(is_of_tenant).any(|claim| escapes_from(policies, claim, options)) {
            let cause = format!(
                "a tenant keeps {root} whole, and its copies would not follow the policy of shards: pin it whole"
            );
            return Err(ApiError::Impossible { what: "follow the policy", cause });
        }
        Ok(())
    }

    /// Gives stored `claims` the policy in `options`, and the factors that go with that.
    pub(crate) async fn set_policy(&self, claims: Vec<Claim>, options: &PinOptions) -> Result<(), ApiError> {
        for before in claims {
            let Some(claim) = with_policy(&before, options) else { continue };
            unless_outdated(
                self.put(claim, Admission::Admitted, Precondition::IfMatch(before.etag())).await,
            )?;
        }
        Ok(())
    }

    /// Fails if [`ClaimService::set_policy`] would be refused.
    pub(crate) async fn check_policy(&self, claims: &[Claim], options: &PinOptions) -> Result<(), ApiError> {
        for claim in Vec::from_iter(claims.iter().filter_map(|claim| with_policy(claim, options))) {
            self.check_beside_other_claims(&claim).await?;
        }
        Ok(())
    }
}

/// Returns `None` if nothing changes.
fn with_policy(before: &Claim, options: &PinOptions) -> Option<Claim> {
    let mut claim = before.clone();
    claim.pin.options.set_policy(options.policy_entry().unwrap_or_default());
    if !options.policy().is_empty() {
        claim.pin.options.replication = options.replication;
    }
    (claim.pin.options != before.pin.options).then_some(claim)
}

/// Returns whether `claim` asks for whole copies where the `sharded` pin of the same content forbids them. Those follow only claims,
/// and the operator's sharded pin is none.
fn escapes_from(policies: &Policies, claim: &Claim, sharded: &PinOptions) -> bool {
    let is_whole = !claim.is_sharded() && claim.pin.depth != PinDepth::DIRECT;
    is_whole && policies.restrict_beside(sharded.policy(), claim.pin.options.policy())
}
