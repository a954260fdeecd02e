//! The read session of one response, behind the denylists.

use crate::{GatewayParts, error::GatewayError};
use bytes::Bytes;
use cluster_core::ports::content::{DagScope, Selector};
use cluster_fetch::{Outage, Outgoing, ReadAhead, ReadFailure, ReadSession};
use cluster_unixfs::LongCid;
use std::{ops::Range, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep_until};

/// Long enough for a cut link to be replaced by a relay.
const HOLDERS_TIMEOUT: Duration = Duration::from_secs(9);

/// A read that has taken less is not given up: it may come from this peer's disk, or from a surplus copy.
const MIN_WAIT: Duration = Duration::from_secs(4);

/// Reads blocks from this peer, or else from others. Each is checked against the denylists when it is taken, so it does not
/// matter what was cached or read ahead. A clone does not read ahead.
pub struct Blocks {
    parts: Arc<GatewayParts>,
    session: ReadSession,
    selector: Option<Arc<Selector>>,
    ahead: Option<Box<ReadAhead>>,
    /// The block that is being sent.
    outgoing: Option<Box<Outgoing>>,
    /// A read that is waiting at this time fails if no holder can be reached.
    holders_deadline: Instant,
}

impl Clone for Blocks {
    fn clone(&self) -> Self {
        Self { selector: self.selector.clone(), ..Self::of(self.parts.clone(), self.session.clone()) }
    }
}

impl Blocks {
    /// Creates a reader for one response. With `only_local`, it reads only what this peer stores.
    pub fn new(parts: Arc<GatewayParts>, only_local: bool) -> Self {
        let session = parts.reader.session(None).with_outside(parts.strangers.clone());
        Self::of(parts, if only_local { session.only_local() } else { session })
    }

    /// For a call that relies on each block being stored somewhere.
    #[must_use]
    pub fn uncached(&self) -> Self {
        Self::of(self.parts.clone(), self.session.clone().uncached())
    }

    fn of(parts: Arc<GatewayParts>, session: ReadSession) -> Self {
        Self {
            parts,
            session,
            selector: None,
            ahead: None,
            outgoing: None,
            holders_deadline: Instant::now() + HOLDERS_TIMEOUT,
        }
    }

    /// Says that `path` below `root` is followed next, and what is likely to be read at its end.
    pub fn begin(&mut self, root: LongCid, path: Vec<u8>, scope: DagScope) {
        self.session = self.session.below(root);
        self.ahead = None;
        self.selector = Some(Arc::new(Selector { root, path, scope }));
    }

    /// Says that `root` is read next, and then `scope` below it.
    pub fn read_ahead(&mut self, root: &LongCid, scope: DagScope) {
        self.ahead = Some(self.session.read_ahead(root, scope).into());
    }

    /// Reads a block, which may be inlined in its CID.
    pub async fn get(&mut self, cid: LongCid) -> Result<Bytes, GatewayError> {
        if self.parts.denylist.denies_block(&cid) {
            return Err(GatewayError::Denied);
        }
        if let Some(block) = cluster_unixfs::cid_format::built_in(&cid) {
            return Ok(block.into());
        }
        let session = &self.session;
        let deadline = self.holders_deadline;
        let is_first = self.selector.as_ref().is_some_and(|selector| selector.root == cid);
        let searches_outside = self.parts.strangers.is_some();
        let read = async {
            match (&mut self.ahead, &self.selector) {
                (Some(ahead), _) => ahead.get(cid).await,
                (None, Some(selector)) => session.get_along(cid, selector).await,
                (None, None) => session.get(cid).await,
            }
        };
        let is_cut_off = async {
            (Instant::now() + MIN_WAIT < deadline).then_some(())?;
            sleep_until(deadline).await;
            match session.outage().await? {
                Outage::AllHolders => Some(()),
                Outage::OtherPins if is_first && !searches_outside => Some(()),
                _ => None,
            }
        };
        let failure = tokio::select! {
            biased;
            read = read => match read {
                Ok(block) => return Ok(block),
                Err(failure) => failure,
            },
            Some(()) = is_cut_off => return Err(GatewayError::HolderUnreachable(cid.into())),
        };
        Err(match (failure, session.outage().await) {
            (ReadFailure::Missing | ReadFailure::Source(_), Some(_)) => {
                GatewayError::HolderUnreachable(cid.into())
            }
            (failure, _) => not_read(cid, failure),
        })
    }

    /// Has [`Blocks::next_piece`] return the `bytes` of a block that was just read.
    pub(crate) fn send(&mut self, cid: LongCid, block: Bytes, bytes: Range<usize>) {
        self.outgoing = Some(Outgoing::new(&self.session, cid, block, bytes).into());
    }

    pub(crate) async fn next_piece(&mut self) -> Result<Option<Bytes>, GatewayError> {
        let Some(mut outgoing) = self.outgoing.take() else { return Ok(None) };
        let piece = outgoing.take(&self.session).await.map_err(|failure| not_read(outgoing.cid, failure))?;
        self.outgoing = Some(outgoing).filter(|rest| !rest.is_empty());
        Ok(Some(piece))
    }
}

fn not_read(cid: LongCid, failure: ReadFailure) -> GatewayError {
    match failure {
        ReadFailure::Missing => GatewayError::NotHeld(cid.into()),
        ReadFailure::Source(_) => GatewayError::PeerFailed(cid.into()),
        ReadFailure::Store(error) => GatewayError::Store(*error),
    }
}
