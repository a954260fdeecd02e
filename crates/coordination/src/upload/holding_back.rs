//! Keeps an upload to the policy of its existing pin (reference/policies.md#requests).
//!
//! Only the root shows whether there is such a pin, and the root comes last. So blocks are held back until it does, or until they
//! are proven to be other content.

use super::{
    held_blocks::{BATCH_BYTES, HeldBlocks},
    session::{Upload, keeping_alive},
};
use crate::delivery::Destinations;
use cluster_core::{
    Cid, PeerId, Pin, PinOptions,
    claims::Owner,
    ports::{
        add_api::{AddRequest, Asked, MAX_OFFERED},
        cluster_api::ApiError,
    },
};
use cluster_unixfs::{Block, LongCid, cid_format};
use std::io;

/// The state of an upload whose current root may still turn out to be a restricted pin.
#[derive(Default)]
pub(super) struct Undecided {
    held: HeldBlocks,
    /// Whether the upload has had another root before.
    is_later_root: bool,
    /// The root, once it is complete, if it is such a pin.
    restricted: Option<Cid>,
}

fn too_large(error: &io::Error) -> ApiError {
    let cause = format!(
        "it names no policy and may be content that has one, and this peer cannot hold it back until its CID is known ({error}): name a policy, or \"none\""
    );
    ApiError::Impossible { what: "take the upload", cause }
}

fn not_alone(root: &Cid) -> ApiError {
    let cause = format!(
        "{root} is pinned with a policy, and the other files of this request are not sent by that: add it alone"
    );
    ApiError::Impossible { what: "follow the policy", cause }
}

impl Upload {
    /// Sends `block`, unless it is held back.
    pub(super) async fn hold_or_forward(&mut self, block: Block) -> Result<(), ApiError> {
        let Some(undecided) = &mut self.undecided else { return self.forward(block).await };
        if let Some(root) = &undecided.restricted {
            return Err(not_alone(root));
        }
        undecided.held.push(block);
        if undecided.held.batch_bytes() > BATCH_BYTES {
            Box::pin(self.make_room()).await?;
        }
        Ok(())
    }

    async fn make_room(&mut self) -> Result<(), ApiError> {
        let Some(Undecided { held, .. }) = &mut self.undecided else { return Ok(()) };
        if self.adding.are_in_no_restricted_pin(held.batch(), self.request.pin.policy()).await? {
            return self.send_held().await;
        }
        let Err(no_room) = held.move_to_disk(self.adding.scratch.clone()).await else { return Ok(()) };

        // The client has said where the content may go, and would have no other way to add it.
        if self.names_policy {
            return self.send_held().await;
        }
        // The last resort, because the upload then fails if the peers that have these blocks stop.
        self.has_left_out = true;
        for blocks in held.take_batch().chunks(MAX_OFFERED) {
            let cids = blocks.iter().map(|block| block.cid).collect();
            let offer = self.adding.offers.answer(
                &self.adding.roster,
                cluster_runtime::random(),
                cids,
                Asked::AllHolders,
            );
            let stored = offer.await.map_err(|_| too_large(&no_room))?;
            let missing = blocks.iter().zip(stored).filter(|(_, is_stored)| !is_stored);
            missing.for_each(|(block, _)| held.push(block.clone()));
        }
        if held.batch_bytes() > BATCH_BYTES / 4 * 3 { Err(too_large(&no_room)) } else { Ok(()) }
    }

    /// Sends what was held back, and holds back no more of the current root.
    async fn send_held(&mut self) -> Result<(), ApiError> {
        let Some(Undecided { mut held, .. }) = self.undecided.take() else { return Ok(()) };
        let lines = self.keep_alive_lines();
        let send_all = async {
            loop {
                let blocks = held.take_oldest().await?;
                if blocks.is_empty() {
                    return Ok(());
                }
                for block in blocks {
                    self.forward(block).await?;
                }
            }
        };
        keeping_alive(send_all, lines).await
    }

    /// Call this after the blocks of each file or folder that becomes a pin of its own. All of these go to the same peers.
    pub(super) async fn end_root(&mut self, root: &LongCid) -> Result<(), ApiError> {
        if let (Some(undecided), Some(root)) = (&mut self.undecided, cid_format::shorten(root)) {
            if let Some(first) = &undecided.restricted {
                return Err(not_alone(first));
            } else if self.adding.restricted_pin(&root, self.request.pin.policy()).await?.is_some() {
                undecided.restricted = Some(root);
                return if undecided.is_later_root { Err(not_alone(&root)) } else { Ok(()) };
            }
        }
        self.send_held().await?;
        self.undecided = Some(Undecided { is_later_root: true, ..Undecided::default() });
        Ok(())
    }

    /// Call this once all blocks have arrived.
    pub(super) async fn end_holding_back(&mut self) -> Result<(), ApiError> {
        self.is_sparse |= self.has_left_out;
        match self.roots[..] {
            [(root, _)] if let Some(root) = cid_format::shorten(&root) => self.follow_policy_of(&root).await,
            _ => self.send_held().await,
        }
    }

    /// Ends the wait for the upload's only `root`. If no block has been sent, the policy of its pin chooses the receivers.
    pub(super) async fn follow_policy_of(&mut self, root: &Cid) -> Result<(), ApiError> {
        if self.undecided.as_ref().is_some_and(|undecided| !undecided.is_later_root)
            && let Some(pin) = self.adding.restricted_pin(root, self.request.pin.policy()).await?
        {
            let options = self.options_beside(&pin).await?;
            match &mut self.shards {
                Some(shards) => shards.follow_policy_of(&options),
                None => self.destinations = Some(self.destinations_for(options, &pin.allocations)?),
            }
        }
        self.send_held().await
    }

    /// Returns the options by which the copies are placed once the upload has joined the restricted `pin`.
    async fn options_beside(&self, pin: &Pin) -> Result<PinOptions, ApiError> {
        let mut options = self.request.pin.clone();
        options.replication = pin.options.replication;
        let own = match self.request.by.owner() {
            // A name is an owner of its own.
            _ if self.request.is_version => None,
            Owner::Operator => self.adding.sharding.own_pin(pin.key()).await?,
            tenant => self.adding.pinset.requested_by(tenant, pin.key()).await?,
        };
        // An upload does not change the policy of its owner's pin.
        if own.is_some_and(|(own, _)| !own.options.policy().is_empty()) {
            options.set_policy(pin.options.policy());
        } else {
            options.add_policies_of(&pin.options);
            self.adding.roster.check_shared(&options)?;
        }
        Ok(options)
    }

    fn destinations_for(&self, options: PinOptions, holders: &[PeerId]) -> Result<Destinations, ApiError> {
        let mut request = AddRequest { pin: options, ..self.request.clone() };
        let chosen = Destinations::choose(&self.adding, &request, holders);
        if chosen.is_err() {
            // This refusal names the peers that were ruled out.
            self.adding.roster.apply_policy(&Owner::Operator, &mut request.pin, None)?;
        }
        chosen
    }
}
