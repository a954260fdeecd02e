//! One call to the node: its arguments and options, and the content that it may read.

use super::{
    Node,
    error::CallError,
    path::{ContentPath, Found, as_root},
};
use crate::{arguments::Arguments, cid_base::CidBase, error::ProxyError, piped_arguments, service::Service};
use axum::body::Body;
use bytes::Bytes;
use cluster_core::go_duration;
use cluster_gateway::{GatewayParts, blocks::Blocks, error::GatewayError};
use cluster_unixfs::LongCid;
use http::request::Parts;
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};

pub(super) const OFFLINE: &[&str] = &["offline", "local", "L"];

pub(crate) struct Request {
    pub(super) service: Arc<Service>,
    pub(super) node: Arc<Node>,
    pub(super) head: Parts,
    pub(super) arguments: Arguments,
    pub(super) base: CidBase,
    pub(super) content: Arc<GatewayParts>,
    pub(super) blocks: Blocks,
    /// The lock only makes the request `Sync`.
    body: Mutex<Body>,
    is_offline: bool,
}

impl Request {
    /// Makes one that reads for a call that the cluster answers; `None` with Kubo.
    pub(crate) fn beside(service: &Arc<Service>, head: &Parts) -> Result<Option<Box<Self>>, ProxyError> {
        let new =
            |node| Self::new("pin/add", service.clone(), node, head.clone(), Body::empty()).map(Box::new);
        service.node.clone().map(new).transpose()
    }

    /// Returns the block to which `path` leads, after one search at most.
    pub(crate) async fn resolve(&mut self, path: &str) -> Result<cid::Cid, CallError> {
        self.ignore_denylists();
        as_root(&self.find(path).await?.cid)
    }

    pub(super) fn is_offline(&self) -> bool {
        self.is_offline
    }

    /// For calls that keep content and send none of it: a folder can be pinned although one of its files is denied.
    pub(super) fn ignore_denylists(&mut self) {
        Arc::make_mut(&mut self.content).denylist = Default::default();
        self.blocks = Blocks::new(self.content.clone(), false).uncached();
    }

    pub(super) fn new(
        command: &str,
        service: Arc<Service>,
        node: Arc<Node>,
        head: Parts,
        body: Body,
    ) -> Result<Self, ProxyError> {
        let arguments = Arguments::after(command.split('/').count(), &head.uri);
        arguments.check_switches(OFFLINE)?;
        let content = node.online.clone();
        let is_offline = arguments.switch(OFFLINE) == Some(true);
        let base = CidBase::of(&arguments)?;
        let blocks = Blocks::new(content.clone(), false);
        let mut request =
            Self { service, node, head, arguments, base, content, blocks, body: body.into(), is_offline };
        if is_offline {
            request.go_offline();
        }
        Ok(request)
    }

    /// From now on, nobody outside of the cluster is asked, and no cached block passes for a stored one.
    pub(super) fn go_offline(&mut self) {
        self.content = self.node.offline.clone();
        self.is_offline = true;
        self.blocks = Blocks::new(self.content.clone(), false).uncached();
    }

    pub(super) fn take_body(&self) -> Body {
        std::mem::take(&mut self.body.lock())
    }

    /// Returns the arguments, also those from the client's standard input. There is at least one.
    pub(super) async fn all(&self, name: &'static str) -> Result<Vec<String>, CallError> {
        let mut all = self.arguments.plain();
        all.extend(piped_arguments::read(&self.head, self.take_body()).await?);
        if all.is_empty() { Err(ProxyError::Missing { name }.into()) } else { Ok(all) }
    }

    /// Returns the first argument. Kubo, too, passes over further ones.
    pub(super) async fn first(&self, name: &'static str) -> Result<String, CallError> {
        Ok(self.all(name).await?.swap_remove(0))
    }

    pub(super) fn switch(&self, names: &[&'static str]) -> Result<Option<bool>, CallError> {
        self.arguments.check_switches(names)?;
        Ok(self.arguments.switch(names))
    }

    pub(super) fn is_on(&self, names: &[&'static str]) -> Result<bool, CallError> {
        Ok(self.switch(names)? == Some(true))
    }

    pub(super) fn duration(&self, names: &[&'static str]) -> Result<Option<Duration>, CallError> {
        let parse = |text| go_duration::parse(text).map_err(|_| CallError::invalid(names[0], text));
        self.arguments.text(names).map(parse).transpose()
    }

    /// Writes a CID as the client wants it.
    pub(super) fn text_of(&self, cid: &LongCid) -> String {
        self.base.rewrite(cid.to_string())
    }

    pub(super) fn check_allowed(&self, cid: &LongCid) -> Result<(), CallError> {
        if self.content.denylist.denies_block(cid) { Err(GatewayError::Denied.into()) } else { Ok(()) }
    }

    pub(super) async fn find(&mut self, path: &str) -> Result<Found, CallError> {
        let found = Box::pin(ContentPath::parse(path)?.follow(&self.content, &mut self.blocks)).await?;
        self.check_allowed(&found.cid).map(|()| found)
    }

    pub(super) async fn block(&mut self, cid: &LongCid) -> Result<Bytes, CallError> {
        // Inlined and repeated blocks come without a wait, and a walk over them would keep the thread.
        tokio::task::consume_budget().await;
        Ok(self.blocks.get(*cid).await?)
    }

    /// Reads the block at which, or in which, `path` ends.
    pub(super) async fn block_at(&mut self, path: &str) -> Result<(LongCid, Bytes), CallError> {
        let cid = self.find(path).await?.cid;
        Ok((cid, self.block(&cid).await?))
    }
}
