//! Pins CIDs with `pin/add`, reporting progress and detecting stalls.
//!
//! Rare steps are boxed, so that they do not enlarge the future of every pin.

use super::{Kubo, pin_update::Updated};
use crate::{
    answer::PinAddLine,
    lanes::Lane,
    rpc::{Answer, Deadline},
};
use bytes::Bytes;
use cid::Cid;
use cluster_core::{
    PinDepth, parse_cid,
    ports::ipfs_connector::{IpfsError, IpfsPinRequest, PinProgress, ProgressSink},
    with_cid_text,
};
use cluster_unixfs::cid_format::lengthen;
use futures_util::future::{Either, select};
use std::time::Duration;
use tokio::{sync::broadcast, time::Instant};

/// How long to spend draining the response after a successful pin. The connection can only be reused if the response
/// ends in time.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// If a pin request waits longer than this for a connection, the connector checks again whether the CID is already
/// pinned, since another client may have pinned it in the meantime.
const RECHECK_AFTER: Duration = Duration::from_secs(1);

/// How often to check whether a pin that has made no progress is blocked by a garbage collection.
const COLLECTION_CHECK_INTERVAL: Duration = Duration::from_secs(5);

impl Kubo {
    /// Pins a CID unless it is pinned already. `pin/add` is never called for an existing recursive pin, unless its root
    /// block is lost: since 0.26 Kubo
    /// first removes such a pin, then walks the whole graph, and then adds it again without its name. If the walk
    /// fails, the pin is gone, and the next garbage collection may remove the only copy of the content.
    pub(super) async fn ensure_pin(
        &self,
        request: IpfsPinRequest,
        sink: ProgressSink,
    ) -> Result<(), IpfsError> {
        let pinned = self.pin_unless_held(&request, &sink).await;
        if let (Some(metrics), Err(_)) = (&self.metrics, &pinned) {
            metrics.pin_add_errors.inc();
        }
        if pinned.is_err() {
            Box::pin(self.note_given_up(request.cid, request.depth)).await;
        }
        pinned
    }

    async fn pin_unless_held(&self, request: &IpfsPinRequest, sink: &ProgressSink) -> Result<(), IpfsError> {
        if self.holds(request).await? {
            return Ok(());
        }
        let checked = Instant::now();
        let mut path = pin_add_path(request);
        path.extend(self.pin_name.iter().flat_map(|name| ["&name=", name]));
        // No deadline is needed: each pin ahead in the queue either finishes or is aborted when it stalls.
        let _turn = self.enter(Lane::Pin, &path, Deadline::within(Duration::MAX)).await?;
        if checked.elapsed() > RECHECK_AFTER && self.holds(request).await? {
            return Ok(());
        }
        sink(PinProgress::default());
        if let Some(metrics) = &self.metrics {
            metrics.pin_add.inc();
        }
        self.make_pin(&path, request, sink).await
    }

    /// Returns whether the daemon already has the pin. The query is also limited by `pin_timeout`, so that an
    /// unresponsive daemon fails the request as quickly as a stalled `pin/add` would.
    async fn holds(&self, request: &IpfsPinRequest) -> Result<bool, IpfsError> {
        let deadline =
            Deadline::within(self.request_timeout).sooner(Deadline::progress_within(self.pin_timeout));
        let status = self.query_pin_status(request.cid, request.depth, deadline).await?;
        Ok(status.satisfies(request.depth) && !self.has_lost_root(request.cid).await)
    }

    async fn make_pin(
        &self,
        path: &str,
        request: &IpfsPinRequest,
        sink: &ProgressSink,
    ) -> Result<(), IpfsError> {
        if request.origins.is_empty() {
            return self.update_or_add(path, request, sink).await;
        }
        // Stop connecting to origins as soon as pinning finishes.
        let pinning = Box::pin(self.update_or_add(path, request, sink));
        match select(pinning, Box::pin(self.connect_origins(&request.origins))).await {
            Either::Left((outcome, _)) => outcome,
            Either::Right(((), pinning)) => pinning.await,
        }
    }

