//! Helpers that read the store on the blocking thread pool, either in one call or as a stream of pages.

use cluster_core::ports::{BoxStream, Datastore, cluster_api::ApiError};
use futures_util::stream::poll_fn;
use std::sync::Arc;
use tokio::sync::mpsc;

/// Number of pins in one call. The other peer's IPFS daemon must look them all up within the call's time limit.
pub(crate) const PINS_PER_CALL: usize = 512;

/// Maximum number of rows per streamed page.
pub(crate) const PAGE: usize = 1024;

/// Number of rows in the first page, kept small to reduce the time to first byte.
pub(crate) const FIRST_PAGE: usize = 32;

/// Number of pages to prefetch from the store before waiting for the stream's consumer.
const AHEAD: usize = 1;

/// Runs `read` on a thread that may block.
pub(crate) async fn read_store<T: Send + 'static>(
    store: &Arc<dyn Datastore>,
    read: impl FnOnce(&dyn Datastore) -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    let store = store.clone();
    cluster_runtime::blocking(move || read(&*store)).await.unwrap_or(Err(ApiError::Stopping))
}

/// Streams the pages returned by `next` until it returns `None` or an error, or the stream is dropped. Blocking threads
/// are scarce, so `next` is only called once the channel has room for its page.
pub(crate) fn stream<T, F>(mut next: F) -> BoxStream<'static, Result<Vec<T>, ApiError>>
where
    T: Send + 'static,
    F: FnMut() -> Result<Option<Vec<T>>, ApiError> + Send + 'static,
{
    let (sender, mut pages) = mpsc::channel(AHEAD);
    cluster_runtime::spawn(async move {
        // `reserve` fails, ending the loop, once the consumer drops the stream.
        while let Ok(room) = sender.reserve().await {
            let read = cluster_runtime::blocking(move || {
                let page = next();
                (next, page)
            });
            let page;
            (next, page) = match read.await {
                Ok(read) => read,
                Err(_) => return room.send(Err(ApiError::Stopping)),
            };
            match page {
                Ok(None) => return,
                Ok(Some(page)) if page.is_empty() => {}
                Ok(Some(page)) => room.send(Ok(page)),
                Err(error) => return room.send(Err(error)),
            }
        }
    });
    Box::pin(poll_fn(move |context| pages.poll_recv(context)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::StreamExt;
    use std::time::Duration;

    const LIMIT: Duration = Duration::from_secs(60);

    fn numbers(count: u32) -> BoxStream<'static, Result<Vec<u32>, ApiError>> {
        let mut left = 0..count;
        stream(move || Ok(left.next().map(|number| if number == 1 { Vec::new() } else { vec![number] })))
    }

    #[test]
    fn readers_that_stop_reading_keep_no_thread() {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_time().max_blocking_threads(1).build().unwrap();
        let reading = async {
            let mut unread: Vec<_> = (0..8).map(|_| numbers(100)).collect();
            for pages in &mut unread {
                assert_eq!(pages.next().await.unwrap().unwrap(), [0]);
            }
            let all: Vec<_> = numbers(4).map(Result::unwrap).collect().await;
            assert_eq!(all, [[0], [2], [3]]);
        };
        let read = runtime.block_on(async { tokio::time::timeout(LIMIT, reading).await });
        // Do not join the blocking threads: if one is stuck, this test should fail rather than hang.
        runtime.shutdown_background();
        read.unwrap();
    }

    #[tokio::test]
    async fn an_error_ends_the_stream() {
        let mut calls = 0;
        let pages = stream(move || {
            calls += 1;
            if calls < 3 { Ok(Some(vec![calls])) } else { Err(ApiError::Stopping) }
        });
        let all: Vec<_> = pages.map(Result::ok).collect().await;
        assert_eq!(all, [Some(vec![1]), Some(vec![2]), None]);
    }
}
