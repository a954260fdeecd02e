//! `add --shard`: sends each shard to its holders while the upload arrives.

use super::{
    InRequest, Sharding,
    builder::{Builder, OpenShard},
    claims::CANNOT_COPY,
    impossible,
    repack::{Completed, size_limit},
    tenants::public_options,
};
use crate::{
    delivery::Destinations,
    ownership::claims::{Kept, UploadedRoot},
};
use cluster_core::{
    Cid, Pin, PinKey, PinKind, PinOptions, UnixMillis,
    byte_size::ByteSize,
    ports::{
        add_api::{AddInputError, AddRequest, AddedEntry, CANNOT_ASSEMBLE},
        cluster_api::ApiError,
        ipfs_connector::says_no_room,
        upload_failure::Retry,
    },
    release::Release,
    shards::{Form, Layout, Part, PartKind, Record, State, Wish, read},
};
use cluster_import::malformed;
use cluster_runtime::random;
use cluster_shards::{Cut, Cutter, Entry, List};
use cluster_unixfs::Block;
use std::{ops::RangeInclusive, sync::Arc};

/// A shard goes to the peers that have its first so many blocks. One block says little: many files begin with zeros.
const SAMPLE: usize = 4;

/// Refuses the options that do not go with shards.
pub(crate) fn check_upload(request: &AddRequest) -> Result<(), ApiError> {
    let refusal = match request {
        AddRequest { is_local: true, .. } => {
            "local sends all blocks to one peer, and shard to several: leave one out"
        }
        AddRequest { no_pin: true, .. } => "shards exist only as pins: leave out no-pin, or shard",
        AddRequest { is_version: true, .. } => "add the content with shard, and then publish its CID",
        _ => return Ok(()),
    };
    Err(ApiError::BadImport(refusal.to_owned()))
}

/// A running upload. If it is dropped, its shards wait for the client to try again.
pub(crate) struct ShardedUpload {
    builder: Builder,
    cutter: Cutter,
    /// The first blocks of a shard that has no holders yet.
    sample: Vec<Block>,
    open: Option<OpenShard>,
    interior: (List, Vec<Block>),
    _in_request: InRequest,
}

impl ShardedUpload {
    pub(crate) async fn begin(sharding: Arc<Sharding>, request: &AddRequest) -> Result<Self, ApiError> {
        let rooms = sharding.measure_rooms().await;
        let mut options = sharding.check_options(request.pin.clone(), request.expires_in)?;
        options.pin_update = request.beside;
        options.shard_size = sharding.shard_size(&options, &rooms).await?;
        // Only after offers does the size leave out what is stored.
        let needed = request.incremental.and(request.size).unwrap_or(0);
        let needed = needed.saturating_mul(options.replication.needed() as u64);
        if needed > rooms.total() && !options.replication.is_everywhere() {
            let [needed, room] = [needed, rooms.total()].map(|bytes| ByteSize::readable(bytes, needed));
            let cause = format!(
                "no space for more content: the upload needs about {needed} with its copies, and all peers together have \
                 room for {room}. `cluster-ctl health content` shows what uses the space"
            );
            return impossible("add the content", cause);
        }
        let is_derived = request.by.tenant.is_some();
        if is_derived {
            sharding.roster.require(Release::V0_7).await?;
            options = public_options(&options);
        }
        let cutter = Cutter::new(options.shard_size);
        let record = Record {
            is_derived,
            ..Record::new(random(), sharding.roster.local, options, sharding.roster.dating_time())
        };
        let _in_request = InRequest::new(&sharding, record.id);
        let builder = Builder::new(sharding, record, rooms);
        let (sample, open, interior) = Default::default();
        let upload = Self { builder, cutter, sample, open, interior, _in_request };
        upload.builder.sharding.create(&upload.builder.record).await.map(|()| upload)
    }

    /// Returns the peers that may get shards, for the lines of the response.
    pub(crate) fn candidates(&self) -> Destinations {
        let Builder { sharding, record, .. } = &self.builder;
        let mut allocations = sharding.usable_peers();
        allocations.retain(|peer| sharding.roster.is_allowed(peer, record.options.policy()));
        Destinations { allocations, ..Destinations::default() }
    }

