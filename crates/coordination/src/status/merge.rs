//! Merges the statuses of several peers by CID. All streams are read side by side in key order, so that memory use does
//! not grow with the pinset (reference/rest-api.md#endpoints).

mod sorting;

use crate::pinset_reader::pages::{FIRST_PAGE, PAGE};
use cluster_core::{
    Multiaddr, PeerId, Pin, PinKey, TrackerStatus,
    ports::{
        BoxStream,
        cluster_api::{ApiError, GlobalPinStatus, LocalPinStatus, PinStatusOnPeer},
        rpc::CallError,
    },
};
use futures_util::{TryStreamExt, future::join_all, stream};
pub(crate) use sorting::Statuses;
use sorting::in_key_order;
use std::{collections::VecDeque, path::PathBuf};
use tokio::sync::mpsc;

/// Number of merged pages buffered for a slow client. Reading from the members pauses while the buffer is full.
const AHEAD: usize = 1;

/// A stream of pins in key order, in pages.
pub(crate) type Pins = BoxStream<'static, Result<Vec<Pin>, ApiError>>;

/// Lists the pins that a peer should hold, after the given key.
pub(crate) type StandIn = Box<dyn FnOnce(Option<PinKey>) -> Pins + Send>;

/// One input of the merge: a peer's reply to a status query.
pub(crate) struct Source {
    /// A placeholder status identifying the peer, used to report an error for the remaining CIDs if its stream fails.
    pub(crate) template: PinStatusOnPeer,
    /// Whether the peer is a member. The failure of any other peer concerns only the pins allocated to it.
    pub(crate) is_member: bool,
    /// Whether the peer sends its statuses in key order.
    pub(crate) ordered: bool,
    /// The pages that the peer sends.
    pub(crate) statuses: Statuses,
    /// The pins to list if the peer fails, even if no other peer lists them.
    pub(crate) stand_in: Option<StandIn>,
}

/// Merges the statuses of the peers. From the point where a peer fails, its status is `cluster_error`; a peer that
/// refuses the call is left out. Answers that are not in key order are sorted first. If an answer is too large for
/// memory, it is sorted in files in the folder `scratch`.
pub(crate) fn merge(
    mut sources: Vec<Source>,
    scratch: PathBuf,
) -> BoxStream<'static, Result<Vec<GlobalPinStatus>, ApiError>> {
    sources.sort_by_cached_key(|source| source.template.peer.to_base58());
    let (sender, mut pages) = mpsc::channel(AHEAD);
    // This task ends once the receiver is dropped: sending fails, and the members' streams are dropped as well.
    cluster_runtime::spawn(async move {
        let inputs = join_all(sources.into_iter().map(|source| Input::open(source, scratch.clone()))).await;
        let mut merging = Merging { inputs };
        let mut limit = FIRST_PAGE;
        loop {
            let page = merging.next_page(limit).await;
            limit = PAGE;
            if page.is_empty() {
                // An empty page marks the end of the input.
                if let Some(error) = merging.end() {
                    let _ = sender.send(Err(error)).await;
                }
                return;
            }
            if sender.send(Ok(page)).await.is_err() {
                return;
            }
        }
    });
    Box::pin(stream::poll_fn(move |context| pages.poll_recv(context)))
}

struct Merging {
    inputs: Vec<Input>,
}

impl Merging {
    /// Returns an error if the merged list may be missing CIDs: a stand-in failed, or no member sent a complete reply.
    fn end(&mut self) -> Option<ApiError> {
        if let Some(error) = self.inputs.iter_mut().find_map(|input| input.broken.take()) {
            return Some(error);
        }
        if self.inputs.iter().any(|input| input.is_member && input.is_complete) {
            return None;
        }
        let message = self.inputs.iter().find_map(|input| input.failed.clone())?;
        Some(CallError::Failed { message }.into())
    }

    async fn next_page(&mut self, limit: usize) -> Vec<GlobalPinStatus> {
        let mut page = Vec::with_capacity(limit);
        while page.len() < limit {
            for input in &mut self.inputs {
                input.fill().await;
            }
            let Some(key) = self.inputs.iter().filter_map(|i| Some(&i.ahead.front()?.0)).min().cloned()
            else {
                break;
            };
            page.push(self.take(&key));
        }
        page
    }

    /// Removes the status of `key` from each member's stream and combines them. The pin's details come from the first
    /// status found.
    fn take(&mut self, key: &PinKey) -> GlobalPinStatus {
        let mut pin = None;
        let mut peers = Vec::with_capacity(self.inputs.len());
        let mut absent = Vec::new();
        for input in &mut self.inputs {
            if let Some((_, status)) = input.ahead.pop_front_if(|(front, _)| front == key) {
                pin.get_or_insert((status.pin, status.created));
                peers.push(status.on_peer);
            } else if let Some(error) = &input.failed {
                peers.push(failed(&input.template, error));
                absent.extend((!input.is_member).then_some(input.template.peer));
            }
        }
        let (pin, created) = pin.unwrap_or_else(|| (bare(key), cluster_runtime::now()));
        peers.retain(|status| !absent.contains(&status.peer) || pin.allocations.contains(&status.peer));
        GlobalPinStatus { pin, created, peers, shards: None }
    }
}

