//! Runs one add request: reads the uploaded data, distributes the blocks and pins the roots.

use super::{UploadService, holding_back::Undecided};
use crate::{
    delivery::{Delivered, Delivery, Destinations, spare_copies::Received},
    ownership::claims::UploadedRoot,
    sharding::{Attendance, ShardedUpload},
};
use cid::Cid;
use cluster_core::{
    PinKey,
    ports::{
        BoxStream,
        add_api::{AddFormat, AddInputError, AddPiece, AddReport, AddRequest, AddedEntry},
        cluster_api::ApiError,
        consensus::{Rejection, SubmitError},
        content::{ContentBlock, SMALL_PIN, UploadMessage},
        tenant_api::Reservation,
    },
    tenant::OverQuota,
};
use cluster_fetch::UploadInTransit;
use cluster_import::{ImportSink, Imported, Importer, malformed};
use cluster_unixfs::{Block, LongCid, cid_format};
use futures_util::StreamExt;
use std::{pin::pin, time::Duration};
use tokio::{sync::mpsc, time::timeout};

/// While copies are assembled, the client of an incremental upload gets a line this often, so that no proxy gives up.
const KEEP_ALIVE: Duration = Duration::from_secs(15);

/// The files, folders and symlinks that a client sends.
pub(super) type Pieces = BoxStream<'static, Result<AddPiece, AddInputError>>;

type Reports = mpsc::Sender<Result<AddReport, ApiError>>;

/// The state of an add request in progress.
pub(super) struct Upload {
    pub(super) adding: UploadService,
    pub(super) request: AddRequest,
    /// For a tenant.
    reservation: Option<Box<dyn Reservation>>,
    reports: Reports,
    /// The peers that get the blocks and the pin, chosen lazily on first use.
    pub(super) destinations: Option<Destinations>,
    delivery: Option<Delivery>,
    /// Takes the blocks in place of `delivery`.
    pub(super) shards: Option<Box<ShardedUpload>>,
    /// While the upload may still turn out to be a pin with another policy.
    pub(super) undecided: Option<Undecided>,
    /// Whether that holds for each of its roots anew.
    pub(super) may_hide_a_policy: bool,
    /// Whether the client has named a policy, or `none`.
    pub(super) names_policy: bool,
    /// Whether this peer has left out blocks, for lack of room to hold them back.
    pub(super) has_left_out: bool,
    in_transit: UploadInTransit,
    /// The CIDs of the last two blocks, used to skip duplicates. A file of zeros, for instance, yields the same block many
    /// times.
    latest: [Option<LongCid>; 2],
    /// Whether any block has gone to the receivers.
    has_sent: bool,
    sent_bytes: u64,
    /// Whether each root stands for a whole DAG. That of a CAR file may have its blocks in several uploads.
    pub(super) has_whole_roots: bool,
    /// Whether the client has left out blocks.
    pub(super) is_sparse: bool,
    /// The roots of all top-level entries, each with its size unless it is that of a CAR file, which may be a part.
    pub(super) roots: Vec<(LongCid, Option<u64>)>,
    /// The most recently added entry, not yet reported to the client. The final entry must include the replica count,
    /// which is known only when the upload ends.
    last: Option<AddedEntry>,
}

impl Upload {
    pub(super) fn new(
        adding: UploadService,
        request: AddRequest,
        reservation: Option<Box<dyn Reservation>>,
        reports: Reports,
    ) -> Self {
        Self {
            in_transit: adding.content.begin_upload(),
            has_whole_roots: request.format == AddFormat::Files || request.is_version,
            is_sparse: false,
            adding,
            request,
            reservation,
            reports,
            destinations: None,
            delivery: None,
            shards: None,
            undecided: None,
            may_hide_a_policy: false,
            names_policy: false,
            has_left_out: false,
            latest: [None; 2],
            has_sent: false,
            sent_bytes: 0,
            roots: Vec::new(),
            last: None,
        }
    }

