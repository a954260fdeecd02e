//! Sends blocks to several peers at once. A slow peer holds up the others only for a limited time.

use super::{
    destinations::Destinations,
    window::{Offered, Window},
};
use crate::roster::Roster;
use cluster_core::{
    Cid, PeerId,
    ports::{cluster_api::ApiError, content::UploadMessage, rpc::CallError},
};
use cluster_unixfs::cid_format::shorten;
use futures_util::future::join_all;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};
use tokio_util::task::JoinMap;

/// Total time that an upload may spend waiting for one slow peer. The allowance grows as the upload runs; see
/// [`SHARE`].
const PATIENCE: Duration = Duration::from_secs(10);

/// How long a finished upload waits for the holders beyond a minimum that its pin names. Mostly they are a moment behind, and
/// would otherwise fetch the blocks a second time.
const GRACE: Duration = Duration::from_millis(100);

/// How often a waiting upload checks whether the peers that it waits for are unresponsive.
const CHECK_EVERY: Duration = Duration::from_millis(100);

/// A slow peer may stall an upload for `1 / SHARE` of the upload's elapsed time, on top of [`PATIENCE`].
const SHARE: u32 = 4;

/// The error message used when a peer's block-stream RPC returns success before all blocks were sent.
const ENDED_EARLY: &str = "it stopped taking blocks";

/// Streams the blocks of one upload to the destination peers.
pub(super) struct Delivery {
    /// One streaming RPC per destination peer. Dropped before `receivers`, so that an aborted upload does not seem to end
    /// in order.
    calls: JoinMap<PeerId, Result<(), CallError>>,
    /// The peers that are still accepting blocks.
    receivers: Vec<Receiver>,
    /// The last root that was sent.
    root: Option<Cid>,
    /// Minimum number of peers that must receive every block for the upload to succeed.
    wanted: usize,
    /// Whether the pin is for all peers. As with Go, scripts may then expect each to have the blocks.
    is_for_all: bool,
    roster: Arc<Roster>,
    began: Instant,
    /// The latest failure: the peer and the reason.
    cause: String,
}

struct Receiver {
    peer: PeerId,
    window: Window,
    /// Total time that the upload has spent waiting for this peer.
    waited: Duration,
}

impl Delivery {
    /// Starts a block-streaming RPC to each receiver in `destinations`.
    pub(super) fn start(roster: &Arc<Roster>, destinations: &Destinations) -> Self {
        let mut calls = JoinMap::new();
        let receivers = destinations.receivers.iter().map(|receiver| {
            let (window, messages) = Window::open();
            let call = roster.calls(*receiver);
            calls.spawn(*receiver, async move { call.upload(messages).await });
            Receiver { peer: *receiver, window, waited: Duration::ZERO }
        });
        let receivers = receivers.collect();
        let wanted = destinations.wanted;
        Self {
            calls,
            receivers,
            root: None,
            wanted,
            is_for_all: destinations.everywhere,
            roster: roster.clone(),
            began: Instant::now(),
            cause: String::new(),
        }
    }

    /// Sends `message` to every remaining receiver. A receiver that lags too far behind is dropped; it fetches the
    /// missing blocks later, when it pins the content.
    ///
    /// # Errors
    /// When too few peers are left.
    pub(super) async fn send(&mut self, message: &UploadMessage) -> Result<(), ApiError> {
        if let UploadMessage::Root { cid, .. } = message {
            self.root = shorten(cid);
        }
        let mut at = 0;
        while at < self.receivers.len() {
            // A slow peer is normally dropped. Wait for it indefinitely if dropping it would leave too few replicas.
            let is_needed = self.receivers.len() <= self.wanted;
            let receiver = &mut self.receivers[at];
            let mut offered = receiver.window.offer(message);
            if offered == Offered::Full {
                let began = Instant::now();
                let spent = receiver.waited;
                let patience = if self.is_for_all { PATIENCE } else { PATIENCE / 5 };
                let limit = (patience + self.began.elapsed() / SHARE).saturating_sub(spent);
                while offered == Offered::Full
                    && (is_needed
                        || (began.elapsed() < limit && !self.roster.is_unresponsive(&receiver.peer)))
                {
                    offered = receiver.window.wait(message, CHECK_EVERY).await;
                }
                receiver.waited += began.elapsed();
            }
            match offered {
                Offered::Taken => at += 1,
                Offered::Full => {
                    let Receiver { peer, .. } = self.receivers.swap_remove(at);
                    self.calls.abort(&peer);
                    self.note_failure(&peer, "it takes the blocks too slowly");
                }
                Offered::Closed => drop(self.receivers.swap_remove(at)),
            }
            self.check_enough().await?;
        }
        Ok(())
    }

