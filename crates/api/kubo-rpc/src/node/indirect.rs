//! The blocks below the caller's recursive pins. No index has them, so the pins are walked, as in Kubo.

use super::{
    dag_walk::{MAX_DISTINCT, check_waiting},
    error::CallError,
    output::{Pieces, produced},
    path::{ContentPath, Root},
    request::Request,
};
use bytes::Bytes;
use cid::Cid;
use cluster_api_server::admission::auth::cluster_for;
use cluster_core::{
    pin::{PinDepth, PinKey},
    ports::content::DagScope,
};
use cluster_gateway::seen::Seen;
use cluster_unixfs::{
    LongCid,
    cid_format::{lengthen, shorten},
    links::{links, may_link},
};
use futures_util::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use std::time::Duration;

/// Without a `timeout`, a search ends after this time. The pinset may have terabytes, and scripts ask before each `pin add`.
const SEARCH_LIMIT: Duration = Duration::from_secs(2);

pub(crate) struct IndirectPins {
    request: Box<Request>,
    roots: BoxStream<'static, Result<Cid, CallError>>,
    root: Cid,
    /// The blocks whose links are yet to be read, and the links that are yet to be returned.
    parents: Vec<LongCid>,
    found: Vec<LongCid>,
    seen: Seen,
    /// Why a part of a pin was left out.
    unread: Option<CallError>,
}

impl IndirectPins {
    pub(crate) fn new(mut request: Box<Request>) -> Box<Self> {
        request.go_offline();
        request.ignore_denylists();
        let pages = cluster_for(&request.head, &request.service.cluster).pinset.requested_pins();
        let recursive = pages.err_into::<CallError>().map_ok(|page| {
            stream::iter(page.into_iter().filter(|pin| pin.depth != PinDepth::DIRECT).map(|pin| Ok(pin.cid)))
        });
        let (root, parents, found) = Default::default();
        Box::new(Self {
            request,
            roots: recursive.try_flatten().boxed(),
            root,
            parents,
            found,
            seen: Seen::up_to(MAX_DISTINCT),
            unread: None,
        })
    }

    async fn next(&mut self) -> Result<Option<LongCid>, CallError> {
        while self.found.is_empty() {
            let Some(parent) = self.parents.pop() else {
                let Some(root) = self.roots.try_next().await? else { return Ok(None) };
                self.root = root;
                self.request.blocks.begin(lengthen(&root), Vec::new(), DagScope::Block);
                self.parents.extend(Some(lengthen(&root)).filter(may_link));
                continue;
            };
            // A pin that is still being fetched must not hide the others.
            let Ok(block) = self.request.block(&parent).await.map_err(|error| self.unread = Some(error))
            else {
                continue;
            };
            self.found.extend(
                links(&parent, &block).unwrap_or_default().into_iter().filter(|link| self.seen.is_new(link)),
            );
            self.parents.extend(self.found.iter().copied().filter(may_link));
            check_waiting(self.parents.len())?;
        }
        Ok(self.found.pop())
    }

    async fn is_recursive(request: &Request, cid: &LongCid) -> Result<bool, CallError> {
        let api = cluster_for(&request.head, &request.service.cluster);
        let Some(cid) = shorten(cid) else {
            return Ok(false);
        };
        Ok(api
            .pinset
            .requested_pin(PinKey::from_cid(&cid))
            .await?
            .is_some_and(|pin| pin.depth != PinDepth::DIRECT))
    }

    /// Streams what `write` makes of each block that has no recursive pin of its own.
    pub(crate) fn list(mut self: Box<Self>, mut write: impl FnMut(Cid) -> Bytes + Send + 'static) -> Pieces {
        produced(|sink| async move {
            while let Some(cid) = self.next().await? {
                if !Self::is_recursive(&self.request, &cid).await?
                    && let Some(cid) = shorten(&cid)
                {
                    sink.send(write(cid)).await;
                }
            }
            self.unread.take().map_or(Ok(()), Err)
        })
    }

    /// Returns a recursive pin that holds `cid`, to which `path` leads.
    pub(crate) async fn root_of(
        mut self: Box<Self>,
        cid: &Cid,
        path: &str,
    ) -> Result<Option<Cid>, CallError> {
        let cid = lengthen(cid);
        if let Root::Cid(first) = ContentPath::parse(path)?.root
            && Self::is_recursive(&self.request, &first).await?
        {
            return Ok(shorten(&first).filter(|_| first != cid));
        }
        let limit = self.request.arguments.time_limit().unwrap_or(SEARCH_LIMIT);
        let search = async {
            if self.request.block(&cid).await.is_ok() {
                while let Some(found) = self.next().await? {
                    if found == cid {
                        return Ok(Some(self.root));
                    }
                }
            }
            Ok(None)
        };
        tokio::time::timeout(limit, search).await.map_err(|_| CallError::SearchCutShort(path.to_owned()))?
    }
}
