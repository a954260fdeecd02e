//! Finds out what a copy takes on a peer whose other pins have some of its blocks (reference/copies.md#space).

use super::RepairService;
use crate::roster::inventory_query::{InventoryQuery, Root};
use cluster_core::{
    PeerId, PinDepth,
    placement::{PeerSpace, PeerSpaces},
    planner::PinCopies,
    ports::content::SMALL_PIN,
};
use futures_util::future::join_all;

impl RepairService {
    /// Fills in [`PinCopies::unshared`] where a decision may depend on it. `giver` is set in a rebalance.
    pub(super) async fn ask_about_sharing(
        &self,
        surveyed: &mut [PinCopies],
        spaces: &PeerSpaces,
        giver: Option<PeerId>,
    ) {
        if let Some(giver) = giver {
            let sizes = self.measure_on(giver, InventoryQuery::UnsharedBytes, surveyed, |_| true).await;
            for (place, bytes) in sizes {
                surveyed[place].unshared.insert(giver, bytes);
            }
        }
        let pins = &*surveyed;
        let ask = async |peer: PeerId, space: &PeerSpace| {
            let matters = |found: &PinCopies| {
                let is_shared = giver.is_some_and(|giver| found.size_on(&giver) < found.size / 2);
                !found.pin.allocations.contains(&peer) && (is_shared || space.may_share(found.size))
            };
            (peer, self.measure_on(peer, InventoryQuery::NewBytes, pins, matters).await)
        };
        let takers = spaces.peers.iter().filter(|(_, space)| space.takes_pins && space.held > Some(0));
        for (peer, sizes) in join_all(Vec::from_iter(takers.map(|(peer, space)| ask(*peer, space)))).await {
            for (place, bytes) in sizes {
                surveyed[place].unshared.insert(peer, bytes);
            }
        }
    }

    /// Returns the answers of `peer`, each with the place of its pin. A Go peer has none.
    async fn measure_on(
        &self,
        peer: PeerId,
        query: fn(Vec<Root>) -> InventoryQuery,
        surveyed: &[PinCopies],
        matters: impl Fn(&PinCopies) -> bool,
    ) -> Vec<(usize, u64)> {
        let mut places = Vec::new();
        let mut roots = Vec::new();
        for (place, found) in surveyed.iter().enumerate() {
            if found.size > SMALL_PIN
                && found.pin.depth != PinDepth::DIRECT
                && found.has_source()
                && matters(found)
            {
                places.push(place);
                roots.push(Root::of(&found.pin));
            }
        }
        if roots.is_empty() {
            return Vec::new();
        }
        let sizes: Vec<Option<u64>> =
            query(roots).put(&self.roster, peer).await.ok().flatten().unwrap_or_default();
        places.into_iter().zip(sizes).filter_map(|(place, bytes)| Some((place, bytes?))).collect()
    }
}