    /// Imports the uploaded content and pins its roots.
    pub(super) async fn run(mut self, importer: Importer, pieces: Pieces) -> Result<(), ApiError> {
        let attendance = self.request.is_sharded.then(|| Attendance::take(self.adding.sharding.clone()));
        let explain = |error: ApiError| match &attendance {
            Some(attendance) => attendance.explain(error),
            None => error,
        };
        if self.request.is_sharded {
            let begun = Box::pin(ShardedUpload::begin(self.adding.sharding.clone(), &self.request)).await;
            let shards = begun.map_err(explain)?;
            self.destinations = Some(shards.candidates());
            self.shards = Some(shards.into());
        }
        let outcome = self.import(importer, pieces).await.map_err(explain);
        if let (Err(error), Some(shards)) = (&outcome, self.shards) {
            Box::pin(shards.fail(error)).await;
        }
        outcome
    }

    async fn import(&mut self, importer: Importer, pieces: Pieces) -> Result<(), ApiError> {
        if let Some(owner) =
            self.request.by.tenant.clone().filter(|_| !self.request.only_hash && !self.request.no_pin)
        {
            // Before the client has sent it all.
            let quota = self.adding.roster.tenant(&owner)?.quota;
            quota.check_pins(self.adding.pinset.usage(owner, 0).await?.pins)?;
        }
        if let Some(upload) = self.request.incremental {
            self.adding.offers.until_searched(upload).await;
        }
        if let Some(pin) = self.request.beside {
            self.join_holders(&pin).await?;
        }
        let is_large_version = self.request.is_version && self.request.size > Some(SMALL_PIN);
        if is_large_version && !self.request.only_hash && self.undecided.is_none() {
            // The streams to distant holders open while the first blocks arrive.
            self.start_delivery().await?;
        }
        match self.request.format {
            AddFormat::Files => self.add_files(importer, pieces).await?,
            AddFormat::Car => self.add_car(pieces).await?,
        }
        if self.may_hide_a_policy {
            Box::pin(self.end_holding_back()).await?;
        }
        self.finish().await
    }

    async fn add_files(&mut self, mut importer: Importer, mut pieces: Pieces) -> Result<(), ApiError> {
        while let Some(piece) = pieces.next().await {
            importer.push(piece?, self).await?;
        }
        let roots = importer.finish(self).await?;
        self.roots.extend(roots.iter().map(|root| (root.cid, Some(root.cumulative_size))));
        Ok(())
    }

    /// Sends blocks to all chosen peers.
    pub(super) async fn send(&mut self, blocks: impl IntoIterator<Item = Block>) -> Result<(), ApiError> {
        if self.request.only_hash {
            return Ok(());
        }
        for block in blocks {
            self.adding.roster.takedowns.check(&block.cid)?;
            if self.latest.contains(&Some(block.cid)) {
                continue;
            }
            self.latest = [Some(block.cid), self.latest[0]];
            self.charge(block.data.len() as u64).await?;
            self.hold_or_forward(block).await?;
        }
        Ok(())
    }

    pub(super) async fn forward(&mut self, Block { cid, data }: Block) -> Result<(), ApiError> {
        self.has_sent = true;
        self.in_transit.note(&cid);
        match &mut self.shards {
            Some(shards) => Box::pin(shards.push(Block { cid, data })).await,
            None => self.deliver(UploadMessage::Block(ContentBlock { cid, data })).await,
        }
    }

    /// Counts more bytes of the content, also against a tenant's quota.
    async fn charge(&mut self, bytes: u64) -> Result<(), ApiError> {
        self.sent_bytes += bytes;
        let Some(reservation) = &mut self.reservation else { return Ok(()) };
        reservation.grow(bytes).await.map_err(|error| with_whole_size(error, self.request.size))
    }

    /// Chooses the peers that already hold the pin of `root`, so that all pieces of a CAR file come together.
    pub(super) async fn join_holders(&mut self, root: &Cid) -> Result<(), ApiError> {
        if self.destinations.is_some()
            || self.request.only_hash
            || !self.request.pin.user_allocations.is_empty()
        {
            return Ok(());
        }
        let pin = self.adding.pinset.pin_of(PinKey::from_cid(root)).await?;
        let holders = pin.map(|(pin, _)| pin.allocations).unwrap_or_default();
        self.destinations = Some(Destinations::choose(&self.adding, &self.request, &holders)?);
        Ok(())
    }

    async fn start_delivery(&mut self) -> Result<(), ApiError> {
        if self.delivery.is_none() {
            let destinations = self.destinations()?.clone();
            self.request
                .incremental
                .inspect(|upload| self.adding.offers.set_receivers(*upload, &destinations.receivers));
            let delivery = self.delivery.insert(Delivery::start(
                &self.adding.roster,
                &destinations,
                self.has_whole_roots,
            ));
            if let Some(size) = self.request.size.filter(|size| *size > 0) {
                delivery.send(&UploadMessage::Size(size)).await?;
            }
        }
        Ok(())
    }

