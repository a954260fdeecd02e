//! The cluster API's operations on the copies of content.

use super::Peer;
use cluster_core::{
    PeerId,
    ports::{
        BoxFuture, RepairApi,
        cluster_api::ApiError,
        repair_api::{ContentHealth, Drain, Order, RebalancePlan},
    },
};

impl RepairApi for Peer {
    fn content_health(&self) -> BoxFuture<'_, Result<ContentHealth, ApiError>> {
        Box::pin(self.repairs.content_health())
    }

    fn order(&self, order: Order) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(self.repairs.order(order))
    }

    fn drain(&self, peer: PeerId) -> BoxFuture<'_, Result<Drain, ApiError>> {
        Box::pin(self.repairs.drain(peer))
    }

    fn plan_rebalance(&self) -> BoxFuture<'_, Result<RebalancePlan, ApiError>> {
        Box::pin(self.repairs.plan_rebalance())
    }
}
