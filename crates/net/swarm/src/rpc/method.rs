//! Every method of the protocol, and who may call it (internals/wire-protocol.md#methods).

use super::{limits::Limits, service_id::ServiceId};
use std::{borrow::Cow, time::Duration};

/// Whether a method has a single argument and reply, or streams of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MethodKind {
    /// One argument, one reply.
    Unary,
    /// Any number of arguments and replies.
    Streaming,
}

/// Who may call a method.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Policy {
    /// Every peer in the swarm.
    Open,
    /// Only trusted peers.
    Trusted,
    /// Only this peer itself.
    Closed,
}

macro_rules! methods {
    ($($variant:ident = $service:literal $method:literal $kind:ident,)*) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(super) enum Method {
            $(#[doc = concat!("`", $service, ".", $method, "`")] $variant,)*
        }

        impl Method {
            pub(super) const ALL: &'static [Self] = &[$(Self::$variant,)*];

            /// Returns the names of service and method, joined by a dot.
            pub(super) const fn full_name(self) -> &'static str {
                match self { $(Self::$variant => concat!($service, ".", $method),)* }
            }

            const fn names(self) -> (&'static str, &'static str) {
                match self { $(Self::$variant => ($service, $method),)* }
            }

            /// Returns whether the method is unary or streaming. This is not sent on the wire, so both peers must know
            /// it.
            pub(super) const fn kind(self) -> MethodKind {
                match self { $(Self::$variant => MethodKind::$kind,)* }
            }
        }
    };
}

methods! {
    ClusterAlerts = "Cluster" "Alerts" Unary,
    ClusterAsk = "Cluster" "Ask" Unary,
    ClusterBandwidthByProtocol = "Cluster" "BandwidthByProtocol" Unary,
    ClusterBlockAllocate = "Cluster" "BlockAllocate" Unary,
    ClusterConnectGraph = "Cluster" "ConnectGraph" Unary,
    ClusterHoldings = "Cluster" "Holdings" Unary,
    ClusterId = "Cluster" "ID" Unary,
    ClusterIdStream = "Cluster" "IDStream" Streaming,
    ClusterIpfsId = "Cluster" "IPFSID" Unary,
    ClusterJoin = "Cluster" "Join" Unary,
    ClusterPeerAdd = "Cluster" "PeerAdd" Unary,
    ClusterPeerRemove = "Cluster" "PeerRemove" Unary,
    ClusterPeers = "Cluster" "Peers" Streaming,
    ClusterPeersWithFilter = "Cluster" "PeersWithFilter" Streaming,
    ClusterPin = "Cluster" "Pin" Unary,
    ClusterPinGet = "Cluster" "PinGet" Unary,
    ClusterPinPath = "Cluster" "PinPath" Unary,
    ClusterPins = "Cluster" "Pins" Streaming,
    ClusterRecover = "Cluster" "Recover" Unary,
    ClusterRecoverAll = "Cluster" "RecoverAll" Streaming,
    ClusterRecoverAllLocal = "Cluster" "RecoverAllLocal" Streaming,
    ClusterRecoverLocal = "Cluster" "RecoverLocal" Unary,
    ClusterRepoGc = "Cluster" "RepoGC" Unary,
    ClusterRepoGcLocal = "Cluster" "RepoGCLocal" Unary,
    ClusterSendInformerMetrics = "Cluster" "SendInformerMetrics" Unary,
    ClusterSendInformersMetrics = "Cluster" "SendInformersMetrics" Unary,
    ClusterStatus = "Cluster" "Status" Unary,
    ClusterStatusAll = "Cluster" "StatusAll" Streaming,
    ClusterStatusAllLocal = "Cluster" "StatusAllLocal" Streaming,
    ClusterStatusLocal = "Cluster" "StatusLocal" Unary,
    ClusterUnpin = "Cluster" "Unpin" Unary,
    ClusterUnpinPath = "Cluster" "UnpinPath" Unary,
    ClusterVersion = "Cluster" "Version" Unary,
    TrackerConfirm = "PinTracker" "Confirm" Unary,
    TrackerPinQueueSize = "PinTracker" "PinQueueSize" Unary,
    TrackerRecover = "PinTracker" "Recover" Unary,
    TrackerRecoverAll = "PinTracker" "RecoverAll" Streaming,
    TrackerStatus = "PinTracker" "Status" Unary,
    TrackerStatusAll = "PinTracker" "StatusAll" Streaming,
    TrackerStatusAllAfter = "PinTracker" "StatusAllAfter" Streaming,
    TrackerStatusOf = "PinTracker" "StatusOf" Streaming,
    TrackerTrack = "PinTracker" "Track" Unary,
    TrackerUntrack = "PinTracker" "Untrack" Unary,
    IpfsBlockGet = "IPFSConnector" "BlockGet" Unary,
    IpfsBlockStream = "IPFSConnector" "BlockStream" Streaming,
    IpfsConfigKey = "IPFSConnector" "ConfigKey" Unary,
    IpfsPin = "IPFSConnector" "Pin" Unary,
    IpfsPinLs = "IPFSConnector" "PinLs" Streaming,
    IpfsPinLsCid = "IPFSConnector" "PinLsCid" Unary,
    IpfsRepoStat = "IPFSConnector" "RepoStat" Unary,
    IpfsResolve = "IPFSConnector" "Resolve" Unary,
    IpfsSwarmPeers = "IPFSConnector" "SwarmPeers" Unary,
    IpfsUnpin = "IPFSConnector" "Unpin" Unary,
    ConsensusAddPeer = "Consensus" "AddPeer" Unary,
    ConsensusLogPin = "Consensus" "LogPin" Unary,
    ConsensusLogUnpin = "Consensus" "LogUnpin" Unary,
    ConsensusPeers = "Consensus" "Peers" Unary,
    ConsensusRmPeer = "Consensus" "RmPeer" Unary,
    MonitorLatestMetrics = "PeerMonitor" "LatestMetrics" Unary,
    MonitorMetricNames = "PeerMonitor" "MetricNames" Unary,
    CrdtExchangeHeads = "Crdt" "ExchangeHeads" Unary,
    CrdtReconcile = "Crdt" "Reconcile" Unary,
    UploadAbandon = "Upload" "Abandon" Unary,
    UploadBatch = "Upload" "Batch" Unary,
    UploadSession = "Upload" "Session" Streaming,
}

