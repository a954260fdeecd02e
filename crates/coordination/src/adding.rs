//! Adding content: splits uploaded files into blocks as they arrive, and streams the blocks to the peers that will hold
//! the pin (reference/behaviour.md#adding-content).

mod car_upload;
mod delivery;
mod destinations;
mod folders;
mod import_options;
mod malformed;
mod roots;
mod upload;
mod uploaded_file;
mod window;

use crate::{Pinning, claims::ClaimService, pinset_reader::PinsetReader, roster::Roster};
use cluster_core::ports::{
    BoxStream,
    add_api::{AddFormat, AddInputError, AddPiece, AddReport, AddWish},
    cluster_api::ApiError,
};
use futures_util::{StreamExt, stream};
use import_options::ImportOptions;
use std::sync::Arc;
use tokio::sync::mpsc;
use upload::Upload;

/// Number of reports (progress updates and added entries) buffered for the client. The upload pauses while the buffer
/// is full.
const REPORTS: usize = 256;

/// Takes uploads.
#[derive(Clone)]
pub(crate) struct Adding {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) pinning: Arc<Pinning>,
    pub(crate) claims: Arc<ClaimService>,
}

impl Adding {
    pub(crate) fn add(
        &self,
        mut wish: AddWish,
        pieces: BoxStream<'static, Result<AddPiece, AddInputError>>,
    ) -> Result<BoxStream<'static, Result<AddReport, ApiError>>, ApiError> {
        if self.roster.is_follower && !wish.only_hash {
            return Err(ApiError::FollowerMode);
        }
        if wish.wrap && wish.format == AddFormat::Car {
            return Err(ApiError::BadImport("cannot wrap a CAR file upload".to_owned()));
        }
        let options = ImportOptions::new(&wish.import, &wish.folder_sharding)?;
        let mut reservation = None;
        if let Some(owner) = wish.by.tenant.clone().filter(|_| !wish.only_hash) {
            let tenant = self.claims.settings(&owner);
            self.claims.check_options(&owner, &wish.pin)?;
            wish.pin.replication = self.claims.factors(&owner, wish.pin.replication);
            // That would be a way to choose a peer.
            wish.is_local = false;
            reservation = Some(self.pinning.reservations.begin(&self.pinset, owner, tenant.quota));
        }
        let (reports, receiver) = mpsc::channel(REPORTS);
        let upload = Upload::new(self.clone(), wish, reservation, reports.clone());
        // Polling the returned report stream drives the upload, and dropping the stream cancels it.
        let work = async move {
            if let Err(error) = upload.run(options, pieces).await {
                // Sending fails only if the client has disconnected.
                let _ = reports.send(Err(error)).await;
            }
        };
        let work = stream::once(work).filter_map(|()| std::future::ready(None));
        let reports = stream::unfold(receiver, async |mut receiver| Some((receiver.recv().await?, receiver)));
        Ok(stream::select(reports, work).boxed())
    }
}
