//! The IPFS daemon of a peer: which one to start, and how the peer is configured for it.

use super::Namespace;
use crate::{kubo::Kubo, mock_kubo::MockKubo};
use anyhow::{Context as _, Result};
use futures_util::FutureExt as _;
use std::sync::Arc;

/// The choice of a daemon: a [`Holder`](super::Holder), [`Mock`], or any [`Ipfs`] that runs already.
pub trait Daemon {
    /// What the test gets to control it.
    type Running: Ipfs;

    /// Starts it where a peer in `namespace` reaches it.
    ///
    /// # Errors
    /// When it does not start.
    fn start(self, namespace: Option<&Namespace>) -> Result<Self::Running>;
}

/// A new [`MockKubo`], on the current Tokio runtime.
#[derive(Debug, Clone, Copy)]
pub struct Mock;

impl Daemon for Mock {
    type Running = MockKubo;

    fn start(self, namespace: Option<&Namespace>) -> Result<MockKubo> {
        let bound = match namespace {
            None => MockKubo::start().now_or_never(),
            Some(namespace) => MockKubo::bind((namespace.host, 0).into()).now_or_never(),
        };
        Ok(bound.context("binding an IP address has to wait")??)
    }
}

impl<D: Ipfs> Daemon for D {
    type Running = D;

    fn start(self, _: Option<&Namespace>) -> Result<D> {
        Ok(self)
    }
}

/// What a peer uses as its IPFS node.
pub trait Ipfs {
    /// Returns the multiaddress of the daemon's RPC API, if there is a daemon.
    fn rpc_address(&self) -> Option<String>;

    /// Returns the arguments of `init` that select it.
    fn init_arguments(&self) -> &[&str] {
        &[]
    }

    /// Returns the variables that the peer needs beside it.
    fn variables(&self) -> Vec<(&str, &str)> {
        Vec::new()
    }
}

impl Ipfs for Kubo {
    fn rpc_address(&self) -> Option<String> {
        Some(self.api().to_owned())
    }
}

/// An external daemon that several peers share.
impl<D: Ipfs> Ipfs for Arc<D> {
    fn rpc_address(&self) -> Option<String> {
        D::rpc_address(self)
    }
}

impl Ipfs for MockKubo {
    fn rpc_address(&self) -> Option<String> {
        Some(self.api())
    }
}

/// No daemon answers.
impl Ipfs for () {
    fn rpc_address(&self) -> Option<String> {
        None
    }
}
