//! Counts each sharded root as one pin, with the copies of its weakest shard (reference/shards.md#health).

use super::{RepairService, live_copies::Living};
use crate::sharding::{Surveyed, shown_roots};
use cluster_core::{
    Cid, PeerId, Pin, PinDepth, PinKey,
    byte_size::ByteSize,
    pinset::holder_sets::HolderSet,
    planner::{Census, Copies},
    ports::{cluster_api::ApiError, datastore::Snapshot, repair_api::Problem},
    shards::{Part, PartKind, Record, State, read},
};
use futures_util::TryStreamExt;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// So many roots or uploads are named among the problems.
const NAMED: usize = 10;

/// What a survey has found of a pin.
pub(super) struct PartCopies {
    /// `None` for a pin on every peer.
    pub(super) set: Option<HolderSet>,
    lacking: Vec<PeerId>,
    surplus: Vec<PeerId>,
    root: Option<Cid>,
    /// The roots that count as pins in its place. Versions share shards, and an upload has no root yet.
    counted_as: Vec<Cid>,
}

impl PartCopies {
    /// Judges it by its own factors.
    fn copies(&self, living: &Living) -> Copies {
        let set = self.set.clone().unwrap_or_else(|| living.everywhere());
        living.judge(&set, &self.lacking, &self.surplus)
    }
}

/// Returns whether the planner has work with the pins of `set`, even if they have all their copies.
fn must_move(set: &HolderSet, leaving: &[PeerId]) -> bool {
    set.is_irregular() || set.peers.iter().any(|peer| leaving.contains(peer))
}

#[derive(Default)]
pub(super) struct ShardedRoots {
    /// The pins that do not count by themselves: shards, and the new form of a root that is being converted.
    pub(super) parts: HashMap<PinKey, PartCopies>,
    /// Each root, counted alone.
    pub(super) roots: BTreeMap<PinKey, (Pin, Census)>,
    /// `None` for a root of tenants whose content has not arrived.
    weakest: Vec<Option<Copies>>,
    problems: Vec<Problem>,
}

impl ShardedRoots {
    /// Takes the parts out of the counts by holder set. The last of `sets` stands for the pins on every peer.
    pub(super) fn subtract_from(&self, sets: &mut [(HolderSet, u64)]) {
        let mut counts = BTreeMap::<Option<&HolderSet>, u64>::new();
        self.parts.values().for_each(|part| *counts.entry(part.set.as_ref()).or_default() += 1);
        let Some(((_, everywhere), others)) = sets.split_last_mut() else { return };
        *everywhere = everywhere.saturating_sub(counts.get(&None).copied().unwrap_or(0));
        for (set, pins) in others {
            *pins = pins.saturating_sub(counts.get(&Some(&*set)).copied().unwrap_or(0));
        }
    }

    /// Finds the roots that have a part whose set is wanted. `None` stands for every peer.
    pub(super) fn roots_with(&self, is_wanted: impl Fn(Option<&HolderSet>) -> bool) -> BTreeSet<Cid> {
        let parts = self.parts.values().filter(|part| is_wanted(part.set.as_ref()));
        parts.flat_map(|part| part.counted_as.iter().copied()).collect()
    }

    /// Like [`Self::roots_with`], but judges each set once.
    pub(super) fn roots_among(
        &self,
        living: &Living,
        is_wanted: impl Fn(&HolderSet) -> bool,
    ) -> BTreeSet<Cid> {
        let everywhere = living.everywhere();
        let mut sets =
            BTreeSet::from_iter(self.parts.values().map(|part| part.set.as_ref().unwrap_or(&everywhere)));
        sets.retain(|set| is_wanted(set));
        self.roots_with(|set| sets.contains(set.unwrap_or(&everywhere)))
    }

    /// Finds the roots that have a part which [`must_move`].
    pub(super) fn moving_roots(&self, leaving: &[PeerId]) -> BTreeSet<Cid> {
        self.roots_with(|set| set.is_some_and(|set| must_move(set, leaving)))
    }

    /// Returns the roots that count in place of the stored pin `key`; `None` if it counts by itself.
    pub(super) fn counted_as(&self, key: &PinKey) -> Option<&[Cid]> {
        self.parts.get(key).map(|part| part.counted_as.as_slice())
    }

    /// Turns the number of `stored` pins in the wanted sets into a number of pins.
    fn recount(&self, stored: u64, is_wanted: impl Fn(Option<&HolderSet>) -> bool) -> u64 {
        let parts = self.parts.values().filter(|part| is_wanted(part.set.as_ref())).count() as u64;
        stored.saturating_sub(parts) + self.roots_with(is_wanted).len() as u64
    }

