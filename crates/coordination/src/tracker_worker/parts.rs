//! What the tracker's worker depends on.

use crate::Informers;
use cluster_core::{
    PeerId,
    pinset::{TrackerInput, TrackerOutcome},
    ports::{BoxFuture, Datastore, IpfsConnector},
    tracker::{Confirmations, InFlight, Questions},
};
use cluster_runtime::Pinset;
use std::{path::PathBuf, sync::Arc};
use tokio::sync::watch;

/// The tracker's interface to the pinset's writer thread.
pub trait TrackerPort: Send + Sync + 'static {
    /// Submits a pin's state transition, and waits until it is either visible in the store or discarded.
    fn transition(&self, input: TrackerInput) -> BoxFuture<'static, TrackerOutcome>;

    /// Submits a pin's state transition without waiting. The writer later signals the new state to the tracker. If the
    /// store fails, that signal may be lost, and the tracker is told to reload all rows instead.
    ///
    /// # Errors
    /// Returns `input` back if the writer's queue is full, so that the caller can retry.
    fn try_transition(&self, input: TrackerInput) -> Result<(), TrackerInput>;
}

impl<I: Send + 'static> TrackerPort for Pinset<I> {
    fn transition(&self, input: TrackerInput) -> BoxFuture<'static, TrackerOutcome> {
        let pinset = self.clone();
        Box::pin(async move { pinset.transition(input).await })
    }

    fn try_transition(&self, input: TrackerInput) -> Result<(), TrackerInput> {
        self.try_transition(input)
    }
}

/// The other peers, which can confirm their copies.
pub trait Witnesses: Send + Sync + 'static {
    /// Returns the trusted peers that can be heard.
    fn trusted_members(&self) -> Vec<PeerId>;

    /// Asks the peers whose word counts, each with a deadline. Returns `None` if their answers could not be judged, because
    /// this peer does not know its own IPFS daemon yet.
    fn ask(&self, questions: Questions) -> BoxFuture<'static, Option<Confirmations>>;
}

/// The components that the tracker's worker depends on.
pub struct TrackerParts {
    /// The store with the pins and the tracker's rows.
    pub store: Arc<dyn Datastore>,
    /// The IPFS daemon.
    pub ipfs: Arc<dyn IpfsConnector>,
    /// A handle to the pinset's writer, which persists the tracker's state transitions.
    pub port: Arc<dyn TrackerPort>,
    /// Asked before a copy is given up.
    pub witnesses: Arc<dyn Witnesses>,
    /// Whether the pinset has caught up with the cluster. Until then, nothing is unpinned or released.
    pub ready: watch::Receiver<bool>,
    /// The in-flight requests to the IPFS daemon. Updated by the worker and read by status queries.
    pub in_flight: InFlight,
    /// Notified whenever a pin operation starts or finishes, so that metrics can be rebroadcast.
    pub informers: Informers,
    /// The folder in which a long list of the pins of the IPFS daemon is sorted.
    pub scratch: PathBuf,
}
