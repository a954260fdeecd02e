//! What must hold while secrets are published and rotated.

use crate::operator::{
    machine::tables_of,
    model::{Machine, World},
    verdict::pins_of,
};
use anyhow::{Context, Result, ensure};
use cluster_core::{Cid, ClusterSecret, secret::Fingerprint};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::sleep;

#[derive(Default)]
pub(super) struct Oracle {
    /// The acknowledged pins.
    pub(super) present: BTreeSet<Cid>,
    /// Those of them that all writers and volunteers had, and whose unpin therefore is final.
    pub(super) settled: BTreeSet<Cid>,
    pub(super) absent: BTreeSet<Cid>,
    /// What outsiders have pinned.
    pub(super) forged: BTreeSet<Cid>,
    /// The secrets in the tokens of `followers open`.
    pub(super) published: Vec<ClusterSecret>,
    /// All secrets that an outsider may have.
    pub(super) leaked: BTreeSet<Fingerprint>,
    /// Machines that joined with a published secret, and act as writers.
    pub(super) intruders: Vec<Arc<Machine>>,
    pub(super) removed: Vec<Arc<Machine>>,
    /// Each file with the pins in it.
    pub(super) backups: Vec<(Vec<u8>, BTreeSet<Cid>)>,
}

pub(super) fn writers(world: &World) -> Vec<Arc<Machine>> {
    world.members().into_iter().filter(|machine| !machine.is_follower).collect()
}

pub(super) fn volunteers(world: &World) -> Vec<Arc<Machine>> {
    world.members().into_iter().filter(|machine| machine.is_follower).collect()
}

pub(super) fn cids_of(machine: &Machine) -> Result<BTreeSet<Cid>> {
    Ok(pins_of(machine)?.iter().map(|pin| pin.cid).collect())
}

pub(super) fn secret_of(machine: &Machine) -> Result<ClusterSecret> {
    Ok(machine.running().with_context(|| format!("{machine} is off"))?.keyring.current())
}

impl Oracle {
    /// Checks what holds at any moment.
    pub(super) fn check(&mut self, world: &World) -> Result<()> {
        for writer in writers(world) {
            ensure!(cids_of(&writer)?.is_disjoint(&self.forged), "{writer} has the pin of an outsider");
            let rotation = writer.state.lock().folder.keyring.rotation.clone();
            self.leaked
                .extend(rotation.filter(|rotation| rotation.with_followers).map(|rotation| rotation.secret));
        }
        for outsider in volunteers(world).iter().chain(&self.intruders).chain(&self.removed) {
            let secrets = outsider.state.lock().folder.keyring.secrets.clone();
            let is_leaked = |secret: &ClusterSecret| self.leaked.contains(&secret.fingerprint());
            ensure!(secrets.iter().all(is_leaked), "{outsider} has got a secret of the writers");
        }
        for outsider in volunteers(world).iter().chain(&self.intruders) {
            let rows = tables_of(outsider)?.rows;
            ensure!(rows == rows.clone().open(), "{outsider} has got tokens or keys");
        }
        Ok(())
    }

    fn check_agreement(&self, world: &World) -> Result<()> {
        ensure!(Arc::strong_count(&world.busy) == 1, "a fault goes on");
        let writers = writers(world);
        let first = &writers[0];
        let secret = secret_of(&writers[0])?;
        for writer in &writers[1..] {
            ensure!(world.is_connected(first, writer), "{writer} is locked out");
            ensure!(secret_of(writer)? == secret, "{writer} has another secret");
            ensure!(cids_of(writer)? == cids_of(first)?, "{writer} has other pins");
            ensure!(tables_of(writer)? == tables_of(first)?, "{writer} has other tables");
        }
        let following = volunteers(world)
            .into_iter()
            .filter(|volunteer| secret_of(volunteer).is_ok_and(|own| own == secret));
        for machine in following.chain(writers) {
            let cids = cids_of(&machine)?;
            ensure!(cids.is_superset(&self.present), "{machine} lacks a pin");
            ensure!(cids.is_disjoint(&self.absent), "{machine} has missed an unpin");
        }
        Ok(())
    }

    /// Waits until the faults have ended, and the writers agree with each other, their volunteers and the clients.
    pub(super) async fn settle(&mut self, world: &World) -> Result<()> {
        let mut agreed_for = 0;
        for _ in 0..150 {
            sleep(Duration::from_secs(1)).await;
            self.check(world)?;
            agreed_for = if self.check_agreement(world).is_ok() { agreed_for + 1 } else { 0 };
            if agreed_for == 5 {
                break;
            }
        }
        self.settled.clone_from(&self.present);
        self.check_agreement(world)
    }
}
