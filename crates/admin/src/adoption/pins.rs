//! Makes Kubo's pins the cluster's, and waits for their copies. `id` is always that of this peer.

use super::{AdoptError, Adoption};
use crate::progress::Progress;
use cluster_api_types::{BulkChange, GlobalPinInfo, PinOptions, Timestamp};
use cluster_client::Scope;
use cluster_core::{Cid, PinMode, TrackerStatus, parse_cid};
use cluster_kubo::NamedPin;
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{
    collections::HashMap,
    pin::pin,
    time::{Duration, Instant},
};

/// How many pins are copied at once.
const AT_ONCE: usize = 4;
/// Copied content is pinned once there are so many pins, or after this time.
const PAGE: usize = 256;
const PAGE_TIME: Duration = Duration::from_secs(10);
/// How many statuses fit into one request.
const STATUSES: usize = 64;
/// For how long holders may fail while no other pin gets its copies.
pub(super) const PATIENCE: Duration = Duration::from_mins(1);
pub(super) const POLL: Duration = Duration::from_millis(200);

#[derive(Clone, Copy, PartialEq)]
enum Term {
    Lasting,
    /// Until a claim holds the content. The pin expires, so that an interrupted run leaves nothing for good.
    Passing,
}

/// A pin whose blocks are copied.
struct Copied<'a> {
    pin: &'a NamedPin,
    cid: Cid,
    is_whole: bool,
    needs_retry: bool,
    change: Option<BulkChange>,
}

enum Copies {
    All,
    Coming,
    Stuck(String),
}

pub(super) fn step(pin: &NamedPin) -> String {
    format!("{} {}", pin.mode.name(), pin.cid)
}

fn called(NamedPin { cid, name, .. }: &NamedPin) -> String {
    if name.is_empty() { format!("the pin {cid}") } else { format!("the pin {cid} {name:?}") }
}

/// All allocated peers count. Of a pin that is on every peer, this one does.
fn copies(status: &GlobalPinInfo, id: &str) -> Copies {
    let mut holders = Vec::from_iter(status.allocations.iter().flatten().map(|peer| peer.as_str()));
    holders.extend(holders.is_empty().then_some(id));
    let mut copies = Copies::All;
    for holder in holders {
        match status.peer_map.as_ref().and_then(|peers| peers.get(holder)) {
            Some(it) if it.status == TrackerStatus::Pinned => {}
            Some(it)
                if it.error.is_empty()
                    && matches!(it.status, TrackerStatus::Pinning | TrackerStatus::PinQueued) =>
            {
                copies = Copies::Coming
            }
            Some(it) => {
                return Copies::Stuck(format!("its status on {holder} is {} {}", it.status.name(), it.error));
            }
            None => return Copies::Stuck(format!("{holder} does not tell its status")),
        }
    }
    copies
}

/// A pin that the cluster has keeps its options, but for those that would hold less than Kubo does. It is made again, because it
/// may only be somebody's claim.
fn change_for(pin: &NamedPin, there: Option<PinOptions>, term: Term) -> BulkChange {
    let if_absent = there.is_none();
    let mut options = there.unwrap_or(PinOptions { mode: pin.mode, ..PinOptions::default() });
    options.expire_at = Timestamp::ZERO;
    options.pin_update = None;
    if pin.mode == PinMode::Recursive {
        options.mode = pin.mode;
    }
    if options.name.is_empty() {
        options.name.clone_from(&pin.name);
    }
    let expire_in = (term == Term::Passing && if_absent).then(|| "168h".to_owned());
    BulkChange { cid: pin.cid.as_str().into(), options, expire_in, if_absent, ..BulkChange::default() }
}