    /// Ends the streams and returns how many peers have all blocks.
    ///
    /// # Errors
    /// When fewer peers than needed have all blocks.
    pub(super) async fn finish(mut self) -> Result<usize, ApiError> {
        // Dropping a `Receiver` closes its block queue, which ends the stream to that peer.
        let sent_all: Vec<PeerId> = self.receivers.drain(..).map(|receiver| receiver.peer).collect();
        let mut complete = Vec::new();
        let mut deadline = None;
        while deadline.is_none_or(|deadline| {
            Instant::now() < deadline && self.calls.keys().any(|peer| !self.roster.is_unresponsive(peer))
        }) {
            let Ok(ended) = timeout(CHECK_EVERY, self.calls.join_next()).await else { continue };
            let Some((peer, outcome)) = ended else { break };
            match outcome {
                Ok(Ok(())) if sent_all.contains(&peer) => complete.push(peer),
                Ok(Ok(())) => self.note_failure(&peer, ENDED_EARLY),
                Ok(Err(error)) => self.note_failure(&peer, error),
                Err(error) if error.is_cancelled() => {}
                Err(error) => self.note_failure(&peer, error),
            }
            if complete.len() >= self.wanted {
                let grace = if self.is_for_all { PATIENCE + self.began.elapsed() / SHARE } else { GRACE };
                deadline.get_or_insert(Instant::now() + grace);
            } else if complete.len() + self.calls.len() < self.wanted {
                // The upload has failed, but the other peers may still finish, and must then be told.
                deadline.get_or_insert(Instant::now() + PATIENCE);
            }
        }
        if complete.len() >= self.wanted {
            return Ok(complete.len());
        }
        if let Some(root) = self.root {
            let tell =
                async |peer: PeerId| timeout(PATIENCE, self.roster.calls(peer).abandon_upload(root)).await;
            // A peer that is not told keeps the blocks for the usual time.
            join_all(complete.iter().copied().map(tell)).await;
        }
        Err(self.too_few(complete.len()))
    }

    /// Returns an error if fewer than `wanted` peers are still receiving blocks.
    async fn check_enough(&mut self) -> Result<(), ApiError> {
        if self.receivers.len() >= self.wanted {
            return Ok(());
        }
        // The RPC to the peer that stopped accepting blocks is about to finish. Wait for it to learn the cause.
        while let Some((peer, outcome)) = self.calls.join_next().await {
            match outcome {
                Err(error) if error.is_cancelled() => continue,
                Err(error) => self.note_failure(&peer, error),
                Ok(Err(error)) => self.note_failure(&peer, error),
                Ok(Ok(())) => self.note_failure(&peer, ENDED_EARLY),
            }
            break;
        }
        Err(self.too_few(0))
    }

    fn note_failure(&mut self, peer: &PeerId, cause: impl std::fmt::Display) {
        tracing::warn!(
            target: "adder", %peer, %cause,
            "cannot send all blocks of an upload to a peer; its IPFS daemon will fetch the rest when pinning the \
             content"
        );
        self.cause = format!("{peer}: {cause}");
    }

    fn too_few(&self, complete: usize) -> ApiError {
        ApiError::TooFewCopies { complete, wanted: self.wanted, cause: self.cause.clone() }
    }
}
