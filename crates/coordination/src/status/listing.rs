//! Lists statuses across the cluster. The pins of a peer that does not answer come from this peer's own pinset, so
//! that no list hides them (reference/rest-api.md#statuses).

use super::{ClusterStatus, PinCall, as_global, rows::states_of};
use crate::{
    pinset_reader::pages::stream,
    roster::call_failed,
    status::merge::{Pins, Source, StandIn, Statuses, merge, of_pin},
};
use cluster_core::{
    PeerId, Pin, PinKey, StatusFilter, TrackerStatus,
    pinset::{
        counters::{Counter, Counters},
        mutation::{peer_key, peer_prefix},
        read,
    },
    ports::{
        BoxStream,
        cluster_api::{ApiError, GlobalPinStatus},
        datastore::{Cursor, Tree},
    },
};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::collections::VecDeque;

/// Number of rows read at a time from the index of pins by peer.
const PAGE: usize = 256;

/// The statuses that a pin can have on a peer that should hold it.
const ALLOCATED: [TrackerStatus; 5] = [
    TrackerStatus::Pinned,
    TrackerStatus::Pinning,
    TrackerStatus::PinQueued,
    TrackerStatus::PinError,
    TrackerStatus::UnexpectedlyUnpinned,
];

pub(super) type Pages = BoxStream<'static, Result<Vec<GlobalPinStatus>, ApiError>>;

/// What a list shows.
#[derive(Clone)]
pub(super) enum Listing {
    /// The statuses that pass `filter`, of the keys after `after`.
    Statuses { filter: StatusFilter, after: Option<PinKey> },
    /// The pins that are retried because of this request.
    Recovered,
}

impl Listing {
    /// Returns the statuses to list of a peer that is not asked for a list.
    fn filter(&self) -> StatusFilter {
        match self {
            Self::Statuses { filter, .. } => *filter,
            Self::Recovered => StatusFilter::of(&[TrackerStatus::ClusterError]),
        }
    }

    fn after(&self) -> Option<PinKey> {
        match self {
            Self::Statuses { after, .. } => after.clone(),
            Self::Recovered => None,
        }
    }
}

impl ClusterStatus {
    /// Streams the merged statuses of all members, and of all other peers to which pins are allocated.
    pub(super) fn list(&self, listing: Listing) -> Pages {
        let this = self.clone();
        let open = async move {
            let counters = this.pinset.read(|store| Ok(Counters::load(&*store.snapshot()?)?)).await?;
            Ok::<_, ApiError>(this.list_with(&listing, &counters))
        };
        Box::pin(stream::once(open).try_flatten())
    }

    fn list_with(&self, listing: &Listing, counters: &Counters) -> Pages {
        let local = self.roster.local;
        let members = self.roster.peers_to_call();
        let absent = counters.iter().filter_map(|(counter, _)| match counter {
            Counter::Peer(peer) if !self.roster.is_follower && !members.contains(&peer) => Some(peer),
            _ => None,
        });
        let peers: Vec<PeerId> = members.iter().copied().chain(absent).collect();
        if let Listing::Statuses { filter, after } = listing
            && peers == [local]
        {
            return self.local.statuses(*filter, after.clone(), as_global);
        }
        // Pins for everybody have no index. But they are among this peer's own, so the counters tell if there are any.
        let states = states_of(StatusFilter::of(&ALLOCATED));
        let own: u64 = states.into_iter().map(|state| counters.get(Counter::State(state))).sum();
        let some_are_everywhere = own != counters.get(Counter::Peer(local));

        let sources = peers.into_iter().map(|peer| {
            let is_member = members.contains(&peer);
            let (ordered, statuses) = match is_member {
                true => (self.roster.is_rust_peer(&peer), self.ask_member(peer, listing)),
                false => (true, self.ask_absent(peer, listing)),
            };
            let this = self.clone();
            let start = listing.after();
            let stand_in: StandIn = Box::new(move |after| {
                let after = after.or(start);
                let allocated = this.allocated_to(peer, after.as_ref());
                if is_member && some_are_everywhere {
                    union(allocated, this.everywhere(after))
                } else {
                    allocated
                }
            });
            let stand_in = listing.filter().matches(TrackerStatus::ClusterError).then_some(stand_in);
            Source { template: self.template(peer), is_member, ordered, statuses, stand_in }
        });
        merge(sources.collect(), self.scratch.clone())
    }