impl Method {
    /// Returns who may call the method on this peer.
    pub(super) fn policy(self, follower: bool) -> Policy {
        match self {
            // Exchanging heads or facts needs no trust: followers need ours, and those of untrusted peers are
            // ignored. Followers have surplus copies too, and must be able to ask for confirmations. Which
            // questions need trust is decided where they are answered.
            Self::ClusterAsk
            | Self::ClusterId
            | Self::ClusterIdStream
            | Self::ClusterPeerAdd
            | Self::ClusterVersion
            | Self::TrackerConfirm
            | Self::CrdtExchangeHeads
            | Self::CrdtReconcile => Policy::Open,
            Self::ClusterRepoGcLocal if follower => Policy::Closed,
            Self::ClusterHoldings
            | Self::ClusterPeerRemove
            | Self::ClusterPeers
            | Self::ClusterRecoverAllLocal
            | Self::ClusterRecoverLocal
            | Self::ClusterRepoGcLocal
            | Self::TrackerRecover
            | Self::TrackerStatus
            | Self::TrackerStatusAll
            | Self::TrackerStatusAllAfter
            | Self::TrackerStatusOf
            | Self::IpfsBlockStream
            | Self::IpfsRepoStat
            | Self::IpfsSwarmPeers
            | Self::ConsensusAddPeer
            | Self::ConsensusRmPeer
            | Self::ConsensusLogPin
            | Self::ConsensusLogUnpin
            | Self::UploadAbandon
            | Self::UploadBatch
            | Self::UploadSession => Policy::Trusted,
            Self::ClusterAlerts
            | Self::ClusterBandwidthByProtocol
            | Self::ClusterBlockAllocate
            | Self::ClusterConnectGraph
            | Self::ClusterIpfsId
            | Self::ClusterJoin
            | Self::ClusterPeersWithFilter
            | Self::ClusterPin
            | Self::ClusterPinGet
            | Self::ClusterPinPath
            | Self::ClusterPins
            | Self::ClusterRecover
            | Self::ClusterRecoverAll
            | Self::ClusterRepoGc
            | Self::ClusterSendInformerMetrics
            | Self::ClusterSendInformersMetrics
            | Self::ClusterStatus
            | Self::ClusterStatusAll
            | Self::ClusterStatusAllLocal
            | Self::ClusterStatusLocal
            | Self::ClusterUnpin
            | Self::ClusterUnpinPath
            | Self::TrackerPinQueueSize
            | Self::TrackerRecoverAll
            | Self::TrackerTrack
            | Self::TrackerUntrack
            | Self::IpfsBlockGet
            | Self::IpfsConfigKey
            | Self::IpfsPin
            | Self::IpfsPinLs
            | Self::IpfsPinLsCid
            | Self::IpfsResolve
            | Self::IpfsUnpin
            | Self::ConsensusPeers
            | Self::MonitorLatestMetrics
            | Self::MonitorMetricNames => Policy::Closed,
        }
    }

