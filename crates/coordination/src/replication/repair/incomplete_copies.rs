//! Corrects the count of copies by what the running peers really have: less where a pin is not complete, and more where a
//! peer keeps a surplus copy.

use super::{RepairService, content_health::Evidence, survey::Answers};
use crate::status::merge::{Source, merge};
use cluster_core::{
    Cid, PeerId, PinKey, StatusFilter,
    TrackerStatus::{PinError, PinQueued, Pinning, UnexpectedlyUnpinned},
    claims::{Owner, read::waiting_for},
    pin::Pin,
    pinset::holder_sets::HolderSet,
    planner::Census,
    ports::{
        BoxFuture,
        cluster_api::{ApiError, PinStatusOnPeer},
        repair_api::Problem,
        rpc::CallError,
    },
};
use cluster_runtime::now;
use futures_util::{TryStreamExt, future::join_all};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

/// After this time, the alert for pins below their minimum fires anyway.
const FIRST_FETCH: Duration = Duration::from_hours(1);

/// How many owners a problem names.
const NAMED_OWNERS: usize = 5;

/// The peers that have a complete surplus copy of a pin.
type Surplus = BTreeMap<PinKey, Vec<PeerId>>;

/// A pin that some of its running holders have not completed.
struct IncompletePin<'a> {
    pin: &'a Pin,
    /// Its status on each of those holders.
    statuses: &'a [PinStatusOnPeer],
    surplus_holders: Vec<PeerId>,
    /// The owners that wait for its content, if that has never arrived.
    waiting_owners: Option<&'a Vec<Owner>>,
    /// Whether it is a root of a file system that was written after the verdict was asked for.
    is_written_later: bool,
}

/// What the incomplete pins have to tell the operator.
#[derive(Default)]
struct Findings {
    failures: Option<Problem>,
    /// A root counts once, however many of its shards have failed.
    failed_roots: BTreeSet<Cid>,
    never_arrived_example: Option<Cid>,
    waiting_owners: BTreeSet<Owner>,
}

impl RepairService {
    /// Corrects `census`, which has assumed that every running holder is complete. Returns what has failed or never arrived.
    pub(super) async fn correct_by_actual_copies(
        &self,
        evidence: &Evidence,
        census: &mut Census,
    ) -> Result<Vec<Problem>, ApiError> {
        let mut surplus = self.ask_for_surplus(&evidence.answers, census).await;
        // A root is judged by its parts, with their own surplus copies.
        surplus.retain(|key, _| !evidence.sharded.parts.contains_key(key));
        let findings = self.take_off_incomplete(evidence, &mut surplus, census).await?;
        let never_arrived = findings.problem_of_never_arrived(census);

        // The rest of the surplus belongs to pins that all their running holders have.
        for (pin, _) in self.pinset.pins_of(surplus.keys().cloned().collect()).await? {
            if let Some((set, holders)) = HolderSet::of(&pin).zip(surplus.get(&pin.key())) {
                evidence.living.correct(census, &set, &[], holders);
            }
        }
        Ok(findings.failures.into_iter().chain(never_arrived).collect())
    }

    /// Surplus copies change no verdict while all allocated copies are there, so nobody is asked then.
    async fn ask_for_surplus(&self, answers: &Answers, census: &Census) -> Surplus {
        let holdings =
            || answers.iter().filter_map(|(peer, answer)| Some((*peer, answer.holdings.as_ref()?)));
        let mut surplus = Surplus::new();
        if census.below_factor == 0 && holdings().all(|(_, has)| has.pinned >= has.assigned) {
            return surplus;
        }
        let ask = async |peer| (peer, self.surplus_on(peer, None).await);
        for (peer, roots) in join_all(Vec::from_iter(holdings().map(|(peer, _)| ask(peer)))).await {
            roots.iter().for_each(|root| surplus.entry(root.key()).or_default().push(peer));
        }
        surplus
    }

    /// Goes through the incomplete pins page by page, and removes those from `surplus`.
    async fn take_off_incomplete(
        &self,
        evidence: &Evidence,
        surplus: &mut Surplus,
        census: &mut Census,
    ) -> Result<Findings, ApiError> {
        let call_failure = Arc::new(Mutex::new(None));
        let may_be_incomplete = evidence
            .answers
            .iter()
            .filter(|(_, answer)| answer.holdings.as_ref().is_none_or(|has| has.pinned < has.assigned));
        let sources = may_be_incomplete.map(|(peer, _)| self.incomplete_on(*peer, call_failure.clone()));
        let mut pages = merge(sources.collect(), self.status.scratch.clone());

        let mut findings = Findings::default();
        while let Some(page) = pages.try_next().await? {
            let pins = self.pinset.pins_of(page.iter().map(|status| status.pin.key()).collect()).await?;
            let waiting = self.waiting_owners(pins.iter().map(|(pin, _)| pin)).await?;
            let written_later = self.written_after(&evidence.states, pins.iter().map(|(pin, _)| pin)).await?;
            let pins: HashMap<_, _> = pins.iter().map(|(pin, _)| (pin.cid, pin)).collect();
            for status in &page {
                let Some(pin) = pins.get(&status.pin.cid) else { continue };
                let incomplete = IncompletePin {
                    pin,
                    statuses: &status.peers,
                    surplus_holders: surplus.remove(&pin.key()).unwrap_or_default(),
                    waiting_owners: waiting.get(&pin.key()),
                    is_written_later: written_later.contains(&pin.key()),
                };
                self.take_off(&incomplete, evidence, census, &mut findings);
            }
        }
        // A list that has broken off would make the copies look better than they are.
        let call_failure = call_failure.lock().take();
        call_failure.map_or(Ok(findings), |error| Err(error.into()))
    }

