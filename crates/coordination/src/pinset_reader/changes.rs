//! The change feed: replays the stored history, then follows new changes.

use super::PinsetReader;
use crate::pinset_reader::pages::read_store;
use cluster_core::{
    pinset::events,
    ports::{
        BoxStream, Datastore,
        cluster_api::ApiError,
        datastore::Snapshot,
        pinset_api::{Event, EventPage, EventPosition, EventStart},
    },
};
use futures_util::{StreamExt, stream};
use std::{sync::Arc, time::Duration};
use tokio::{sync::watch, time::Instant};

/// Number of batches of pinset changes to fetch per store read. A batch holds at most a few thousand changes.
const BATCHES: usize = 4;

/// Soft limit on the number of changes per page. It bounds the memory held while a slow client reads the page.
const CHANGES: usize = 4096;

/// Maximum number of batches of changes combined into one page, even if the batches are small.
const BATCHES_PER_PAGE: usize = 64;

/// Idle time after which an empty page is sent as a keep-alive. The page carries the client's current position.
const QUIET: Duration = Duration::from_secs(15);

/// Delay after a change notification, so that a burst of changes is fetched in one read.
const GATHER: Duration = Duration::from_millis(10);

impl PinsetReader {
    /// Streams the stored history of pinset changes and, if `follow` is set, new changes as they happen.
    pub(crate) async fn changes(
        &self,
        start: EventStart,
        follow: bool,
    ) -> Result<BoxStream<'static, Result<EventPage, ApiError>>, ApiError> {
        let newest = self.newest_batch();
        let kept = self.read(|store| Kept::read(&*store.snapshot()?)).await?;
        let position = match start {
            EventStart::Now => EventPosition::end_of(kept.history, newest),
            EventStart::Oldest => kept.oldest(),
            EventStart::After(position) => position,
        };
        check_kept(kept, position)?;
        let subscription =
            Subscription { store: self.store.clone(), position, batches: self.batches.clone(), follow };
        // If the client wants only future changes, send it the current position immediately. It can then resume from
        // there, even if it is disconnected before the first change.
        let begin = (start == EventStart::Now).then_some(Ok(EventPage::Quiet(position)));
        let pages = stream::iter(begin).chain(stream::try_unfold(subscription, Subscription::next));
        let pages: BoxStream<'static, _> = Box::pin(pages);
        Ok(pages)
    }
}

/// Passes on the events that `keep` returns. While it leaves out all, the client still hears where the feed is.
pub(crate) fn filtered<F>(
    pages: BoxStream<'static, Result<EventPage, ApiError>>,
    keep: impl Fn(Vec<Event>) -> F + Send + Sync + 'static,
) -> BoxStream<'static, Result<EventPage, ApiError>>
where
    F: Future<Output = Result<Vec<Event>, ApiError>> + Send,
{
    Box::pin(stream::try_unfold((pages, keep), async |(mut pages, keep)| {
        let began = Instant::now();
        while let Some(page) = pages.next().await {
            let page = match page? {
                EventPage::Changes(events) => {
                    match (events.last().map(|last| last.position), keep(events).await?) {
                        (_, kept) if !kept.is_empty() => EventPage::Changes(kept),
                        (Some(position), _) if began.elapsed() >= QUIET => EventPage::Quiet(position),
                        _ => continue,
                    }
                }
                quiet => quiet,
            };
            return Ok(Some((page, (pages, keep))));
        }
        Ok(None)
    }))
}

/// One client's cursor into the change feed.
struct Subscription {
    store: Arc<dyn Datastore>,
    position: EventPosition,
    batches: watch::Receiver<u64>,
    follow: bool,
}

impl Subscription {
    /// Returns the next page; `None` if there are no more changes and the client does not want to wait for new ones.
    async fn next(mut self) -> Result<Option<(EventPage, Self)>, ApiError> {
        loop {
            let newest = *self.batches.borrow_and_update();
            let position = self.position;
            let changes =
                read_store(&self.store, move |store| changes_after(store, position, newest)).await?;
            if let Some(last) = changes.last() {
                self.position = last.position;
                return Ok(Some((EventPage::Changes(changes), self)));
            }
            // The remaining batches up to `newest` did not change the pinset, so advance the position past them.
            self.position = self.position.max(EventPosition::end_of(self.position.history, newest));
            if !self.follow {
                return Ok(None);
            }
            match tokio::time::timeout(QUIET, self.batches.changed()).await {
                // Changes often come in groups: wait a moment, to read them all at once.
                Ok(Ok(())) => tokio::time::sleep(GATHER).await,
                // The pinset's writer has stopped, so no more changes will come.
                Ok(Err(_)) => return Ok(None),
                Err(_) => return Ok(Some((EventPage::Quiet(self.position), self))),
            }
        }
    }
}

