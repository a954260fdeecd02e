//! Makes, changes and removes policies (reference/policies.md). The planner then moves their pins.

use crate::{
    RepairService, Tables,
    ownership::claims::{ClaimService, unless_outdated},
    pins::service::CHANGED_AT_ONCE,
    roster::Roster,
    sync::status::Changes,
};
use cluster_core::{
    PeerId, Pin, PinOptions, ReplicationFactors,
    access::Caller,
    claims::Claim,
    pinset::{holder_sets::HolderSet, read},
    placement::{Layout, Rule},
    policy::{Policies, Policy, Tags},
    ports::{
        PinApi, PlacementApi,
        cluster_api::{Answer, ApiError, PinRequest},
        consensus::{Etag, Precondition},
        datastore::{Cursor, Tree},
        placement_api::{ByteTotals, PolicyChange, PolicyReport},
    },
    release::Release,
    shards,
    tables::{KnownTags, PolicyRows, Rows, Write},
};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{collections::BTreeMap, sync::Arc};

/// Each peer keeps all policies in memory.
const MAX_POLICIES: usize = 1000;

/// Implements [`PlacementApi`].
#[derive(Clone)]
pub(crate) struct PolicyService {
    pub(crate) roster: Arc<Roster>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) claims: Arc<ClaimService>,
    pub(crate) repairs: Arc<RepairService>,
    /// Takes edits of whole pins and of sharded roots.
    pub(crate) pins: Arc<dyn PinApi>,
}

fn has_policy(names: &str, name: &str) -> bool {
    names.split_terminator(',').any(|other| other == name)
}

/// Counts the new copies that the pins of `set` need under `rule`, if they are to have the `factors`.
fn copies_to_make(
    set: &HolderSet,
    rule: &Rule,
    factors: Option<ReplicationFactors>,
    takers: &[PeerId],
) -> usize {
    let wanted = factors.map_or(set.peers.len(), |factors| usize::try_from(factors.max).unwrap_or(0));
    let staying = set.peers.iter().filter(|peer| !rule.forbids(peer)).count();
    let moves_for_spread =
        (set.may_be_spread() || rule.lacks_spread(&set.peers)) && rule.is_poorly_spread(set, takers);
    wanted.saturating_sub(staying).max(moves_for_spread.into())
}

impl PolicyService {
    async fn sets_of(&self, name: &str) -> Result<Vec<(HolderSet, u64)>, ApiError> {
        let mut sets = self.claims.pinset.view(HolderSet::load_all).await?;
        sets.retain(|(set, _)| has_policy(&set.policy, name));
        Ok(sets)
    }

    /// Returns the layout with the new `policy`, or says why the cluster cannot have it.
    fn check(&self, name: &str, policy: &Policy, sets: &[(HolderSet, u64)]) -> Result<Layout, String> {
        let roster = &self.roster;
        policy.check(name)?;
        let mut policies = Policies::clone(&roster.policies());
        policies.by_name.insert(name.to_owned(), policy.clone());
        if policies.by_name.len() > MAX_POLICIES {
            return Err(format!("a cluster has up to {MAX_POLICIES} policies"));
        }
        if policies.default.as_deref() == Some(name) {
            policies.check_use(name, policy.replication.unwrap_or_else(|| roster.default_replication()))?;
        }
        // A follower of 0.6.0 would take such pins into its share.
        let ignores_it =
            |peer: &PeerId| roster.share_of(peer).is_some() && roster.release_of(peer) < Some(Release::V0_7);
        if let Some(follower) =
            roster.running().iter().find(|peer| policy.is_restrictive() && ignores_it(peer))
        {
            return Err(format!(
                "the follower {} runs a release that knows no policies: have it upgraded, or remove it",
                roster.name_of(follower)
            ));
        }
        let possible = roster.possible_holders();
        let layout = roster.layout_under(
            policies.into(),
            possible.iter().chain(sets.iter().flat_map(|(set, _)| &set.peers)),
        );
        let needed =
            policy.replication.map(|factors| factors.needed()).or(sets.iter().map(|(set, _)| set.min).max());
        roster.check_peers(&layout, name, needed.unwrap_or(1), &possible)?;
        // Some of its pins share their copies with owners that have other policies.
        for (set, _) in
            sets.iter().filter(|(set, _)| set.policy != name && !layout.rule(&set.policy).is_missing())
        {
            roster.check_peers(&layout, &set.policy, needed.unwrap_or(set.min), &possible)?;
        }
        Ok(layout)
    }

