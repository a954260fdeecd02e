//! Tells a follower's pins and blocks from the volunteer's own (reference/followers.md#a-volunteers-machine).

use super::{Kubo, block_get::is_denial};
use crate::{answer::PinLsLine, lanes::Lane, release::Release, rpc::Deadline};
use cid::Cid;
use cluster_core::{
    PeerId, PinDepth, parse_cid,
    ports::{
        BoxStream,
        content::UploadMessage,
        ipfs_connector::{GcItem, IpfsError, PinAuthor},
    },
    shown_blocks::ShownBlocks,
};
use cluster_runtime::blocking;
use futures_util::StreamExt;
use parking_lot::Mutex;
use serde::de::IgnoredAny;
use std::{sync::Arc, time::Duration};

impl Kubo {
    /// Names the pins after the follower. `ipfs pin add` of a pinned CID replaces that name, which shows that the volunteer wants
    /// the pin too.
    #[must_use]
    pub fn naming_pins(self, follower: PeerId) -> Self {
        Self { pin_name: Some(format!("cluster-{follower}")), ..self }
    }

    /// Lists the uploaded blocks in `shown`, until they are collected.
    #[must_use]
    pub fn noting_shown(self, shown: ShownBlocks) -> Self {
        Self { shown: Some(shown), ..self }
    }

    /// Gives the follower's name to a pin of it that has none, and returns whether Kubo then shows that. All blocks must be stored,
    /// because Kubo removes the pin first.
    ///
    /// # Errors
    /// If the daemon does not answer.
    pub async fn name_own_pin(&self, cid: Cid, depth: PinDepth) -> Result<bool, IpfsError> {
        let Some(own_name) = &self.pin_name else { return Ok(false) };
        if self.predates(Release::NAME_OF_ONE_PIN).await {
            return Ok(false);
        }
        if self.name_of_pin(cid).await?.is_some_and(|name| name.is_empty()) {
            let is_recursive = depth != PinDepth::DIRECT;
            let path =
                format!("pin/add?arg={cid}&recursive={is_recursive}&name={own_name}&fast-provide-wait=false");
            // Breaking it off would lose the pin.
            self.object::<IgnoredAny>(Lane::Pin, &path, Deadline::within(Duration::MAX)).await?;
        }
        Ok(self.query_pin_author(cid).await? == PinAuthor::ThisPeer)
    }

    pub(super) async fn query_pin_author(&self, cid: Cid) -> Result<PinAuthor, IpfsError> {
        let Some(own_name) = &self.pin_name else { return Ok(PinAuthor::Unknown) };
        Ok(match self.name_of_pin(cid).await? {
            None => PinAuthor::Nobody,
            Some(name) if name == *own_name => PinAuthor::ThisPeer,
            Some(_) => PinAuthor::Unknown,
        })
    }

    /// Returns `None` if `cid` is not pinned.
    async fn name_of_pin(&self, cid: Cid) -> Result<Option<String>, IpfsError> {
        for kind in ["recursive", "direct"] {
            let path = format!("pin/ls?stream=true&names=true&type={kind}");
            let mut name = self.name_in_list(Lane::Query, &format!("{path}&arg={cid}"), cid).await;
            // Kubo says nothing about a denied CID, except in the list of all pins.
            if is_denial(&name) {
                name = self.name_in_list(Lane::Listing, &path, cid).await;
            }
            match name {
                Ok(None) => {}
                Err(error) if super::pin_ls::says_not_pinned(&error) => {}
                found => return found,
            }
        }
        Ok(None)
    }

    async fn name_in_list(&self, lane: Lane, path: &str, cid: Cid) -> Result<Option<String>, IpfsError> {
        let deadline = || Deadline::within(self.request_timeout);
        let _turn = self.enter(lane, path, deadline()).await?;
        let mut answer = self.rpc.open(path, deadline()).await?;
        let mut name = None;
        while let Some(line) = answer.next_line(deadline()).await? {
            let line: PinLsLine =
                serde_json::from_slice(&line).map_err(|error| answer.bad(error.to_string()))?;
            if let Some(message) = line.message {
                return Err(answer.api(message));
            }
            if line.cid.is_some_and(|text| parse_cid(&text).is_ok_and(|listed| listed == cid)) {
                name = Some(line.name);
            }
        }
        Ok(name)
    }

    /// Returns whether `pin/update` would pass on another name than this peer's, where that matters.
    pub(super) async fn would_inherit_other_name(&self, from: Cid) -> bool {
        self.pin_name.is_some()
            && !matches!(self.query_pin_author(from).await, Ok(PinAuthor::ThisPeer))
            && !self.predates(Release::NAME_OF_ONE_PIN).await
    }

    pub(super) async fn put_and_note(
        &self,
        messages: BoxStream<'static, UploadMessage>,
    ) -> Result<(), IpfsError> {
        let Some(shown) = self.shown.clone() else { return self.put(messages).await };
        let sent = Arc::new(Mutex::new(Vec::new()));
        let noting = sent.clone();
        let note = move |message: &UploadMessage| {
            if let UploadMessage::Block(block) = message {
                noting.lock().push(block.cid);
            }
        };
        // Only an upload that has ended well has verified all its blocks.
        self.put(messages.inspect(note).boxed()).await?;
        // A block without its row is shown again when somebody wants it.
        _ = blocking(move || shown.add(&sent.lock())).await;
        Ok(())
    }

    pub(super) async fn forget_collected(&self, item: &GcItem) {
        if let (Some(shown), GcItem::Removed(cid)) = (self.shown.clone(), item.clone()) {
            _ = blocking(move || shown.remove(&cid)).await;
        }
    }
}
