//! Keeps an upload that names no policy to that of its existing pin (reference/policies.md#requests).
//!
//! Only the root shows whether there is such a pin, and the root comes last. But as long as the cluster has every block, none needs to
//! be sent. The first new block shows that the content is new. Either way, the receivers then fetch what was left out.

use super::{UploadService, session::Upload};
use crate::delivery::Destinations;
use cluster_core::{
    Cid, Pin, PinKey,
    ports::{add_api::Asked, cluster_api::ApiError},
    shards,
};
use cluster_unixfs::{Block, cid_format};

/// The peers are asked about so many blocks at a time. The first goes alone, because most uploads begin with a new one.
const ASKED_TOGETHER: usize = 32;

/// The state of an upload that has had no new block so far.
#[derive(Default)]
pub(super) struct KnownBlocks {
    unchecked: Vec<Block>,
}

impl UploadService {
    /// Reads the pin of `root`, in either form, if its policy rules out some peers.
    pub(super) async fn restricted_pin(&self, root: &Cid) -> Result<Option<Pin>, ApiError> {
        let policies = self.roster.policies();
        if policies.by_name.is_empty() {
            return Ok(None);
        }
        let key = PinKey::from_cid(root);
        let whole = self.pinset.pin_of(key.clone()).await?.map(|(pin, _)| pin);
        let sharded = self.pinset.view(move |view| shards::read::current(view, &key)).await?;
        let mut forms = whole.into_iter().chain(sharded.and_then(|record| record.to_pin()));
        Ok(forms.find(|pin| policies.restrict(pin.options.policy())))
    }
}

impl Upload {
    /// Sends `block`, unless the cluster has it and all before it.
    pub(super) async fn send_unless_known(&mut self, block: Block) -> Result<(), ApiError> {
        let Some(known) = &mut self.known else { return self.forward(block).await };
        known.unchecked.push(block);
        if !self.has_left_out || known.unchecked.len() >= ASKED_TOGETHER {
            Box::pin(self.check_known()).await?;
        }
        Ok(())
    }

    async fn check_known(&mut self) -> Result<(), ApiError> {
        let Some(KnownBlocks { unchecked }) = self.known.take_if(|known| !known.unchecked.is_empty()) else {
            return Ok(());
        };
        let UploadService { offers, roster, .. } = &self.adding;
        let cids = unchecked.iter().map(|block| block.cid).collect();
        // Go peers cannot be asked.
        let stored = offers.answer(roster, cluster_runtime::random(), cids, Asked::AllHolders).await;
        if stored.is_ok_and(|stored| !stored.contains(&false)) {
            self.known = Some(KnownBlocks::default());
            self.has_left_out = true;
            return Ok(());
        }
        for block in unchecked {
            self.forward(block).await?;
        }
        Ok(())
    }

    /// Call this once all blocks have arrived.
    pub(super) async fn conclude_known(&mut self) -> Result<(), ApiError> {
        self.check_known().await?;
        self.is_sparse |= self.has_left_out;
        let roots = Vec::from_iter(self.roots.iter().filter_map(|(root, _)| cid_format::shorten(root)));
        self.follow_policy_of(&roots).await
    }

    /// Ends the wait for the root. If no block has been sent, the policy of an existing pin of `roots` chooses the receivers.
    pub(super) async fn follow_policy_of(&mut self, roots: &[Cid]) -> Result<(), ApiError> {
        if self.known.take().is_none() {
            return Ok(());
        }
        for root in roots {
            let Some(pin) = self.adding.restricted_pin(root).await? else { continue };
            if let Some(shards) = &mut self.shards {
                shards.follow_policy_of(&pin.options);
                return Ok(());
            }
            let mut request = self.request.clone();
            request.pin.set_policy(pin.options.policy());
            request.pin.replication = pin.options.replication;
            self.destinations = Some(Destinations::choose(&self.adding, &request, &pin.allocations)?);
            return Ok(());
        }
        Ok(())
    }
}