/// Reads a page of the pinset changes that follow the given position, going no further than batch number `newest`.
fn changes_after(
    store: &dyn Datastore,
    position: EventPosition,
    newest: u64,
) -> Result<Vec<Event>, ApiError> {
    let snapshot = store.snapshot()?;
    check_kept(Kept::read(&*snapshot)?, position)?;
    let mut changes = Vec::new();
    let mut from = position.batch;
    for _ in 0..BATCHES_PER_PAGE / BATCHES {
        let rows = events::batches(&*snapshot, from, newest, BATCHES)?;
        let Some((last, _)) = rows.last() else { break };
        from = last + 1;
        for (batch, row) in rows {
            for (index, change) in (1..).zip(row.changes) {
                let next = EventPosition { batch, index, ..position };
                if next > position {
                    changes.push(Event { position: next, time: row.time, change });
                }
            }
        }
        if changes.len() >= CHANGES {
            break;
        }
    }
    Ok(changes)
}

/// The part of the change feed that the store still retains.
#[derive(Clone, Copy)]
struct Kept {
    history: u32,
    /// The number of the newest batch that has been trimmed from the change feed.
    trimmed: u64,
}

impl Kept {
    fn read(snapshot: &dyn Snapshot) -> Result<Self, ApiError> {
        Ok(Self { history: events::history(snapshot)?, trimmed: events::trimmed(snapshot)? })
    }

    fn oldest(self) -> EventPosition {
        EventPosition::end_of(self.history, self.trimmed)
    }
}

fn check_kept(kept: Kept, position: EventPosition) -> Result<(), ApiError> {
    // Reject a position in the middle of the last trimmed batch: the remaining changes of that batch are gone.
    let is_kept = position >= kept.oldest() || kept.trimmed == 0;
    if position.history == kept.history && is_kept {
        Ok(())
    } else {
        Err(ApiError::EventsGone { oldest: kept.oldest() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_core::{
        PinKey, UnixMillis,
        pinset::{Change, ChangeKind, events::EventBatch},
        ports::datastore::{Batch, Durability, Tree},
    };
    use cluster_datastore::MemoryStore;

    #[test]
    fn a_page_of_changes_is_bounded_and_the_next_one_follows_it() {
        const LARGE: u64 = 1500;
        let store = MemoryStore::default();
        let key = PinKey::from_cid(&"bafkqaaa".parse().unwrap());
        let mut rows = Batch::new();
        // Start with small batches, to check that they are combined into one page.
        let sizes: Vec<u64> = (0..70).map(|_| 1).chain((0..40).map(|_| LARGE)).collect();
        for (number, size) in (1..).zip(&sizes) {
            let change = Change { key: key.clone(), kind: ChangeKind::Unpinned };
            let changes = (0..*size).map(|_| change.clone()).collect();
            let row = EventBatch { time: UnixMillis(5), changes };
            rows.put(Tree::Events, events::key(number), row.encode());
        }
        store.commit(rows, Durability::Flushed).unwrap();

        let mut position = EventPosition { history: 0, batch: 0, index: 0 };
        let mut positions = Vec::new();
        let mut pages = Vec::new();
        loop {
            let page = changes_after(&store, position, sizes.len() as u64).unwrap();
            let Some(last) = page.last() else { break };
            position = last.position;
            pages.push(page.len());
            positions.extend(page.into_iter().map(|event| (event.position.batch, event.position.index)));
        }
        assert_eq!(pages[0], 64);
        assert!(pages.iter().all(|changes| *changes < CHANGES + BATCHES * LARGE as usize), "{pages:?}");
        let all = (1..).zip(&sizes).flat_map(|(batch, size)| (1..=*size).map(move |index| (batch, index)));
        assert!(positions.into_iter().eq(all));
    }
}
