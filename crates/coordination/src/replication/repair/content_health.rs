//! Answers "is my content safe?" (reference/copies.md#is-the-content-safe). The counts by holder set say how many copies
//! each pin has if all running peers are complete. Only the copies that are not complete are then listed, and taken off.

use super::{RepairService, sharded_roots::ShardedRoots, survey::Answers};
use crate::{
    membership::inventory::LocalStates,
    replication::repair::live_copies::Living,
    status::merge::{Source, merge},
    sync::status::Changes,
};
use cluster_core::{
    PeerId, PinKey, StatusFilter, TrackerStatus,
    claims::{Owner, read::waiting_for},
    go_duration,
    pin::Pin,
    pinset::{
        counters::{Counter, Counters},
        holder_sets::HolderSet,
    },
    planner::{Census, Progress, Situation},
    ports::{
        BoxFuture,
        cluster_api::{ApiError, PinStatusOnPeer},
        repair_api::{ContentHealth, PeerContent, Problem},
        rpc::{CallError, Holdings},
    },
    tables::{Drains, Retired},
};
use cluster_runtime::now;
use futures_util::{TryStreamExt, future::join_all};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

/// How long a peer is given to hear of the latest pins.
const CATCHING_UP: Duration = Duration::from_secs(1);

/// After this time, the alert for pins below their minimum fires anyway.
const FIRST_FETCH: Duration = Duration::from_hours(1);

/// How many owners a problem names.
const NAMED_OWNERS: usize = 5;

/// The peers that have a complete surplus copy of a pin.
type Surplus = BTreeMap<PinKey, Vec<PeerId>>;

/// Returns the number of pins that `peer` should hold.
fn assigned(counters: &Counters, peer: &PeerId) -> u64 {
    counters.get(Counter::Peer(*peer)) + counters.get(Counter::Everywhere)
}

fn is_at_first_attempt(on_peer: &PinStatusOnPeer) -> bool {
    // A peer that has lost its copy counts its attempts anew.
    let has_had_trouble = on_peer.activity.as_ref().is_some_and(|activity| !activity.last_error.is_empty());
    match on_peer.status {
        _ if has_had_trouble || on_peer.size > 0 => false,
        TrackerStatus::PinQueued => on_peer.attempt_count == 0,
        TrackerStatus::Pinning => on_peer.attempt_count <= 1,
        _ => false,
    }
}

/// Returns whether the content of `pin` may be on its way to the cluster for the first time.
pub(super) fn is_new(pin: &Pin) -> bool {
    now().since(pin.created_at().millis()) < FIRST_FETCH
}

/// What counts as one pin.
#[derive(Clone, Copy)]
pub(super) enum Unit {
    /// A sharded root, as people count. All roots and their shards must be read for that.
    Root,
    /// Each of its shards.
    Shard,
}

