//! Has the router of a home forward the ports of the swarm.

use super::{handle::Command, shared::Shared};
use cluster_core::{Multiaddr, ports::BoxFuture};
use cluster_net_common::port_mapping::{self, MappedHost};
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

/// Keeps the ports mapped until `stop` is cancelled, then releases them.
pub(super) async fn run(shared: Arc<Shared>, commands: mpsc::Sender<Command>, stop: CancellationToken) {
    let changes = shared.addresses_changed.subscribe();
    port_mapping::run(Mapped { shared, commands }, changes, stop).await;
}

struct Mapped {
    shared: Arc<Shared>,
    commands: mpsc::Sender<Command>,
}

impl MappedHost for Mapped {
    fn listening(&self) -> Vec<Multiaddr> {
        self.shared.state.lock().listening.clone()
    }

    fn on_mapped(&self, outside: Vec<Multiaddr>) -> BoxFuture<'_, ()> {
        // This fails only when the swarm is stopping.
        Box::pin(async { _ = self.commands.send(Command::Mapped(outside)).await })
    }
}
