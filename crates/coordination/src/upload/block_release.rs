//! Uploaded blocks are protected from IPFS garbage collection until their root is pinned. This job releases that
//! protection once the root is pinned, or after giving up on the pin (reference/behaviour.md#blocks-on-their-way).

use crate::pinset_reader::pages::read_store;
use cluster_core::{
    Cid, Pin, PinDepth, PinKey, UnixMillis,
    clocks::expiry_time,
    pinset::{TrackedState, read},
    ports::{BoxFuture, Datastore, IpfsConnector, cluster_api::ApiError, kept_blocks::KeptStream},
};
use cluster_runtime::{delay_after, now, round};
use cluster_unixfs::cid_format::{lengthen, shorten};
use read::TrackedCursor;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::Instant;

/// Minimum interval between scans for blocks to release.
const SCAN_EVERY: Duration = Duration::from_secs(60);

/// How long uploaded blocks stay protected from garbage collection after their stream ends, if their root does not get
/// pinned. They are kept longer only if a pending pin may still need them.
const PIN_LIMIT: Duration = Duration::from_hours(1);

/// Number of pending pins read from the store at a time.
const PAGE: usize = 1024;

/// A background job that ends the temporary garbage-collection protection of uploaded blocks.
pub struct BlockRelease {
    /// The store, used to check whether uploaded content has been pinned yet.
    pub store: Arc<dyn Datastore>,
    /// The IPFS daemon, which protects uploaded blocks from garbage collection until this job releases them.
    pub ipfs: Arc<dyn IpfsConnector>,
}

impl BlockRelease {
    /// Runs the job.
    pub fn run(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            loop {
                let began = Instant::now();
                if let Err(error) = round(self.release()).await {
                    tracing::debug!(
                        target: "adder", %error,
                        "cannot remove the garbage-collection protection from blocks of earlier uploads; trying again later"
                    );
                }
                tokio::time::sleep(delay_after(began, SCAN_EVERY)).await;
                // Not at the start, when the tracker lists the daemon's pins too.
                if let Err(error) = self.find_unlisted().await {
                    tracing::debug!(target: "adder", %error, "cannot look for the blocks of unlisted uploads; trying again later");
                }
            }
        })
    }

    /// Releases the blocks that need no protection any more.
    ///
    /// # Errors
    /// When the store or the IPFS daemon fails.
    pub async fn release(&self) -> Result<(), ApiError> {
        let Some(kept) = self.ipfs.kept_blocks() else { return Ok(()) };
        let time = read_store(&self.store, |store| Ok(expiry_time(&*store.snapshot()?, now())?)).await?;
        let mut late = Vec::new();
        for stream in kept.ended().await? {
            if self.is_pinned(&stream).await? {
                kept.release(&stream).await?;
            } else if time.since(stream.ended) >= PIN_LIMIT {
                late.push(stream);
            }
        }
        self.keep_awaited(&mut late).await?;
        for stream in late {
            kept.release(&stream).await?;
        }
        Ok(())
    }

    /// Nothing says which roots such blocks belong to, so they stay protected while any pin may need them.
    async fn find_unlisted(&self) -> Result<(), ApiError> {
        let Some(kept) = self.ipfs.kept_blocks() else { return Ok(()) };
        let is_any_waiting =
            read_store(&self.store, |store| Ok(!waiting_pins().next_page(store, 1)?.is_empty()));
        if !is_any_waiting.await? {
            kept.find_unlisted().await?;
        }
        Ok(())
    }

    /// Returns whether all roots of an upload have been pinned recursively since the upload ended.
    async fn is_pinned(&self, stream: &KeptStream) -> Result<bool, ApiError> {
        let roots = Vec::from_iter(roots_of(stream));
        let ended = stream.ended;
        read_store(&self.store, move |store| {
            let view = store.snapshot()?;
            roots.iter().try_fold(!roots.is_empty(), |all, root| {
                let key = PinKey::from_cid(root);
                let is_whole =
                    read::pin(&*view, &key)?.is_some_and(|(pin, _)| pin.depth == PinDepth::RECURSIVE);
                let row = read::tracker_row(&*view, &key)?;
                Ok(all
                    && is_whole
                    && row.is_some_and(|row| row.state == TrackedState::Pinned && row.since >= ended))
            })
        })
        .await
    }

    /// Removes from `late` (the block streams that timed out and are about to be released) any stream that a pending
    /// pin or a surplus copy may still need, meaning that it ended within [`PIN_LIMIT`] of the pin's creation. A pin is ignored if the
    /// IPFS daemon lacks its root block, because such a pin may wait forever for unavailable content. Streams
    /// with the pin's own root always stay: the pieces of a CAR file may take many hours to arrive.
    async fn keep_awaited(&self, late: &mut Vec<KeptStream>) -> Result<(), ApiError> {
        let mut cursor = waiting_pins();
        while !late.is_empty() {
            let page;
            (page, cursor) =
                read_store(&self.store, move |store| Ok((cursor.next_page(store, PAGE)?, cursor))).await?;
            if page.is_empty() {
                break;
            }
            for pin in page.into_iter().filter_map(|tracked| tracked.pin) {
                late.retain(|stream| roots_of(stream).all(|root| root != pin.cid));
                if late.iter().any(|stream| may_need(&pin, stream.ended))
                    && self.ipfs.has_block(lengthen(&pin.cid)).await?
                {
                    late.retain(|stream| !may_need(&pin, stream.ended));
                }
            }
        }
        Ok(())
    }
}

/// Opens a cursor over the pending pins and the kept copies.
fn waiting_pins() -> TrackedCursor {
    let states = TrackedState::ALL.into_iter().filter(|state| state.wants_pin() || state.is_kept());
    TrackedCursor::of(&Vec::from_iter(states), BTreeSet::new())
}

/// Lists the roots of an upload that can be pinned.
fn roots_of(stream: &KeptStream) -> impl Iterator<Item = Cid> {
    stream.roots.iter().filter_map(shorten)
}

fn may_need(pin: &Pin, ended: UnixMillis) -> bool {
    pin.timestamp.is_none_or(|made| {
        let made = made.millis();
        made.since(ended).max(ended.since(made)) <= PIN_LIMIT
    })
}
