//! Loads the blocks of a DAG before its reader asks for them.
//!
//! It keeps the list of the blocks that it expects, depth first, and follows the reader through it. So a reader may skip
//! blocks, or ask for others.

use super::{
    buffers::Buffered,
    outcome::{Found, Origin, Outcome, ReadFailure},
    session::{FIRST_WALK, LocalUse, ReadSession},
    window::Window,
};
use crate::scope::{Upcoming, below};
use bytes::Bytes;
use cluster_core::ports::{
    BoxFuture,
    content::{DagScope, HolderWalk, MAX_CIDS, Selector},
};
use cluster_unixfs::{LongCid, cid_format, links::may_link};
use futures_util::{FutureExt, StreamExt, future::RemoteHandle, stream::FuturesUnordered};
use std::sync::{Arc, OnceLock};

const BATCHES_AT_ONCE: usize = 24;

/// The most blocks that are expected. Each takes about 130 bytes.
const MAX_EXPECTED: usize = 1 << 17;

/// The most blocks in the window, however small they are.
const MAX_AHEAD: usize = BATCHES_AT_ONCE * MAX_CIDS;

/// What a batch has brought for a block; `None` if it must be requested again.
type Loaded = Option<Result<(Buffered, usize, Origin), ReadFailure>>;

struct Expected {
    block: Upcoming,
    /// `None` until it is requested.
    loaded: Option<Arc<OnceLock<Loaded>>>,
}

impl From<Upcoming> for Expected {
    fn from(block: Upcoming) -> Self {
        Self { block, loaded: None }
    }
}

/// Reads the blocks of a [`ReadSession`] in a known order. Dropping it cancels its requests.
pub struct ReadAhead {
    session: ReadSession,
    /// The next one is last.
    expected: Vec<Expected>,
    /// The scope of a block that the reader asks for unexpectedly.
    other_scope: DagScope,
    /// Whether the links of a block from this origin are expected.
    pub(crate) follows: fn(&Origin) -> bool,
    batches: FuturesUnordered<RemoteHandle<()>>,
    window: Window,
    /// The bytes that the reader has taken since the window was filled.
    freed: usize,
    /// The bytes that were fetched since the last stored block.
    fetched_in_a_row: usize,
}

impl ReadSession {
    /// Prepares to read `root`, and then `scope` below it.
    pub fn read_ahead(&self, root: &LongCid, scope: DagScope) -> ReadAhead {
        let mut ahead = ReadAhead {
            session: self.clone(),
            expected: Vec::new(),
            other_scope: if matches!(scope, DagScope::All | DagScope::Files) {
                scope.clone()
            } else {
                DagScope::Block
            },
            follows: |_| true,
            batches: FuturesUnordered::new(),
            window: Window::default(),
            freed: 0,
            fetched_in_a_row: 0,
        };
        ahead.prepend(&[*root], &scope);
        ahead
    }
}

impl ReadAhead {
    /// Says that `roots` are read next, each with `scope` below it.
    pub fn prepend(&mut self, roots: &[LongCid], scope: &DagScope) {
        let upcoming = |cid| match cid_format::inlined(cid) {
            Some(inlined) => below(cid, &Bytes::copy_from_slice(inlined), scope),
            None => vec![Upcoming::new(cid, scope.clone())],
        };
        self.push(roots.iter().flat_map(upcoming).collect());
    }

