//! Simulates content: fetching it, collecting it, and the replicas' questions about their copies.

use super::super::replica::Job;
use super::{Datastore, Happening, Peer, Result, World};
use cluster_core::{
    PinKey,
    ports::rpc::Confirmation,
    tracker::{Action, Confirmations, Questions, TrackerEvent, confirmable},
};

impl World {
    pub(super) fn reaches(&self, from: Peer, to: Peer) -> bool {
        from != to && self.parts[from] == self.parts[to] && self.replicas[to].process.is_some()
    }

    /// Carries out `job` on the IPFS daemon of `peer`. The inner error is the daemon's refusal.
    pub(super) fn perform(
        &mut self,
        peer: Peer,
        key: &PinKey,
        job: &Job,
    ) -> Result<Result<(), &'static str>> {
        match (job.action, &job.pin) {
            (Action::Pin, Some(pin)) => {
                let mut others = (0..self.replicas.len()).filter(|other| self.reaches(peer, *other));
                let has_source = others.any(|other| self.replicas[other].ipfs.has(key))
                    || self.faults.is_over
                    // The client that brought the content is gone once the cluster has taken it.
                    || !self.uploaded.contains(key);
                if let Err(refusal) = self.replicas[peer].ipfs.pin(pin, has_source) {
                    self.summary.refused_fetches += 1;
                    return Ok(Err(refusal));
                }
                self.uploaded.insert(key.clone());
                self.check_pinned(key)?;
            }
            (Action::Unpin, _) => {
                let was_pinned = self.replicas[peer].ipfs.unpin(key);
                self.summary.released += u64::from(self.check_pinned(key)? && was_pinned);
            }
            (Action::Pin, None) | (Action::Check, _) => {}
        }
        Ok(Ok(()))
    }

    /// Checks the copies that would survive a collection on every replica.
    fn check_pinned(&mut self, key: &PinKey) -> Result<bool> {
        let pinned = self.replicas.iter().filter(|replica| replica.ipfs.pinned().contains_key(key));
        self.copies.check(key, pinned.count())
    }

    /// Collects garbage on every replica, and checks the content that is left.
    pub(super) fn read_back(&mut self) -> Result<()> {
        self.replicas.iter_mut().for_each(|replica| replica.ipfs.collect());
        for key in self.keys() {
            self.copies.check(&key, self.replicas.iter().filter(|replica| replica.ipfs.has(&key)).count())?;
        }
        Ok(())
    }

    /// Asks the next replica. They are asked one after the other, so that their answers are of different ages.
    pub(super) fn on_asking(
        &mut self,
        peer: Peer,
        mut questions: Questions,
        mut answers: Confirmations,
    ) -> Result<()> {
        let Some((asked, keys)) = questions.pop_first() else {
            return self.run_tracker(peer, vec![TrackerEvent::Answered(Some(answers))]);
        };
        let other = self.replicas.iter().position(|replica| replica.local == asked);
        if let Some(other) = other.filter(|other| self.reaches(peer, *other))
            && !self.chance.permille(self.faults.unanswered)
            && self.replicas[other].working().is_some()
        {
            // The replicas sync every batch, so what this one confirms is on its disk.
            let replica = &self.replicas[other];
            let mut pins = confirmable(&*replica.store.snapshot()?, Vec::from_iter(keys))?;
            pins.retain(|pin| replica.ipfs.pinned().contains_key(&PinKey::from_cid(&pin.cid)));
            self.say(peer, || format!("{other} confirms {pins:?}"));
            answers.add(asked, Confirmation { daemon: asked, pins });
        }
        let life = self.replicas[peer].life;
        let slow = self.chance.permille(self.faults.slow_answers);
        let wait = if slow { self.chance.within(2000..15_000) } else { self.delay() };
        self.plan_in(wait, peer, Happening::Asking { life, questions, answers });
        Ok(())
    }
}
