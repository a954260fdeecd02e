//! Heartbeats show within seconds that a connection no longer works (internals/wire-protocol.md#heartbeats).
//!
//! They are not requests with replies: on a congested uplink, a request would wait behind the upload, and the connection
//! that carries the upload would be replaced.

use super::{Host, protocols::HEARTBEAT_PROTOCOL};
use crate::BoxedStream;
use cluster_core::PeerId;
use futures_util::io::{AsyncReadExt, AsyncWriteExt};
use libp2p::{StreamProtocol, swarm::ConnectionId};
use std::{io, time::Duration};
use tokio::time::{Instant, MissedTickBehavior, interval_at};

const INTERVAL: Duration = Duration::from_secs(3);

const PROTOCOLS: &[StreamProtocol] = &[HEARTBEAT_PROTOCOL];

/// Sends heartbeats until the connection closes. All connections use one `epoch`, so that the process wakes once for them.
pub(super) async fn send(
    host: Host,
    peer: PeerId,
    connection: ConnectionId,
    epoch: Instant,
) -> io::Result<()> {
    let (_, mut stream) = host.open_on(peer, Some(connection), PROTOCOLS).await.map_err(io::Error::other)?;
    let mut ticks = interval_at(epoch, INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    loop {
        ticks.tick().await;
        stream.write_all(&[0]).await?;
        stream.flush().await?;
    }
}

/// Drops the heartbeats. The socket has counted them already.
pub(super) async fn receive(mut stream: BoxedStream) -> io::Result<()> {
    while stream.read(&mut [0; 64]).await? > 0 {
        tokio::task::consume_budget().await;
    }
    Ok(())
}
