//! Caches connections to the peers' REST APIs, and reconnects after a peer has been killed.

use anyhow::Result;
use cluster_testkit::http::Connection;
use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

/// The addresses of the REST APIs, and how often each peer was killed so far.
#[derive(Debug)]
pub(super) struct RestApis {
    addresses: Vec<String>,
    kills: Vec<AtomicU64>,
}

impl RestApis {
    pub(super) fn new(addresses: Vec<String>) -> Self {
        let kills = addresses.iter().map(|_| AtomicU64::new(0)).collect();
        Self { addresses, kills }
    }

    pub(super) fn count(&self) -> usize {
        self.addresses.len()
    }

    /// Records that a peer was killed. Connections to it are not used again.
    pub(super) fn killed(&self, peer: usize) {
        self.kills[peer].fetch_add(1, Ordering::SeqCst);
    }
}

/// One thread's cached connections to the peers' REST APIs.
#[derive(Debug)]
pub(super) struct Connections<'a> {
    apis: &'a RestApis,
    timeout: Duration,
    /// By peer index: the peer's kill count when the connection was opened, and the connection.
    open: BTreeMap<usize, (u64, Connection)>,
}

impl<'a> Connections<'a> {
    pub(super) fn new(apis: &'a RestApis, timeout: Duration) -> Self {
        Self { apis, timeout, open: BTreeMap::new() }
    }

    /// Takes a pooled connection to `peer`, or opens one. After use, return it with [`Self::keep`] unless it failed.
    ///
    /// # Errors
    /// When nobody listens there.
    pub(super) fn to(&mut self, peer: usize) -> Result<(u64, Connection)> {
        let kills = self.apis.kills[peer].load(Ordering::SeqCst);
        // Never reuse a connection from before a kill: the request would fail with an unknown outcome.
        if let Some(open) = self.open.remove(&peer).filter(|(before, _)| *before == kills) {
            return Ok(open);
        }
        let connection = Connection::open_to(self.apis.addresses[peer].as_str())?;
        connection.set_timeout(self.timeout)?;
        Ok((kills, connection))
    }

    pub(super) fn keep(&mut self, peer: usize, connection: (u64, Connection)) {
        self.open.insert(peer, connection);
    }
}