    async fn deliver(&mut self, message: UploadMessage) -> Result<(), ApiError> {
        self.start_delivery().await?;
        let (Some(delivery), Some(destinations)) = (&mut self.delivery, &self.destinations) else {
            return Ok(());
        };
        self.adding.pin_service.metrics.allocate(&destinations.allocations, message.size() as u64);
        delivery.send(&message).await
    }

    fn destinations(&mut self) -> Result<&Destinations, ApiError> {
        let chosen = match self.destinations.take() {
            Some(chosen) => chosen,
            None => Destinations::choose(&self.adding, &self.request, &[])?,
        };
        Ok(self.destinations.insert(chosen))
    }

    /// Tells the client of an incremental upload that it is admitted, and who will hold it.
    pub(super) async fn report_allocations(&mut self) -> Result<(), ApiError> {
        let allocations = self.destinations()?.allocations.clone();
        self.report(AddReport::Added(AddedEntry { allocations, ..AddedEntry::default() })).await
    }

    pub(super) async fn report_entry(
        &mut self,
        path: Vec<u8>,
        cid: String,
        size: u64,
        bytes: u64,
    ) -> Result<(), ApiError> {
        let allocations =
            if self.request.only_hash { Vec::new() } else { self.destinations()?.allocations.clone() };
        let entry = AddedEntry { path, cid, size, bytes, allocations, ..AddedEntry::default() };
        match self.last.replace(entry) {
            Some(before) => self.report(AddReport::Added(before)).await,
            None => Ok(()),
        }
    }

    async fn report_read(&mut self, path: &[u8], bytes: u64) -> Result<(), ApiError> {
        if let Some(before) = self.last.take() {
            self.report(AddReport::Added(before)).await?;
        }
        self.report(AddReport::Read { path: path.to_vec(), bytes }).await
    }

    /// Returns where the lines go that keep the connection alive. The clients of Go's plain uploads expect none.
    pub(super) fn keep_alive_lines(&self) -> Option<Reports> {
        self.request.incremental.map(|_| self.reports.clone())
    }

    async fn report(&self, report: AddReport) -> Result<(), ApiError> {
        self.reports.send(Ok(report)).await.map_err(|_| ApiError::Stopping)
    }

    /// Waits for the receivers to store all blocks, then pins the roots and reports the last entry.
    async fn finish(&mut self) -> Result<(), ApiError> {
        let Some(mut last) = self.last.take() else { return Ok(()) };
        if (self.request.is_version || self.request.is_sharded) && self.roots.len() > 1 {
            return Err(malformed("the upload must be one file or folder: add wrap-with-directory=true"));
        }
        if self.request.only_hash {
            return self.report(AddReport::Added(last)).await;
        }
        let pinned: Option<Vec<_>> =
            self.roots.iter().map(|(cid, size)| Some((cid_format::shorten(cid)?, *size))).collect();
        if pinned.is_none() && !self.request.no_pin {
            let text = "an entry is so small that its CID holds the content, and this CID is too long to be pinned: use a lower inline-limit";
            return Err(ApiError::BadImport(text.to_owned()));
        }
        let lines = self.keep_alive_lines();
        if let (Some(shards), Some([(root, size)])) = (&mut self.shards, pinned.as_deref()) {
            if self.request.by.tenant.is_none() {
                self.adding
                    .claims
                    .check_beside_whole_copies(
                        PinKey::from_cid(root),
                        &self.request.pin,
                        &self.adding.roster.policies(),
                    )
                    .await?;
            }
            let mut uploaded = UploadedRoot::of_add(*root, &self.request);
            uploaded.size = *size;
            uploaded.uploaded = if size.is_none() { self.sent_bytes } else { 0 };
            last.allocations = shards.candidates().allocations;
            let finishing = Box::pin(shards.finish(uploaded, self.is_sparse, &mut last));
            keeping_alive(finishing, lines).await?;
            self.shards = None;
            self.reservation = None;
            return self.report(AddReport::Added(last)).await;
        }
        let Delivered { complete, destinations, .. } = Box::pin(self.complete_copies()).await?;
        let mut was_pinned = false;
        for (root, _) in pinned.iter().flatten() {
            let has_sent_all = self.has_whole_roots && !self.is_sparse;
            let receivers = has_sent_all.then(|| destinations.receivers.clone());
            was_pinned |= self.adding.repair_copies(root, receivers).await?;
        }
        last.allocations = destinations.allocations;
        if self.request.no_pin {
            self.adding.pin_service.expect_pins(pinned.iter().flatten().map(|(root, _)| *root));
        } else if let Some(roots) = pinned {
            let allocations = &if destinations.everywhere { Vec::new() } else { last.allocations.clone() };
            self.adding.pin_roots(&roots, self.sent_bytes, &self.request, allocations, &mut last).await?;
            if let [(root, _)] = roots[..]
                && (was_pinned || last.is_kept)
            {
                let received =
                    Received { root, receivers: destinations.receivers, is_assembled: self.is_sparse };
                Box::pin(self.adding.release_spare_copies(received, last.is_kept)).await;
            }
            if last.allocations != [self.adding.roster.local] {
                self.adding.pin_service.send_batch().await;
            }
        }
        self.reservation = None;
        last.copies = Some(complete);
        self.report(AddReport::Added(last)).await
    }

