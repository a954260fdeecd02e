//! Errors during a peer's startup or shutdown.

use cluster_admin::StateError;
use cluster_api_server::BindError;
use cluster_consensus::raft::StartRaftError;
use cluster_core::ports::{content::SourceError, datastore::StoreError, ipfs_connector::IpfsError};
use cluster_kubo::KuboConfigError;
use cluster_kubo_rpc::StartProxyError;
use cluster_net::SwarmError;
use std::{path::PathBuf, time::Duration};

/// An error while starting, running or stopping a peer.
#[derive(Debug, thiserror::Error)]
pub enum DaemonError {
    /// The key that was taken over from a Kubo cannot be read.
    #[error("loading the ID of the public node: {0}")]
    AdoptedKey(Box<cluster_admin::AdoptError>),
    /// Spawning a thread or installing a signal handler failed.
    #[error("cannot start threads or install signal handlers: {0}")]
    Runtime(std::io::Error),
    /// The stored state cannot be used.
    #[error("opening the store: {0}")]
    State(#[from] StateError),
    /// The store failed while it was being closed.
    #[error("closing the store: {0}")]
    Store(#[from] StoreError),
    /// The Raft node failed to start.
    #[error("starting raft: {0}")]
    Raft(#[from] StartRaftError),
    /// The IPFS daemon's address cannot be used.
    #[error("configuring the IPFS connector: {0}")]
    Ipfs(#[from] KuboConfigError),
    /// The embedded node cannot be opened or closed.
    #[error("opening or closing the content: {0}")]
    Node(IpfsError),
    /// The embedded node's folder cannot be written. Usually the disk is fine, and a sandbox forbids it.
    #[error(
        "opening the content: {0} is on a read-only file system. If systemd runs this peer, allow the folder with \
         `systemctl edit cluster-service`: add ReadWritePaths={0} to the section [Service]"
    )]
    ReadOnlyContent(PathBuf),
    /// No client for the configured gateways can be made.
    #[error("preparing the requests to ipfs_connector.embedded.gateways: {0}")]
    Gateways(SourceError),
    /// The gateway cannot bind its port.
    #[error("starting the gateway: {0}")]
    BindGateway(BindError),
    /// The ports of HTTPS cannot be bound, or its certificate cannot be read.
    #[error("starting HTTPS: {0}")]
    BindHttps(BindError),
    /// A denylist cannot be read.
    #[error(transparent)]
    Denylist(#[from] cluster_ipns::DenylistError),
    /// The host on the public IPFS network cannot start.
    #[error("joining the public IPFS network (ipfs_connector.embedded.public_listen_multiaddress): {0}")]
    Public(#[from] cluster_public_net::PublicError),
    /// A store of the public host cannot be opened.
    #[error("opening the folder `{0}`, which may be deleted: {1}")]
    PublicStore(&'static str, StoreError),
    /// The variable with fixed DNSLinks is not valid.
    #[error("reading IPFS_NS_MAP: {0}")]
    FixedLinks(#[from] cluster_ipns::BadLink),
    /// The swarm cannot start.
    #[error("starting the swarm: {0}")]
    Swarm(#[from] SwarmError),
    /// The host that serves the API over libp2p cannot start.
    #[error("starting the API over libp2p: {0}")]
    HttpHost(#[from] cluster_transport::HttpHostError),
    /// A file about trust, or the keyring, cannot be read.
    #[error(transparent)]
    SideFile(#[from] cluster_config::SideFileError),
    /// The REST API cannot bind its port.
    #[error("starting the REST API: {0}")]
    Bind(#[from] BindError),
    /// The Pinning Service API cannot bind its port.
    #[error("starting the Pinning Service API: {0}")]
    BindPinning(BindError),
    /// The IPFS proxy failed to start.
    #[error("starting the IPFS proxy: {0}")]
    BindProxy(#[from] StartProxyError),
    /// Two Prometheus metrics were registered under the same name, which is a bug.
    #[error("preparing metrics: {0}")]
    Metrics(#[from] prometheus::Error),
    /// A background task that must run for the peer's whole lifetime exited.
    #[error("an essential background task ended unexpectedly; see the log for its name")]
    PartEnded,
    /// A task or thread failed, or did not end in time.
    #[error("cannot shut down cleanly: a background task failed, or did not end within {}s", limit.as_secs())]
    Stop {
        /// The shutdown timeout for each component.
        limit: Duration,
    },
}
