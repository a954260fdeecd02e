//! The option `fast-provide-wait`: holds an answer back until strangers can find the new roots.

use super::{Node, error::CallError, output::within};
use crate::{arguments::Arguments, service::Service};
use cluster_api_server::upload::reports::Reports;
use cluster_core::ports::add_api::AddReport;
use cluster_unixfs::{
    LongCid,
    cid_format::{self, inlined, shorten},
};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// Enough for a slow lookup and slow servers.
const WAIT_LIMIT: Duration = Duration::from_secs(120);

/// The pause between searches for a root that is not here.
const LOOK_EVERY: Duration = Duration::from_secs(2);

const ROOTS_AT_ONCE: usize = 8;

#[derive(Clone)]
pub(crate) struct ProvideWait(Arc<Node>);

impl ProvideWait {
    /// `None` if the call does not wait. Like a Kubo without a DHT, a private node has nothing to wait for.
    pub(crate) fn of(service: &Service, arguments: &Arguments) -> Option<Self> {
        let is_asked = arguments.switch(&["fast-provide-wait"]) == Some(true)
            && arguments.switch(&["fast-provide-root"]) != Some(false);
        service.node.clone().filter(|node| is_asked && node.parts.swarm.is_some()).map(Self)
    }

    pub(super) async fn until_found(&self, roots: Vec<LongCid>) -> Result<(), CallError> {
        let all =
            stream::iter(roots).map(Ok).try_for_each_concurrent(ROOTS_AT_ONCE, |root| self.provide(root));
        let outcome = within(Some(Instant::now() + WAIT_LIMIT), Box::pin(all)).await;
        outcome.map_err(|error| CallError::During("fast-provide".to_owned(), error.into()))
    }

    /// For calls whose success means only that the pin is stored.
    pub(crate) async fn until_found_or_warn(&self, roots: Vec<LongCid>) {
        if let Err(error) = self.until_found(roots).await {
            tracing::warn!(target: "ipfsproxy", %error, "cannot announce new content at once; it stays queued");
        }
    }

    /// Holds back the report of an upload's root.
    pub(crate) fn follow(self, reports: Reports) -> Reports {
        let held = reports.and_then(move |report| {
            let this = self.clone();
            async move {
                if let AddReport::Added(entry) = &report
                    && entry.copies.is_some()
                {
                    this.until_found_or_warn(Vec::from_iter(cid_format::parse(&entry.cid))).await;
                }
                Ok(report)
            }
        });
        held.boxed()
    }

    async fn provide(&self, root: LongCid) -> Result<(), CallError> {
        let content = &self.0.online;
        let is_offered = inlined(&root).is_none() && !content.denylist.denies_block(&root);
        let Some(cid) = shorten(&root).filter(|_| is_offered) else { return Ok(()) };
        // The pin may be on other peers, and each announces only what it has.
        while !content.local.has_block(root).await? {
            if content.public.as_ref().ok_or(CallError::NotPublic)?.providers(cid).next().await.is_some() {
                return Ok(());
            }
            sleep(LOOK_EVERY).await;
        }
        self.0.swarm()?.announce_now(cid).await.map_err(CallError::Announce)
    }
}