    /// Counts the pins of `peer`, to which so many `stored` pins are allocated.
    pub(super) fn allocated_to(&self, peer: &PeerId, stored: u64) -> u64 {
        self.recount(stored, |set| set.is_some_and(|set| set.peers.contains(peer)))
    }

    /// Like [`Self::allocated_to`], with the pins for every peer.
    pub(super) fn assigned_to(&self, peer: &PeerId, stored: u64) -> u64 {
        self.recount(stored, |set| set.is_none_or(|set| set.peers.contains(peer)))
    }

    /// Returns how many pins can be stuck at most. The planner counts shards, and does not say how many of its pins those are.
    /// `census` has the roots, and `sets` are without the parts.
    pub(super) fn most_stuck(
        &self,
        census: &Census,
        sets: &[(HolderSet, u64)],
        living: &Living,
        leaving: &[PeerId],
    ) -> u64 {
        if self.parts.is_empty() {
            return u64::MAX;
        }
        let is_at_factor = |set: &HolderSet| living.judge(set, &[], &[]).is_at_factor();
        let whole = sets.iter().filter(|(set, _)| must_move(set, leaving) && is_at_factor(set));
        let moving = self.moving_roots(leaving);
        let roots =
            self.roots.values().filter(|(pin, own)| own.below_factor == 0 && moving.contains(&pin.cid));
        census.below_factor + whole.map(|(_, pins)| pins).sum::<u64>() + roots.count() as u64
    }

    fn add_pin(&mut self, pin: Pin, weakest: Option<Copies>) {
        let mut census = Census::default();
        count(&mut census, weakest.as_ref());
        self.weakest.push(weakest);
        self.roots.insert(pin.key(), (pin, census));
    }

    pub(super) fn add_to(&self, census: &mut Census) {
        self.weakest.iter().for_each(|weakest| count(census, weakest.as_ref()));
        let is_arriving = |(pin, own): &&(Pin, Census)| {
            own.no_copy() > 0 && pin.reference.is_none() && super::incomplete_copies::is_new(pin)
        };
        census.arriving += self.roots.values().filter(is_arriving).count() as u64;
    }

    /// Names the roots in place of their shards, and adds their own problems.
    pub(super) fn explain(&self, problems: &mut Vec<Problem>) {
        for example in problems.iter_mut().filter_map(|problem| problem.example.as_mut()) {
            *example =
                self.parts.get(&PinKey::from_cid(example)).and_then(|part| part.root).unwrap_or(*example);
        }
        problems.extend(self.problems.iter().take(NAMED).cloned());
    }
}

fn count(census: &mut Census, weakest: Option<&Copies>) {
    match weakest {
        Some(copies) => census.count(1, copies),
        None => census.never_arrived += 1,
    }
}

impl RepairService {
    pub(super) async fn judge_sharded(&self, living: &Living) -> Result<ShardedRoots, ApiError> {
        if !self.sharding.is_used() {
            return Ok(ShardedRoots::default());
        }
        // From one snapshot, or a record that ends meanwhile would seem to lack its shards.
        let read_all = |view: &dyn Snapshot| {
            let records = read::all(view)?;
            let parts: Result<Vec<_>, _> =
                records.iter().map(|record| read::judged_parts(view, record)).collect();
            Ok((records, parts?))
        };
        let (records, parts) = self.pinset.view(read_all).await?;
        let shown = shown_roots(&records);
        let claimed = Vec::from_iter(records.iter().zip(parts));
        let mut judged =
            ShardedRoots { parts: self.survey_parts(&claimed, living).await?, ..ShardedRoots::default() };
        for (record, parts) in claimed {
            let (Some(pin), true) = (record.to_pin(), record.is_live()) else {
                judged.problems.extend(unfinished_upload(
                    record,
                    &parts,
                    self.roster.running().contains(&record.worker),
                ));
                continue;
            };
            let lacks_a_pin =
                parts.iter().any(|part| !judged.parts.contains_key(&PinKey::from_cid(&part.cid)));
            // It may have been unpinned during the survey.
            if lacks_a_pin && self.sharding.current(pin.key()).await?.is_none() {
                continue;
            }
            let whole = self.pinset.pins_of(vec![pin.key()]).await?.pop().map(|(whole, _)| whole);
            let is_joining = record.state == State::Joining && record.layout.is_some();
            if !is_joining && shown.get(&pin.key()).is_none_or(|it| it.id != record.id) {
                continue;
            }
            let wanted = self.sharding.wanted(record).await?;
            // Nobody pins such a root. Its shards stay only as the source of somebody's whole pin.
            let is_source = record.is_derived && !wanted.has_dependents;
            let fed = whole.as_ref().filter(|whole| is_source && whole.depth != PinDepth::DIRECT);
            if let Some(fed) = fed
                && !self.sharding.confirmed(fed).await.is_empty()
            {
                continue;
            }
            judged.problems.extend(failed_split(record));
            let factors = fed.map_or(wanted.factors, |fed| fed.options.replication);
            let mut weakest = judge_root(&record.with_factors(factors), &parts, living, &mut judged);
            if let Some(whole) = whole {
                let is_recursive = whole.depth != PinDepth::DIRECT;
                let is_form = is_source || !is_recursive || !self.is_wanted_whole(record, &whole).await?;
                // The whole form counts until there are shards, and for as long as those have fewer copies.
                if is_recursive
                    && (record.layout.is_none()
                        || (is_form && self.has_more_whole(record, &whole, &weakest).await?))
                {
                    continue;
                }
                if is_form {
                    let (lacking, surplus) = Default::default();
                    let set = HolderSet::of(&whole);
                    judged.parts.insert(
                        pin.key(),
                        PartCopies { set, lacking, surplus, root: None, counted_as: vec![pin.cid] },
                    );
                } else if let Some(found) = self.survey_whole(record, &whole, living).await? {
                    weakest = in_both_forms(&weakest, &found.copies(living));
                    judged.parts.insert(pin.key(), found);
                }
            }
            for part in &parts {
                if let Some(found) = judged.parts.get_mut(&PinKey::from_cid(&part.cid)) {
                    found.counted_as.push(pin.cid);
                }
            }
            let has_arrived = record.layout.is_some() || !record.is_derived;
            judged.add_pin(pin, has_arrived.then_some(weakest));
        }
        self.count_pinned_shards(&mut judged, living).await?;
        Ok(judged)
    }