    fn incomplete_on(&self, peer: PeerId, call_failure: Arc<Mutex<Option<CallError>>>) -> Source {
        let is_rust_peer = self.roster.is_rust_peer(&peer);
        let filter = match is_rust_peer {
            true => StatusFilter::of(&[PinQueued, Pinning, PinError, UnexpectedlyUnpinned]),
            // For `UnexpectedlyUnpinned`, a Go peer would list all pins of its daemon.
            false => StatusFilter::of(&[PinQueued, Pinning, PinError]),
        };
        let statuses = self.roster.calls(peer).status_all(filter);
        Source {
            template: self.status.template(peer),
            is_member: true,
            ordered: is_rust_peer,
            statuses: Box::pin(statuses.inspect_err(move |error| *call_failure.lock() = Some(error.clone()))),
            stand_in: None,
        }
    }

    fn take_off(
        &self,
        incomplete: &IncompletePin<'_>,
        evidence: &Evidence,
        census: &mut Census,
        findings: &mut Findings,
    ) {
        let IncompletePin { pin, statuses, surplus_holders, .. } = incomplete;
        let living = &evidence.living;
        let set = HolderSet::of(pin).unwrap_or_else(|| living.everywhere());
        let lacking = Vec::from_iter(statuses.iter().map(|status| status.peer));
        let has_no_copy = surplus_holders.is_empty() && living.copies(&set, &lacking) == 0;
        let is_whole_pin = !evidence.sharded.parts.contains_key(&pin.key());

        // Content that nobody has ever had is not lost, so a tenant's typing error raises no alarm.
        if let Some(owners) = incomplete.waiting_owners.filter(|_| is_whole_pin && has_no_copy) {
            census.count(-1, &living.judge(&set, &[], &[]));
            census.never_arrived += 1;
            findings.never_arrived_example = Some(pin.cid);
            findings.waiting_owners.extend(owners.iter().cloned());
            return;
        }
        // Otherwise steady writes to a file system would keep the cluster from ever being safe.
        let is_under_way = statuses.iter().all(is_at_first_attempt);
        if is_under_way && incomplete.is_written_later {
            return;
        }
        if is_whole_pin {
            living.correct(census, &set, &lacking, surplus_holders);
            let all_holders_run = set.peers.iter().all(|peer| evidence.answers.contains_key(peer));
            census.arriving += u64::from(has_no_copy && all_holders_run && is_under_way && is_new(pin));
        }
        if let Some(failed) = statuses.iter().find(|status| status.status == PinError) {
            self.note_failure(pin, failed, evidence, findings);
        }
    }

    fn note_failure(
        &self,
        pin: &Pin,
        failed: &PinStatusOnPeer,
        evidence: &Evidence,
        findings: &mut Findings,
    ) {
        let new_pins = match evidence.sharded.counted_as(&pin.key()) {
            Some(roots) => roots.iter().filter(|root| findings.failed_roots.insert(**root)).count() as u64,
            None => 1,
        };
        let problem = findings.failures.get_or_insert_with(|| {
            let cause = format!(
                "a holder has failed, such as {}: {}",
                self.roster.name_of(&failed.peer),
                failed.error
            );
            Problem { pins: 0, cause, example: Some(pin.cid) }
        });
        problem.pins += new_pins;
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
}

impl Findings {
    fn problem_of_never_arrived(&self, census: &Census) -> Option<Problem> {
        let example = self.never_arrived_example?;
        let name =
            |owner: &Owner| if owner.is_operator() { "the operator".to_owned() } else { owner.to_string() };
        let names = Vec::from_iter(self.waiting_owners.iter().take(NAMED_OWNERS).map(name)).join(", ");
        let more = if self.waiting_owners.len() > NAMED_OWNERS { " and others" } else { "" };
        let cause = format!("the content that {names}{more} asked for has never arrived, so nothing is lost");
        Some(Problem { pins: census.never_arrived, cause, example: Some(example) })
    }
}

fn is_at_first_attempt(on_peer: &PinStatusOnPeer) -> bool {
    // A peer that has lost its copy counts its attempts anew.
    let has_had_trouble = on_peer.activity.as_ref().is_some_and(|activity| !activity.last_error.is_empty());
    match on_peer.status {
        _ if has_had_trouble || on_peer.size > 0 => false,
        PinQueued => on_peer.attempt_count == 0,
        Pinning => on_peer.attempt_count <= 1,
        _ => false,
    }
}

/// Returns whether the content of `pin` may be on its way to the cluster for the first time.
pub(super) fn is_new(pin: &Pin) -> bool {
    now().since(pin.created_at().millis()) < FIRST_FETCH
}
