//! Simulates messages between replicas.

use super::{BlockId, Broadcast, Datastore, EngineInput, Happening, Peer, Result, Tree, World, ensure};
use cluster_core::PeerId;

impl World {
    /// Returns a random network latency, in milliseconds.
    pub(super) fn delay(&mut self) -> u64 {
        if self.chance.permille(self.faults.slow) {
            self.chance.within(500..10_000)
        } else {
            self.chance.within(1..150)
        }
    }

    pub(super) fn announce(&mut self, from: Peer, heads: Vec<BlockId>) -> Result<()> {
        let view = self.replicas[from].store.snapshot()?;
        for head in &heads {
            // A head that came by reconciliation is served by reconciliation.
            let tree = if self.faults.partners > 0 { Tree::Merged } else { Tree::Blocks };
            let servable = view.get(tree, &head.0)?.is_some() || self.faults.prunings > 0;
            ensure!(servable, "announces {head}, which it cannot serve");
        }
        drop(view);
        self.say(from, || format!("announces {heads:?}"));
        self.summary.announcements += 1;
        let payload = Broadcast { heads }.encode();
        let author = self.replicas[from].local;
        for to in (0..self.replicas.len()).filter(|to| *to != from) {
            if self.parts[from] != self.parts[to] || self.chance.permille(self.faults.lost) {
                self.summary.lost_messages += 1;
                continue;
            }
            let copies = if self.chance.permille(self.faults.repeated) { 2 } else { 1 };
            for _ in 0..copies {
                let wait = self.delay();
                self.plan_in(wait, to, Happening::Gossip { author, payload: payload.clone() });
            }
        }
        Ok(())
    }

    pub(super) fn on_gossip(&mut self, to: Peer, author: PeerId, payload: &[u8]) -> Result<()> {
        let heads = Broadcast::decode(payload)?.heads;
        self.run_engine(to, EngineInput::HeadsHeard { author, heads })
    }

    /// Serves a block request from any replica that has the block and is not partitioned from the requester.
    pub(super) fn on_block_request(&mut self, from: Peer, id: BlockId) -> Result<()> {
        let life = self.replicas[from].life;
        if self.chance.permille(self.faults.unanswered) {
            return Ok(());
        }
        let mut bytes = None;
        for (peer, replica) in self.replicas.iter().enumerate() {
            if bytes.is_none()
                && peer != from
                && self.parts[peer] == self.parts[from]
                && replica.process.is_some()
            {
                bytes = replica.store.snapshot()?.get(Tree::Blocks, &id.0)?;
            }
        }
        if let Some(bytes) = &mut bytes
            && self.chance.permille(self.faults.corrupt)
        {
            let at = self.chance.index(bytes.len());
            bytes[at] ^= 1 << self.chance.index(8);
        }
        let wait = self.delay();
        self.plan_in(wait, from, Happening::Answer { life, id, bytes });
        Ok(())
    }
}
