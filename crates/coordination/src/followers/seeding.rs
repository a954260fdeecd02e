//! Lets a few followers fetch a new pin from the host, while the others wait until they can get it from a follower.

use super::ShareKeeper;
use crate::pinset_reader::pages::PINS_PER_CALL;
use cluster_core::{
    Backoff, PinKey,
    follower_share::{Ranked, Seed},
    pinset::sharing::seed_of,
    ports::cluster_api::ApiError,
};
use cluster_runtime::{now, random};
use futures_util::future::join_all;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::{sleep, timeout};

/// The two followers with the lowest ranks begin at once. In case they do not, twice as many begin after each such time,
/// plus that which the pin takes at [`ASSUMED_RATE`] bytes a second.
const WAVE: Duration = Duration::from_secs(15);
const ASSUMED_RATE: u64 = 1 << 20;
/// How many followers are asked in a round whether they have the pins, and for how long.
const ASKED: usize = 4;
const ANSWER_LIMIT: Duration = Duration::from_secs(2);

/// A follower connects to others until they hold each pin about so many times, or are so many.
const NEIGHBOUR_COPIES: usize = 6;
const MAX_NEIGHBOURS: usize = 48;
const DIALS_AT_ONCE: usize = 6;
/// Most followers may be behind routers, and each dial costs a lookup.
const DIALS: Backoff = Backoff { first: Duration::from_secs(1), max: Duration::from_mins(10) };

impl ShareKeeper {
    /// Keeps connections to enough other followers. By themselves, they would only know the host.
    pub(super) async fn connect_to_followers(&self) {
        let roster = &self.roster;
        let mut failures = 0;
        loop {
            sleep(DIALS.after(failures)).await;
            let connected = roster.connections();
            let shares =
                Vec::from_iter(connected.iter().filter_map(|peer| roster.share_of(peer)).map(usize::from));
            if roster.share_of(&roster.local).is_none()
                || shares.len() >= MAX_NEIGHBOURS
                || shares.iter().sum::<usize>() >= 16 * NEIGHBOUR_COPIES
            {
                continue;
            }
            let mut others = roster.running();
            others.retain(|peer| {
                *peer != roster.local && !connected.contains(peer) && roster.share_of(peer).is_some()
            });
            others.sort_by_cached_key(|_| random());
            others.truncate(DIALS_AT_ONCE);
            let dialled =
                join_all(Vec::from_iter(others.iter().map(|peer| self.network.connect(*peer, Vec::new()))))
                    .await;
            failures = if dialled.is_empty() || dialled.iter().any(Result::is_ok) { 0 } else { failures + 1 };
        }
    }

    /// Returns those of `pins` that are too new to be fetched from the host, and that no follower is known to have.
    pub(super) async fn unseeded(&self, pins: &[Ranked]) -> Result<BTreeSet<PinKey>, ApiError> {
        let roster = &self.roster;
        let others = roster.running().into_iter().filter(|peer| *peer != roster.local && !pins.is_empty());
        let mut others = Vec::from_iter(
            others.filter_map(|peer| Some((peer, roster.share_of(&peer)?, Seed::of_peer(&peer)))),
        );
        let is_in_share = |rank: u64, sixteenths: u8| rank >> 60 < u64::from(sixteenths);
        let responding = BTreeSet::from_iter(roster.reachable());
        if others.iter().all(|(peer, ..)| !responding.contains(peer)) {
            return Ok(BTreeSet::new());
        }
        let pins = BTreeMap::from_iter(pins.iter().map(|pin| (pin.key.clone(), pin)));
        let mut waiting = BTreeMap::new();
        let found = self.pinset.pins_of(pins.keys().cloned().collect()).await?;
        let seeded = self.pinset.view(|view| {
            found.into_iter().map(|(pin, _)| Ok((seed_of(view, &pin)?, pin))).collect::<Result<Vec<_>, _>>()
        });
        for (seed, pin) in seeded.await? {
            let (Some(ours), Some(made)) = (pins.get(&pin.key()), pin.timestamp) else { continue };
            let ranks = others.iter().map(|(_, share, peer)| (peer.rank(seed), *share));
            let ahead = ranks.filter(|(rank, share)| *rank < ours.rank && is_in_share(*rank, *share)).count();
            let wait = (WAVE + Duration::from_secs(ours.size / ASSUMED_RATE)) * ahead.max(1).ilog2();
            // The host's clock may be ahead.
            if Duration::from_millis(now().0.abs_diff(made.millis().0)) < wait {
                waiting.insert(pin.key(), seed);
            }
        }
        others.retain(|(peer, ..)| responding.contains(peer));
        others.sort_by_cached_key(|_| random());
        let queries = others.iter().filter_map(|(peer, share, seed)| {
            let likely = waiting.iter().filter(|(_, pin)| is_in_share(seed.rank(**pin), *share));
            let keys = Vec::from_iter(likely.map(|(key, _)| key.clone()).take(PINS_PER_CALL));
            let calls = roster.calls(*peer);
            (!keys.is_empty()).then_some(async move { timeout(ANSWER_LIMIT, calls.confirm(keys)).await })
        });
        let queries = Vec::from_iter(queries.take(ASKED));
        for pin in
            join_all(queries).await.into_iter().flatten().flatten().flat_map(|confirmed| confirmed.pins)
        {
            waiting.remove(&PinKey::from_cid(&pin.cid));
        }
        Ok(waiting.into_keys().collect())
    }
}
