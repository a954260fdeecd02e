//! Runs many streams on one connection, with yamux (internals/wire-protocol.md#connections).

mod driven_muxer;
mod frames;
mod stream_ends;

#[cfg(test)]
mod tests;

use driven_muxer::DrivenMuxer;
use futures_util::{
    future::{Ready, ok},
    io::{AsyncRead, AsyncWrite},
};
use libp2p::core::upgrade::{InboundConnectionUpgrade, OutboundConnectionUpgrade, UpgradeInfo};
use std::convert::Infallible;
use stream_ends::StreamEnds;
use yamux::{Config, Connection, Mode};

/// The most data in one frame. Each frame costs a Noise message and a system call, and such a message holds 63 KiB.
const MAX_FRAME: usize = 62 << 10;

/// The upgrade that starts yamux on a connection.
#[derive(Debug, Clone, Copy)]
pub struct Multiplexer {
    /// Limit on the streams of one connection. If a peer opens more, the connection is closed.
    pub max_streams: usize,
    /// Limit on the unread bytes of one connection. It must allow 256 KiB for each stream.
    pub max_unread: usize,
}

impl Multiplexer {
    /// The limits for peers that know the cluster secret.
    pub const ROOMY: Self = Self { max_streams: 1024, max_unread: 1 << 30 };

    fn start(self, socket: impl AsyncRead + AsyncWrite + Send + Unpin + 'static, mode: Mode) -> DrivenMuxer {
        let mut config = Config::default();
        config.set_max_num_streams(self.max_streams).set_split_send_size(MAX_FRAME);
        config.set_max_connection_receive_window(Some(self.max_unread));
        let ends = StreamEnds::default();
        DrivenMuxer::spawn(Connection::new(ends.watch(socket), config, mode), ends)
    }
}

impl UpgradeInfo for Multiplexer {
    type Info = &'static str;
    type InfoIter = [&'static str; 1];

    fn protocol_info(&self) -> Self::InfoIter {
        ["/yamux/1.0.0"]
    }
}

impl<S: AsyncRead + AsyncWrite + Send + Unpin + 'static> InboundConnectionUpgrade<S> for Multiplexer {
    type Output = DrivenMuxer;
    type Error = Infallible;
    type Future = Ready<Result<DrivenMuxer, Infallible>>;

    fn upgrade_inbound(self, socket: S, _: Self::Info) -> Self::Future {
        ok(self.start(socket, Mode::Server))
    }
}

impl<S: AsyncRead + AsyncWrite + Send + Unpin + 'static> OutboundConnectionUpgrade<S> for Multiplexer {
    type Output = DrivenMuxer;
    type Error = Infallible;
    type Future = Ready<Result<DrivenMuxer, Infallible>>;

    fn upgrade_outbound(self, socket: S, _: Self::Info) -> Self::Future {
        ok(self.start(socket, Mode::Client))
    }
}