    /// Places the shards by the policy and the factors in `options`. Call this before the first block.
    pub(crate) fn follow_policy_of(&mut self, options: &PinOptions) {
        self.builder.record.options.set_policy(options.policy());
        self.builder.record.options.replication = options.replication;
    }

    pub(crate) async fn push(&mut self, block: Block) -> Result<(), ApiError> {
        let must_end = match &mut self.open {
            Some(open) => !self.builder.has_room(open, &block).await,
            None => false,
        };
        let mut cuts = if must_end { self.cutter.finish() } else { Vec::new() };
        cuts.extend(self.cutter.push(block).map_err(malformed)?);
        for cut in cuts {
            self.apply(cut).await?;
        }
        Ok(())
    }

    async fn apply(&mut self, cut: Cut) -> Result<(), ApiError> {
        let limit = self.builder.record.options.shard_size;
        match (cut, &mut self.open) {
            (Cut::Data(block), Some(open)) => open.send(block).await?,
            (Cut::Data(block), None) => {
                self.sample.push(block);
                if self.sample.len() == SAMPLE {
                    let sample = std::mem::take(&mut self.sample);
                    let sampled: u64 = sample.iter().map(|block| block.data.len() as u64).sum();
                    // The cutter is ahead, and has taken blocks for which no room was asked.
                    let least = sampled.max(self.cutter.pending_bytes()).min(limit);
                    self.open = Some(self.begin_shard(least..=limit, sample).await?);
                }
            }
            (Cut::End(list), open) => {
                let open = open.take();
                let sample = std::mem::take(&mut self.sample);
                let open = match open {
                    Some(open) => open,
                    None => self.begin_shard(list.bytes()..=list.bytes(), sample).await?,
                };
                self.builder.close(open, (PartKind::Data, &list), None).await?;
            }
            (Cut::Interior(block), _) => {
                let entry = Entry::alone(&block);
                if self.interior.0.is_full_before(&entry, size_limit(PartKind::Interior, limit)) {
                    self.store_interior().await?;
                }
                self.interior.0.push(entry);
                self.interior.1.push(block);
            }
        }
        Ok(())
    }

    /// A repeated upload finds its blocks again, and so needs no room twice.
    async fn begin_shard(
        &mut self,
        sizes: RangeInclusive<u64>,
        blocks: Vec<Block>,
    ) -> Result<OpenShard, ApiError> {
        let cids = Vec::from_iter(blocks.iter().take(SAMPLE).map(|block| block.cid));
        let found = self.builder.sharding.locate(&cids).await;
        let mut preferred = found.first().cloned().unwrap_or_default();
        preferred.retain(|peer| found.iter().all(|holders| holders.contains(peer)));
        let mut open = self.builder.open_within(sizes, &preferred, true).await?;
        for block in blocks {
            open.send(block).await?;
        }
        Ok(open)
    }

    async fn store_interior(&mut self) -> Result<(), ApiError> {
        let (list, blocks) = std::mem::take(&mut self.interior);
        if !blocks.is_empty() {
            let open = self.begin_shard(list.bytes()..=list.bytes(), blocks).await?;
            self.builder.close(open, (PartKind::Interior, &list), None).await?;
        }
        Ok(())
    }