impl RepairService {
    pub(super) async fn judge_copies(&self, unit: Unit) -> Result<ContentHealth, ApiError> {
        self.require_overview("judge the copies").await?;
        let states = LocalStates::of_writers(&self.sync_status).await;
        let may_be_behind = self.sync_status.catch_up(Changes::Sent).await.err();
        let other_state = Box::pin(self.state_health(&states)).await?;
        let (counters, mut sets) = self.counters_and_sets().await?;
        let situation = self.situation(&counters);
        let mut answers = self.ask(&situation, |_| true).await;
        let behind = self.peers_behind(&situation, &counters, &mut answers).await?;
        let living = self.living(&situation, &answers, &sets).await;
        sets.push((living.everywhere(), counters.get(Counter::Everywhere)));
        let sharded = match unit {
            Unit::Root => Box::pin(self.judge_sharded(&living)).await?,
            Unit::Shard => ShardedRoots::default(),
        };
        sharded.subtract_from(&mut sets);

        let mut problems = self.problems_of_peers(&situation, &answers, &living, &sharded);
        let mut groups = Vec::from_iter(sets.iter().map(|(set, pins)| (set, *pins, Vec::new())));
        for (peer, mut unknown) in behind {
            let remedy = match self.roster.has_failing_store(&peer) {
                true => "its store refuses writes. Free space on that disk, or raise its quota",
                false => "check that it trusts their author, or with Raft that it reaches the leader",
            };
            let cause = format!("{} has not heard of them: {remedy}", self.roster.name_of(&peer));
            let pins = unknown.min(sharded.assigned_to(&peer, assigned(&counters, &peer)));
            problems.push(Problem { pins, cause, example: None });
            // Nobody can tell which pins these are, so assume the worst.
            groups
                .sort_by_cached_key(|(set, _, lacking)| living.copies(set, lacking).saturating_sub(set.min));
            let mut split = Vec::new();
            for (set, pins, lacking) in groups.iter_mut().filter(|(set, ..)| set.peers.contains(&peer)) {
                let taken = unknown.min(*pins);
                (*pins, unknown) = (*pins - taken, unknown - taken);
                split.extend((taken > 0).then(|| (*set, taken, [&lacking[..], &[peer]].concat())));
            }
            groups.extend(split);
        }
        let mut census = Census::default();
        groups.iter().for_each(|(set, pins, lacking)| {
            living.count(&mut census, pins.cast_signed(), set, lacking, &[])
        });
        let mut surplus = self.surplus(&answers, &census).await;
        surplus.retain(|key, _| !sharded.parts.contains_key(key));
        problems.extend(
            self.take_off_incomplete((&answers, &states), (&living, &sharded), &mut surplus, &mut census)
                .await?,
        );
        for (pin, _) in self.pinset.pins_of(surplus.keys().cloned().collect()).await? {
            if let Some((set, peers)) = HolderSet::of(&pin).zip(surplus.get(&pin.key())) {
                living.correct(&mut census, &set, &[], peers);
            }
        }
        let losing =
            answers.iter().find(|(_, answer)| answer.holdings.as_ref().is_some_and(|has| has.has_losses));
        let losses = losing.map(|(peer, _)| {
            format!(
                "{} has found content missing from its disk, and is finding out how much",
                self.roster.name_of(peer)
            )
        });
        let unconfirmed = living.presumed.first().map(|peer| {
            let name = self.roster.name_of(peer);
            format!("pins need the copies on {name}, which this peer cannot call. They are counted, but not confirmed")
        });

        let progress = self.progress_in(&situation, &answers);
        sharded.add_to(&mut census);
        let leaving = self.roster.leaving();
        let most_stuck = sharded.most_stuck(&census, &sets, &living, &leaving);
        let of_planner = self.problems_of_planner(&situation, &progress);
        problems.extend(of_planner.into_iter().map(|it| Problem { pins: it.pins.min(most_stuck), ..it }));
        problems.extend(self.roster.clock_problems().into_iter().map(Problem::general));
        sharded.explain(&mut problems);
        let untrusted = Vec::from_iter(answers.keys().copied().filter(|peer| !self.roster.is_writer(peer)));
        let needs_them =
            |set: &HolderSet| living.copies(set, &untrusted) < living.copies(set, &[]).min(set.min);
        let everywhere = living.everywhere();
        let whole_on_untrusted: u64 =
            sets.iter().filter(|(set, _)| needs_them(set)).map(|(_, pins)| pins).sum();
        let roots_on_untrusted =
            sharded.roots_with(|set| needs_them(set.unwrap_or(&everywhere))).len() as u64;
        // A writer may have no allocations, as when every pin is for every peer.
        let absent = self.sync_status.writers().await.into_iter().filter(|(_, is_present)| !is_present);
        let listed = BTreeSet::from_iter(situation.peers.keys().copied().chain(absent.map(|(peer, _)| peer)));
        let mut health = ContentHealth {
            census,
            on_untrusted: whole_on_untrusted + roots_on_untrusted,
            doubt: states
                .lost_state(&self.roster)
                .or(may_be_behind)
                .or(states.content_without_state(&self.roster))
                .or(self.distrust_by_all_writers())
                .or(unconfirmed)
                .or(losses)
                .or(self.duplicate_id_problem().map(|duplicate_ids| duplicate_ids.cause)),
            silent_state: None,
            moving_copies: progress.copies,
            moving_bytes: progress.bytes,
            stuck: progress.stuck.iter().map(|stuck| stuck.pins).sum::<u64>().min(most_stuck),
            problems,
            planner: situation.planner(),
            is_paused: situation.is_paused,
            is_rebalancing: situation.is_rebalancing,
            peers: listed
                .into_iter()
                .map(|peer| self.describe(peer, &counters, &answers, &sharded))
                .collect(),
        };
        for content in &mut health.peers {
            content.unclaimed_bytes =
                states.answered.get(&content.peer).map_or(0, |state| state.unclaimed_bytes);
            // Unlike a node, Kubo makes no room when a pin needs it. So all that it stores counts.
            let is_kubo = !self.roster.last_ping(&content.peer).has_node(&content.peer);
            let Some(answer) = answers.get(&content.peer).filter(|_| is_kubo) else { continue };
            content.bytes = answer.repo.repo_size;
            if content.capacity > 0 && content.bytes >= content.capacity {
                health.problems.push(Problem::general(format!(
                    "the Kubo of {} is full, and gets no new pins: collect its garbage with `cluster-ctl ipfs gc`, or raise its \
                     Datastore.StorageMax",
                    self.roster.name_of(&content.peer)
                )));
            }
        }
        other_state.add_to(&mut health);
        Ok(health)
    }

