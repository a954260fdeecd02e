//! The cluster API's operations on the copies of content.

use super::Peer;
use cluster_core::{
    PeerId, PinKey,
    pinset::search::FoundPins,
    ports::{
        BoxFuture, RepairApi,
        cluster_api::ApiError,
        repair_api::{ContentHealth, Drain, Figure, Order, RebalancePlan},
    },
};

impl RepairApi for Peer {
    fn content_health(&self) -> BoxFuture<'_, Result<ContentHealth, ApiError>> {
        Box::pin(async {
            let disks = Box::pin(crate::operator::disks::problems(&self.topic_rpc));
            let (health, disks) = futures_util::future::join(self.repairs.content_health(), disks).await;
            let mut health = health?;
            health.problems.extend(disks);
            health.problems.extend(crate::operator::takedowns::not_obeyed(&self.topic_rpc.roster));
            health.problems.extend(self.naming.problem());
            Ok(health)
        })
    }

    fn counted_pins(
        &self,
        figure: Figure,
        after: Option<PinKey>,
        limit: usize,
    ) -> BoxFuture<'_, Result<FoundPins, ApiError>> {
        Box::pin(self.repairs.counted_pins(figure, after, limit))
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
