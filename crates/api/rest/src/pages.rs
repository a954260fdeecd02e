//! Responses to searches: one page of the results, or all of them (reference/rest-api.md#pages-and-searches).

use crate::{
    errors::{Answer, bad_request},
    ndjson,
    request::paging::{Paging, cursor},
};
use cluster_api_server::query::Query;
use cluster_core::ports::{BoxStream, cluster_api::ApiError};
use futures_util::stream;
use http::{HeaderName, HeaderValue};

/// The header with the cursor of the next page. The last page has none.
const NEXT_CURSOR: HeaderName = HeaderName::from_static("x-next-cursor");

/// How many entries to read at once when all results are streamed.
const PAGE: usize = 1000;

/// A page of results, and the position to resume from if there may be more.
pub(crate) type Found<T> = (Vec<T>, Option<Vec<u8>>);

/// Responds with the requested page, or with all results if the query is not paginated. `digest` ties cursors to this
/// search. `read(position, limit)` fetches up to `limit` entries after `position`.
pub(crate) async fn answer<T, R, F, W>(query: &Query<'_>, digest: [u8; 8], read: R, write: W) -> Answer
where
    T: Send + Unpin + 'static,
    R: Fn(Option<Vec<u8>>, usize) -> F + Clone + Send + 'static,
    F: Future<Output = Result<Found<T>, ApiError>> + Send + 'static,
    W: FnMut(&T, &mut Vec<u8>) + Send + Unpin + 'static,
{
    let Some(Paging { limit, after }) = Paging::parse(query, digest).map_err(bad_request)? else {
        return Ok(ndjson::answer(all_pages(read), write).await);
    };
    let (entries, next) = read(after, limit).await?;
    let mut reply = ndjson::answer(stream::iter([Ok(entries)]), write).await;
    if let Some(next) = next.and_then(|next| HeaderValue::try_from(cursor(digest, &next)).ok()) {
        reply.headers_mut().insert(NEXT_CURSOR, next);
    }
    Ok(reply)
}

/// Streams all pages. Each is read only after the previous one was sent.
fn all_pages<T, R, F>(read: R) -> BoxStream<'static, Result<Vec<T>, ApiError>>
where
    T: Send + 'static,
    R: Fn(Option<Vec<u8>>, usize) -> F + Clone + Send + 'static,
    F: Future<Output = Result<Found<T>, ApiError>> + Send + 'static,
{
    let start = Some(None);
    Box::pin(stream::try_unfold(start, move |position: Option<Option<Vec<u8>>>| {
        let read = read.clone();
        async move {
            let Some(after) = position else { return Ok(None) };
            let (entries, next) = read(after, PAGE).await?;
            Ok(Some((entries, next.map(Some))))
        }
    }))
}