/// Builds the error status shown for a member that did not reply.
pub(crate) fn failed(template: &PinStatusOnPeer, error: &str) -> PinStatusOnPeer {
    PinStatusOnPeer {
        status: TrackerStatus::ClusterError,
        // libp2p reports a failed dial on several lines, but a status has one.
        error: error.replace('\n', ""),
        timestamp: cluster_runtime::now(),
        ..template.clone()
    }
}

/// Combines a pin of the local pinset with its status on a peer.
pub(crate) fn of_pin(pin: Pin, on_peer: PinStatusOnPeer) -> LocalPinStatus {
    let created = pin.created_millis().unwrap_or(on_peer.timestamp);
    LocalPinStatus { pin, created, on_peer }
}

/// The read state of one peer's stream of statuses.
struct Input {
    template: PinStatusOnPeer,
    is_member: bool,
    rest: Rest,
    stand_in: Option<StandIn>,
    ahead: VecDeque<(PinKey, LocalPinStatus)>,
    /// The last key that the peer has sent.
    last: Option<PinKey>,
    failed: Option<String>,
    /// The error that ended the stand-in.
    broken: Option<ApiError>,
    /// Whether the stream was read to the end without an error.
    is_complete: bool,
}

/// Where the next statuses of an input come from.
enum Rest {
    Peer(Statuses),
    /// The pins that the failed peer has not reported on, and the status that they all get.
    StandIn(Pins, Box<PinStatusOnPeer>),
    Nothing,
}

impl Input {
    async fn open(source: Source, scratch: PathBuf) -> Self {
        let Source { template, is_member, ordered, statuses, stand_in } = source;
        let (statuses, failure) =
            if ordered { (statuses, None) } else { in_key_order(statuses, scratch).await };
        let mut input = Self {
            template,
            is_member,
            rest: Rest::Peer(statuses),
            stand_in,
            ahead: VecDeque::new(),
            last: None,
            failed: None,
            broken: None,
            is_complete: false,
        };
        // An unsorted reply that was cut short may lack any CID, so its error counts from the first CID on.
        if let Some(error) = failure {
            input.on_failure(&error);
        }
        input.fill().await;
        input
    }

    /// Refills `ahead` with the next page if it is empty.
    async fn fill(&mut self) {
        while self.ahead.is_empty() {
            match &mut self.rest {
                Rest::Nothing => return,
                Rest::Peer(statuses) => match statuses.try_next().await {
                    Ok(Some(page)) => {
                        self.ahead.extend(page.into_iter().map(|s| (s.pin.key(), s)));
                        self.last = self.ahead.back().map(|(key, _)| key.clone()).or(self.last.take());
                    }
                    Ok(None) => {
                        self.rest = Rest::Nothing;
                        self.is_complete = self.failed.is_none();
                    }
                    Err(error) => {
                        self.rest = Rest::Nothing;
                        self.on_failure(&error);
                    }
                },
                Rest::StandIn(pins, status) => match pins.try_next().await {
                    Ok(Some(page)) => {
                        self.ahead
                            .extend(page.into_iter().map(|pin| (pin.key(), of_pin(pin, (**status).clone()))));
                    }
                    ended => (self.rest, self.broken) = (Rest::Nothing, ended.err()),
                },
            }
        }
    }

    fn on_failure(&mut self, error: &CallError) {
        if matches!(error, CallError::Refused { .. }) {
            self.rest = Rest::Nothing;
            return;
        }
        let error = self.failed.insert(error.to_string());
        if let Some(stand_in) = self.stand_in.take() {
            self.rest = Rest::StandIn(stand_in(self.last.take()), Box::new(failed(&self.template, error)));
        }
    }
}

/// Builds a `PinStatusOnPeer` that only identifies the member. The caller fills in the pin's status.
pub(crate) fn template(
    peer: PeerId,
    peername: String,
    ipfs: Option<(PeerId, Vec<Multiaddr>)>,
) -> PinStatusOnPeer {
    let (ipfs_peer_id, ipfs_peer_addresses) =
        ipfs.map(|(id, addresses)| (Some(id), addresses)).unwrap_or_default();
    PinStatusOnPeer {
        peer,
        peername: peername.into(),
        ipfs_peer_id,
        ipfs_peer_addresses: ipfs_peer_addresses.into(),
        status: TrackerStatus::Undefined,
        timestamp: cluster_runtime::now(),
        error: String::new(),
        attempt_count: 0,
        priority_pin: false,
        surplus: String::new(),
        size: 0,
        verified: None,
        activity: None,
    }
}

/// Makes a pin without options, for a CID that is not in the pinset.
pub(crate) fn bare(key: &PinKey) -> Pin {
    Pin::new(key.cid())
}

#[cfg(test)]
mod tests;
