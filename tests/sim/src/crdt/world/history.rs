//! Simulates reconciliations, prunings and backups.

use super::super::{oracle::Claims, verdict::rows};
use super::{
    Context, CrdtInput, Datastore, EngineInput, Happening, Input, Item, Name, Peer, Result, Tree, World,
};
use cluster_consensus::crdt::{
    Cut, Floor, UNDELIVERED_KEY,
    reconcile::{HistoryInput, Question, Source, status_question},
    rows::WalkRow,
};
use cluster_core::{
    PeerId,
    pinset::format,
    ports::datastore::{Batch, Durability},
};
use std::sync::Arc;

impl World {
    pub(super) fn plan_history(&mut self) {
        let peers = self.faults.replicas;
        let duration = self.faults.duration;
        for _ in 0..self.faults.prunings {
            let at = self.chance.within(0..duration);
            let peer = self.chance.index(peers);
            self.plan_in(at, peer, Happening::Prune);
        }
        for _ in 0..self.faults.restores {
            let at = self.chance.within(0..duration);
            let peer = self.chance.index(peers);
            self.plan_in(at, peer, Happening::Backup);
            let later = self.chance.within(at..duration);
            self.plan_in(later, peer, Happening::Restore);
        }
    }

    /// Makes a replica that has started and its running neighbours partners of each other.
    pub(super) fn connect(&mut self, peer: Peer) -> Result<()> {
        let count = self.replicas.len();
        let is_near = |other: &Peer| {
            let distance = peer.abs_diff(*other);
            (1..=self.faults.partners / 2).contains(&distance.min(count - distance))
        };
        for other in Vec::from_iter((0..count).filter(is_near)) {
            if self.replicas[other].process.is_some() {
                self.run_engine(peer, EngineInput::Partner(self.replicas[other].local))?;
                self.run_engine(other, EngineInput::Partner(self.replicas[peer].local))?;
            }
        }
        Ok(())
    }

    pub(super) fn tell_engine(&mut self, peer: Peer, input: EngineInput) {
        let life = self.replicas[peer].life;
        let wait = self.delay();
        self.plan_in(wait, peer, Happening::Engine { life, input: Box::new(input) });
    }

    pub(super) fn ask(
        &mut self,
        peer: Peer,
        source: PeerId,
        number: u64,
        question: Box<Question>,
    ) -> Result<()> {
        let source =
            self.replicas.iter().position(|replica| replica.local == source).context("asks a stranger")?;
        let life = self.replicas[peer].life;
        let wait = self.delay();
        self.summary.questions += 1;
        self.plan_in(wait, peer, Happening::Question { life, source, number, question });
        Ok(())
    }

    pub(super) fn on_question(
        &mut self,
        peer: Peer,
        source: Peer,
        number: u64,
        question: &Question,
    ) -> Result<()> {
        let mut answer = None;
        if self.reaches(peer, source) && !self.chance.permille(self.faults.unanswered / 2) {
            let replica = &self.replicas[source];
            let life = u64::from(replica.life) << 32 | u64::from(replica.failures);
            let life = replica.process.as_ref().filter(|process| !process.broken).map(|_| life);
            answer = Some(Source { life }.answer(&*replica.store.snapshot()?, question)?);
        }
        self.say(peer, || format!("asks {source} {question:?}: {answer:?}"));
        self.tell_engine(peer, EngineInput::Answered(number, answer));
        Ok(())
    }

    /// Commits a step of a reconciliation or a pruning in a batch of its own, so that the oracle can judge it.
    pub(super) fn on_history(&mut self, peer: Peer, number: u64, input: Box<HistoryInput>) -> Result<()> {
        self.on_commit(peer)?;
        self.say(peer, || format!("takes {input:?}"));
        let now = self.now;
        let Some(process) = self.replicas[peer].working() else { return Ok(()) };
        match *input {
            HistoryInput::Finish { .. } => self.summary.reconciled += 1,
            HistoryInput::Abort => self.summary.cut += 1,
            HistoryInput::Prune { .. } => self.summary.prunings += 1,
            _ => {}
        }
        process.items.push(Item::History);
        process.writer.stage(Input::Backend(CrdtInput::History(number, input)), now);
        self.on_commit(peer)
    }