    fn ask_member(&self, peer: PeerId, listing: &Listing) -> Statuses {
        let calls = self.roster.calls(peer);
        match listing.clone() {
            Listing::Recovered => calls.recover_all(),
            Listing::Statuses { filter, after: None } => calls.status_all(filter),
            Listing::Statuses { filter, after: Some(after) } if self.roster.is_rust_peer(&peer) => {
                calls.statuses_after(filter, after)
            }
            // Go peers do not paginate and always send all statuses unsorted, so filter the reply here.
            Listing::Statuses { filter, after: Some(after) } => Box::pin(
                calls
                    .status_all(filter)
                    .map_ok(move |page| page.into_iter().filter(|status| status.pin.key() > after).collect()),
            ),
        }
    }

    /// Asks a peer that is no member about the pins that are allocated to it. It may well run, and only its pings are
    /// missing. But its own list could come from an outdated pinset.
    fn ask_absent(&self, peer: PeerId, listing: &Listing) -> Statuses {
        let roster = self.roster.clone();
        let filter = listing.filter();
        let pages = self.allocated_to(peer, listing.after().as_ref());
        Box::pin(pages.map_err(call_failed).and_then(move |pins| {
            let roster = roster.clone();
            async move {
                let keys = pins.iter().map(Pin::key).collect();
                let answers = PinCall::ListedStatus.ask_absent(&roster, peer, keys).await;
                let mut statuses = Vec::new();
                for (pin, answer) in pins.into_iter().zip(answers) {
                    let on_peer = answer?.on_peer;
                    if filter.matches(on_peer.status) {
                        statuses.push(of_pin(pin, on_peer));
                    }
                }
                Ok(statuses)
            }
        }))
    }

    /// Streams the pins that name `peer` in their allocations, in key order.
    fn allocated_to(&self, peer: PeerId, after: Option<&PinKey>) -> Pins {
        let store = self.pinset.store.clone();
        let prefix = peer_prefix(&peer);
        let mut cursor = Cursor::prefix(Tree::ByPeer, &prefix);
        if let Some(after) = after {
            cursor = cursor.after(peer_key(&peer, after));
        }
        stream(move || {
            if cursor.is_done() {
                return Ok(None);
            }
            let snapshot = store.snapshot()?;
            let rows = cursor.next_page_of(&*snapshot, PAGE)?;
            let keys = rows.iter().filter_map(|(row, _)| PinKey::from_bytes(row.get(prefix.len()..)?).ok());
            Ok(Some(read::untagged_pins(&*snapshot, &Vec::from_iter(keys))?.into_iter().flatten().collect()))
        })
    }

    /// Streams the pins that every member should hold, in key order.
    fn everywhere(&self, after: Option<PinKey>) -> Pins {
        let own = self.local.statuses(StatusFilter::of(&ALLOCATED), after, |status| status.pin);
        Box::pin(own.map_ok(|page| page.into_iter().filter(Pin::is_everywhere).collect()))
    }
}

/// Merges two streams that are in key order.
fn union(first: Pins, second: Pins) -> Pins {
    let lanes = [first, second].map(|rest| (rest.fuse(), VecDeque::<Pin>::new()));
    Box::pin(stream::try_unfold(lanes, |mut lanes| async move {
        for (rest, ahead) in &mut lanes {
            while ahead.is_empty()
                && let Some(page) = rest.try_next().await?
            {
                ahead.extend(page);
            }
        }
        // Beyond the earlier of the two pages' ends, a pin could still be missing.
        let Some(end) = lanes.iter().filter_map(|(_, ahead)| ahead.back().map(Pin::key)).min() else {
            return Ok(None);
        };
        let mut page = Vec::new();
        for (_, ahead) in &mut lanes {
            page.extend(ahead.drain(..ahead.partition_point(|pin| pin.key() <= end)));
        }
        page.sort_by_cached_key(Pin::key);
        page.dedup_by_key(|pin| pin.cid);
        Ok(Some((page, lanes)))
    }))
}
