//! What the tracker's worker depends on.

use crate::Informers;
use cluster_core::{
    PeerId,
    ports::{BoxFuture, Datastore, IpfsConnector},
    tracker::{Confirmations, InFlight, Questions},
};
use cluster_runtime::TrackerPort;
use std::{path::PathBuf, sync::Arc};
use tokio::sync::watch;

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