    pub(super) fn on_prune(&mut self, peer: Peer) -> Result<()> {
        let replica = &self.replicas[peer];
        let view = replica.store.snapshot()?;
        let cut = Cut::read(&*view)?;
        let (_, heads) = status_question(&*view)?;
        if replica.process.as_ref().is_some_and(|process| !process.broken) && !heads.is_empty() {
            let floor = Floor::over(&cut, &*replica.store, self.now)?;
            let life = replica.life;
            let input = CrdtInput::History(0, Box::new(HistoryInput::Prune { floor, heads }));
            // A real peer waits for the others to confirm.
            let wait = self.chance.within(0..3000);
            self.plan_in(wait, peer, Happening::Stage { life, input });
        }
        Ok(())
    }

    pub(super) fn on_backup(&mut self, peer: Peer) {
        let replica = &mut self.replicas[peer];
        if replica.working().is_some() {
            replica.backup = Some((replica.store.power_cut(), replica.model.clone()));
        }
    }

    pub(super) fn on_restore(&mut self, peer: Peer) -> Result<()> {
        let Some((store, model)) = self.replicas[peer].backup.take() else { return Ok(()) };
        self.on_crash(peer)?;
        self.say(peer, || "gets its old backup".to_owned());
        format::forget_releases(&store)?;
        // A real backup is made of a stopped peer, whose run cannot go on.
        let mut batch = Batch::new();
        batch.delete(Tree::Meta, UNDELIVERED_KEY);
        store.commit(batch, Durability::Flushed)?;
        let replica = &mut self.replicas[peer];
        replica.store = Arc::new(store);
        replica.model = model;
        replica.was_restored = true;
        self.summary.restores += 1;
        Ok(())
    }

    /// Has each replica that waits for a block which was lost with a restored store give it up. A whole peer finds that out
    /// by asking all writers, which the simulated operator covers.
    pub(super) fn give_up_lost_blocks(&mut self) -> Result<()> {
        for peer in 0..self.replicas.len() {
            let frontier = rows(&self.replicas[peer], Tree::Frontier)?;
            let mut missing =
                frontier.iter().filter_map(|(key, _)| key.strip_prefix(WalkRow::MISSING_PREFIX));
            let is_lost =
                |block: &[u8]| self.replicas.iter().all(|replica| !replica.model.known().contains(block));
            if self.summary.restores > 0 && missing.any(is_lost) {
                self.on_history(peer, 0, Box::new(HistoryInput::GiveUp))?;
            }
        }
        Ok(())
    }

    /// Has the oracle judge the store after a step of a reconciliation or a pruning.
    pub(super) fn adopt(&mut self, peer: Peer) -> Result<()> {
        let replica = &mut self.replicas[peer];
        let names = |tree| -> Result<Vec<(Vec<u8>, Name)>> {
            let split = |key: &[u8]| key.split_last_chunk().map(|(pin, block)| (pin.to_vec(), *block));
            rows(replica, tree)?.iter().map(|(key, _)| split(key).context("a key names no block")).collect()
        };
        let view = replica.store.snapshot()?;
        let claims = Claims {
            elements: names(Tree::Elements)?.into_iter().collect(),
            tombstones: names(Tree::Tombstones)?.into_iter().collect(),
            merged: names(Tree::Merged)?.into_iter().map(|(_, block)| block).collect(),
            pruned: Floor::read(&*view)?.runs,
            has_walks: !Cut::read(&*view)?.open_walks.is_empty(),
            has_heads: !names(Tree::Heads)?.is_empty(),
        };
        replica.model.adopt(claims, &self.blocks)
    }
}
