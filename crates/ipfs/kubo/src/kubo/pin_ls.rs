//! Uses `pin/ls` to look up the pin status of some CIDs, or to list all recursive or all direct pins.

use super::Kubo;
use crate::{
    answer::PinLsLine,
    lanes::Lane,
    rpc::{Answer, Deadline},
};
use bytes::Bytes;
use cid::Cid;
use cluster_core::{
    PinDepth, parse_cid,
    ports::{
        BoxStream,
        ipfs_connector::{IpfsError, IpfsPin, IpfsPinStatus},
    },
    with_cid_text,
};
use cluster_unixfs::cid_format::lengthen;
use futures_util::TryStreamExt;
use futures_util::{StreamExt, stream};
use tokio::sync::SemaphorePermit;

/// Suffix of Kubo's error message for a CID that has no pin of the requested type.
const NOT_PINNED: &str = "not pinned";

/// Number of CIDs in one request. With more, its first line would be too long for the defaults of a reverse proxy.
const CIDS_PER_REQUEST: usize = 64;

pub(super) fn says_not_pinned(error: &IpfsError) -> bool {
    matches!(error, IpfsError::Api { message, .. } if message.trim_end().ends_with(NOT_PINNED))
}

impl Kubo {
    pub(super) async fn query_pin_status(
        &self,
        cid: Cid,
        depth: PinDepth,
        deadline: Deadline,
    ) -> Result<IpfsPinStatus, IpfsError> {
        let kind = if depth == PinDepth::DIRECT { "direct" } else { "recursive" };
        let path = with_cid_text(&cid, |cid| ["pin/ls?stream=true&arg=", cid, "&type=", kind].concat());
        let turn = self.enter(Lane::Query, &path, deadline).await?;
        match self.read_pin_status(&path, &cid, deadline).await {
            // Kubo says nothing about a denied CID, except in the list of all pins.
            answer if super::block_get::is_denial(&answer) => {
                drop(turn);
                let status =
                    if depth == PinDepth::DIRECT { IpfsPinStatus::Direct } else { IpfsPinStatus::Recursive };
                let is_listed =
                    self.list_pins(status).try_any(|pin| std::future::ready(pin.cid == cid)).await?;
                Ok(if is_listed { status } else { IpfsPinStatus::Unpinned })
            }
            Err(error) if says_not_pinned(&error) => Ok(IpfsPinStatus::Unpinned),
            answer => answer,
        }
    }

    async fn read_pin_status(
        &self,
        path: &str,
        cid: &Cid,
        deadline: Deadline,
    ) -> Result<IpfsPinStatus, IpfsError> {
        let mut answer = self.rpc.open(path, deadline).await?;
        let mut status = None;
        // Drain the response so that the connection can be reused.
        while let Some(line) = answer.next_line(deadline).await? {
            let pin = read_line(&answer, &line)?;
            if pin.cid.hash() == cid.hash() {
                status = Some(pin.status);
            }
        }
        status.ok_or_else(|| answer.bad("it says nothing about the CID"))
    }

    /// Returns whether the daemon says that it lacks the root block of a pin. Its list of pins is in another folder than its
    /// blocks, and outlives the loss of their disk.
    pub(super) async fn has_lost_root(&self, cid: Cid) -> bool {
        matches!(self.holds_block(lengthen(&cid)).await, Ok(false))
            && !Box::pin(self.denies(lengthen(&cid))).await
    }