    async fn update_or_add(
        &self,
        path: &str,
        request: &IpfsPinRequest,
        sink: &ProgressSink,
    ) -> Result<(), IpfsError> {
        let updated = match request.update_from {
            Some(_) => Box::pin(self.update_pin(request)).await,
            None => Updated::NothingToStartFrom,
        };
        let is_pinned = match updated {
            Updated::Yes => true,
            Updated::NothingToStartFrom => false,
            // The update may have succeeded with only its response lost, so check for the pin.
            Updated::Failed => self.holds(request).await?,
        };
        if is_pinned {
            return Ok(());
        }
        let mut stored = self.stored_roots.subscribe();
        loop {
            tokio::select! {
                outcome = self.follow_pin(path, &request.cid, sink) => return outcome,
                () = until_stored(&mut stored, &request.cid) => {}
            }
            // The root block has just been uploaded to the daemon. A running `pin/add` only waits for blocks from the
            // network and would not notice, so restart it unless the CID is pinned by now.
            if self.holds(request).await? {
                return Ok(());
            }
        }
    }

    /// Calls `pin/add` and reports its progress until it finishes. Fails if neither the block count nor the byte count
    /// grows for `pin_timeout`, unless the pin is blocked by a garbage collection.
    pub(super) async fn follow_pin(
        &self,
        path: &str,
        cid: &Cid,
        sink: &ProgressSink,
    ) -> Result<(), IpfsError> {
        let mut deadline = Deadline::progress_within(self.pin_timeout);
        let mut answer = self.rpc.open(path, deadline).await?;
        let mut watch = ProgressWatch::default();
        let check_interval = COLLECTION_CHECK_INTERVAL.min(self.pin_timeout / 4);
        let mut check_at = Instant::now() + check_interval;
        while let Some(line) = answer.next_line(deadline).await? {
            match watch.take(&answer, &line, cid)? {
                LineMeaning::Growth => {
                    deadline = Deadline::progress_within(self.pin_timeout);
                    sink(watch.progress.clone());
                }
                LineMeaning::Nothing if watch.has_begun() || Instant::now() < check_at => {}
                LineMeaning::Nothing => {
                    // If the daemon has the root block, it reports progress as soon as it starts pinning. So zero
                    // progress with the root present means the pin has not started, which only a garbage collection can
                    // cause.
                    let waits = Box::pin(self.holds_block(lengthen(cid))).await.unwrap_or(false);
                    if waits {
                        deadline = Deadline::progress_within(self.pin_timeout);
                    }
                    if waits != std::mem::replace(&mut watch.progress.waits_for_garbage_collection, waits) {
                        sink(watch.progress.clone());
                    }
                    check_at = Instant::now() + check_interval;
                }
                LineMeaning::Pinned => {
                    // Kubo gives its final count just before.
                    if watch.progress.bytes.is_some() {
                        sink(PinProgress { total: watch.progress.bytes, ..watch.progress.clone() });
                    }
                    return drain(&mut answer).await;
                }
            }
        }
        Err(answer.bad("it ended without saying that the pin is made"))
    }
}

/// Waits until the `stored` channel reports that the root block `cid` has been uploaded to the daemon.
async fn until_stored(stored: &mut broadcast::Receiver<Cid>, cid: &Cid) {
    while stored.recv().await.is_ok_and(|root| root.hash() != cid.hash()) {}
}

/// Builds the `pin/add` request path, with the same arguments as Go IPFS Cluster plus `fast-provide-wait`
/// (reference/behaviour.md#calls-to-ipfs).
fn pin_add_path(request: &IpfsPinRequest) -> String {
    let depth = match request.depth {
        PinDepth::DIRECT => "recursive=false".to_owned(),
        PinDepth(depth) if depth > 0 => format!("max-depth={depth}&recursive=true"),
        _ => "recursive=true".to_owned(),
    };
    // Kubo can be configured to block until it has announced the content to the network. It reports no progress
    // meanwhile, which would look like a stall, so disable the wait with `fast-provide-wait=false`.
    let options = "&progress=true&fast-provide-wait=false";
    with_cid_text(&request.cid, |cid| ["pin/add?arg=", cid, "&", &depth, options].concat())
}

