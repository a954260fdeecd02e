//! The health of the content, drains, and rebalancing. A Go peer answers all of these with code 404.

use super::{Call, Client};
use crate::{ClientError, PeerId};
use cluster_api_types::{ContentHealth, Drain, RebalancePlan};
use http::Method;

impl Client {
    /// Counts the living copies of all pins (`GET /health/content`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn content_health(&self) -> Result<ContentHealth, ClientError> {
        self.object(Call::new(Method::GET, "/health/content")).await
    }

    /// Has all pins moved away from `peer` (`POST /peers/{peer}/drain`). [`Client::drain_progress`] says when that is done.
    ///
    /// # Errors
    /// [`ClientError`]; code 404 for an unknown peer, 412 if the other peers cannot take its pins.
    pub async fn drain(&self, peer: &PeerId) -> Result<(), ClientError> {
        self.nothing(Call::new(Method::POST, &format!("/peers/{peer}/drain"))).await
    }

    /// Returns how far the drain of `peer` is (`GET /peers/{peer}/drain`).
    ///
    /// # Errors
    /// [`ClientError`]; code 404 for an unknown peer.
    pub async fn drain_progress(&self, peer: &PeerId) -> Result<Drain, ClientError> {
        self.object(Call::new(Method::GET, &format!("/peers/{peer}/drain"))).await
    }

    /// Ends the drain of `peer` (`DELETE /peers/{peer}/drain`). The pins that have moved do not return.
    ///
    /// # Errors
    /// [`ClientError`]; code 404 for an unknown peer.
    pub async fn undrain(&self, peer: &PeerId) -> Result<(), ClientError> {
        self.nothing(Call::new(Method::DELETE, &format!("/peers/{peer}/drain"))).await
    }

    /// Returns what a rebalance would move (`GET /rebalance/plan`).
    ///
    /// # Errors
    /// [`ClientError`]; code 412 if fewer than two peers can take part.
    pub async fn plan_rebalance(&self) -> Result<RebalancePlan, ClientError> {
        self.object(Call::new(Method::GET, "/rebalance/plan")).await
    }

    /// Begins a rebalance (`POST /rebalance`). [`Client::content_health`] says when it has ended.
    ///
    /// # Errors
    /// [`ClientError`]; code 412 if fewer than two peers can take part.
    pub async fn rebalance(&self) -> Result<(), ClientError> {
        self.nothing(Call::new(Method::POST, "/rebalance")).await
    }

    /// Ends a rebalance early (`DELETE /rebalance`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn stop_rebalance(&self) -> Result<(), ClientError> {
        self.nothing(Call::new(Method::DELETE, "/rebalance")).await
    }

    /// Holds the planner of the whole cluster (`POST /repair/pause`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn pause_repairs(&self) -> Result<(), ClientError> {
        self.nothing(Call::new(Method::POST, "/repair/pause")).await
    }

    /// Lets the planner go on (`POST /repair/resume`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn resume_repairs(&self) -> Result<(), ClientError> {
        self.nothing(Call::new(Method::POST, "/repair/resume")).await
    }
}