    /// Ends the delivery, and waits until enough peers have all blocks.
    async fn complete_copies(&mut self) -> Result<Delivered, ApiError> {
        let is_partial = self.request.format == AddFormat::Car
            && (self.request.incremental.is_none() || !self.has_whole_roots);
        let roots = Vec::from_iter(self.roots.iter().map(|(cid, _)| *cid));
        for cid in roots.iter().copied() {
            // A stream without blocks is an error.
            if self.has_sent || (!self.is_sparse && cid_format::inlined(&cid).is_none()) {
                self.deliver(UploadMessage::Root { cid, is_partial }).await?;
            }
        }
        let destinations = self.destinations()?.clone();
        let mut delivered = match self.delivery.take() {
            Some(delivery) if self.has_sent || !self.is_sparse => delivery.finish(self.is_sparse).await?,
            _ if self.is_sparse => {
                Delivered { complete: 0, partial: destinations.receivers.clone(), destinations }
            }
            // All content is inlined in the CIDs, so every receiver counts as having a copy.
            _ => Delivered { complete: destinations.receivers.len(), partial: Vec::new(), destinations },
        };
        let assembling = delivered.assemble(&self.adding.roster, &roots);
        let measured = keeping_alive(assembling, self.keep_alive_lines()).await?;
        self.charge(measured.unwrap_or(0).saturating_sub(self.sent_bytes)).await.map(|()| delivered)
    }
}

impl ImportSink for Upload {
    async fn take(&mut self, item: Imported) -> Result<(), ApiError> {
        match item {
            Imported::Block(block) => self.send([block]).await,
            Imported::Read(path, bytes) => self.report_read(&path, bytes).await,
            Imported::Entry(path, link) => {
                if self.may_hide_a_policy && !self.request.wrap && !path.contains(&b'/') {
                    Box::pin(self.end_root(&link.cid)).await?;
                }
                self.report_entry(path, link.cid.to_string(), link.cumulative_size, 0).await
            }
        }
    }
}

/// Awaits `work`, and sends one of the `lines` every [`KEEP_ALIVE`].
pub(super) async fn keeping_alive<T>(
    work: impl Future<Output = Result<T, ApiError>>,
    lines: Option<Reports>,
) -> Result<T, ApiError> {
    let Some(lines) = lines else { return work.await };
    let mut work = pin!(work);
    loop {
        if let Ok(outcome) = timeout(KEEP_ALIVE, &mut work).await {
            return outcome;
        }
        let line = AddReport::Read { path: Vec::new(), bytes: 0 };
        lines.send(Ok(line)).await.map_err(|_| ApiError::Stopping)?;
    }
}

/// Makes a refusal for the quota state what the whole upload needs, and not only the part that has arrived.
fn with_whole_size(mut error: ApiError, size: Option<u64>) -> ApiError {
    if let ApiError::Submit(SubmitError::Rejected(Rejection::OverQuota(OverQuota::Bytes { more, .. }))) =
        &mut error
    {
        *more = size.unwrap_or(0).max(*more);
    }
    error
}
