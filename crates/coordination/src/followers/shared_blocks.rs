//! Finds the candidates for a share whose blocks are mostly stored, such as the new version of a mirror
//! (reference/followers.md#new-versions).

use cluster_core::{
    PinKey,
    follower_share::{Ranked, Space},
    ports::{IpfsConnector, content::SMALL_PIN},
};
use futures_util::{StreamExt, stream};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::Instant;

/// How many of the pins that are about to be fetched are looked at in a round, how many at once, and for how long.
const PER_ROUND: usize = 256;
const AT_ONCE: usize = 8;
const TIME_LIMIT: Duration = Duration::from_secs(5);

/// What is known of [`Ranked::shared`]. Each estimate reads a few blocks from other peers, so it is kept while it holds.
#[derive(Default)]
pub(super) struct SharedBlocks(BTreeMap<PinKey, u64>);

impl SharedBlocks {
    /// Notes that blocks have come or gone.
    pub(super) fn forget(&mut self) {
        self.0.clear();
    }

    /// Fills in the estimates of the `candidates` that would be taken anyway, and of the `newest`.
    pub(super) async fn estimate(
        &mut self,
        ipfs: &dyn IpfsConnector,
        space: Space,
        (candidates, held): (&mut [Ranked], &[Ranked]),
        newest: BTreeSet<PinKey>,
    ) {
        let all = candidates.iter().fold(space.stored, |sum, pin| sum.saturating_add(pin.size));
        // With much room, a pin may as well count in full.
        if space.stored == 0 || all <= space.limit / 2 {
            return self.forget();
        }
        let taken = space.choose(candidates.to_vec(), held.to_vec()).take;
        let newest = candidates.iter().filter(|pin| newest.contains(&pin.key));
        let wanted = newest.chain(&taken).filter(|pin| pin.size > SMALL_PIN).take(PER_ROUND);
        let mut wanted = BTreeMap::from_iter(wanted.map(|pin| (pin.key.clone(), pin.size)));
        self.0.retain(|key, _| wanted.remove(key).is_some());
        let deadline = Instant::now() + TIME_LIMIT;
        let mut estimates = stream::iter(wanted)
            .take_while(|_| std::future::ready(Instant::now() < deadline))
            .map(|(key, size): (PinKey, u64)| async move {
                let shared = ipfs.new_bytes(key.cid()).await.map_or(0, |new| size.saturating_sub(new));
                (key, shared)
            })
            .buffer_unordered(AT_ONCE);
        while let Some((key, shared)) = estimates.next().await {
            self.0.insert(key, shared);
        }
        for pin in candidates {
            pin.shared = self.0.get(&pin.key).copied().unwrap_or(0);
        }
    }
}
