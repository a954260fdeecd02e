//! What users ask of the cluster. Each request goes into the ledger.

use super::{
    Operator,
    ledger::{Decision, File},
};
use crate::operator::{
    model::{Machine, World},
    using::{send, unpin_on},
};
use anyhow::{Context, Result, bail};
use bytes::Bytes;
use cluster_core::{
    Cid, Pin, PinOptions, ReplicationFactors,
    access::Caller,
    ports::{add_api::AddRequest, cluster_api::PinRequest, consensus::Precondition},
};
use std::sync::Arc;

/// The lengths of chunks. A few large files fill a node.
pub(super) const SMALL: usize = 1 << 10;
const LARGE: usize = 64 << 10;

fn new_chunk(world: &World, length: usize) -> Bytes {
    world.bytes::<32>().repeat(length / 32).into()
}

impl File {
    pub(super) fn small(world: &World, copies: u8) -> Self {
        Self::with_chunks(world, copies, SMALL)
    }

    pub(super) fn large(world: &World) -> Self {
        Self::with_chunks(world, 1, LARGE)
    }

    fn with_chunks(world: &World, copies: u8, length: usize) -> Self {
        Self { chunks: (0..3).map(|_| new_chunk(world, length)).collect(), copies, expires: None }
    }

    /// Makes a file that shares all but its first chunk with this one.
    pub(super) fn next_version(&self, world: &World) -> Self {
        let mut next = self.clone();
        next.chunks[0] = new_chunk(world, self.chunks[0].len());
        next
    }

    fn options(&self, holder: Option<&Machine>) -> PinOptions {
        PinOptions {
            replication: ReplicationFactors { min: self.copies.into(), max: self.copies.into() },
            expire_at: self.expires,
            user_allocations: Vec::from_iter(holder.map(|holder| holder.id)),
            ..PinOptions::default()
        }
    }

    pub(super) fn request(&self, holder: Option<&Machine>) -> AddRequest {
        let import = crate::operator::using::chunks_of(self.chunks[0].len());
        AddRequest { import, pin: self.options(holder), ..AddRequest::default() }
    }
}

impl Operator {
    pub(super) fn writer(&self) -> Result<Arc<Machine>> {
        self.world.joined_writer().context("no writer runs")
    }

    /// Computes the CID of a file, and stores nothing.
    pub(super) async fn cid_of(&self, file: &File) -> Result<Cid> {
        let request = AddRequest { only_hash: true, ..file.request(None) };
        send(&self.world, &*self.writer()?, request, file.chunks.concat().into()).await.context("no CID")
    }

    /// Uploads a file, through its `holder` if that is named. Returns `None` if the upload fails.
    pub(super) async fn try_add(
        &mut self,
        file: &File,
        holder: Option<&Arc<Machine>>,
    ) -> Result<Option<Cid>> {
        let through = holder.cloned().map_or_else(|| self.writer(), Ok)?;
        let request = file.request(holder.map(Arc::as_ref));
        let added = send(&self.world, &through, request, file.chunks.concat().into()).await;
        if let Some(cid) = added {
            self.ledger.want(cid, file.clone());
        }
        // A full node may have collected garbage for it.
        self.look().await?;
        Ok(added)
    }

    /// Tries again a few times: after a fault, the peers have yet to hear of each other's space.
    pub(super) async fn add(&mut self, file: &File, holder: Option<&Arc<Machine>>) -> Result<Cid> {
        for _ in 0..5 {
            if let Some(cid) = self.try_add(file, holder).await? {
                return Ok(cid);
            }
            self.world.pause(3_000..4_000).await;
        }
        bail!("an upload fails")
    }

    /// Runs `pin add`, which sends no content.
    pub(super) async fn pin(&mut self, cid: Cid, file: &File, holder: Option<&Machine>) -> Result<()> {
        self.submit(&*self.writer()?, Pin { options: file.options(holder), ..Pin::new(cid) }, None).await?;
        self.ledger.want(cid, file.clone());
        Ok(())
    }

    /// Replaces a pin as the Pinning Service API does. The new content is still on the user's machine.
    pub(super) async fn replace(&mut self, old: Cid, file: &File) -> Result<Cid> {
        let cid = self.cid_of(file).await?;
        let machine = self.writer()?;
        self.submit(&machine, Pin { options: file.options(None), ..Pin::new(cid) }, Some(old)).await?;
        self.ledger.want(cid, file.clone());
        self.unpin(&machine, old).await?;
        Ok(cid)
    }

    async fn submit(&self, machine: &Machine, pin: Pin, replaces: Option<Cid>) -> Result<()> {
        self.world.note("pins", format_args!("{} on {machine}", pin.cid));
        let request = PinRequest {
            pin,
            expires_in: None,
            precondition: Precondition::None,
            request_id: None,
            replaces,
            by: Caller::default(),
        };
        machine.command(async |peer| peer.pins.pin(request).await).await.context("no answer")??;
        Ok(())
    }

    pub(super) async fn unpin(&mut self, machine: &Machine, cid: Cid) -> Result<()> {
        self.world.note("unpins", format_args!("{cid} on {machine}"));
        self.ledger.decide(cid, Decision::Unpinned);
        unpin_on(machine, cid).await.context("no answer")??;
        Ok(())
    }
}
