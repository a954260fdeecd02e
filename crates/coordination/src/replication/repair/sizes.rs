//! Adds up the bytes of the cluster by sites and policies (reference/policies.md#bytes).
//!
//! A peer counts each block once, as far as it can find the shared ones in time. If its sum is still more than its repository has,
//! all its sizes are scaled down by that ratio.

use super::{RepairService, survey::Answer};
use crate::roster::inventory_query::{InventoryQuery, Sizes};
use cluster_core::{
    PeerId,
    policy::SITE,
    ports::{
        cluster_api::ApiError,
        placement_api::{ByteTotals, Size},
        repair_api::ContentHealth,
        rpc::Holdings,
    },
};
use futures_util::future::join_all;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::timeout;

/// How long a peer may take to read all its pins.
const SIZES_LIMIT: Duration = Duration::from_mins(2);

/// A verdict waits only so long for sizes.
const VERDICT_WAITS: Duration = Duration::from_millis(500);

/// With more pins on a peer, it could not read them in that time.
const MAX_PINS_FOR_VERDICT: u64 = 20_000;

/// A growth over a shorter time says nothing.
const LEAST_WINDOW: Duration = Duration::from_mins(1);

const DAY: f64 = 24.0 * 3600.0;

/// The pins that have the same holders and policies.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Group {
    /// Sorted; none for the pins on every peer.
    pub(crate) holders: Vec<PeerId>,
    pub(crate) policy: String,
}

/// What a group takes on one peer.
#[derive(Clone, Copy)]
struct Held {
    bytes: u64,
    /// Further bytes, which the peer has counted for another group.
    shared: u64,
}

/// Returns the bytes of one of the `copies` that no other group accounts for. Some holders may still be fetching, so the largest counts.
fn own_bytes<'a>(copies: impl Iterator<Item = &'a Held> + Clone) -> u64 {
    let whole = copies.clone().map(|held| held.bytes.saturating_add(held.shared)).max();
    whole.unwrap_or(0).saturating_sub(copies.map(|held| held.shared).max().unwrap_or(0))
}

/// What the running peers have said about their sizes.
#[derive(Default)]
pub(crate) struct Measured {
    /// The bytes that each group takes on each peer.
    groups: BTreeMap<Group, BTreeMap<PeerId, Held>>,
    /// The bytes of the peers that do not say whose they are.
    ungrouped: BTreeMap<PeerId, u64>,
    silent: Vec<PeerId>,
    free: u64,
    /// For each peer, the bytes that it has grown by, and in which time.
    growth: Vec<(f64, Duration)>,
}

impl Measured {
    fn add(&mut self, peer: PeerId, answer: &Answer, sizes: Option<Sizes>) {
        let stored = answer.holdings.as_ref().map_or(answer.repo.repo_size, Holdings::stored_bytes);
        self.free = self.free.saturating_add(answer.repo.storage_max.saturating_sub(answer.repo.repo_size));
        let Some(Sizes { groups, earlier }) = sizes else {
            self.ungrouped.insert(peer, stored);
            return;
        };
        self.growth.extend(
            earlier.map(|(size, ago)| (answer.repo.repo_size as f64 - size as f64, Duration::from_secs(ago))),
        );
        let sum: f64 = groups.iter().map(|group| group.bytes as f64).sum();
        let scale = (answer.repo.repo_size as f64 / sum).min(1.0);
        for group in groups {
            let holders = group.holders.iter().filter_map(|id| id.parse().ok()).collect();
            let on_peers = self.groups.entry(Group { holders, policy: group.policy }).or_default();
            on_peers.insert(
                peer,
                Held { bytes: (group.bytes as f64 * scale) as u64, shared: group.shared_bytes },
            );
        }
    }

    /// Lists the groups, each with the bytes of one copy.
    pub(crate) fn logical(&self) -> impl Iterator<Item = (&Group, u64)> {
        self.groups.iter().map(|(group, on_peers)| (group, own_bytes(on_peers.values())))
    }

    /// Returns whether every peer has told the sizes of its pins.
    pub(crate) fn is_complete(&self) -> bool {
        self.ungrouped.is_empty() && self.silent.is_empty()
    }

    /// Adds up what the wanted peers have of the wanted groups.
    fn size_of(&self, wants_peer: impl Fn(&PeerId) -> bool, wants_group: impl Fn(&Group) -> bool) -> Size {
        let mut size = Size::default();
        for (_, on_peers) in self.groups.iter().filter(|(group, _)| wants_group(group)) {
            let copies = || on_peers.iter().filter(|(peer, _)| wants_peer(peer)).map(|(_, held)| held);
            size.logical = size.logical.saturating_add(own_bytes(copies()));
            size.stored = copies().map(|held| held.bytes).fold(size.stored, u64::saturating_add);
        }
        size
    }

    fn size_on(&self, wants_peer: impl Fn(&PeerId) -> bool) -> Size {
        let size = self.size_of(&wants_peer, |_| true);
        let ungrouped = self.ungrouped.iter().filter(|(peer, _)| wants_peer(peer)).map(|(_, bytes)| *bytes);
        Size { stored: ungrouped.fold(size.stored, u64::saturating_add), ..size }
    }