    /// Asks for the surplus copies, unless all allocated copies are there.
    async fn surplus(&self, answers: &Answers, census: &Census) -> Surplus {
        let mut surplus = Surplus::new();
        let ours = || answers.iter().filter_map(|(peer, answer)| Some((*peer, answer.holdings.as_ref()?)));
        if census.below_factor > 0 || ours().any(|(_, has)| has.pinned < has.assigned) {
            let ask = async |peer| (peer, self.surplus_on(peer, None).await);
            for (peer, roots) in join_all(Vec::from_iter(ours().map(|(peer, _)| ask(peer)))).await {
                roots.iter().for_each(|root| surplus.entry(root.key()).or_default().push(peer));
            }
        }
        surplus
    }

    /// What one of two duplicates answers says nothing about the other. Untrusted duplicates must not hold up anything.
    pub(super) fn duplicate_id_problem(&self) -> Option<Problem> {
        let duplicate =
            self.roster.name_of(self.duplicate_ids.list().iter().find(|peer| self.roster.is_trusted(peer))?);
        Some(Problem::general(format!(
            "two running peers have the identity of {duplicate}: stop the copy, and give it a new one"
        )))
    }

    /// Lists the peers that know of fewer pins than they should hold, and go on doing so, each with the difference.
    async fn peers_behind(
        &self,
        situation: &Situation,
        before: &Counters,
        answers: &mut Answers,
    ) -> Result<Vec<(PeerId, u64)>, ApiError> {
        let behind = |answers: &Answers, before: &Counters, now: &Counters| {
            let known =
                answers.iter().filter_map(|(peer, answer)| Some((*peer, answer.holdings.as_ref()?.assigned)));
            let unknown = known.map(|(peer, known)| {
                (peer, assigned(before, &peer).min(assigned(now, &peer)).saturating_sub(known))
            });
            Vec::from_iter(unknown.filter(|(_, unknown)| *unknown > 0))
        };
        let suspects = behind(answers, before, before);
        if suspects.is_empty() {
            return Ok(suspects);
        }
        tokio::time::sleep(CATCHING_UP).await;
        let meanwhile = self.counters().await?;
        answers.extend(self.ask(situation, |peer| suspects.iter().any(|(suspect, _)| suspect == peer)).await);
        // While pins come and go, a peer knows as many as there were at one of these moments.
        let now = self.counters().await?;
        let mut still_behind = behind(answers, before, &now);
        let lately = behind(answers, &meanwhile, &now);
        still_behind.retain(|(peer, _)| lately.iter().any(|(other, _)| other == peer));
        Ok(still_behind)
    }

