//! Adding content: splits uploaded files into blocks as they arrive, and streams the blocks to the peers that will hold
//! the pin (reference/behaviour.md#adding-content).

pub(crate) mod block_release;
mod car_upload;
mod destinations;
mod held_blocks;
mod holding_back;
pub(crate) mod offers;
mod other_holders;
pub(crate) mod receiver;
mod restricted_pins;
mod roots;
mod session;
mod spare_copies;

use crate::{
    PinService, Sharding, ownership::claims::ClaimService, pinset_reader::PinsetReader, roster::Roster,
};
use cluster_core::{
    Cid, PinOptions,
    ports::{
        AddApi, BoxFuture, BoxStream,
        add_api::{AddFormat, AddReport, AddRequest, Asked},
        cluster_api::ApiError,
        content::LongCid,
    },
};
use cluster_fetch::ContentReader;
use cluster_import::Importer;
use futures_util::{StreamExt, TryStreamExt, stream};
use holding_back::Undecided;
use offers::Offers;
use session::{Pieces, Upload};
use std::{path::PathBuf, sync::Arc};
use tokio::sync::mpsc;

/// Number of reports (progress updates and added entries) buffered for the client. The upload pauses while the buffer
/// is full.
const REPORTS: usize = 256;

/// Takes uploads.
#[derive(Clone)]
pub(crate) struct UploadService {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) pin_service: Arc<PinService>,
    pub(crate) claims: Arc<ClaimService>,
    pub(crate) content: Arc<ContentReader>,
    pub(crate) offers: Arc<Offers>,
    pub(crate) sharding: Arc<Sharding>,
    /// The folder for temporary files.
    pub(crate) scratch: PathBuf,
}

type ReportStream = BoxStream<'static, Result<AddReport, ApiError>>;

impl UploadService {
    fn begin(&self, mut request: AddRequest, pieces: Pieces) -> Result<ReportStream, ApiError> {
        if !request.only_hash {
            self.roster.check_may_write()?;
        }
        if request.wrap && request.format == AddFormat::Car {
            return Err(ApiError::BadImport("cannot wrap a CAR file upload".to_owned()));
        }
        if request.incremental.is_some() && (request.format != AddFormat::Car || request.only_hash) {
            return Err(ApiError::BadImport(
                "an incremental upload must be a CAR file that is stored".to_owned(),
            ));
        }
        request.is_sharded &= !request.only_hash;
        let names_policy = request.pin.policy_entry().is_some();
        if !request.only_hash {
            self.roster.apply_policy(&request.by.owner(), &mut request.pin, None)?;
        }
        let may_hide_a_policy =
            !request.only_hash && self.roster.policies().any_restricts_beside(request.pin.policy());
        if request.is_sharded {
            crate::sharding::check_upload(&request)?;
        }
        let importer = Importer::new(&request)?;
        let mut reservation = None;
        if let Some(owner) = request.by.tenant.clone().filter(|_| !request.only_hash) {
            let tenant = self.claims.settings(&owner);
            self.claims.check_options(&owner, &request.pin)?;
            request.pin.replication = self.claims.factors(&owner, request.pin.replication);
            // That would be a way to choose a peer.
            request.is_local = false;
            reservation = Some(self.pin_service.reservations.begin(&self.pinset, owner, tenant.quota));
        }
        let pieces = match request.incremental {
            Some(upload) => self.offers.watch(upload, pieces),
            None => pieces,
        };
        let (reports, receiver) = mpsc::channel(REPORTS);
        let mut upload = Upload::new(self.clone(), request, reservation, reports.clone());
        upload.may_hide_a_policy = may_hide_a_policy;
        upload.names_policy = names_policy;
        upload.undecided = may_hide_a_policy.then(Undecided::default);
        // Polling the returned report stream drives the upload, and dropping the stream cancels it.
        let work = async move {
            if let Err(error) = Box::pin(upload.run(importer, pieces)).await {
                // Sending fails only if the client has disconnected.
                let _ = reports.send(Err(error)).await;
            }
        };
        let work = stream::once(work).filter_map(|()| std::future::ready(None));
        let reports = stream::unfold(receiver, async |mut receiver| Some((receiver.recv().await?, receiver)));
        Ok(stream::select(reports, work).boxed())
    }
}

impl AddApi for UploadService {
    fn add(&self, request: AddRequest, pieces: Pieces) -> Result<ReportStream, ApiError> {
        if request.only_hash || self.sharding.sync_status.knows_policies() {
            return self.begin(request, pieces);
        }
        self.roster.check_may_write()?;
        let this = self.clone();
        let begun = async move {
            this.sharding.sync_status.until_policies_are_known(&request.pin).await?;
            this.begin(request, pieces)
        };
        Ok(stream::once(begun).try_flatten().boxed())
    }

    fn offer(
        &self,
        upload: u64,
        cids: Vec<LongCid>,
        asked: Asked,
    ) -> BoxFuture<'_, Result<Vec<bool>, ApiError>> {
        Box::pin(self.offers.answer(&self.roster, upload, cids, asked))
    }

    fn check_may_store_here(&self, options: &PinOptions) -> Result<(), ApiError> {
        self.roster.check_may_store_here(options)
    }

    fn check_may_store_root_here(&self, root: Cid) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(async move {
            self.restricted_pin(&root, "")
                .await?
                .map_or(Ok(()), |pin| self.roster.check_may_store_here(&pin.options))
        })
    }

    fn starved_for(&self, upload: u64) -> std::time::Duration {
        self.offers.starved_for(upload)
    }
}
