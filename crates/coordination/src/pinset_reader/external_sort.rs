//! Sorts a stream of pages that may not fit in memory, by the keys of their pins.

use cluster_core::ports::BoxStream;
use cluster_runtime::{KeyedRow, Sorter};
use futures_util::{Stream, StreamExt, stream};
use std::{io, path::PathBuf};

/// Maximum number of rows in a sorted page.
const PAGE: usize = 1024;

/// Reads `pages` up to their end or their first error. Returns the rows that were read, in key order, and that
/// error. Of several rows with one key, the last one counts. Many rows are sorted in a file in the folder `scratch`;
/// `file_error` converts the errors of that file.
pub(crate) async fn sorted<E: Send + 'static>(
    pages: impl Stream<Item = Result<Vec<KeyedRow>, E>>,
    scratch: PathBuf,
    file_error: fn(io::Error) -> E,
) -> (BoxStream<'static, Result<Vec<KeyedRow>, E>>, Option<E>) {
    let mut pages = std::pin::pin!(pages);
    let mut failure = None;
    let read = async {
        let mut sorter = Sorter::new(scratch);
        while let Some(page) = pages.next().await {
            let Ok(page) = page.map_err(|error| failure = Some(error)) else { break };
            let add = move || page.into_iter().try_for_each(|row| sorter.add(row)).map(|()| sorter);
            sorter = blocking(add).await?;
        }
        blocking(move || sorter.finish()).await
    };
    let rows = match read.await {
        Ok(rows) => rows,
        Err(error) => return (Box::pin(stream::empty()), Some(file_error(error))),
    };
    let sorted = stream::try_unfold(rows, move |mut rows| async move {
        let next_page = move || {
            let page = rows.by_ref().take(PAGE).collect::<io::Result<Vec<_>>>()?;
            Ok((!page.is_empty()).then_some((page, rows)))
        };
        blocking(next_page).await.map_err(file_error)
    });
    (Box::pin(sorted), failure)
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    cluster_runtime::blocking(work).await.map_err(io::Error::other)?
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_core::PinKey;

    fn rows(numbers: &[u8], size: usize) -> Vec<KeyedRow> {
        numbers.iter().map(|n| (PinKey::from_bytes(&[1, 0x55, 0, 1, *n]).unwrap(), vec![*n; size])).collect()
    }

    #[tokio::test]
    async fn the_rows_before_an_error_are_kept_and_a_failing_file_is_reported() {
        let folder = tempfile::tempdir().unwrap();
        let sort = async |pages: Vec<Result<Vec<KeyedRow>, &'static str>>| {
            let (sorted, failure) =
                sorted(stream::iter(pages), folder.path().join("missing"), |_| "file").await;
            (sorted.collect::<Vec<_>>().await, failure)
        };
        let pages = vec![Ok(rows(&[3, 1], 1)), Ok(rows(&[2], 1)), Err("input"), Ok(rows(&[0], 1))];
        assert_eq!(sort(pages).await, (vec![Ok(rows(&[1, 2, 3], 1))], Some("input")));
        assert_eq!(sort(vec![Ok(rows(&[1, 2], 5 << 20))]).await, (vec![], Some("file")));
    }
}