    /// Corrects `census` by the copies that running peers have not completed. Returns those that have failed as a problem.
    async fn take_off_incomplete(
        &self,
        (answers, states): (&Answers, &LocalStates),
        (living, sharded): (&Living, &ShardedRoots),
        surplus: &mut Surplus,
        census: &mut Census,
    ) -> Result<Vec<Problem>, ApiError> {
        let (mut awaited, mut owners) = (None, BTreeSet::new());
        let mut failed_roots = BTreeSet::new();
        use TrackerStatus::{PinError, PinQueued, Pinning, UnexpectedlyUnpinned};
        let failure = Arc::new(Mutex::new(None::<CallError>));
        let incomplete = answers
            .iter()
            .filter(|(_, answer)| answer.holdings.as_ref().is_none_or(|has| has.pinned < has.assigned));
        let sources = incomplete.map(|(peer, _)| {
            let (ordered, failure) = (self.roster.is_rust_peer(peer), failure.clone());
            // For the last status, a Go peer would list all pins of its daemon.
            let filter = StatusFilter::of(
                &[PinQueued, Pinning, PinError, UnexpectedlyUnpinned][..if ordered { 4 } else { 3 }],
            );
            let statuses = self
                .roster
                .calls(*peer)
                .status_all(filter)
                .inspect_err(move |error| *failure.lock() = Some(error.clone()));
            Source {
                template: self.status.template(*peer),
                is_member: true,
                ordered,
                statuses: Box::pin(statuses),
                stand_in: None,
            }
        });
        let (mut pages, everywhere, mut failed) =
            (merge(sources.collect(), self.status.scratch.clone()), living.everywhere(), None);
        while let Some(page) = pages.try_next().await? {
            let pins = self.pinset.pins_of(page.iter().map(|status| status.pin.key()).collect()).await?;
            let waiting = self.waiting_owners(pins.iter().map(|(pin, _)| pin)).await?;
            let just_written = self.just_written(pins.iter().map(|(pin, _)| pin), states).await?;
            let pins: HashMap<_, _> = pins.iter().map(|(pin, _)| (pin.cid, pin)).collect();
            for status in &page {
                let Some(pin) = pins.get(&status.pin.cid) else { continue };
                let (set, lacking) =
                    (HolderSet::of(pin), Vec::from_iter(status.peers.iter().map(|on_peer| on_peer.peer)));
                let (set, surplus) =
                    (set.as_ref().unwrap_or(&everywhere), surplus.remove(&pin.key()).unwrap_or_default());
                if let Some(waiting) = waiting
                    .get(&pin.key())
                    .filter(|_| !sharded.parts.contains_key(&pin.key()))
                    .filter(|_| surplus.is_empty() && living.copies(set, &lacking) == 0)
                {
                    living.count(census, -1, set, &[], &[]);
                    (census.never_arrived, awaited) = (census.never_arrived + 1, Some(pin.cid));
                    owners.extend(waiting.iter().cloned());
                    continue;
                }
                let is_under_way = status.peers.iter().all(is_at_first_attempt);
                if is_under_way && just_written.contains(&pin.key()) {
                    continue;
                }
                if !sharded.parts.contains_key(&pin.key()) {
                    living.correct(census, set, &lacking, &surplus);
                    let has_no_copy = surplus.is_empty() && living.copies(set, &lacking) == 0;
                    let all_holders_run = set.peers.iter().all(|peer| answers.contains_key(peer));
                    census.arriving +=
                        u64::from(has_no_copy && all_holders_run && is_under_way && is_new(pin));
                }
                if let Some(on_peer) = status.peers.iter().find(|on_peer| on_peer.status == PinError) {
                    let cause = || {
                        format!(
                            "a holder has failed, such as {}: {}",
                            self.roster.name_of(&on_peer.peer),
                            on_peer.error
                        )
                    };
                    let new_pins = match sharded.counted_as(&pin.key()) {
                        Some(roots) => roots.iter().filter(|root| failed_roots.insert(**root)).count() as u64,
                        None => 1,
                    };
                    failed
                        .get_or_insert_with(|| Problem { pins: 0, cause: cause(), example: Some(pin.cid) })
                        .pins += new_pins;
                }
            }
        }
        let failure = failure.lock().take();
        let names =
            Vec::from_iter(owners.iter().take(NAMED_OWNERS).map(|owner| {
                if owner.is_operator() { "the operator".to_owned() } else { owner.to_string() }
            }))
            .join(", ");
        let more = if owners.len() > NAMED_OWNERS { " and others" } else { "" };
        let cause = format!("the content that {names}{more} asked for has never arrived, so nothing is lost");
        let awaited = awaited.map(|_| Problem { pins: census.never_arrived, cause, example: awaited });
        failure.map_or(Ok(failed.into_iter().chain(awaited).collect()), |error| Err(error.into()))
    }

