//! The dependencies of the informers, which measure and broadcast this peer's metrics.

use crate::{IpfsWatch, MetricsBoard};
use cluster_core::{
    ports::{Broadcast, Datastore, IpfsConnector},
    tracker::InFlight,
};
use std::sync::Arc;

/// The components needed to measure and broadcast this peer's metrics.
pub struct InformersParts {
    /// The table of all peers' metrics, where this peer also records its own.
    pub board: MetricsBoard,
    /// Sends the metrics to other peers.
    pub broadcast: Arc<dyn Broadcast>,
    /// The IPFS daemon, queried for its repository's disk usage.
    pub ipfs: Arc<dyn IpfsConnector>,
    /// The daemon's last known identity, which is sent with the ping.
    pub watch: IpfsWatch,
    /// The store, for the number of queued pins.
    pub store: Arc<dyn Datastore>,
    /// The running IPFS requests. Their pins are subtracted from the number of queued pins.
    pub in_flight: InFlight,
}
