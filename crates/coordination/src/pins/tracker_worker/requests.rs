//! Carries out one job of the tracker on the IPFS daemon.

use super::running;

use crate::{Informers, pins::size_collector::measure};
use cluster_core::ports::ipfs_connector::PinHolders;
use cluster_core::{
    Pin, PinDepth, PinKey, TrackerStatus,
    claims::{self, Mismatch, usage},
    pinset::{TrackerInput, TrackerRow, read},
    ports::{
        Datastore, IpfsConnector,
        content::SMALL_PIN,
        ipfs_connector::{IpfsError, IpfsPinRequest, PinProgress, says_no_room},
    },
    tracker::{Action, InFlight, InFlightPin, Job, JobResult},
};
use cluster_runtime::{TrackerPort, now};
use cluster_unixfs::cid_format::DAG_PB;
use parking_lot::Mutex;
use std::{convert::Infallible, sync::Arc, time::Duration};
use tokio::{sync::Notify, time::sleep};

/// Most pins end sooner, and so never read their root for its size.
const ROOT_POLL: Duration = Duration::from_secs(1);

/// What every job needs.
pub(super) struct Tools {
    pub(super) ipfs: Arc<dyn IpfsConnector>,
    pub(super) port: Arc<dyn TrackerPort>,
    pub(super) informers: Informers,
    pub(super) store: Arc<dyn Datastore>,
    pub(super) shares_kubo: bool,
}

/// What is to be pinned.
pub(super) struct Request {
    pin: IpfsPinRequest,
    is_claimed: bool,
}

/// The request is boxed, because a job's future is copied several times on its way to the runtime.
pub(super) fn request_for(Pin { cid, depth, options, is_claimed, allocations, .. }: Pin) -> Box<Request> {
    // Kubo reports no bytes during `pin/update`, so a quota could not stop it.
    let update_from = options.pin_update.filter(|_| !is_claimed);
    let pin = IpfsPinRequest {
        cid,
        depth,
        origins: options.origins,
        update_from,
        holders: PinHolders { allocations, replication: options.replication },
    };
    Box::new(Request { pin, is_claimed })
}

impl Tools {
    /// `failed` is the pin's row if the job is a retry.
    pub(super) async fn perform(
        &self,
        job: &Job,
        request: Option<Box<Request>>,
        failed: Option<Box<TrackerRow>>,
        in_flight: &InFlight,
    ) -> JobResult {
        let ipfs = &self.ipfs;
        let result = match (job.action, request) {
            (Action::Unpin, _) if self.is_still_claimed(&job.key) => Ok(JobResult::Failed(
                "a claim still wants this content, so its pin will come back".to_owned(),
            )),
            (Action::Unpin, _) => self.unpin(&job.key).await.map(|()| JobResult::Done { size: 0 }),
            // The pin was removed while this job was starting. The tracker is notified of the removal separately.
            (_, None) => Ok(JobResult::Cancelled),
            (Action::Check, Some(request)) => {
                ipfs.pin_status(request.pin.cid, request.pin.depth).await.map(|status| {
                    if status.satisfies(request.pin.depth) {
                        JobResult::Done { size: 0 }
                    } else {
                        JobResult::Missing
                    }
                })
            }
            (Action::Pin, Some(request)) => self.pin(job, request, failed, in_flight).await,
        };
        result.unwrap_or_else(|error| {
            let status = match job.action {
                Action::Pin => TrackerStatus::PinError,
                Action::Unpin => TrackerStatus::UnpinError,
                Action::Check => TrackerStatus::ClusterError,
            };
            tracing::warn!(target: "pintracker", cid = %job.key, %status, %error, "a request to the IPFS daemon failed");
            JobResult::Failed(error.to_string())
        })
    }

    async fn unpin(&self, key: &PinKey) -> Result<(), IpfsError> {
        if self.is_volunteers_own(key).await? { Ok(()) } else { self.ipfs.unpin(key.cid()).await }
    }

    /// A Go peer, or one that lacks a claim, can remove the pin that the claim needs. An unreadable store keeps the content.
    fn is_still_claimed(&self, key: &PinKey) -> bool {
        let is_claimed = self.store.snapshot().and_then(|view| {
            let claims = claims::read::on(&*view, key, None)?;
            let time =
                if claims.is_empty() { now() } else { cluster_core::clocks::expiry_time(&*view, now())? };
            Ok(claims::mismatch(None, &claims, time) == Some(Mismatch::TooLittle)
                && read::pin(&*view, key)?.is_none())
        });
        is_claimed.unwrap_or(true)
    }