    /// Finds those of `pins` whose content has never arrived, each with who waits for it.
    pub(super) fn waiting_owners<'a>(
        &self,
        pins: impl Iterator<Item = &'a Pin>,
    ) -> BoxFuture<'_, Result<HashMap<PinKey, Vec<Owner>>, ApiError>> {
        let claimed = Vec::from_iter(pins.filter(|pin| pin.is_claimed).cloned());
        Box::pin(self.pinset.view(move |view| {
            let all = claimed.iter().map(|pin| waiting_for(view, pin).map(|owners| (pin.key(), owners)));
            all.filter(|found| !matches!(found, Ok((_, owners)) if owners.is_empty())).collect()
        }))
    }

    fn problems_of_peers(
        &self,
        situation: &Situation,
        answers: &Answers,
        living: &Living,
        sharded: &ShardedRoots,
    ) -> Vec<Problem> {
        let offer = situation.planner().and_then(|planner| situation.peers.get(&planner)?.candidacy);
        let prospect = match offer.map_or(self.config.heals, |offer| !offer.never_heals) {
            true => format!(
                "its copies are replaced once that has lasted {}",
                go_duration::print_short(self.roster.grace_period())
            ),
            false => "disable_repinning is set, so its copies are replaced only if you drain it".to_owned(),
        };
        let absent =
            situation.peers.iter().filter(|(peer, seen)| seen.pins > 0 && !answers.contains_key(peer));
        let problem = absent.map(|(peer, seen)| {
            let (name, prospect) = (
                self.roster.name_of(peer),
                if seen.is_leaving { "its copies are being replaced" } else { &prospect },
            );
            let cause = match (seen.state.is_running(), seen.state.is_up()) {
                (_, true) if seen.state.is_partitioned() || living.presumed.contains(peer) => {
                    format!("{name} is running, but unreachable from this peer: see `cluster-ctl health network`")
                }
                (_, true) => format!(
                    "{name} has not said what it holds: it or its IPFS daemon has just stopped, or it does not trust this peer"
                ),
                (true, _) => format!("the IPFS daemon of {name} is down; {prospect}"),
                _ => format!("{name} is silent; {prospect}"),
            };
            Problem { pins: sharded.allocated_to(peer, seen.pins), cause, example: None }
        });
        problem.collect()
    }

    /// Returns the work of the peer that plans, if it is among `answers`.
    pub(super) fn progress_in(&self, situation: &Situation, answers: &Answers) -> Progress {
        let holdings = situation.planner().and_then(|planner| answers.get(&planner)?.holdings.as_ref());
        holdings.map(|holdings| holdings.progress.clone()).unwrap_or_default()
    }

    pub(super) fn problems_of_planner(&self, situation: &Situation, progress: &Progress) -> Vec<Problem> {
        let stuck = progress.stuck.iter().map(|stuck| Problem {
            pins: stuck.pins,
            cause: stuck.obstacle.explanation().to_owned(),
            example: Some(stuck.example),
        });
        let cut_off = "this peer hears fewer than half of the trusted peers, and takes itself for cut off: no copy moves \
                       until more are back, or you drain those that are gone";
        let paused = "repairs are paused: `cluster-ctl repair resume` lets copies move again";
        let general = [(situation.is_cut_off(), cut_off), (situation.is_paused, paused)];
        stuck
            .chain(general.into_iter().filter(|(is_so, _)| *is_so).map(|(_, cause)| Problem::general(cause)))
            .collect()
    }

    pub(super) fn describe(
        &self,
        peer: PeerId,
        counters: &Counters,
        answers: &Answers,
        sharded: &ShardedRoots,
    ) -> PeerContent {
        let (answer, rows) = (answers.get(&peer), self.roster.rows());
        PeerContent {
            peer,
            peername: self.roster.last_ping(&peer).peername,
            is_up: answer.is_some(),
            reachability: self.roster.state(&peer).reachability(),
            is_draining: rows.has::<Drains>(&peer),
            is_retired: rows.has::<Retired>(&peer) || !self.roster.is_admitted(&peer),
            pins: sharded.assigned_to(&peer, assigned(counters, &peer)),
            bytes: answer.map_or(0, |answer| {
                answer.holdings.as_ref().map_or(answer.repo.repo_size, Holdings::stored_bytes)
            }),
            capacity: answer.map_or(0, |answer| answer.repo.storage_max),
            unclaimed_bytes: 0,
        }
    }
}