    /// Returns whether the method is an ipfs-cluster-rs extension that Go peers lack.
    pub(super) fn is_own(self) -> bool {
        matches!(
            self,
            Self::CrdtExchangeHeads
                | Self::CrdtReconcile
                | Self::ClusterAsk
                | Self::ClusterHoldings
                | Self::TrackerConfirm
                | Self::TrackerStatusAllAfter
                | Self::TrackerStatusOf
                | Self::UploadAbandon
                | Self::UploadBatch
                | Self::UploadSession
        )
    }

    /// Returns whether the method is one that goes to many peers while somebody waits. Nothing is lost if a peer is left out.
    pub(super) fn is_query(self) -> bool {
        matches!(
            self,
            Self::ClusterAsk
                | Self::ClusterHoldings
                | Self::ClusterIdStream
                | Self::ClusterPeers
                | Self::ClusterRecoverAllLocal
                | Self::CrdtExchangeHeads
                | Self::CrdtReconcile
                | Self::IpfsRepoStat
                | Self::IpfsSwarmPeers
                | Self::TrackerConfirm
                | Self::TrackerRecover
                | Self::TrackerStatus
                | Self::TrackerStatusAll
                | Self::TrackerStatusAllAfter
                | Self::TrackerStatusOf
        )
    }

    /// Returns the service and method names used on the wire.
    pub(super) fn service_id(self) -> ServiceId<'static> {
        let (name, method) = self.names();
        ServiceId { name: Cow::Borrowed(name), method: Cow::Borrowed(method) }
    }

    /// Finds a method by its names. `ours` says whether the caller uses ipfs-cluster-rs's own protocol.
    ///
    /// # Errors
    /// When there is no such method. The error is the text with which Go peers reply.
    pub(super) fn find(id: &ServiceId<'_>, ours: bool) -> Result<Self, String> {
        let mut service_exists = false;
        for method in Self::ALL.iter().copied().filter(|method| ours || !method.is_own()) {
            let (service, name) = method.names();
            if service == id.name {
                service_exists = true;
                if name == id.method {
                    return Ok(method);
                }
            }
        }
        Err(if service_exists {
            format!("rpc: can't find method {}", id.method)
        } else {
            format!("rpc: can't find service {}", id.name)
        })
    }

    pub(super) fn argument_limits(self) -> Limits {
        match self {
            Self::ConsensusLogPin | Self::ConsensusLogUnpin => Limits::PIN,
            Self::ClusterAsk | Self::CrdtExchangeHeads | Self::UploadBatch => Limits::VALUE,
            Self::IpfsBlockStream | Self::UploadSession => Limits::BLOCK,
            Self::CrdtReconcile | Self::TrackerConfirm | Self::TrackerStatusOf => Limits::CIDS,
            _ => Limits::SMALL_ARGUMENT,
        }
    }

    /// Returns the server-side timeout for a reply, or for the next item of a stream. The default is just under the
    /// caller's 15 s timeout, so that the caller gets a descriptive error. Garbage collection is allowed much longer.
    pub(super) fn time_limit(self) -> Duration {
        match self {
            Self::ClusterRepoGcLocal => Duration::from_secs(24 * 60 * 60),
            Self::UploadBatch => Duration::from_mins(9),
            // For these methods, the local peer calls other peers, and may wait 15 s for their replies.
            Self::ClusterPeerAdd | Self::ClusterPeers => Duration::from_secs(20),
            _ => Duration::from_secs(14),
        }
    }

    pub(super) fn reply_limits(self) -> Limits {
        match self {
            Self::ClusterRepoGcLocal => Limits::GARBAGE,
            _ => Limits::VALUE,
        }
    }
}

#[cfg(test)]
mod tests;
