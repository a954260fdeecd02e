//! The plan of a mixed cluster: which peers there are, and how they are configured.

/// Variables for every peer. They shorten the intervals of periodic work, so that tests need not wait for it.
const INTERVALS: [(&str, &str); 7] = [
    ("CLUSTER_CRDT_REBROADCASTINTERVAL", "5s"),
    ("CLUSTER_MONITORPINGINTERVAL", "3s"),
    ("CLUSTER_PUBSUBMON_CHECKINTERVAL", "2s"),
    ("CLUSTER_PEERWATCHINTERVAL", "1s"),
    ("CLUSTER_STATESYNCINTERVAL", "10s"),
    ("CLUSTER_PINRECOVERINTERVAL", "10s"),
    ("CLUSTER_IPFSHTTP_CONNECTSWARMSDELAY", "1s"),
];

/// The first three octets of the peers' IP addresses in a private network.
const PRIVATE: [u8; 3] = [10, 77, 0];
/// The first three octets of public-looking IP addresses. They exist only in the tests' network namespaces.
const PUBLIC: [u8; 3] = [5, 5, 5];

/// The peers of a mixed cluster and their settings. Go peers and ours start alternately, and each joins the previous
/// peer, so that joining is tested in both directions.
#[derive(Debug, Clone)]
pub(crate) struct Plan {
    pub(super) go: usize,
    pub(super) ours: usize,
    pub(super) kubos: usize,
    pub(super) variables: Vec<(String, String)>,
    pub(super) rsa: Vec<usize>,
    pub(super) websocket: Vec<usize>,
    pub(super) joins: bool,
    pub(super) reachable_by_test: Vec<usize>,
    pub(super) spare: usize,
    pub(super) network: [u8; 3],
}

impl Plan {
    /// Creates a plan in which `go` is the number of Go peers and `ours` the number of Rust peers. Each gets its own
    /// Kubo.
    pub(crate) fn new(go: usize, ours: usize) -> Self {
        let variables = INTERVALS.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
        Self {
            go,
            ours,
            kubos: go + ours,
            variables,
            rsa: vec![],
            websocket: vec![],
            joins: true,
            reachable_by_test: vec![],
            spare: 0,
            network: PRIVATE,
        }
    }

    /// Sets how many Kubos the peers share.
    #[must_use]
    pub(crate) fn kubos(mut self, count: usize) -> Self {
        self.kubos = count;
        self
    }

    /// Keeps the default intervals from `init` instead of shortening them.
    #[must_use]
    pub(crate) fn usual_intervals(mut self) -> Self {
        self.variables.clear();
        self
    }

    /// Sets an environment variable for every peer.
    #[must_use]
    pub(crate) fn variable(mut self, name: &str, value: &str) -> Self {
        self.variables.retain(|(given, _)| given != name);
        self.variables.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Makes the peers with these indexes use RSA identities.
    #[must_use]
    pub(crate) fn rsa(mut self, peers: &[usize]) -> Self {
        self.rsa = peers.to_vec();
        self
    }

    /// Makes the peers with these indexes listen only for WebSocket connections.
    #[must_use]
    pub(crate) fn websocket(mut self, peers: &[usize]) -> Self {
        self.websocket = peers.to_vec();
        self
    }

    /// Makes `peer` also listen on an address that the test process can dial from outside the peer's network namespace.
    #[must_use]
    pub(crate) fn reachable_by_test(mut self, peer: usize) -> Self {
        self.reachable_by_test.push(peer);
        self
    }

    /// Adds a network namespace that runs a Kubo but no peer.
    #[must_use]
    pub(crate) fn spare(mut self) -> Self {
        self.spare += 1;
        self.kubos += 1;
        self
    }

    /// Gives the network namespaces public-looking IP addresses.
    #[must_use]
    pub(crate) fn public(mut self) -> Self {
        self.network = PUBLIC;
        self
    }

    /// Makes the peers discover each other by mDNS instead of bootstrapping.
    #[must_use]
    pub(crate) fn by_multicast(mut self) -> Self {
        self.joins = false;
        self.variable("CLUSTER_MDNSINTERVAL", "10s")
    }
}