    /// Completes the record, and notes in `report` what has become of an earlier pin of the root.
    pub(crate) async fn finish(
        &mut self,
        mut uploaded: UploadedRoot,
        is_sparse: bool,
        report: &mut AddedEntry,
    ) -> Result<(), ApiError> {
        let sharding = self.builder.sharding.clone();
        let root = uploaded.asked.cid;
        let is_for_tenant = uploaded.by.tenant.is_some();
        if !is_for_tenant {
            // The record has it corrected, if this peer's clock is behind.
            uploaded.asked.options.expire_at = self.builder.record.options.expire_at;
        }
        sharding.roster.takedowns.check(&root)?;
        sharding.catch_up().await?;
        let before = self.pin_before(&uploaded).await?;
        if let Some(whole) = &before
            && sharding.stays_whole(whole).await
        {
            return self.leave_whole(&uploaded, report).await;
        }

        for cut in self.cutter.finish() {
            self.apply(cut).await?;
        }
        self.store_interior().await?;
        let (pin, _) = self.pin_after(before.as_ref(), &uploaded)?;
        sharding.check_change(&uploaded.by, before.as_ref(), &pin)?;

        let unfinished = self.unfinished().await?;
        let mut earlier = Vec::new();
        if is_sparse {
            earlier = sharding.parts_of_versions(&self.builder.record, root).await?;
            earlier.extend(unfinished.iter().flat_map(|(_, parts)| parts));
        }
        let Completed { layout, used } =
            self.builder.complete(root, earlier).await.map_err(|error| match error {
                // The client then reads its files again.
                ApiError::Impossible { what: CANNOT_COPY, cause } => {
                    ApiError::Impossible { what: CANNOT_ASSEMBLE, cause }
                }
                error => error,
            })?;
        sharding.claims.pin_service.send_batch().await;
        let kept = match is_for_tenant {
            true => Box::pin(self.pin_for_tenant(uploaded, layout)).await?,
            false => self.pin_for_operator(&uploaded, layout).await?,
        };
        report.copies = Some(self.builder.record.options.replication.needed());
        if let Some(kept) = kept {
            kept.report(report);
        }

        for (record, parts) in unfinished {
            let has_ended =
                record.state == State::Interrupted || !sharding.roster.reachable().contains(&record.worker);
            if has_ended
                && record.is_derived == is_for_tenant
                && parts.iter().any(|part| used.contains(&part.cid))
            {
                let outcome = sharding.advance(&record, State::Abandoned).await;
                sharding.local.failures.report("give up the upload that another has completed", outcome);
            }
        }
        Ok(())
    }

    /// Reads the uploader's pin of the root, in either form.
    async fn pin_before(&self, uploaded: &UploadedRoot) -> Result<Option<Pin>, ApiError> {
        let sharding = &self.builder.sharding;
        let key = uploaded.asked.key();
        let Some(owner) = uploaded.by.tenant.clone() else {
            return Ok(sharding.own_pin(key).await?.map(|(pin, _)| pin));
        };
        let own = sharding.pinset.requested_by(owner, key.clone()).await?;
        // A claim has no holders.
        let derived = sharding.pinset.pin_of(key).await?;
        let allocations = derived.map(|(pin, _)| pin.allocations).unwrap_or_default();
        Ok(own.map(|(pin, _)| Pin { allocations, ..pin }))
    }

    async fn complete_record(&self, root: Cid, layout: Layout, wish: Wish) -> Result<Record, ApiError> {
        let Builder { sharding, record, .. } = &self.builder;
        // It must rank above the record that it replaces, which may be from during the upload, or from a clock that is ahead.
        let replaced = sharding.operators_root(PinKey::from_cid(&root)).await?.filter(|_| !record.is_derived);
        let after_replaced = UnixMillis(replaced.map_or(0, |replaced| replaced.created.0.saturating_add(1)));
        let created = sharding.roster.dating_time().max(after_replaced);
        let complete = |record: Record| {
            let record = Record { root: Some(root), layout: Some(layout), created, ..record };
            Some(record.edited(wish, sharding.roster.local, sharding.roster.dating_time()))
        };
        sharding.update(record.id, complete).await?.ok_or(ApiError::NotPinned)
    }

    async fn pin_for_operator(
        &self,
        uploaded: &UploadedRoot,
        layout: Layout,
    ) -> Result<Option<Kept>, ApiError> {
        // Read again, because the pin may have been edited while the shards got their copies.
        let before = self.pin_before(uploaded).await?;
        let (pin, kept) = self.pin_after(before.as_ref(), uploaded)?;
        let first_pinned = before.as_ref().and_then(Pin::inherited_creation);
        let form = match self.builder.sharding.operators_root(pin.key()).await? {
            Some(earlier) => earlier.unchanged_form(),
            None if before.is_some() => Form::Shards,
            None => Form::AsBefore,
        };
        let wish = Wish { form, options: pin.options, first_pinned, is_upload: true };
        let record = self.complete_record(pin.cid, layout, wish).await?;
        let stored = record.to_pin().ok_or(ApiError::NotPinned)?;
        self.builder.sharding.claims.pin_service.audit.record_pin(&uploaded.by, "add", &stored);
        Ok(kept)
    }

