//! Asks the holders of shards for their statuses. Each shard costs one row for each of its holders, not for each peer.

use super::Sharding;
use crate::status::{PinCall, merge::failed};
use cluster_core::{
    PeerId, Pin, PinKey, TrackerStatus,
    pinset::{read, tracker_row::is_complete_surplus},
    ports::{
        BoxStream,
        cluster_api::{ApiError, PinStatusOnPeer},
        shard_api::PartCopies,
    },
    shards::Part,
};
use futures_util::{StreamExt, future::join_all, stream};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

const PAGE: usize = 2048;
const PAGES_AT_ONCE: usize = 4;

/// A part, and what its holders say.
pub(crate) struct Surveyed {
    pub(crate) part: Part,
    /// `None` if this peer has the claim, but not the pin.
    pub(crate) pin: Option<Pin>,
    /// One for each holder.
    pub(crate) statuses: Vec<PinStatusOnPeer>,
    /// The other peers with a complete copy. They are asked only if the holders have too few.
    pub(crate) surplus: Vec<PeerId>,
}

impl Surveyed {
    /// Lists the holders that have a complete copy.
    pub(crate) fn pinned(&self) -> impl Iterator<Item = PeerId> {
        self.statuses.iter().filter(|on| on.status == TrackerStatus::Pinned).map(|on| on.peer)
    }

    pub(super) fn to_copies(&self) -> PartCopies {
        let holders = self.statuses.iter().map(|on| on.peer);
        let pinned = self.pinned().chain(self.surplus.clone());
        PartCopies { part: self.part, holders: holders.collect(), pinned: pinned.collect() }
    }
}

/// The peers that have not answered. No later page waits for them again.
type Silent = Mutex<BTreeMap<PeerId, PinStatusOnPeer>>;

impl Sharding {
    pub(crate) fn survey(
        self: &Arc<Self>,
        parts: Vec<Part>,
    ) -> BoxStream<'static, Result<Vec<Surveyed>, ApiError>> {
        let this = self.clone();
        let silent = Arc::new(Silent::default());
        let mut parts = parts.into_iter();
        let pages = std::iter::from_fn(move || {
            Some(Vec::from_iter(parts.by_ref().take(PAGE))).filter(|it| !it.is_empty())
        });
        let survey = move |page| {
            let this = this.clone();
            let silent = silent.clone();
            async move { this.survey_page(page, &silent).await }
        };
        stream::iter(pages).map(survey).buffered(PAGES_AT_ONCE).boxed()
    }

    async fn survey_page(&self, parts: Vec<Part>, silent: &Silent) -> Result<Vec<Surveyed>, ApiError> {
        let keys = Vec::from_iter(parts.iter().map(|part| PinKey::from_cid(&part.cid)));
        let (pins, keys) = self.pinset.view(|view| Ok((read::untagged_pins(view, &keys)?, keys))).await?;
        let members = self.roster.peers_to_call();
        let counts = |peer: &&PeerId| self.roster.may_confirm(peer);
        let everywhere =
            Vec::from_iter(members.iter().filter(counts).filter(|it| self.roster.holds_all(it)).copied());
        let mut places = BTreeMap::<PeerId, Vec<usize>>::new();
        for (place, pin) in pins.iter().enumerate().filter_map(|(place, pin)| Some((place, pin.as_ref()?))) {
            let holders = if pin.is_everywhere() { &everywhere } else { &pin.allocations };
            BTreeSet::from_iter(holders)
                .into_iter()
                .for_each(|peer| places.entry(*peer).or_default().push(place));
        }
        let keys_at = |places: &[usize]| Vec::from_iter(places.iter().map(|place| keys[*place].clone()));
        let ask = |(peer, places): (&PeerId, &Vec<usize>)| {
            self.statuses_on(*peer, members.contains(peer), keys_at(places), silent)
        };
        let answers = join_all(places.iter().map(ask)).await;
        let new = |(part, pin)| Surveyed { part, pin, statuses: Vec::new(), surplus: Vec::new() };
        let mut page = Vec::from_iter(parts.into_iter().zip(pins).map(new));
        for (places, statuses) in places.values().zip(answers) {
            places.iter().zip(statuses).for_each(|(place, status)| page[*place].statuses.push(status));
        }

        let is_short = |it: &Surveyed| {
            it.pinned().count() < it.pin.as_ref().map_or(1, |pin| pin.options.replication.needed())
        };
        let short = Vec::from_iter((0..page.len()).filter(|place| is_short(&page[*place])));
        let others =
            Vec::from_iter(members.iter().filter(counts).filter(|peer| !silent.lock().contains_key(peer)));
        let surplus =
            join_all(others.iter().map(|peer| self.status.surplus_on(**peer, keys_at(&short)))).await;
        for (peer, surplus) in others.into_iter().zip(surplus) {
            let has_copy =
                |key: &PinKey| surplus.get(&key.cid()).is_some_and(|on| is_complete_surplus(&on.surplus));
            for place in short.iter().filter(|place| has_copy(&keys[**place])) {
                page[*place].surplus.push(*peer);
            }
        }
        Ok(page)
    }

    async fn statuses_on(
        &self,
        peer: PeerId,
        is_member: bool,
        keys: Vec<PinKey>,
        silent: &Silent,
    ) -> Vec<PinStatusOnPeer> {
        if let Some(status) = silent.lock().get(&peer) {
            return vec![status.clone(); keys.len()];
        }
        let answers = match is_member {
            true => PinCall::ListedStatus.ask(&self.roster, peer, keys).await,
            false => PinCall::ListedStatus.ask_absent(&self.roster, peer, keys).await,
        };
        let on_failure = |error: cluster_core::ports::rpc::CallError| {
            silent
                .lock()
                .entry(peer)
                .or_insert_with(|| failed(&self.status.template(peer), &error.to_string()))
                .clone()
        };
        answers.into_iter().map(|answer| answer.map_or_else(on_failure, |status| status.on_peer)).collect()
    }
}
