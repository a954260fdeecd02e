//! The ordinary work between the acts, and the steps that several acts share.

use super::{
    Operator,
    clients::SMALL,
    ledger::{Decision, File},
};
use crate::operator::{
    model::Machine,
    network::rewire,
    retiring::{finish_what_was_begun, invite},
    using::{collect_on, stored_pin},
    verdict::until_agreed,
};
use anyhow::{Context, Result, ensure};
use cluster_core::{
    PeerId, PinKey,
    pinset::{TrackedState, read},
    ports::{ClusterApi, Datastore, IpfsConnector, cluster_api::Scope},
};
use cluster_runtime::now;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

const MEMBERS: usize = 3;

/// How long the cluster may take to come to rest. It is shorter than the hour for which an upload waits for its pin.
const REST_LIMIT: Duration = Duration::from_mins(3);

impl Operator {
    pub(super) async fn look(&mut self) -> Result<()> {
        self.ledger.look(&self.world).await
    }

    /// Cuts the power.
    pub(super) async fn stop(&mut self, machine: &Machine) -> Result<()> {
        self.look().await?;
        self.world.say(format_args!("{machine} stops"));
        machine.stop();
        rewire(&self.world);
        Ok(())
    }

    pub(super) async fn stop_all(&mut self) -> Result<()> {
        self.look().await?;
        self.world.members().iter().for_each(|machine| machine.stop());
        rewire(&self.world);
        Ok(())
    }

    pub(super) fn other_than(&self, machine: &Machine) -> Result<Arc<Machine>> {
        let others = self.world.members().into_iter().filter(|other| other.id != machine.id);
        self.world.pick(others).context("too few members")
    }

    /// Runs `ipfs gc`, which may refuse, on all running peers.
    pub(super) async fn collect(&mut self) -> Result<()> {
        for machine in self.world.members() {
            self.look().await?;
            collect_on(&self.world, &machine).await;
        }
        self.look().await
    }

    /// Collects garbage soon, and again when all have had time to act on what they believe.
    pub(super) async fn let_cron_run(&mut self) -> Result<()> {
        self.world.pause(100..3_000).await;
        self.collect().await?;
        self.world.pause(8_000..15_000).await;
        self.collect().await
    }

    /// Uploads, unpins, lets a pin expire, collects garbage and backs up.
    pub(super) async fn work(&mut self) -> Result<()> {
        self.rest().await?;
        let world = self.world.clone();
        let earlier = self.ledger.wanted();
        for copies in [1, 1, 2] {
            self.add(&File::small(&world, copies), None).await?;
        }
        let expires = Some(now().plus(Duration::from_secs(4)).seconds());
        self.add(&File { expires, ..File::small(&world, 2) }, None).await?;
        for (cid, file) in earlier {
            let is_large = file.chunks[0].len() > SMALL;
            if is_large || world.chance(50) {
                self.unpin(&*self.writer()?, cid).await?;
            }
        }
        sleep(Duration::from_secs(4)).await;
        self.settle().await?;
        self.back_up().await.map(drop)
    }

    /// Waits until the cluster has all its members, and lists and holds what is wanted.
    pub(super) async fn rest(&mut self) -> Result<()> {
        self.wait(false).await
    }

    /// Also collects garbage until all is freed that should be.
    pub(super) async fn settle(&mut self) -> Result<()> {
        self.wait(true).await
    }

    async fn wait(&mut self, collects: bool) -> Result<()> {
        let began = Instant::now();
        loop {
            finish_what_was_begun(&self.world).await;
            if self.world.members().len() < MEMBERS {
                invite(self.world.clone()).await;
            }
            sleep(Duration::from_secs(1).max(began.elapsed() / 4)).await;
            self.look().await?;
            let mut verdict = self.check_rest();
            if verdict.is_ok() && collects {
                self.collect().await?;
                verdict = self.ledger.check_freed().and_then(|()| self.check_nothing_is_unclaimed());
            }
            match verdict {
                Err(error) if began.elapsed() < REST_LIMIT && self.world.failure.lock().is_none() => {
                    self.world.say(format_args!("not yet: {error:#}"));
                }
                verdict => return verdict,
            }
        }
    }

    fn check_rest(&self) -> Result<()> {
        let members = self.world.members();
        let has_joined =
            |machine: &Arc<Machine>| machine.running().is_some() && machine.state.lock().joins.is_none();
        ensure!(members.len() >= MEMBERS && members.iter().all(has_joined), "a member is missing");
        self.ledger.check_pins(&self.world)?;
        // Or else the next act would not begin with the pins where it expects them.
        for (cid, _) in self.ledger.wanted() {
            for machine in &members {
                let row = read::tracker_row(&*machine.store().snapshot()?, &PinKey::from_cid(&cid))?;
                let state = row.map(|row| row.state);
                let is_at_rest = matches!(state, Some(TrackedState::Pinned | TrackedState::Remote));
                ensure!(is_at_rest, "a pin does not come to rest: {cid} on {machine} is {state:?}");
            }
        }
        Ok(())
    }

    /// After the state was lost or set back, pins again most of what it lacks, and removes again what it has brought back. Then
    /// has all peers destroy what is not pinned.
    pub(super) async fn repair_pinset(&mut self) -> Result<()> {
        let world = self.world.clone();
        ensure!(until_agreed(&world, 60).await, "the peers do not agree");
        let machine = self.writer()?;
        let is_member = |peer: &PeerId| world.machine(peer).is_some_and(|machine| machine.is_member());
        for (cid, file) in self.ledger.wanted() {
            let listed = stored_pin(&machine, &cid);
            let holder = self.ledger.holders(&cid).pop().map(|number| world.all()[number].clone());
            match &listed {
                Some(pin)
                    if pin.options.expire_at == file.expires && pin.allocations.iter().all(is_member) => {}
                None if world.chance(20) => self.ledger.decide(cid, Decision::GivenUp),
                _ => self.pin(cid, &file, holder.as_deref()).await?,
            }
        }
        for cid in self.ledger.ended() {
            if stored_pin(&machine, &cid).is_some() {
                self.unpin(&machine, cid).await?;
            }
        }
        self.discard_unclaimed().await
    }

    /// Runs `ipfs gc --unclaimed` on all peers, once all that is wanted is pinned.
    pub(super) async fn discard_unclaimed(&mut self) -> Result<()> {
        self.rest().await?;
        for machine in self.world.members() {
            let discard = async |peer: Arc<ClusterApi>| {
                anyhow::Ok(peer.health()?.discard_unclaimed(Scope::Local).await)
            };
            for outcome in machine.command(discard).await.context("no answer")?? {
                if outcome.bytes.map_err(anyhow::Error::msg)? > 0 {
                    self.world.note("discards of unclaimed blocks", &machine);
                }
            }
        }
        self.collect().await
    }

    fn check_nothing_is_unclaimed(&self) -> Result<()> {
        for machine in self.world.members() {
            let bytes = machine.running().and_then(|running| Some(running.node.as_ref()?.unclaimed_bytes()));
            ensure!(bytes == Some(0), "a sound cluster has unclaimed bytes: {bytes:?} on {machine}");
        }
        Ok(())
    }
}
