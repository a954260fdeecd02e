//! Tells a follower the sizes of pins, so that it chooses its share without fetching what it will not keep.

use super::ShareKeeper;
use crate::{PeerQuery, pins::size_collector::measure};
use cluster_core::{
    Cid, PinKey,
    follower_share::Ranked,
    pinset::{TrackedState, TrackerInput, read},
    ports::cluster_api::ApiError,
};
use futures_util::future::join_all;
use std::collections::HashMap;

const PER_QUERY: usize = 256;

impl ShareKeeper {
    /// Fills in and stores the sizes that a writer knows. A Go peer knows none.
    pub(super) async fn learn_sizes(&self, pins: &mut [Ranked]) {
        let roster = &self.roster;
        for writer in roster.some_writers() {
            let mut unknown = Vec::from_iter(pins.iter_mut().filter(|pin| pin.size == 0));
            for page in unknown.chunks_mut(PER_QUERY) {
                let query = PeerQuery::Sizes(page.iter().map(|pin| pin.key.cid().to_string()).collect());
                let Ok(sizes) = query.ask::<Vec<u64>>(roster.local, &*roster.calls(writer)).await else {
                    break;
                };
                let mut stored = Vec::new();
                for (pin, size) in page.iter_mut().zip(sizes).filter(|(_, size)| *size > 0) {
                    pin.size = size;
                    stored
                        .push(self.tracker.transition(TrackerInput::Measured { key: pin.key.clone(), size }));
                }
                join_all(stored).await;
            }
        }
    }

    /// Answers [`PeerQuery::Sizes`], with 0 for a pin that this peer lacks.
    pub(crate) async fn sizes_of(&self, cids: &[String]) -> Result<Vec<u64>, ApiError> {
        let keys = Vec::from_iter(
            cids.iter().take(PER_QUERY).map_while(|cid| Some(PinKey::from_cid(&cid.parse::<Cid>().ok()?))),
        );
        let mut sorted = keys.clone();
        let mut sizes = HashMap::new();
        sorted.sort_unstable();
        sorted.dedup();
        for read::Tracked { key, pin, row } in
            self.pinset.view(|view| read::tracked_pins(view, sorted)).await?
        {
            let size = match pin {
                Some(pin) if row.size == 0 && row.state.is_wanted() => {
                    if row.state == TrackedState::Pinned {
                        self.measuring.wanted.notify_one();
                    }
                    // A missing root measures 1.
                    Some(measure(&*self.ipfs, pin.cid, pin.depth).await?)
                        .filter(|size| *size > 1)
                        .unwrap_or(0)
                }
                _ => row.size,
            };
            sizes.insert(key, size);
        }
        Ok(keys.iter().map(|key| sizes.get(key).copied().unwrap_or(0)).collect())
    }
}
