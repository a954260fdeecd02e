//! Merges the statuses of all members by CID. All streams are read side by side in key order, so that memory use does
//! not grow with the pinset (reference/rest-api.md#endpoints).

mod sorting;

use cluster_core::{
    Multiaddr, PeerId, PinKey, TrackerStatus,
    ports::{
        BoxStream,
        cluster_api::{ApiError, GlobalPinStatus, LocalPinStatus, PinStatusOnPeer},
        rpc::CallError,
    },
};
use futures_util::{StreamExt, future::join_all, stream};
use sorting::{Statuses, in_key_order};
use std::{collections::VecDeque, path::PathBuf};
use tokio::sync::mpsc;

/// Maximum number of CIDs per page of merged statuses.
const PAGE: usize = 1024;
/// Maximum number of CIDs in the first page, kept small so that the client gets its first results quickly.
const FIRST_PAGE: usize = 32;

/// Number of merged pages buffered for a slow client. Reading from the members pauses while the buffer is full.
const AHEAD: usize = 1;

/// One input of the merge: a cluster member's reply to a status query.
pub(crate) struct Source {
    /// A placeholder status identifying the member, used to report an error for the remaining CIDs if its stream fails.
    pub(crate) template: PinStatusOnPeer,
    /// Whether the member sends its statuses in key order.
    pub(crate) ordered: bool,
    /// The pages that the member sends.
    pub(crate) statuses: Statuses,
}

/// Merges the statuses of the members. From the point where a member fails, its status is `cluster_error`; a member
/// that refuses the call is left out. Answers that are not in key order are sorted first. If an answer is too large for
/// memory, it is sorted in files in the folder `scratch`.
pub(crate) fn merge(
    mut sources: Vec<Source>,
    scratch: PathBuf,
) -> BoxStream<'static, Result<Vec<GlobalPinStatus>, ApiError>> {
    sources.sort_by_cached_key(|source| source.template.peer.to_base58());
    let (sender, mut pages) = mpsc::channel(AHEAD);
    // This task ends once the receiver is dropped: sending fails, and the members' streams are dropped as well.
    tokio::spawn(async move {
        let inputs = join_all(sources.into_iter().map(|source| Input::open(source, scratch.clone()))).await;
        let mut merging = Merging { inputs };
        let mut limit = FIRST_PAGE;
        loop {
            let page = merging.next_page(limit).await;
            limit = PAGE;
            if page.is_empty() {
                // An empty page marks the end of the input. Report an error if no member sent a complete reply.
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
    /// Returns an error if no member sent a complete reply, because the merged list may then be missing CIDs.
    fn end(&self) -> Option<ApiError> {
        if self.inputs.iter().any(|input| input.is_complete) {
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
        for input in &mut self.inputs {
            if let Some((_, status)) = input.ahead.pop_front_if(|(front, _)| front == key) {
                pin.get_or_insert((status.pin, status.created));
                peers.push(status.on_peer);
            } else if let Some(error) = &input.failed {
                peers.push(failed(&input.template, error));
            }
        }
        let (pin, created) = pin.unwrap_or_else(|| (crate::status::bare(key), cluster_runtime::now()));
        GlobalPinStatus { pin, created, peers }
    }
}

/// Builds the error status shown for a member that did not reply.
pub(crate) fn failed(template: &PinStatusOnPeer, error: &str) -> PinStatusOnPeer {
    PinStatusOnPeer {
        status: TrackerStatus::ClusterError,
        error: error.to_owned(),
        timestamp: cluster_runtime::now(),
        ..template.clone()
    }
}

/// The read state of one member's stream of statuses.
struct Input {
    template: PinStatusOnPeer,
    rest: Option<Statuses>,
    ahead: VecDeque<(PinKey, LocalPinStatus)>,
    failed: Option<String>,
    /// Whether the stream was read to the end without an error.
    is_complete: bool,
}

impl Input {
    async fn open(source: Source, scratch: PathBuf) -> Self {
        let Source { template, ordered, statuses } = source;
        let (statuses, failure) =
            if ordered { (statuses, None) } else { in_key_order(statuses, scratch).await };
        // An unsorted reply that was cut short may lack any CID, so its error counts from the first CID on.
        let (rest, failed) = match failure {
            Some(CallError::Refused { .. }) => (None, None),
            failure => (Some(statuses), failure.map(|error| error.to_string())),
        };
        let mut input = Self { template, rest, ahead: VecDeque::new(), failed, is_complete: false };
        input.fill().await;
        input
    }

    /// Refills `ahead` with the member's next page if it is empty.
    async fn fill(&mut self) {
        while self.ahead.is_empty()
            && let Some(rest) = &mut self.rest
        {
            match rest.next().await {
                Some(Ok(page)) => self.ahead.extend(page.into_iter().map(|s| (s.pin.key(), s))),
                None => {
                    self.rest = None;
                    self.is_complete = self.failed.is_none();
                }
                Some(Err(CallError::Refused { .. })) => self.rest = None,
                Some(Err(error)) => {
                    self.failed = Some(error.to_string());
                    self.rest = None;
                }
            }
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
    }
}

#[cfg(test)]
mod tests;
