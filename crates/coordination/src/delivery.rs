//! Sends blocks to several peers at once. A slow peer holds up the others only for a limited time.

mod assembly;
mod destinations;
pub(crate) mod spare_copies;
mod window;

pub(crate) use destinations::Destinations;

use crate::roster::Roster;
use cluster_core::ports::content::MAX_BLOCK;
use cluster_core::{
    Cid, PeerId,
    ports::{cluster_api::ApiError, content::UploadMessage, rpc::CallError},
};
use cluster_unixfs::cid_format::shorten;
use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinError;
use tokio::time::{Instant, timeout};
use tokio_util::task::JoinMap;
use window::{Offered, Window};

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
pub(crate) struct Delivery {
    /// One streaming RPC per destination peer. Dropped before `receivers`, so that an aborted upload does not seem to end
    /// in order.
    calls: JoinMap<PeerId, Result<(), CallError>>,
    /// The peers that are still accepting blocks.
    receivers: Vec<Receiver>,
    /// The last root that was sent.
    root: Option<Cid>,
    destinations: Destinations,
    /// What a spare would have to be sent, and its bytes. `None` without spares, and once it exceeds a window: a peer that
    /// was frozen from the start has shown by then.
    replay: Option<(Vec<UploadMessage>, usize)>,
    /// Whether the roots will be whole DAGs, which a spare can fetch from another receiver.
    has_whole_roots: bool,
    /// The spares that came too late for the replay. Each stands for one of the wanted copies.
    late: Vec<PeerId>,
    roster: Arc<Roster>,
    began: Instant,
    /// The latest failure: the peer and the reason.
    cause: String,
    /// Whether a receiver could not be reached.
    is_holder_lost: bool,
}

/// Who has got an upload.
pub(crate) struct Delivered {
    /// The number of complete copies.
    pub(crate) complete: usize,
    /// The peers that are yet to [assemble](Delivered::assemble) theirs.
    pub(crate) partial: Vec<PeerId>,
    pub(crate) destinations: Destinations,
}

struct Receiver {
    peer: PeerId,
    window: Window,
    /// Total time that the upload has spent waiting for this peer.
    waited: Duration,
    /// Whether it has taken the message that is being sent.
    has_message: bool,
}

impl Delivery {
    /// Starts a block-streaming RPC to each receiver in `destinations`.
    pub(crate) fn start(roster: &Arc<Roster>, destinations: &Destinations, has_whole_roots: bool) -> Self {
        let mut delivery = Self {
            calls: JoinMap::new(),
            receivers: Vec::new(),
            root: None,
            destinations: destinations.clone(),
            replay: (!destinations.spares.is_empty()).then(Default::default),
            has_whole_roots,
            late: Vec::new(),
            roster: roster.clone(),
            began: Instant::now(),
            cause: String::new(),
            is_holder_lost: false,
        };
        destinations.receivers.iter().for_each(|peer| delivery.add_receiver(*peer, Vec::new()));
        delivery
    }

    fn add_receiver(&mut self, peer: PeerId, missed: Vec<UploadMessage>) {
        let (window, messages) = Window::open();
        let call = self.roster.calls(peer);
        self.calls
            .spawn(peer, async move { call.upload(stream::iter(missed).chain(messages).boxed()).await });
        self.receivers.push(Receiver { peer, window, waited: Duration::ZERO, has_message: false });
    }

    /// Returns how many receivers must get the whole stream.
    fn wanted(&self) -> usize {
        self.destinations.wanted - self.late.len()
    }

    /// Gives the place of `lost` to a spare. Returns whether that is possible. Once the start of the upload is no longer
    /// here, the spare needs another receiver to fetch it from.
    fn fail_over(&mut self, lost: PeerId) -> bool {
        if self.replay.is_none() {
            if !self.has_whole_roots || self.wanted() == 1 {
                return false;
            }
            self.destinations.spares.retain(|peer| self.roster.release_of(peer).is_some());
        }
        let Some(spare) = self.destinations.replace(lost, &self.roster) else { return false };
        tracing::info!(target: "adder", peer = %lost, %spare, "a peer has failed or does not respond; sending the upload to another");
        match &self.replay {
            Some((missed, _)) => self.add_receiver(spare, missed.clone()),
            None => self.late.push(spare),
        }
        self.calls.abort(&lost);
        self.receivers.retain(|receiver| receiver.peer != lost);
        true
    }

    /// Sends `message` to every remaining receiver. A receiver that lags too far behind is dropped; it fetches the
    /// missing blocks later, when it pins the content.
    ///
    /// # Errors
    /// When too few peers are left.
    pub(crate) async fn send(&mut self, message: &UploadMessage) -> Result<(), ApiError> {
        if let UploadMessage::Root { cid, .. } = message {
            self.root = shorten(cid);
        }
        self.receivers.iter_mut().for_each(|receiver| receiver.has_message = false);
        while let Some(at) = self.receivers.iter().position(|receiver| !receiver.has_message) {
            let Receiver { peer, ref window, waited, .. } = self.receivers[at];
            let mut offered = window.offer(message);
            if offered == Offered::Full {
                let began = Instant::now();
                offered = window.wait(message, CHECK_EVERY).await;
                self.receivers[at].waited += began.elapsed();
            }
            match offered {
                Offered::Taken => self.receivers[at].has_message = true,
                Offered::Full => self.on_stall(peer, waited),
                Offered::Closed => drop(self.receivers.remove(at)),
            }
            self.check_enough().await?;
        }
        self.replay.take_if(|(messages, bytes)| {
            messages.push(message.clone());
            *bytes += message.size();
            *bytes > window::BYTES + MAX_BLOCK || messages.len() > 2 * window::BLOCKS
        });
        Ok(())
    }

