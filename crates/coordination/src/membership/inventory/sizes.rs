//! Adds up the sizes of this peer's pins by their holders (reference/policies.md#bytes).

use super::Inventory;
use crate::roster::inventory_query::{SizeOfGroup, Sizes};
use cluster_core::{
    PeerId,
    pinset::{
        TrackedState,
        read::{Tracked, TrackedCursor},
    },
    ports::{Datastore, cluster_api::ApiError},
};
use std::collections::BTreeMap;

impl Inventory {
    pub(super) async fn sizes(&self) -> Result<Sizes, ApiError> {
        let groups = self.pinset.read(add_up).await?;
        let earlier = self.informers.growth.earliest().map(|(size, ago)| (size, ago.as_secs()));
        Ok(Sizes { groups, earlier })
    }
}

fn add_up(store: &dyn Datastore) -> Result<Vec<SizeOfGroup>, ApiError> {
    let mut sums = BTreeMap::<(Vec<PeerId>, String), u64>::new();
    let mut cursor = TrackedCursor::all();
    while let page = cursor.next_page(store, 1024)?
        && !page.is_empty()
    {
        for Tracked { pin, row, .. } in page {
            let Some(mut pin) = pin.filter(|_| row.state == TrackedState::Pinned) else { continue };
            let policy = pin.options.policy().to_owned();
            pin.allocations.sort_unstable();
            let sum = sums.entry((pin.allocations, policy)).or_default();
            *sum = sum.saturating_add(row.size);
        }
    }
    let group = |((holders, policy), bytes): ((Vec<PeerId>, String), u64)| SizeOfGroup {
        holders: holders.iter().map(PeerId::to_string).collect(),
        policy,
        bytes,
    };
    Ok(sums.into_iter().map(group).collect())
}