    /// Returns the bytes that no other peers than these have.
    fn only_on(&self, peers: &[PeerId]) -> u64 {
        let exposed =
            self.groups.values().filter(|on_peers| on_peers.keys().all(|peer| peers.contains(peer)));
        exposed.map(|on_peers| own_bytes(on_peers.values())).fold(0, u64::saturating_add)
    }

    fn growth_per_day(&self) -> Option<(i64, Duration)> {
        let known = || self.growth.iter().filter(|(_, window)| *window >= LEAST_WINDOW);
        let per_day: f64 = known().map(|(bytes, window)| bytes * DAY / window.as_secs_f64()).sum();
        Some((per_day as i64, known().map(|(_, window)| *window).min()?))
    }
}

impl RepairService {
    /// Has each running holder read all its pins.
    pub(crate) async fn measure(&self) -> Result<Measured, ApiError> {
        self.require_overview("count the bytes").await?;
        let situation = self.situation(&self.counters().await?);
        let answers = self.ask(&situation, |peer| !self.roster.is_volunteer(peer)).await;
        let sizes =
            join_all(Vec::from_iter(answers.keys().map(|peer| timeout(SIZES_LIMIT, self.sizes_on(*peer)))))
                .await;

        let mut measured = Measured::default();
        let mut daemons = BTreeSet::new();
        for ((peer, answer), sizes) in answers.iter().zip(sizes) {
            if daemons.insert(self.daemon_of(peer)) {
                measured.add(*peer, answer, sizes.ok().flatten());
            }
        }
        let silent =
            situation.peers.iter().filter(|(peer, seen)| seen.pins > 0 && !answers.contains_key(peer));
        measured.silent.extend(silent.map(|(peer, _)| *peer));
        Ok(measured)
    }

    /// Go peers and those of 0.6.0 give no answer.
    async fn sizes_on(&self, peer: PeerId) -> Option<Sizes> {
        loop {
            if let Some(sizes) =
                InventoryQuery::Sizes.put::<Option<Sizes>>(&self.roster, peer).await.ok()??
            {
                return Some(sizes);
            }
        }
    }

    pub(crate) async fn byte_totals(&self) -> Result<ByteTotals, ApiError> {
        let roster = &self.roster;
        let measured = self.measure().await?;
        let site_of = BTreeMap::from_iter(
            roster
                .running()
                .into_iter()
                .filter(|peer| !roster.is_volunteer(peer))
                .filter_map(|peer| Some((peer, roster.tags(&peer)?.get(SITE)?.clone()))),
        );
        let site = |name: &String| (name.clone(), measured.size_on(|peer| site_of.get(peer) == Some(name)));
        let mut sites = BTreeMap::from_iter(BTreeSet::from_iter(site_of.values()).into_iter().map(site));
        if sites.len() < 2 {
            sites.clear();
        }
        let policies = roster.policies();
        let policy = |name: &String| {
            let has_it = |group: &Group| policies.named(&group.policy).any(|(other, _)| other == name);
            (name.clone(), measured.size_of(|_| true, has_it))
        };
        let silent =
            measured.silent.iter().map(|peer| format!("{} is silent, and not counted", roster.name_of(peer)));
        let ungrouped = measured
            .ungrouped
            .keys()
            .map(|peer| format!("{} tells only the size of its repository", roster.name_of(peer)));
        Ok(ByteTotals {
            all: measured.size_on(|_| true),
            sites,
            policies: policies.by_name.keys().map(policy).collect(),
            free: measured.free,
            growth: measured.growth_per_day(),
            gaps: silent.chain(ungrouped).collect(),
        })
    }

    /// Fills in the bytes that each supposed loss would take. The peers read their pins for that only if some are at risk, and
    /// if that is quick. Otherwise the mean size of their pins counts.
    pub(super) async fn add_bytes_at_risk(&self, health: &mut ContentHealth) {
        let asked_costs_pins =
            health.without.as_ref().is_some_and(|loss| loss.pins + loss.single_site_pins > 0);
        let is_needed = asked_costs_pins || health.sites.iter().any(|(_, loss)| loss.pins > 0);
        let is_quick = health.peers.iter().all(|peer| peer.pins <= MAX_PINS_FOR_VERDICT);
        let measured = if is_needed && is_quick {
            timeout(VERDICT_WAITS, self.measure()).await.ok().and_then(Result::ok)
        } else {
            None
        };
        let measured = measured.filter(|measured| measured.ungrouped.is_empty());
        for loss in health.sites.iter_mut().map(|(_, loss)| loss).chain(&mut health.without) {
            loss.bytes = match loss.pins + loss.single_site_pins {
                0 => Some(0),
                _ if let Some(measured) = &measured => Some(measured.only_on(&loss.peers)),
                pins => {
                    let lost =
                        || health.peers.iter().filter(|peer| peer.is_up && loss.peers.contains(&peer.peer));
                    let bytes = lost().map(|peer| peer.bytes).fold(0, u64::saturating_add);
                    bytes
                        .checked_div(lost().map(|peer| peer.pins).sum())
                        .map(|mean| mean.saturating_mul(pins))
                }
            };
        }
    }
}
