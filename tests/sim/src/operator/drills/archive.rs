//! What clients have uploaded and deleted. It is made only of requests and their answers, and is compared with the disks and
//! with what the API returns.

use crate::operator::{
    model::{Machine, World},
    using::{api_for, dag_of, send, small_chunks},
    verdict::until_agreed,
};
use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use cluster_core::{
    Cid, Pin, PinKey, PinKindFilter, PinOptions, ReplicationFactors, UnixSeconds,
    access::Caller,
    ports::{add_api::AddRequest, cluster_api::PinRequest, consensus::Precondition},
    tenant::Tenant,
};
use cluster_unixfs::LongCid;
use futures_util::TryStreamExt;
use std::{collections::BTreeMap, sync::Arc};

#[derive(Default)]
pub(super) struct Archive {
    pub(super) tenant: Caller,
    pub(super) kept: BTreeMap<Cid, File>,
    pub(super) deleted: BTreeMap<Cid, File>,
}

#[derive(Clone)]
pub(super) struct File {
    pub(super) owner: Caller,
    /// Both replication factors; -1 is every peer.
    pub(super) copies: i32,
    pub(super) bytes: Bytes,
    /// The root, and then the leaves.
    pub(super) dag: Vec<LongCid>,
}

pub(super) fn writer(world: &World) -> Result<Arc<Machine>> {
    world.writer().context("no writer runs")
}

impl File {
    /// Makes a file of the operator.
    pub(super) fn new(world: &World, copies: i32) -> Self {
        let bytes = Bytes::copy_from_slice(&world.bytes::<96>());
        Self { owner: Caller::default(), copies, bytes, dag: Vec::new() }
    }

    pub(super) fn request(&self) -> AddRequest {
        let replication = ReplicationFactors { min: self.copies, max: self.copies };
        let pin = PinOptions { replication, ..PinOptions::default() };
        AddRequest { import: small_chunks(), pin, by: self.owner.clone(), ..AddRequest::default() }
    }

    pub(super) fn holders(&self, world: &World) -> Vec<Arc<Machine>> {
        let mut members = world.members();
        members.retain(|machine| self.dag.iter().all(|block| machine.content.lock().has_pinned(block)));
        members
    }
}

impl Archive {
    pub(super) async fn sign_up(&mut self, world: &World) -> Result<()> {
        let name = "acme".parse()?;
        let edit = Box::new(|tenant: &mut Tenant| tenant.replication = Some(1));
        let answer = writer(world)?.command(async |peer| peer.tenants()?.create(name, edit).await).await;
        self.tenant.tenant = Some(answer.context("no answer")??.owner);
        ensure!(until_agreed(world, 60).await, "a new tenant does not reach all peers");
        Ok(())
    }

    pub(super) fn on_added(&mut self, world: &World, cid: Cid, file: File) {
        self.kept.insert(cid, File { dag: dag_of(world, &cid).unwrap_or_default(), ..file });
    }

    pub(super) async fn add(&mut self, world: &World, through: &Machine, file: File) -> Result<Cid> {
        let cid =
            send(world, through, file.request(), file.bytes.clone()).await.context("an upload fails")?;
        self.on_added(world, cid, file);
        Ok(cid)
    }

    /// Uploads files of both owners, and returns their CIDs. One is for every peer, so that every daemon has a pin.
    pub(super) async fn add_some(&mut self, world: &World) -> Result<Vec<Cid>> {
        let tenants = [1, 1].map(|copies| File { owner: self.tenant.clone(), ..File::new(world, copies) });
        let mut added = Vec::new();
        for file in [1, 2, -1].map(|copies| File::new(world, copies)).into_iter().chain(tenants) {
            added.push(self.add(world, &*writer(world)?, file).await?);
        }
        Ok(added)
    }

    /// Has the owner run `pin add`, which sends no content.
    pub(super) async fn pin(&self, on: &Machine, cid: Cid, expire_at: Option<UnixSeconds>) -> Result<()> {
        let AddRequest { pin: options, by, .. } = self.kept[&cid].request();
        let request = PinRequest {
            pin: Pin { options: PinOptions { expire_at, ..options }, ..Pin::new(cid) },
            expires_in: None,
            precondition: Precondition::None,
            request_id: None,
            replaces: None,
            by,
        };
        on.command(async |peer| api_for(peer, &request.by)?.pins.pin(request).await)
            .await
            .context("no answer")??;
        Ok(())
    }

    pub(super) async fn delete(&mut self, world: &World, cid: Cid) -> Result<()> {
        let file = self.kept.remove(&cid).context("no such file")?;
        let machine = writer(world)?;
        world.note("unpins", format_args!("{cid} on {machine}"));
        let key = PinKey::from_cid(&cid);
        let by = file.owner.clone();
        let unpin = async move |peer| api_for(peer, &by)?.pins.unpin(key, Precondition::None, None, by).await;
        machine.command(unpin).await.context("no answer")??;
        self.deleted.insert(cid, file);
        Ok(())
    }

    /// Holds at every moment.
    pub(super) fn check_blocks(&self, world: &World) -> Result<()> {
        let members = world.members();
        let is_stored = |block| members.iter().any(|machine| machine.content.lock().intact(block).is_some());
        for (cid, file) in &self.kept {
            ensure!(file.dag.iter().all(is_stored), "the content of an acknowledged upload is lost: {cid}");
        }
        Ok(())
    }

    pub(super) fn check_copies(&self, world: &World) -> Result<()> {
        for (cid, file) in &self.kept {
            let wanted = usize::try_from(file.copies).unwrap_or(world.members().len());
            let copies = file.holders(world).len();
            ensure!(copies >= wanted, "an acknowledged upload has {copies} of {wanted} pinned copies: {cid}");
        }
        Ok(())
    }

    /// Holds once `machine` has collected its garbage.
    pub(super) fn check_deleted(&self, machine: &Machine) -> Result<()> {
        for (cid, file) in &self.deleted {
            let is_gone = file.dag.iter().all(|block| machine.content.lock().intact(block).is_none());
            ensure!(is_gone, "deleted content is still stored: {cid} on {machine}");
        }
        Ok(())
    }

    /// Each owner lists its pins on `machine`, and reads their bytes.
    pub(super) async fn read_back(&self, machine: &Machine) -> Result<()> {
        for owner in [Caller::default(), self.tenant.clone()] {
            let mut own = self.kept.clone();
            let deleted = self.deleted.clone();
            own.retain(|_, file| file.owner == owner);
            let read = machine.command(async move |peer| {
                let api = api_for(peer, &owner)?;
                let pins = api.pinset.allocations(PinKindFilter::ALL).try_concat().await?;
                for Pin { cid, .. } in &pins {
                    ensure!(!deleted.contains_key(cid), "a removed pin is back: {cid}");
                }
                for (cid, file) in own {
                    ensure!(pins.iter().any(|pin| pin.cid == cid), "an acknowledged pin is lost: {cid}");
                    let mut blocks = Vec::new();
                    for block in file.dag {
                        blocks.push(api.content()?.block(block).await?);
                    }
                    ensure!(blocks[1..].concat() == file.bytes, "other bytes are read: {cid}");
                }
                Ok(())
            });
            read.await.context("no answer")?.with_context(|| format!("on {machine}"))?;
        }
        Ok(())
    }
}