    pub(super) async fn query_held(&self, pins: Vec<IpfsPin>) -> Result<Vec<IpfsPin>, IpfsError> {
        let mut held = Vec::new();
        for (status, kind) in [(IpfsPinStatus::Recursive, "recursive"), (IpfsPinStatus::Direct, "direct")] {
            let cids = Vec::from_iter(pins.iter().filter(|pin| pin.status == status).map(|pin| pin.cid));
            for cids in cids.chunks(CIDS_PER_REQUEST) {
                let listed = self.list_until_unpinned(cids, kind).await?;
                for &cid in cids {
                    let deadline = Deadline::within(self.request_timeout);
                    let pin = IpfsPin { cid, status };
                    if listed.contains(&pin)
                        || self.query_pin_status(cid, status.depth(), deadline).await? == status
                    {
                        held.push(pin);
                    }
                }
            }
        }
        // A lost disk takes all blocks, so two samples show it.
        let samples = [held.first(), held.iter().skip(1).next_back()].map(|pin| pin.map(|pin| pin.cid));
        for sample in samples.into_iter().flatten() {
            if self.has_lost_root(sample).await {
                let with_root =
                    |pin: IpfsPin| async move { (!self.has_lost_root(pin.cid).await).then_some(pin) };
                return Ok(stream::iter(held).filter_map(with_root).collect().await);
            }
        }
        Ok(held)
    }

    /// Looks up `cids` with one request. Kubo gives up at the first that is not pinned, and says nothing of the rest.
    async fn list_until_unpinned(&self, cids: &[Cid], kind: &str) -> Result<Vec<IpfsPin>, IpfsError> {
        let arguments: String = cids.iter().map(|cid| format!("&arg={cid}")).collect();
        let path = format!("pin/ls?stream=true{arguments}&type={kind}");
        let deadline = Deadline::within(self.request_timeout);
        let _turn = self.enter(Lane::Query, &path, deadline).await?;
        let mut listed = Vec::new();
        let read = async {
            let mut answer = self.rpc.open(&path, deadline).await?;
            while let Some(line) = answer.next_line(deadline).await? {
                listed.push(read_line(&answer, &line)?);
            }
            Ok(())
        };
        match read.await {
            Ok(()) | Err(IpfsError::Api { .. }) => Ok(listed),
            Err(error) => Err(error),
        }
    }

    /// Streams all pins of one kind, holding one line in memory at a time. The timeout restarts each time the next pin
    /// is requested, so a slow consumer cannot trigger it.
    pub(super) fn list_pins(&self, kind: IpfsPinStatus) -> BoxStream<'_, Result<IpfsPin, IpfsError>> {
        let path = match kind {
            IpfsPinStatus::Recursive => "pin/ls?stream=true&type=recursive",
            IpfsPinStatus::Direct => "pin/ls?stream=true&type=direct",
            IpfsPinStatus::Unpinned => return Box::pin(stream::empty()),
        };
        Box::pin(stream::try_unfold(None, move |listing| async move {
            let mut listing = match listing {
                Some(listing) => listing,
                None => self.open_listing(path).await?,
            };
            let deadline = Deadline::within(self.request_timeout);
            match listing.answer.next_line(deadline).await? {
                Some(line) => Ok(Some((read_line(&listing.answer, &line)?, Some(listing)))),
                None => Ok(None),
            }
        }))
    }

    async fn open_listing(&self, path: &'static str) -> Result<Listing<'_>, IpfsError> {
        let deadline = Deadline::within(self.request_timeout);
        let turn = self.enter(Lane::Listing, path, deadline).await?;
        Ok(Listing { answer: self.rpc.open(path, deadline).await?, _turn: turn })
    }
}

/// The state of an in-progress `pin/ls` request.
struct Listing<'a> {
    answer: Answer<'a>,
    _turn: SemaphorePermit<'a>,
}

fn read_line(answer: &Answer<'_>, line: &Bytes) -> Result<IpfsPin, IpfsError> {
    let line: PinLsLine = serde_json::from_slice(line).map_err(|e| answer.bad(e.to_string()))?;
    if let Some(message) = line.message {
        return Err(answer.api(message));
    }
    let cid = line
        .cid
        .and_then(|text| parse_cid(&text).ok())
        .ok_or_else(|| answer.bad("a line has no readable CID"))?;
    let status = match line.kind.as_deref() {
        Some("recursive") => IpfsPinStatus::Recursive,
        Some("direct") => IpfsPinStatus::Direct,
        Some(kind) if kind.starts_with("indirect") => IpfsPinStatus::Unpinned,
        _ => return Err(answer.bad("a line has an unknown type of pin")),
    };
    Ok(IpfsPin { cid, status })
}