    async fn pin(
        &self,
        job: &Job,
        request: Box<Request>,
        failed: Option<Box<TrackerRow>>,
        in_flight: &InFlight,
    ) -> Result<JobResult, IpfsError> {
        let key = &job.key;
        let depth = request.pin.depth;
        let is_claimed = request.is_claimed;
        self.claim_unless_pinned(key).await?;
        if failed.as_ref().is_some_and(|row| row.is_damaged) {
            self.ipfs.repair(key.cid(), depth).await?;
            self.port.transition(TrackerInput::Verified { key: key.clone() }).await;
            tracing::info!(target: "pintracker", cid = %key, "repaired a damaged copy");
        }
        // The daemon would refuse the direct pin, and go on keeping blocks that nobody is charged for.
        // A garbage collection between the unpin and the pin makes it fetch the root again.
        if is_claimed
            && depth == PinDepth::DIRECT
            && self.ipfs.pin_status(key.cid(), PinDepth::RECURSIVE).await?.satisfies(PinDepth::RECURSIVE)
        {
            self.unpin(key).await?;
        }
        let last = Arc::new(Mutex::new(None));
        let is_large = is_claimed.then(|| Arc::new(Notify::new()));
        let started = job.clone();
        let shown = in_flight.clone();
        let seen = last.clone();
        let grown = is_large.clone();
        let sink = Arc::new(move |progress: PinProgress| {
            let mut seen = seen.lock();
            let request = seen.get_or_insert_with(|| running(&started));
            grown.iter().filter(|_| progress.bytes > Some(SMALL_PIN)).for_each(|grown| grown.notify_one());
            request.meter.note(&progress, now());
            request.progress = progress;
            shown.start(started.key.clone(), request.clone());
        });
        self.informers.on_pin_event();
        let progress =
            || last.lock().as_ref().map(|request: &InFlightPin| request.progress.clone()).unwrap_or_default();
        let pin_service = match self.informers.budget.lease() {
            Some(lease) => Box::pin(self.pin_within_limit(key, request.pin, sink, lease)),
            None => self.ipfs.pin(request.pin, sink),
        };
        let pin_service = async {
            tokio::select! {
                biased;
                pinned = pin_service => pinned,
                never = async { Box::pin(self.show_total(key, depth, &last, in_flight)).await } => match never {},
            }
        };
        let counted = Mutex::new(None);
        let fetched = || progress().bytes.max(*counted.lock());
        let pinned = match is_large {
            Some(is_large) => {
                let too_large = Box::pin(async {
                    let count = self.count_arrived((key.cid(), depth), progress, |bytes| {
                        *counted.lock() = Some(bytes);
                        if bytes > SMALL_PIN {
                            is_large.notify_one();
                        }
                    });
                    tokio::select! {
                        biased;
                        () = self.until_too_large(key, &is_large, fetched) => {}
                        () = async { count.await; std::future::pending::<()>().await } => {}
                    }
                });
                tokio::select! { biased; pinned = pin_service => Some(pinned), () = too_large => None }
            }
            None => Some(pin_service.await),
        };
        self.informers.on_pin_event();
        let bytes = progress().bytes.unwrap_or(0);
        if let Some(total) = progress().total.filter(|_| is_claimed) {
            in_flight.note_size(key.clone(), depth, total);
        }
        self.informers.on_stored(bytes);
        let Some(pinned) = pinned else {
            self.port
                .transition(TrackerInput::Measured { key: key.clone(), size: fetched().unwrap_or(0) })
                .await;
            return Ok(JobResult::Failed(usage::NO_ROOM.to_owned()));
        };
        if pinned.as_ref().is_err_and(IpfsError::is_no_room) {
            // The planner looks for a peer that has room for this size.
            let size = Box::pin(measure(&*self.ipfs, key.cid(), depth)).await.unwrap_or(0).max(bytes);
            self.port.transition(TrackerInput::Measured { key: key.clone(), size }).await;
            let is_news = failed.is_none_or(|row| !says_no_room(&row.error));
            self.informers.report(|report| report.misfits += u64::from(is_news || report.misfits == 0));
        }
        pinned?;
        self.watch_name(key).await;
        Ok(JobResult::Done { size: bytes })
    }

    /// Adds the size that a UnixFS root states to the running pin in `last`, once that root has arrived.
    async fn show_total(
        &self,
        key: &PinKey,
        depth: PinDepth,
        last: &Mutex<Option<InFlightPin>>,
        in_flight: &InFlight,
    ) -> Infallible {
        while key.cid().codec() == DAG_PB && depth != PinDepth::DIRECT {
            sleep(ROOT_POLL).await;
            if last.lock().as_ref().is_some_and(|request| request.progress != PinProgress::default())
                // A missing root measures 1.
                && let Ok(total @ 2..) = measure(&*self.ipfs, key.cid(), depth).await
                && let Some(request) = &mut *last.lock()
            {
                request.meter.total = Some(total);
                in_flight.start(key.clone(), request.clone());
                break;
            }
        }
        std::future::pending().await
    }

    /// Waits until no owner's quota has room for what was `fetched`. A small pin ends too soon to be worth a look.
    async fn until_too_large(&self, key: &PinKey, has_grown: &Notify, fetched: impl Fn() -> Option<u64>) {
        let mut room = Some(0);
        loop {
            has_grown.notified().await;
            if room.is_some() && fetched() > room {
                let Ok(now) = self.store.snapshot().and_then(|view| usage::room(&*view, key)) else {
                    continue;
                };
                room = now;
                if room.is_some() && fetched() > room {
                    return;
                }
            }
        }
    }
}