    /// Reads a block. The expected ones before it are taken as skipped.
    ///
    /// # Errors
    /// If no source sends it.
    pub fn get(&mut self, cid: LongCid) -> BoxFuture<'_, Result<Bytes, ReadFailure>> {
        Box::pin(async move { Ok(self.find(cid).await?.data) })
    }

    /// Returns the block that is expected next.
    pub fn peek(&self) -> Option<LongCid> {
        self.expected.last().map(|next| next.block.cid())
    }

    /// Leaves out the block that is expected next, and those below it that are not expected yet.
    pub fn skip_next(&mut self) {
        self.expected.pop();
    }

    /// Lists the blocks that are expected next, as far as they are requested.
    pub fn requested(&self) -> impl Iterator<Item = LongCid> {
        self.expected.iter().rev().take_while(|next| next.loaded.is_some()).map(|next| next.block.cid())
    }

    /// Follows a reader that has got `block` elsewhere. Requests nothing.
    pub fn advance(&mut self, cid: &LongCid, block: &Bytes) {
        if cid_format::inlined(cid).is_none() {
            self.skip_to(cid);
            let links = self.expected.pop().map(|taken| below(cid, block, &taken.block.scope));
            self.push(links.unwrap_or_default());
        }
    }

    /// Cancels the running requests and forgets the failed ones, so that their blocks are requested again in batches.
    pub fn restart_requests(&mut self) {
        self.batches.clear();
        for next in &mut self.expected {
            next.loaded.take_if(|loaded| !matches!(loaded.get(), Some(Some(Ok(_)))));
        }
    }

    fn skip_to(&mut self, cid: &LongCid) {
        let wanted = Upcoming::new(cid, self.other_scope.clone());
        match self.expected.iter().rposition(|next| next.block.encoded == wanted.encoded) {
            Some(place) => self.expected.truncate(place + 1),
            None => self.expected.push(wanted.into()),
        }
    }

    pub(crate) async fn find(&mut self, cid: LongCid) -> Outcome {
        // Blocks from memory come without a wait, and their reader would keep the thread.
        tokio::task::consume_budget().await;
        if cid_format::inlined(&cid).is_some() {
            return self.session.find(cid, HolderWalk::default()).await;
        }
        self.skip_to(&cid);
        let outcome = self.await_next(cid).await;
        let taken = self.expected.pop();
        let found = outcome?;
        if let Some(taken) = taken.filter(|_| (self.follows)(&found.origin)) {
            self.push(below(&cid, &found.data, &taken.block.scope));
        }
        let bytes = found.data.len();
        self.window.on_taken(bytes, &found.origin);
        self.fetched_in_a_row = if matches!(found.origin, Origin::Local) {
            0
        } else {
            self.fetched_in_a_row.saturating_add(bytes)
        };
        self.freed += bytes;
        // If the caller decides about the links, they come before all that is expected now.
        if self.freed >= self.window.batch_bytes(self.window.bytes()) && (self.follows)(&found.origin) {
            self.fill();
        }
        Ok(found)
    }

    async fn await_next(&mut self, cid: LongCid) -> Outcome {
        let mut has_waited = false;
        loop {
            match self.expected.last().and_then(|next| next.loaded.as_ref()?.get()?.as_ref()) {
                Some(Ok((block, _, origin))) => match block.get() {
                    Some(data) => return Ok(Found { data, origin: origin.clone() }),
                    None => {
                        self.window.has_overrun = true;
                        // The later ones were probably evicted too, and are better requested together.
                        let is_evicted = |loaded: &mut Arc<OnceLock<Loaded>>| matches!(loaded.get(), Some(Some(Ok((block, ..)))) if block.get().is_none());
                        self.expected.iter_mut().for_each(|next| _ = next.loaded.take_if(is_evicted));
                    }
                },
                // For a slow viewer, this failure may be minutes old.
                Some(Err(ReadFailure::Source(_))) if !has_waited && self.session.local == LocalUse::Read => {}
                Some(Err(failure)) => return Err(failure.clone()),
                None => {
                    self.fill();
                    if self
                        .expected
                        .last()
                        .and_then(|next| next.loaded.as_ref())
                        .is_none_or(|loaded| loaded.get().is_none())
                    {
                        self.batches.next().await;
                    }
                    has_waited = true;
                    continue;
                }
            }
            return self.session.find(cid, HolderWalk::default()).await;
        }
    }

    fn push(&mut self, blocks: Vec<Upcoming>) {
        self.expected.extend(blocks.into_iter().take(MAX_EXPECTED).rev().map(Expected::from));
        if self.expected.len() > MAX_EXPECTED + MAX_AHEAD {
            self.expected.drain(..self.expected.len() - MAX_EXPECTED);
        }
    }

    /// Goes through the window: expects the links of the blocks that have arrived, and requests the others.
    fn fill(&mut self) {
        while let Some(Some(())) = self.batches.next().now_or_never() {}
        let mut window = Vec::new();
        let mut bytes = 0;
        let mut batch = Vec::new();
        let mut batch_bytes = 0;
        // A batch that has begun is completed beyond the window, or else each free byte would cost a request.
        while (window.is_empty()
            || bytes < self.window.bytes()
            || (!batch.is_empty() && bytes < 2 * self.window.bytes()))
            && window.len() < MAX_AHEAD
            && let Some(mut next) = self.expected.pop()
        {
            let mut size = self.window.estimate(next.block.size);
            match next.loaded.as_ref().map(|loaded| loaded.get()) {
                None | Some(Some(None)) => {
                    batch.push(window.len());
                    batch_bytes += size;
                }
                Some(Some(Some(Ok((block, length, origin))))) => {
                    size = *length;
                    if next.block.scope != DagScope::Block
                        && (self.follows)(origin)
                        && self.expected.len() < MAX_EXPECTED / 2
                        && let Some(data) = block.get()
                    {
                        let scope = std::mem::replace(&mut next.block.scope, DagScope::Block);
                        self.push(below(&next.block.cid(), &data, &scope));
                    }
                }
                Some(_) => {}
            }
            bytes += size;
            window.push(next);
            if batch_bytes >= self.window.batch_bytes(bytes - batch_bytes) || batch.len() == MAX_CIDS {
                self.request(&mut window, &std::mem::take(&mut batch));
                batch_bytes = 0;
            }
        }
        self.request(&mut window, &batch);
        self.expected.extend(window.into_iter().rev());
        self.freed = 0;
    }

    fn request(&mut self, window: &mut [Expected], places: &[usize]) {
        let is_awaited = places.first() == Some(&0);
        if places.is_empty() || (self.batches.len() >= BATCHES_AT_ONCE && !is_awaited) {
            return;
        }
        let mut cids = Vec::new();
        let mut results = Vec::new();
        let mut walk =
            HolderWalk { selectors: Vec::new(), bytes: if is_awaited { self.walk_bytes() } else { 0 } };
        for &place in places {
            let Expected { block, loaded } = &mut window[place];
            let cid = block.cid();
            if walk.bytes > 0 && block.scope != DagScope::Block && may_link(&cid) {
                walk.selectors.push(Selector { root: cid, path: Vec::new(), scope: block.scope.clone() });
            }
            cids.push(cid);
            results.push(loaded.insert(Arc::default()).clone());
        }
        let session = self.session.clone();
        let mut batch = Box::pin(async move {
            let buffer =
                |Found { data, origin }| (session.reader.buffers.insert(data.clone()), data.len(), origin);
            for (outcome, result) in session.load(&cids, walk).await.into_iter().zip(results) {
                _ = result.set(outcome.map(|outcome| outcome.map(buffer)));
            }
        });
        // A new task would not begin before this one waits.
        if batch.as_mut().now_or_never().is_none() {
            let (task, handle) = batch.remote_handle();
            cluster_runtime::spawn(task);
            self.batches.push(handle);
        }
    }

    /// Returns how many bytes a holder is to add when the reader has caught up with the window.
    fn walk_bytes(&self) -> usize {
        // A new version of a pin shares most blocks with the old one, which the holder cannot know.
        let least = if self.session.local == LocalUse::Read { FIRST_WALK } else { 0 };
        self.fetched_in_a_row.saturating_mul(2).min(self.window.bytes() / 2).max(least)
    }
}