impl Adoption<'_> {
    /// Returns how many of `pins` have their copies.
    pub(super) async fn adopt_pins(&self, pins: &[NamedPin], id: &str) -> Result<usize, AdoptError> {
        self.hold(pins, Term::Lasting, id).await
    }

    /// Returns whether `pin` has its copies.
    pub(super) async fn hold_for_a_while(&self, pin: &NamedPin, id: &str) -> Result<bool, AdoptError> {
        Ok(self.hold(std::slice::from_ref(pin), Term::Passing, id).await? == 1)
    }

    /// Returns whether a recursive pin of `cid` has its copies.
    pub(super) async fn holds_all_of(&self, cid: &Cid, id: &str) -> Result<bool, AdoptError> {
        Ok(self.peer.allocation(cid).await.is_ok_and(|pin| pin.options.mode == PinMode::Recursive)
            && matches!(copies(&self.peer.status(cid, Scope::Cluster).await?, id), Copies::All))
    }

    async fn hold(&self, pins: &[NamedPin], term: Term, id: &str) -> Result<usize, AdoptError> {
        let progress = Progress::of_pins_to_store("reading", pins.len() as u64);
        let mut rest = pins.iter();
        let mut made = Vec::new();
        while !rest.as_slice().is_empty() {
            let began = Instant::now();
            let mut page = Vec::new();
            let next = std::iter::from_fn(|| if began.elapsed() < PAGE_TIME { rest.next() } else { None });
            let mut copied = pin!(
                stream::iter(next.take(PAGE))
                    .map(|pin| Box::pin(self.copy(pin, term, id, &progress)))
                    .buffer_unordered(AT_ONCE)
            );
            while let Some(one) = copied.try_next().await? {
                progress.advance(1);
                page.extend(one);
            }
            self.copier.flush().await?;
            if !self.options.dry_run {
                made.extend(self.make(page, term).await?);
            }
        }
        drop(progress);
        self.wait_for_copies(made, id).await
    }

    async fn copy<'a>(
        &self,
        pin: &'a NamedPin,
        term: Term,
        id: &str,
        progress: &Progress,
    ) -> Result<Option<Copied<'a>>, AdoptError> {
        let Ok(cid) = parse_cid(&pin.cid) else {
            self.problem(&called(pin), "this CID is too long for the pinset");
            return Ok(None);
        };
        let there = match self.peer.own_pin(&cid).await {
            Err(error) if error.code() == 404 => None,
            found => Some(found?.options),
        };
        let is_covered =
            there.as_ref().is_some_and(|there| there.mode == PinMode::Recursive || there.mode == pin.mode);
        let is_made = if term == Term::Lasting { self.journal.has(&step(pin)) } else { is_covered };
        if is_made && !is_covered {
            self.removed.update(|count| count + 1);
            return Ok(None);
        }
        let is_held =
            is_covered && matches!(copies(&self.peer.status(&cid, Scope::Cluster).await?, id), Copies::All);
        let loss = if is_held { None } else { self.copier.copy(&cid, pin.mode, progress).await? };
        // Kubo cannot even remove such a pin, and nobody could read it there.
        if loss.is_some()
            && term == Term::Lasting
            && self.kubo.denies(cluster_unixfs::cid_format::lengthen(&cid)).await
        {
            self.left.borrow_mut().push(format!("{}, which {}", called(pin), crate::kubo_setup::DENIED));
            return Ok(None);
        }
        let is_whole = loss.inspect(|loss| self.problem(&called(pin), loss)).is_none();
        // No claim takes over what has lost blocks.
        let change = (!is_made).then(|| change_for(pin, there, if is_whole { term } else { Term::Lasting }));
        Ok((is_whole || self.options.fetch_lost).then_some(Copied {
            pin,
            cid,
            is_whole,
            needs_retry: is_covered && !is_held,
            change,
        }))
    }

    /// Makes the pins, and returns those that are worth waiting for.
    async fn make<'a>(
        &self,
        page: Vec<Copied<'a>>,
        term: Term,
    ) -> Result<Vec<(Cid, &'a NamedPin)>, AdoptError> {
        let (mut new, mut made): (Vec<_>, Vec<_>) =
            page.into_iter().partition(|copied| copied.change.is_some());
        if !new.is_empty() {
            let changes = Vec::from_iter(new.iter_mut().filter_map(|copied| copied.change.take()));
            let mut lines = self.peer.change(&changes).await?;
            let mut outcomes = HashMap::new();
            let mut steps = Vec::new();
            while let Some(outcome) = lines.next().await.transpose()? {
                outcomes.insert(outcome.line, outcome);
            }
            for (line, copied) in (1..).zip(new) {
                match outcomes.get(&line) {
                    Some(outcome) if outcome.code == 200 => {
                        steps.extend((term == Term::Lasting).then(|| step(copied.pin)));
                        made.push(copied);
                    }
                    other => self.problem(
                        &called(copied.pin),
                        other.map_or("the peer did not answer", |outcome| &outcome.error),
                    ),
                }
            }
            self.journal.note(&steps)?;
        }
        made.retain(|copied| copied.is_whole);
        // Such a pin may have failed for want of these blocks.
        for copied in made.iter().filter(|copied| copied.needs_retry) {
            self.peer.recover(&copied.cid, Scope::Cluster).await?;
        }
        Ok(made.into_iter().map(|copied| (copied.cid, copied.pin)).collect())
    }

    async fn wait_for_copies(
        &self,
        mut waiting: Vec<(Cid, &NamedPin)>,
        id: &str,
    ) -> Result<usize, AdoptError> {
        let progress = Progress::of_pins_to_store("waiting for copies", waiting.len() as u64);
        let mut pinned = 0;
        let mut advanced = Instant::now();
        while !waiting.is_empty() {
            let began = Instant::now();
            for page in std::mem::take(&mut waiting).chunks(STATUSES) {
                let cids = Vec::from_iter(page.iter().map(|(cid, _)| *cid));
                let mut lines = self.peer.status_of(&cids, Scope::Cluster).await?;
                let mut told = HashMap::new();
                while let Some(status) = lines.next().await.transpose()? {
                    told.insert(parse_cid(&status.cid).ok(), copies(&status, id));
                }
                for &(cid, pin) in page {
                    match told
                        .remove(&Some(cid))
                        .unwrap_or_else(|| Copies::Stuck("it has no status".to_owned()))
                    {
                        Copies::All => {
                            pinned += 1;
                            advanced = Instant::now();
                            progress.advance(1);
                        }
                        Copies::Stuck(why) if advanced.elapsed() >= PATIENCE => {
                            self.problem(&called(pin), why)
                        }
                        _ => waiting.push((cid, pin)),
                    }
                }
            }
            if !waiting.is_empty() {
                // Asking must leave the peers time to pin.
                tokio::time::sleep(POLL + began.elapsed()).await;
            }
        }
        Ok(pinned)
    }
}
