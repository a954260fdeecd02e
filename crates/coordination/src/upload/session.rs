//! Runs one add request: reads the uploaded data, distributes the blocks and pins the roots.

use super::{
    UploadService,
    delivery::Delivery,
    destinations::Destinations,
    folders::{Folders, Made},
    import_options::ImportOptions,
    malformed,
    uploaded_file::UploadedFile,
};
use bytes::Bytes;
use cid::Cid;
use cluster_core::ports::content::SMALL_PIN;
use cluster_core::{
    PinKey,
    ports::{
        BoxStream,
        add_api::{AddFormat, AddInputError, AddPiece, AddReport, AddRequest, AddedEntry, EntryAttributes},
        cluster_api::ApiError,
        content::{ContentBlock, UploadMessage},
        tenant_api::Reservation,
    },
};
use cluster_core::{
    ports::consensus::{Rejection, SubmitError},
    tenant::OverQuota,
};
use cluster_fetch::UploadInTransit;
use cluster_unixfs::{Attributes, Block, Link, LongCid, Mtime, cid_format, symlink};
use futures_util::StreamExt;
use std::collections::VecDeque;
use tokio::sync::mpsc;

/// Number of bytes of a file to read between progress reports.
const PROGRESS_EVERY: u64 = 256 << 10;

/// The files, folders and symlinks that a client sends.
pub(super) type Pieces = BoxStream<'static, Result<AddPiece, AddInputError>>;