    async fn describe_change(
        &self,
        policy: &Policy,
        sets: &[(HolderSet, u64)],
        layout: &Layout,
    ) -> Result<PolicyChange, ApiError> {
        let takers = self.roster.possible_holders();
        let mut change = PolicyChange { pins: 0, bytes: Some(0), warnings: self.warnings(policy, layout) };
        let mut new_copies = BTreeMap::new();
        for (set, pins) in sets {
            let rule = layout.rule(&set.policy);
            let copies = copies_to_make(set, &rule, policy.replication, &takers);
            let loses_copy = policy
                .replication
                .is_some_and(|factors| usize::try_from(factors.max).is_ok_and(|max| max < set.peers.len()));
            change.pins += if copies > 0 || loses_copy || rule.is_broken_by(&set.peers) { *pins } else { 0 };
            if copies > 0 {
                new_copies.insert((&set.peers, &set.policy), copies as u64);
            }
        }
        if !new_copies.is_empty() {
            let measured = self.repairs.measure().await?;
            let copied = measured.logical().filter_map(|(group, bytes)| {
                Some(bytes.saturating_mul(*new_copies.get(&(&group.holders, &group.policy))?))
            });
            change.bytes = measured.is_complete().then(|| copied.fold(0, u64::saturating_add));
        }
        Ok(change)
    }

    fn warnings(&self, policy: &Policy, layout: &Layout) -> Vec<String> {
        let roster = &self.roster;
        let peers = roster.possible_holders();
        let tags = || peers.iter().filter_map(|peer| layout.tags(peer));
        let unmatched = policy
            .only
            .iter()
            .chain(&policy.not)
            .filter(|selector| !tags().any(|tags| selector.matches(tags)));
        let unknown = policy.spread.iter().filter(|over| !tags().any(|tags| tags.contains_key(&over.key)));
        let unmatched = unmatched.map(ToString::to_string).chain(unknown.map(|over| over.key.clone()));
        let go_writers = peers
            .iter()
            .filter(|peer| policy.is_restrictive() && roster.is_writer(peer) && roster.pings_like_go(peer));
        let ignoring = go_writers.map(|peer| format!("{} runs Go IPFS Cluster, which knows no policies: send it no such pins, and set its disable_repinning", roster.name_of(peer)));
        unmatched.map(|tag| format!("no peer has the tag {tag}")).chain(ignoring).collect()
    }

    /// Fails if `policy` begins to rule out peers for a sharded root whose whole copies do not follow it.
    async fn check_sharded_roots(&self, name: &str, policy: &Policy) -> Result<(), ApiError> {
        let mut policies = Policies::clone(&self.roster.policies());
        let before = policies.by_name.insert(name.to_owned(), policy.clone());
        if !policy.is_restrictive() || before.is_none_or(|before| before.is_restrictive()) {
            return Ok(());
        }
        for record in self.claims.pinset.view(shards::read::all).await? {
            let has_it = record.is_live() && !record.is_derived && record.options.policy() == name;
            if let Some(root) = record.to_pin().filter(|_| has_it) {
                self.claims.check_beside_whole_copies(root.key(), &root.options, &policies).await?;
            }
        }
        Ok(())
    }

    /// Gives all pins of the policy `name` its `factors`. Those that have them are skipped, so repeating this resumes it.
    async fn pass_factors_on(&self, name: String, factors: ReplicationFactors) -> Result<(), ApiError> {
        let pinset = &self.claims.pinset;
        // First, because the claims on the shards follow from these.
        for record in pinset.view(shards::read::all).await? {
            let root = record
                .to_pin()
                .filter(|_| record.is_live() && !record.is_derived && record.options.policy() == name);
            if let Some(root) = root {
                self.edit_factors(root, record.etag(), factors).await?;
            }
        }
        let mut cursor = Cursor::all(Tree::Pins);
        while !cursor.is_done() {
            let page;
            (cursor, page) = pinset
                .read(move |store| Ok(cursor.next_page(store, 1024).map(|page| (cursor, page))?))
                .await?;
            let pins =
                read::decode_pins(page).into_iter().filter(|pin| has_policy(pin.options.policy(), &name));
            let edits = stream::iter(Vec::from_iter(pins)).map(Ok);
            edits
                .try_for_each_concurrent(CHANGED_AT_ONCE, |pin| self.pass_factors_to(pin, &name, factors))
                .await?;
        }
        Ok(())
    }

    async fn pass_factors_to(
        &self,
        pin: Pin,
        name: &str,
        factors: ReplicationFactors,
    ) -> Result<(), ApiError> {
        let pinset = &self.claims.pinset;
        if !pin.is_claimed {
            let Some((pin, etag)) = pinset.pin_of(pin.key()).await? else { return Ok(()) };
            return self.edit_factors(pin, etag, factors).await;
        }
        // A tenant may have asked for fewer copies.
        let follows = |claim: &Claim| {
            claim.owner.is_operator() || (claim.owner.shard_record().is_none() && !claim.has_own_factors)
        };
        for claim in pinset.claims_on(pin.key(), None).await? {
            if claim.is_live() && claim.pin.options.policy() == name && follows(&claim) {
                let replication = self.roster.default_factors(&claim.owner, name);
                let options = PinOptions { replication, ..claim.pin.options.clone() };
                self.claims.set_policy(vec![claim], &options).await?;
            }
        }
        Ok(())
    }