    /// Drops a receiver that is too slow. One that the minimum needs is awaited without a limit, unless it can be replaced.
    fn on_stall(&mut self, peer: PeerId, waited: Duration) {
        let patience = if self.destinations.everywhere { PATIENCE } else { PATIENCE / 5 };
        let is_stalled = self.roster.state(&peer).is_stalled();
        if self.receivers.len() <= self.wanted() {
            if is_stalled {
                self.fail_over(peer);
            }
        } else if is_stalled || waited >= patience + self.began.elapsed() / SHARE {
            self.receivers.retain(|receiver| receiver.peer != peer);
            self.calls.abort(&peer);
            self.note_failure(&peer, "it takes the blocks too slowly");
        }
    }

    /// Ends the streams. If the upload `is_sparse`, they have brought no complete copy.
    ///
    /// # Errors
    /// When fewer peers than needed have all blocks.
    pub(crate) async fn finish(mut self, is_sparse: bool) -> Result<Delivered, ApiError> {
        let everywhere = self.destinations.everywhere;
        let mut storing = Vec::new();
        let mut complete = Vec::new();
        let mut failed = Vec::new();
        let mut deadline = None;
        while deadline.is_none_or(|deadline| {
            Instant::now() < deadline && self.calls.keys().any(|peer| !self.roster.state(peer).is_stalled())
        }) {
            // Dropping a `Receiver` closes its block queue, which ends the stream to that peer.
            storing.extend(self.receivers.drain(..).map(|receiver| receiver.peer));
            if let Ok(ended) = timeout(CHECK_EVERY, self.calls.join_next()).await {
                let Some((peer, outcome)) = ended else { break };
                if matches!(outcome, Ok(Ok(()))) && storing.contains(&peer) {
                    complete.push(peer);
                } else if self.note_end(&peer, outcome) {
                    failed.push(peer);
                }
                storing.retain(|other| *other != peer);
            }
            let frozen =
                Vec::from_iter(storing.iter().copied().filter(|peer| self.roster.state(peer).is_stalled()));
            let wanted = self.wanted();
            let is_short = complete.len() + storing.len() - frozen.len() < wanted;
            if complete.len() >= wanted {
                // As with Go, scripts may expect each peer to have the blocks of a pin for all.
                let grace = if everywhere { PATIENCE + self.began.elapsed() / SHARE } else { GRACE };
                deadline.get_or_insert(Instant::now() + grace);
            } else if is_short
                && let Some(lost) = failed.iter().chain(&frozen).find(|lost| self.fail_over(**lost))
            {
                storing.retain(|peer| peer != lost);
            } else if complete.len() + storing.len() < wanted {
                // The upload has failed, but the other peers may still finish, and must then be told.
                deadline.get_or_insert(Instant::now() + PATIENCE);
            }
        }
        if complete.len() >= self.wanted() {
            let (complete, partial) =
                if is_sparse { (0, [complete, self.late].concat()) } else { (complete.len(), self.late) };
            return Ok(Delivered { complete, partial, destinations: self.destinations });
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
        if self.receivers.len() >= self.wanted() {
            return Ok(());
        }
        // The RPC to the peer that stopped accepting blocks is about to finish. Wait for it to learn the cause.
        while let Some((peer, outcome)) = self.calls.join_next().await {
            if outcome.as_ref().is_err_and(JoinError::is_cancelled) {
                continue;
            }
            // It may be another receiver, whose closed queue is still to be noticed.
            if !(self.note_end(&peer, outcome) && self.fail_over(peer)) {
                break;
            }
            if self.receivers.len() >= self.wanted() {
                return Ok(());
            }
        }
        Err(self.too_few(0))
    }

    /// Notes why a call has stored no complete copy. Returns whether another peer may do better.
    fn note_end(&mut self, peer: &PeerId, outcome: Result<Result<(), CallError>, JoinError>) -> bool {
        match &outcome {
            Ok(Ok(())) => self.note_failure(peer, ENDED_EARLY),
            Ok(Err(error)) => self.note_failure(peer, error),
            Err(error) if error.is_cancelled() => {}
            Err(error) => self.note_failure(peer, error),
        }
        self.is_holder_lost |=
            matches!(outcome, Ok(Err(CallError::Unreachable { .. } | CallError::Timeout { .. })));
        matches!(outcome, Ok(Err(_)))
    }

    fn note_failure(&mut self, peer: &PeerId, cause: impl std::fmt::Display) {
        tracing::warn!(
            target: "adder", %peer, %cause,
            "cannot send all blocks of an upload to a peer; if it gets the pin, it fetches the rest"
        );
        self.cause = format!("{peer}: {cause}");
    }

    fn too_few(&self, complete: usize) -> ApiError {
        ApiError::TooFewCopies {
            complete,
            wanted: self.destinations.wanted,
            cause: self.cause.clone(),
            is_holder_lost: self.is_holder_lost,
        }
    }
}
