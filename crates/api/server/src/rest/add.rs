//! `POST /add`: reads a multipart form with files, and answers with one line for each added entry
//! (reference/rest-api.md#adding-content).

pub(crate) mod answer;
pub(crate) mod multipart;
mod parameters;
mod part_head;
pub(crate) mod pieces;
pub(crate) mod query;
mod trickle;

use super::{
    cluster::Cluster,
    errors::{answer as answer_error, of_api},
    request::query::Query,
};
use crate::server::{admission::auth::caller, reply::Reply, request_body::BodyTimeout};
use answer::{driven, streamed, whole};
use axum::extract::Request;
use cluster_api_types::AddedOutput;
use cluster_core::ports::add_api::AddRequest;
use cluster_runtime::now;
use http::{HeaderMap, HeaderValue, StatusCode, header};
use multipart::Multipart;
use query::AddQuery;
use std::{sync::Arc, time::Duration};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The maximum number of concurrent uploads, each of which needs a few hundred kilobytes of memory. Uploads beyond the
/// limit are rejected with 429.
const MAX_UPLOADS: usize = 1024;

/// Minimum idle timeout for uploads; the configuration can raise it. It is generous because the content may be piped
/// from a slow program.
pub(crate) const SILENCE_LIMIT: Duration = Duration::from_secs(300);

/// Limits the number of running uploads of a server.
#[derive(Debug, Clone)]
pub(crate) struct Uploads(Arc<Semaphore>);

impl Default for Uploads {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(MAX_UPLOADS)))
    }
}

impl Uploads {
    pub(crate) fn begin(self) -> Result<OwnedSemaphorePermit, Box<Reply>> {
        self.0.try_acquire_owned().map_err(|_| {
            let text = "too many uploads at once: try again when some have finished";
            let mut reply = answer_error(StatusCode::TOO_MANY_REQUESTS, text);
            reply.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("5"));
            Box::new(reply)
        })
    }
}

/// Returns about how many bytes an upload has, if the client says so.
pub(crate) fn announced_size(headers: &HeaderMap) -> Option<u64> {
    let size = headers.get(AddedOutput::SIZE_HEADER).or(headers.get(header::CONTENT_LENGTH))?;
    size.to_str().ok()?.parse().ok()
}

pub(crate) async fn post_add(Cluster(api): Cluster, uploads: Uploads, request: Request) -> Reply {
    let (head, body) = request.into_parts();
    let form = match Multipart::of(&head.headers) {
        Ok(form) => form,
        Err(error) => return answer_error(StatusCode::BAD_REQUEST, &error.to_string()),
    };
    let AddQuery { params, kept, is_streamed } = match AddQuery::parse(&Query::parse(head.uri.query()), now())
    {
        Ok(query) => query,
        Err(error) => return answer_error(error.status(), &error.to_string()),
    };
    let permit = match uploads.begin() {
        Ok(permit) => permit,
        Err(busy) => return *busy,
    };
    let pieces = pieces::pieces(body, form, BodyTimeout::of(&head.extensions).max(SILENCE_LIMIT), kept);
    let reports = match api
        .add(AddRequest { by: caller(&head), size: announced_size(&head.headers), ..params }, pieces)
    {
        Ok(reports) => reports,
        Err(error) => return of_api(&error),
    };
    let mut reply = if is_streamed {
        streamed(driven(reports, permit, &head.extensions)).await
    } else {
        whole(reports, permit).await
    };
    let headers = reply.headers_mut();
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    // Close the connection, so that the rest of a failed upload is not read as the next request.
    headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
    reply
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upload_above_the_limit_is_refused_until_another_ends() {
        let uploads = Uploads(Arc::new(Semaphore::new(1)));
        let first = uploads.clone().begin().unwrap();
        let busy = uploads.clone().begin().unwrap_err();
        assert_eq!(
            (busy.status().as_u16(), &busy.headers()["retry-after"]),
            (429, &HeaderValue::from_static("5"))
        );
        drop(first);
        assert!(uploads.begin().is_ok());
    }
}
