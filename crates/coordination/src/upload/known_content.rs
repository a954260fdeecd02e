//! Keeps an upload that names no policy to that of its existing pin (reference/policies.md#requests).
//!
//! Only the root shows whether there is such a pin, and the root comes last. So blocks are held back until it does, or until one that
//! the cluster lacks shows that the content is new.

use super::{UploadService, session::Upload};
use crate::delivery::Destinations;
use cluster_core::{
    Cid, Pin, PinKey,
    claims::Owner,
    ports::{add_api::Asked, cluster_api::ApiError},
    shards,
};
use cluster_unixfs::{Block, LongCid, cid_format};

/// The peers are asked about so many blocks at a time. The first goes alone, because most uploads begin with a new one.
const ASKED_TOGETHER: usize = 32;

/// Beyond this, known blocks are left out, and the receivers fetch them as after an incremental upload.
const MAX_HELD_BYTES: usize = 16 << 20;

/// The state of an upload whose current root may still turn out to be a pin with a policy.
#[derive(Default)]
pub(super) struct KnownBlocks {
    held: Vec<Block>,
    held_bytes: usize,
    /// How many of `held` the peers were asked about.
    asked: usize,
    /// Whether a block was not found, but may be on a peer that did not answer.
    is_in_doubt: bool,
    /// Whether the upload has had another root before.
    is_later_root: bool,
    /// The root, once it is complete, if it is such a pin.
    restricted: Option<Cid>,
}

fn not_alone(root: &Cid) -> ApiError {
    let cause = format!(
        "{root} is pinned with a policy, and the other files of this request are not sent by that: add it alone, or name a policy"
    );
    ApiError::Impossible { what: "follow the policy", cause }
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
    /// Sends `block`, unless it is held back.
    pub(super) async fn send_unless_known(&mut self, block: Block) -> Result<(), ApiError> {
        let Some(known) = &mut self.known else { return self.forward(block).await };
        if let Some(root) = &known.restricted {
            return Err(not_alone(root));
        }
        known.held_bytes += block.data.len();
        known.held.push(block);
        if known.held.len() == 1
            || known.held.len() - known.asked >= ASKED_TOGETHER
            || known.held_bytes > MAX_HELD_BYTES
        {
            Box::pin(self.check_held()).await?;
        }
        Ok(())
    }

    async fn check_held(&mut self) -> Result<(), ApiError> {
        let Some(known) = &mut self.known else { return Ok(()) };
        let UploadService { offers, roster, .. } = &self.adding;
        let cids = known.held.iter().skip(known.asked).map(|block| block.cid).collect();
        known.asked = known.held.len();
        let stored = offers.answer(roster, cluster_runtime::random(), cids, Asked::AllHolders).await;
        if !stored.as_ref().is_ok_and(|stored| !stored.contains(&false)) {
            let reachable = roster.reachable();
            let answers = |peer| reachable.contains(peer) && roster.state(peer).is_up();
            // Go peers cannot be asked.
            if stored.is_ok() && roster.possible_holders().iter().all(answers) {
                return self.send_held().await;
            }
            known.is_in_doubt = true;
        }
        if known.held_bytes <= MAX_HELD_BYTES {
            return Ok(());
        } else if known.is_in_doubt {
            return self.send_held().await;
        }
        let left_out = known.held_bytes as u64;
        *known = KnownBlocks { is_later_root: known.is_later_root, ..KnownBlocks::default() };
        self.has_left_out = true;
        self.charge(left_out).await
    }

    /// Sends what was held back, and holds back no more of the current root.
    async fn send_held(&mut self) -> Result<(), ApiError> {
        for block in self.known.take().map(|known| known.held).unwrap_or_default() {
            self.forward(block).await?;
        }
        Ok(())
    }

    /// Call this after the blocks of each file or folder that becomes a pin of its own. All of these go to the same peers.
    pub(super) async fn end_root(&mut self, root: &LongCid) -> Result<(), ApiError> {
        if let (Some(known), Some(root)) = (&mut self.known, cid_format::shorten(root)) {
            if let Some(first) = &known.restricted {
                return Err(not_alone(first));
            } else if self.adding.restricted_pin(&root).await?.is_some() {
                known.restricted = Some(root);
                return if known.is_later_root { Err(not_alone(&root)) } else { Ok(()) };
            }
        }
        self.send_held().await?;
        self.known = Some(KnownBlocks { is_later_root: true, ..KnownBlocks::default() });
        Ok(())
    }

    /// Call this once all blocks have arrived.
    pub(super) async fn conclude_known(&mut self) -> Result<(), ApiError> {
        self.is_sparse |= self.has_left_out;
        match self.roots[..] {
            [(root, _)] if let Some(root) = cid_format::shorten(&root) => self.follow_policy_of(&root).await,
            _ => self.send_held().await,
        }
    }

    /// Ends the wait for the upload's only `root`. If no block has been sent, the policy of its pin chooses the receivers.
    pub(super) async fn follow_policy_of(&mut self, root: &Cid) -> Result<(), ApiError> {
        if self.known.as_ref().is_some_and(|known| !known.is_later_root)
            && let Some(pin) = self.adding.restricted_pin(root).await?
        {
            if let Some(shards) = &mut self.shards {
                shards.follow_policy_of(&pin.options);
            } else {
                let mut request = self.request.clone();
                request.pin.set_policy(pin.options.policy());
                request.pin.replication = pin.options.replication;
                let chosen = Destinations::choose(&self.adding, &request, &pin.allocations);
                if chosen.is_err() {
                    // This refusal names the peers that were ruled out.
                    self.adding.roster.apply_policy(&Owner::Operator, &mut request.pin, None)?;
                }
                self.destinations = Some(chosen?);
            }
        }
        self.send_held().await
    }
}