    async fn edit_factors(
        &self,
        mut pin: Pin,
        etag: Etag,
        factors: ReplicationFactors,
    ) -> Result<(), ApiError> {
        if pin.options.replication == factors {
            return Ok(());
        }
        pin.options.replication = factors;
        pin.allocations.clear();
        let replaces = pin.options.pin_update.take();
        let precondition = Precondition::IfMatch(etag);
        // Whoever has changed the pin meanwhile has given it the factors.
        unless_outdated(
            self.pins
                .pin(PinRequest {
                    pin,
                    expires_in: None,
                    precondition,
                    request_id: None,
                    replaces,
                    by: Caller::default(),
                })
                .await,
        )
    }
}

impl PlacementApi for PolicyService {
    fn policies(&self) -> Answer<'_, Vec<PolicyReport>> {
        Box::pin(async move {
            let sets = self.claims.pinset.view(HolderSet::load_all).await?;
            let policies = self.roster.policies();
            let possible = self.roster.possible_holders();
            let layout = self.roster.layout_of(&possible);
            let report = |(name, policy): (&String, &Policy)| {
                let rule = layout.rule(name);
                PolicyReport {
                    name: name.clone(),
                    policy: policy.clone(),
                    is_default: policies.default.as_ref() == Some(name),
                    pins: sets
                        .iter()
                        .filter(|(set, _)| has_policy(&set.policy, name))
                        .map(|(_, pins)| pins)
                        .sum(),
                    peers: possible.iter().copied().filter(|peer| rule.allows(peer)).collect(),
                }
            };
            Ok(policies.by_name.iter().map(report).collect())
        })
    }

    fn set_policy(&self, name: String, policy: Policy, is_dry_run: bool) -> Answer<'_, PolicyChange> {
        Box::pin(async move {
            self.roster.may_write().await?;
            self.roster.require(Release::V0_7).await?;
            let sets = self.sets_of(&name).await?;
            let layout = self
                .check(&name, &policy, &sets)
                .map_err(|cause| ApiError::Impossible { what: "set the policy", cause })?;
            Box::pin(self.check_sharded_roots(&name, &policy)).await?;
            let change = Box::pin(self.describe_change(&policy, &sets, &layout)).await?;
            if is_dry_run {
                return Ok(change);
            }
            self.tables.write(|_| Ok(vec![Write::put::<PolicyRows>(&name, &policy)])).await?;
            if let Some(factors) = policy.replication.filter(|_| !sets.is_empty()) {
                // In a task of its own, so that it goes on if the client gives up waiting.
                let this = self.clone();
                let passing =
                    cluster_runtime::spawn(
                        async move { Box::pin(this.pass_factors_on(name, factors)).await },
                    );
                passing.await.map_err(|_| ApiError::Stopping)??;
            }
            Ok(change)
        })
    }

    fn remove_policy(&self, name: String) -> Answer<'_, ()> {
        Box::pin(async move {
            let refusal = |cause| ApiError::Impossible { what: "remove the policy", cause };
            // Another writer may just have given it to a pin.
            self.repairs.sync_status.catch_up(Changes::All).await.map_err(refusal)?;
            let pins: u64 = self.sets_of(&name).await?.iter().map(|(_, pins)| pins).sum();
            let remove = |rows: &Rows| match Policies::of(rows) {
                policies if !policies.by_name.contains_key(&name) => Err(ApiError::NotFound(format!(
                    "there is no policy {name:?}: `cluster-ctl policy ls` lists them"
                ))),
                policies if policies.default.as_ref() == Some(&name) => {
                    Err(refusal("it is the default_policy: unset that first".to_owned()))
                }
                _ if pins > 0 => Err(refusal(format!(
                    "pins have it ({pins}): `cluster-ctl pin ls --policy {name}` lists them"
                ))),
                _ => Ok(vec![Write::delete::<PolicyRows>(&name)]),
            };
            self.tables.write(remove).await
        })
    }

    fn tags(&self) -> BTreeMap<PeerId, Tags> {
        let roster = &self.roster;
        let peers =
            [roster.running(), roster.not_responding(), roster.rows().keys::<KnownTags>().collect()].concat();
        peers
            .into_iter()
            .filter(|peer| !roster.is_forgotten(peer))
            .filter_map(|peer| Some((peer, Tags::clone(&*roster.tags(&peer)?))))
            .collect()
    }

    fn byte_totals(&self) -> Answer<'_, ByteTotals> {
        Box::pin(self.repairs.byte_totals())
    }
}