    /// A shard that somebody has pinned by its own CID is a pin besides.
    async fn count_pinned_shards(&self, judged: &mut ShardedRoots, living: &Living) -> Result<(), ApiError> {
        let shards = Vec::from_iter(
            judged.parts.iter().filter(|(_, part)| part.root.is_some()).map(|(key, _)| key.clone()),
        );
        for pin in self.pinset.view(move |view| read::pinned_shards_among(view, &shards)).await? {
            let Some(part) = judged.parts.get_mut(&pin.key()) else { continue };
            part.counted_as.push(pin.cid);
            let copies = part.copies(living);
            judged.add_pin(pin, Some(copies));
        }
        Ok(())
    }

    /// Returns whether the `weakest` shard of `record` is below its minimum, and the `whole` form has more copies.
    async fn has_more_whole(&self, record: &Record, whole: &Pin, weakest: &Copies) -> Result<bool, ApiError> {
        let in_shards = weakest.living();
        Ok(in_shards < weakest.min && self.sharding.whole_copies(record, whole.key()).await? > in_shards)
    }

    /// Surveys the `whole` pin that somebody keeps beside the shards of `record`. Listings have one pin for both.
    async fn survey_whole(
        &self,
        record: &Record,
        whole: &Pin,
        living: &Living,
    ) -> Result<Option<PartCopies>, ApiError> {
        let part = Part { kind: PartKind::Data, cid: whole.cid, size: 0 };
        let found = self.survey_parts(&[(record, vec![part])], living).await?.remove(&whole.key());
        Ok(found.map(|found| PartCopies { root: None, counted_as: vec![whole.cid], ..found }))
    }

    /// Returns whether the `whole` pin of a root is there for more than a conversion.
    async fn is_wanted_whole(&self, record: &Record, whole: &Pin) -> Result<bool, ApiError> {
        let converted = self.sharding.wanted(record).await?.versions_to_convert;
        let claims = self.pinset.claims_on(whole.key(), None).await?;
        Ok(claims.iter().any(|claim| {
            let is_converted = claim.is_operators_pin() && !record.is_derived;
            let is_a_form = is_converted || claim.is_sharded() || claim.owner.shard_record().is_some();
            claim.is_live() && claim.pin.depth != PinDepth::DIRECT && !is_a_form && !converted.contains(claim)
        }))
    }

    /// Surveys the parts of all records together, so that a small root needs no call of its own. Versions share most shards,
    /// and each is surveyed once.
    async fn survey_parts(
        &self,
        claimed: &[(&Record, Vec<Part>)],
        living: &Living,
    ) -> Result<HashMap<PinKey, PartCopies>, ApiError> {
        let mut first_roots = HashMap::new();
        let mut distinct = Vec::new();
        for (record, parts) in claimed {
            for part in parts {
                first_roots.entry(part.cid).or_insert_with(|| {
                    distinct.push(*part);
                    record.root
                });
            }
        }
        let mut copies = HashMap::new();
        let mut pages = self.sharding.survey(distinct);
        while let Some(page) = pages.try_next().await? {
            for surveyed in page {
                let Surveyed { pin: Some(pin), surplus, .. } = &surveyed else { continue };
                let set = HolderSet::of(pin);
                let pinned = Vec::from_iter(surveyed.pinned());
                let mut lacking = set.as_ref().map_or(&living.hold_all, |set| &set.peers).clone();
                lacking.retain(|peer| !pinned.contains(peer) && !living.presumed.contains(peer));
                copies.insert(
                    pin.key(),
                    PartCopies {
                        set,
                        lacking,
                        surplus: surplus.clone(),
                        root: first_roots.get(&pin.cid).copied().flatten(),
                        counted_as: Vec::new(),
                    },
                );
            }
        }
        Ok(copies)
    }
}