/// The state of an add request in progress.
pub(super) struct Upload {
    adding: UploadService,
    pub(super) request: AddRequest,
    /// For a tenant.
    reservation: Option<Box<dyn Reservation>>,
    reports: mpsc::Sender<Result<AddReport, ApiError>>,
    /// The peers that get the blocks and the pin, chosen lazily on first use.
    destinations: Option<Destinations>,
    delivery: Option<Delivery>,
    in_transit: UploadInTransit,
    /// The CIDs of the last two blocks sent, used to skip duplicates. A file of zeros, for instance, yields the same
    /// block many times.
    sent: [Option<LongCid>; 2],
    sent_bytes: u64,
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
        reports: mpsc::Sender<Result<AddReport, ApiError>>,
    ) -> Self {
        let (sent, roots) = ([None; 2], Vec::new());
        Self {
            in_transit: adding.content.begin_upload(),
            adding,
            request,
            reservation,
            reports,
            destinations: None,
            delivery: None,
            sent,
            sent_bytes: 0,
            roots,
            last: None,
        }
    }

    /// Imports the uploaded content and pins its roots.
    pub(super) async fn run(mut self, options: ImportOptions, pieces: Pieces) -> Result<(), ApiError> {
        if let Some(owner) =
            self.request.by.tenant.clone().filter(|_| !self.request.only_hash && !self.request.no_pin)
        {
            // Before the client has sent it all.
            let quota = self.adding.roster.tenant(&owner)?.quota;
            quota.check_pins(self.adding.pinset.usage(owner, 0).await?.pins)?;
        }
        if let Some(pin) = self.request.beside {
            self.join_holders(&pin).await?;
        }
        if self.request.is_version && self.request.size > Some(SMALL_PIN) && !self.request.only_hash {
            // The streams to distant holders open while the first blocks arrive.
            self.start_delivery().await?;
        }
        match self.request.format {
            AddFormat::Files => self.add_files(&options, pieces).await?,
            AddFormat::Car => self.add_car(pieces).await?,
        }
        self.finish().await
    }

    async fn add_files(&mut self, options: &ImportOptions, mut pieces: Pieces) -> Result<(), ApiError> {
        let mut folders = self
            .request
            .wrap
            .then(|| Folders::around_all(&options.plain, attributes_of(self.request.wrapper)));
        let mut file: Option<UploadedFile> = None;
        while let Some(piece) = pieces.next().await {
            let piece = piece?;
            if let AddPiece::Bytes(bytes) = piece {
                let file =
                    file.as_mut().ok_or_else(|| malformed("the upload has content before the first file"))?;
                self.read(file, bytes).await?;
                continue;
            }
            if let Some(file) = file.take() {
                self.finish_file(file, &mut folders).await?;
            }
            match piece {
                AddPiece::Bytes(_) => {}
                AddPiece::File { path, attributes } => {
                    self.enter(&mut folders, &path, path.contains(&b'/'), options).await?;
                    let attributes = attributes_of(attributes);
                    file = Some(UploadedFile::new(path, &options.of(attributes)?, attributes));
                }
                AddPiece::Folder { path, attributes } => {
                    self.enter(&mut folders, &path, true, options).await?;
                    if let Some(folders) = folders.as_mut().filter(|_| !path.is_empty()) {
                        folders.add_folder(&path, attributes_of(attributes))?;
                    }
                }
                AddPiece::Symlink { path, target, attributes } => {
                    self.enter(&mut folders, &path, path.contains(&b'/'), options).await?;
                    let (block, link) =
                        symlink(&options.plain, &target, attributes_of(attributes)).map_err(malformed)?;
                    self.send(block).await?;
                    self.add_entry(path, &link, &mut folders).await?;
                }
            }
        }
        if let Some(file) = file.take() {
            self.finish_file(file, &mut folders).await?;
        }
        self.finish_folders(folders).await
    }

    /// Points `folders` at the directory tree that the next entry belongs to. A tree covers one top-level directory, or
    /// the whole upload. Finishes the current tree if the entry lies outside it, and starts a new tree if needed.
    async fn enter(
        &mut self,
        folders: &mut Option<Folders>,
        path: &[u8],
        is_in_folder: bool,
        options: &ImportOptions,
    ) -> Result<(), ApiError> {
        if folders.as_ref().is_some_and(|folders| !folders.takes(path)) {
            self.finish_folders(folders.take()).await?;
        }
        if folders.is_none() && is_in_folder {
            *folders = Some(Folders::of_item(path, &options.plain));
        }
        Ok(())
    }

    async fn read(&mut self, file: &mut UploadedFile, mut bytes: Bytes) -> Result<(), ApiError> {
        while !bytes.is_empty() {
            let before = file.read / PROGRESS_EVERY;
            file.write(&mut bytes).await?;
            while let Some(block) = file.next_block() {
                self.send([block]).await?;
            }
            if self.request.progress && file.read / PROGRESS_EVERY > before {
                self.report_read(&file.path, file.read).await?;
            }
        }
        Ok(())
    }

    async fn finish_file(
        &mut self,
        file: UploadedFile,
        folders: &mut Option<Folders>,
    ) -> Result<(), ApiError> {
        if self.request.progress && (file.read == 0 || !file.read.is_multiple_of(PROGRESS_EVERY)) {
            self.report_read(&file.path, file.read).await?;
        }
        let path = file.path.clone();
        let (blocks, link): (VecDeque<Block>, Link) = file.finish().await?;
        self.send(blocks).await?;
        self.add_entry(path, &link, folders).await
    }

    /// Records a file or symlink after its blocks have been sent. An unnamed entry is named after its CID, as with
    /// `ipfs add`.
    async fn add_entry(
        &mut self,
        path: Vec<u8>,
        link: &Link,
        folders: &mut Option<Folders>,
    ) -> Result<(), ApiError> {
        let path = if path.is_empty() { link.cid.to_string().into_bytes() } else { path };
        match folders {
            Some(folders) => folders.add(&path, link)?,
            None => self.roots.push((link.cid, Some(link.cumulative_size))),
        }
        self.report_added(path, link).await
    }

    async fn finish_folders(&mut self, folders: Option<Folders>) -> Result<(), ApiError> {
        let Some(folders) = folders else { return Ok(()) };
        let mut root = None;
        for made in folders.finish() {
            match made? {
                Made::Block(block) => self.send([block]).await?,
                Made::Folder(folder) => {
                    root = Some((folder.link.cid, Some(folder.link.cumulative_size)));
                    self.report_added(folder.path, &folder.link).await?;
                }
            }
        }
        self.roots.extend(root);
        Ok(())
    }

    /// Sends blocks to all chosen peers.
    pub(super) async fn send(&mut self, blocks: impl IntoIterator<Item = Block>) -> Result<(), ApiError> {
        if self.request.only_hash {
            return Ok(());
        }
        for Block { cid, data } in blocks {
            self.adding.roster.takedowns.check(&cid)?;
            if self.sent.contains(&Some(cid)) {
                continue;
            }
            self.sent = [Some(cid), self.sent[0]];
            self.sent_bytes += data.len() as u64;
            if let Some(reservation) = &mut self.reservation {
                let grown = reservation.grow(data.len() as u64).await;
                grown.map_err(|error| with_whole_size(error, self.request.size))?;
            }
            self.in_transit.note(&cid);
            self.deliver(UploadMessage::Block(ContentBlock { cid, data })).await?;
        }
        Ok(())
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
            let delivery = self.delivery.insert(Delivery::start(&self.adding.roster, &destinations));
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

    async fn report_added(&mut self, path: Vec<u8>, link: &Link) -> Result<(), ApiError> {
        let (cid, size) = (link.cid.to_string(), link.cumulative_size);
        self.report_entry(path, cid, size, 0).await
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

    async fn report(&self, report: AddReport) -> Result<(), ApiError> {
        self.reports.send(Ok(report)).await.map_err(|_| ApiError::Stopping)
    }

    /// Waits for the receivers to store all blocks, then pins the roots and reports the last entry.
    async fn finish(mut self) -> Result<(), ApiError> {
        let Some(mut last) = self.last.take() else { return Ok(()) };
        if self.request.is_version && self.roots.len() > 1 {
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
        let destinations = self.destinations()?.clone();
        let is_partial = self.request.format == AddFormat::Car;
        for (cid, _) in self.roots.clone() {
            if self.delivery.is_some() || cid_format::inlined(&cid).is_none() {
                self.deliver(UploadMessage::Root { cid, is_partial }).await?;
            }
        }
        // If no blocks were sent, all content is inlined in the CIDs, so every receiver counts as having a copy.
        let mut copies = destinations.receivers.len();
        if let Some(delivery) = self.delivery.take() {
            (copies, last.allocations) = delivery.finish().await?;
        }
        if self.request.no_pin {
            self.adding.pin_service.expect_pins(pinned.iter().flatten().map(|(root, _)| *root));
        } else if let Some(roots) = pinned {
            let allocations = &if destinations.everywhere { Vec::new() } else { last.allocations.clone() };
            self.adding.pin_roots(&roots, self.sent_bytes, &self.request, allocations, &mut last).await?;
            if last.allocations != [self.adding.roster.local] {
                self.adding.pin_service.send_batch().await;
            }
        }
        self.reservation = None;
        last.copies = Some(copies);
        self.report(AddReport::Added(last)).await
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

fn attributes_of(given: EntryAttributes) -> Attributes {
    let mtime = given.mtime.map(|(seconds, nanos)| Mtime { seconds, nanos });
    Attributes { mode: given.mode, mtime }
}