/// Drains the response of a successful `pin/add` so that the connection can be reused. A late error from the daemon
/// fails the pin; other errors are ignored.
async fn drain(answer: &mut Answer<'_>) -> Result<(), IpfsError> {
    let deadline = Deadline::within(DRAIN_TIMEOUT);
    loop {
        match answer.next_line(deadline).await {
            Ok(Some(_)) => {}
            Err(error @ (IpfsError::Api { .. } | IpfsError::DiskFull { .. })) => return Err(error),
            Ok(None) | Err(_) => return Ok(()),
        }
    }
}

/// The meaning of one line of a `pin/add` response.
enum LineMeaning {
    Nothing,
    Growth,
    Pinned,
}

/// Tracks the progress of a `pin/add` request: the highest block and byte counts reported so far.
#[derive(Default)]
struct ProgressWatch {
    progress: PinProgress,
}

impl ProgressWatch {
    fn has_begun(&self) -> bool {
        self.progress.blocks > 0
    }

    fn take(&mut self, answer: &Answer<'_>, line: &Bytes, cid: &Cid) -> Result<LineMeaning, IpfsError> {
        // A line normally holds one JSON object, but may hold several if the daemon omits the newlines between them.
        let mut seen = LineMeaning::Nothing;
        for object in serde_json::Deserializer::from_slice(line).into_iter::<PinAddLine>() {
            let object = object.map_err(|e| answer.bad(e.to_string()))?;
            if let Some(message) = object.message {
                return Err(answer.api(message));
            }
            if let Some(pins) = object.pins {
                let ours = |text: &String| parse_cid(text).is_ok_and(|pin| pin.hash() == cid.hash());
                return if pins.iter().any(ours) {
                    Ok(LineMeaning::Pinned)
                } else {
                    Err(answer.bad("it says that something else is pinned"))
                };
            }
            if self.grow(object.progress, object.bytes) {
                seen = LineMeaning::Growth;
            }
        }
        Ok(seen)
    }

    fn grow(&mut self, blocks: Option<u64>, bytes: Option<u64>) -> bool {
        let grown = PinProgress {
            blocks: blocks.unwrap_or(0).max(self.progress.blocks),
            bytes: bytes.max(self.progress.bytes),
            ..PinProgress::default()
        };
        let grew = grown.blocks > self.progress.blocks
            || grown.bytes.unwrap_or(0) > self.progress.bytes.unwrap_or(0);
        if grew {
            self.progress = grown;
        }
        grew
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path(depth: i32) -> String {
        let cid = "bafkqaaa".parse().unwrap();
        pin_add_path(&IpfsPinRequest {
            cid,
            depth: PinDepth(depth),
            origins: Vec::new(),
            update_from: None,
            holders: Default::default(),
        })
    }

    #[test]
    fn sends_the_arguments_of_the_depth() {
        assert_eq!(path(-1), "pin/add?arg=bafkqaaa&recursive=true&progress=true&fast-provide-wait=false");
        assert_eq!(path(-7), "pin/add?arg=bafkqaaa&recursive=true&progress=true&fast-provide-wait=false");
        assert_eq!(path(0), "pin/add?arg=bafkqaaa&recursive=false&progress=true&fast-provide-wait=false");
        assert_eq!(
            path(2),
            "pin/add?arg=bafkqaaa&max-depth=2&recursive=true&progress=true&fast-provide-wait=false"
        );
    }

    #[test]
    fn counts_growth_of_either_number_and_nothing_else() {
        let mut watch = ProgressWatch::default();
        assert!(!watch.grow(None, None));
        assert!(!watch.grow(Some(0), Some(0)));
        assert!(watch.grow(Some(1), None));
        assert!(!watch.grow(Some(1), None));
        assert!(watch.grow(Some(1), Some(10)));
        assert!(watch.grow(Some(1), Some(11)));
        assert!(!watch.grow(Some(0), Some(11)));
        assert_eq!(watch.progress, PinProgress { blocks: 1, bytes: Some(11), ..PinProgress::default() });
    }
}