    /// If the claim is refused, the job ends the record.
    async fn pin_for_tenant(
        &self,
        mut uploaded: UploadedRoot,
        layout: Layout,
    ) -> Result<Option<Kept>, ApiError> {
        let Builder { sharding, record, .. } = &self.builder;
        let wish =
            Wish { form: Form::Shards, options: record.options.clone(), first_pinned: None, is_upload: true };
        self.complete_record(uploaded.asked.cid, layout, wish).await?;
        uploaded.asked.kind = PinKind::Meta;
        let kept = sharding.pin_tenants_upload(uploaded).await?;
        sharding.claims.pin_service.send_batch().await;
        Ok(kept)
    }

    /// Returns the pin that the root becomes, and what it keeps of the uploader's pin `before`.
    fn pin_after(
        &self,
        before: Option<&Pin>,
        uploaded: &UploadedRoot,
    ) -> Result<(Pin, Option<Kept>), ApiError> {
        let Builder { sharding, record, .. } = &self.builder;
        let (mut pin, kept) = match before {
            None => (uploaded.new_pin(), None),
            Some(before) => {
                // A whole pin gets here only without a copy, and then has no form to keep.
                let before = Pin { kind: PinKind::Meta, ..before.clone() };
                let (pin, kept) = sharding.claims.after_upload(&before, uploaded)?;
                (pin, Some(kept))
            }
        };
        let PinOptions { replication, shard_size, pin_update, .. } = record.options.clone();
        pin.options = PinOptions {
            replication: pin.options.replication.or(replication),
            shard_size,
            pin_update,
            ..pin.options
        };
        Ok((pin, kept))
    }

    /// Strengthens the whole pin of the root, and gives up the shards.
    async fn leave_whole(&self, uploaded: &UploadedRoot, report: &mut AddedEntry) -> Result<(), ApiError> {
        let Builder { sharding, record, .. } = &self.builder;
        if let Some(kept) = Box::pin(sharding.claims.pin_upload(uploaded)).await? {
            kept.report(report);
        }
        sharding.claims.pin_service.send_batch().await;
        sharding.advance(record, State::Abandoned).await?;
        report.allocations = sharding.claims.complete_holders(&uploaded.asked.cid).await?;
        report.copies = Some(report.allocations.len());
        Ok(())
    }

    /// Lists the other uploads that are not complete. One of them may be the attempt that this one repeats.
    async fn unfinished(&self) -> Result<Vec<(Record, Vec<Part>)>, ApiError> {
        let Builder { sharding, record: own, .. } = &self.builder;
        let mut found = Vec::new();
        for (record, _) in sharding.pinset.view(read::backlog).await? {
            if matches!(record.state, State::Uploading | State::Interrupted) && record.id != own.id {
                let parts = sharding.parts(&record).await?;
                found.push((record, parts));
            }
        }
        Ok(found)
    }

    /// Frees the shards at once if the same upload would fail again.
    pub(crate) async fn fail(self: Box<Self>, error: &ApiError) {
        let is_final = match error {
            _ if error.retry() == Some(Retry::Later) => false,
            ApiError::AddInput(cause) => matches!(cause, AddInputError::Malformed(_)),
            ApiError::BadImport(_) | ApiError::Denied(_) | ApiError::NotAllowed(_) => true,
            ApiError::Impossible { what: CANNOT_ASSEMBLE, .. } => true,
            error => says_no_room(&error.to_string()),
        };
        if is_final {
            let Builder { sharding, record, .. } = &self.builder;
            sharding
                .local
                .failures
                .report("give up an upload", sharding.advance(record, State::Abandoned).await);
        }
    }
}