fn judge_root(record: &Record, parts: &[Part], living: &Living, judged: &mut ShardedRoots) -> Copies {
    let everywhere = living.everywhere();
    let factors = record.options.replication;
    let min = factors.needed();
    let none = Copies { min, wanted: min, ..Copies::default() };
    let Some(total) = record.layout.map(|layout| layout.parts) else { return none };
    let judge = |part: &Part| {
        let Some(found) = judged.parts.get(&PinKey::from_cid(&part.cid)) else { return none.clone() };
        // Another version may have given the shard higher factors.
        let max = usize::try_from(factors.max).unwrap_or(everywhere.max);
        let set = HolderSet { min, max, ..found.set.clone().unwrap_or_else(|| everywhere.clone()) };
        living.judge(&set, &found.lacking, &found.surplus)
    };
    let unclaimed = std::iter::repeat_n(none.clone(), total.saturating_sub(parts.len() as u64) as usize);
    let all = Vec::from_iter(parts.iter().map(judge).chain(unclaimed));
    let short = all.iter().filter(|copies| copies.living() < min).count();
    judged.problems.extend((short > 0).then(|| Problem {
        pins: 1,
        cause: format!("{short} of its {} shards have fewer living copies than the minimum: `cluster-ctl pin ls --shards <CID>` lists them", all.len()),
        example: record.root,
    }));
    let weakest = all.iter().min_by_key(|copies| (copies.living(), copies.is_at_factor())).unwrap_or(&none);
    // The loss of any one shard loses the root, unless it is lost already.
    let exposed = || all.iter().filter(|copies| !copies.fatal_losses.is_empty() && weakest.living() > 0);
    let fatal_losses = BTreeSet::from_iter(exposed().flat_map(|copies| copies.fatal_losses.iter().copied()));
    Copies {
        fatal_losses: Vec::from_iter(fatal_losses),
        asks_for_one_site: exposed().all(|copies| copies.asks_for_one_site),
        ..weakest.clone()
    }
}

/// Content has the copies of its better form, and is at its factor once both forms are.
fn in_both_forms(one: &Copies, other: &Copies) -> Copies {
    let living = one.living().max(other.living());
    let is_at_factor = one.is_at_factor() && other.is_at_factor();
    let is_fatal =
        |loss: &usize| [one, other].iter().all(|form| form.living() == 0 || form.fatal_losses.contains(loss));
    let fatal_losses =
        BTreeSet::from_iter(one.fatal_losses.iter().chain(&other.fatal_losses).copied().filter(is_fatal));
    Copies {
        allocated: living,
        surplus: 0,
        min: one.min.max(other.min),
        wanted: living + usize::from(!is_at_factor),
        fatal_losses: Vec::from_iter(fatal_losses),
        asks_for_one_site: one.asks_for_one_site && other.asks_for_one_site,
    }
}

fn failed_split(record: &Record) -> Option<Problem> {
    let keeps = record
        .options
        .pin_update
        .map(|base| format!(". Until it is pinned or unpinned, the shards of {base} stay"));
    let cause = format!("it cannot be cut into shards: {}{}", record.problem, keeps.unwrap_or_default());
    (!record.problem.is_empty()).then_some(Problem { pins: 1, cause, example: record.root })
}

fn unfinished_upload(record: &Record, parts: &[Part], has_worker: bool) -> Option<Problem> {
    let shard = parts.first()?.cid;
    let bytes = parts.iter().map(|part| part.size).sum();
    let size = ByteSize::readable(bytes, bytes);
    let cause = match record.state {
        State::Uploading | State::Interrupted if record.is_restored_upload => format!(
            "the restored state has {size} of a sharded upload, which may have ended well since: get it back with `cluster-ctl \
             pin add --shard <CID>`, or add it again. Then free its later shards with `cluster-service ipfs trust-pinset \
             --unpin-others`, and these with `cluster-ctl pin rm {shard}`"
        ),
        State::Uploading if has_worker => return None,
        State::Uploading | State::Interrupted => format!(
            "a sharded upload has broken off, and its {size} are kept for a day: repeat it to resume, or free them with \
             `cluster-ctl pin rm {shard}`"
        ),
        _ => return None,
    };
    Some(Problem::general(cause))
}
