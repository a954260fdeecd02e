//! `POST /add`: reads a multipart form with files, and answers with one line for each added entry
//! (reference/rest-api.md#adding-content).

mod answer;

use crate::{
    cluster::Cluster,
    errors::{answer as answer_error, of_api},
};
use answer::{streamed, whole};
use axum::extract::Request;
use cluster_api_server::{
    admission::auth::caller,
    query::Query,
    reply::Reply,
    request_body::BodyTimeout,
    upload::{
        SILENCE_LIMIT, Uploads, announced_size, multipart::Multipart, pieces, query::AddQuery,
        reports::driven,
    },
};
use cluster_core::ports::add_api::AddRequest;
use cluster_runtime::now;
use http::{HeaderValue, StatusCode, header};
use tokio::sync::OwnedSemaphorePermit;

pub(crate) async fn post_add(Cluster(api): Cluster, uploads: Uploads, request: Request) -> Reply {
    let (head, body) = request.into_parts();
    let form = match Multipart::of(&head.headers) {
        Ok(form) => form,
        Err(error) => return answer_error(StatusCode::BAD_REQUEST, &error.to_string()),
    };
    let AddQuery { request, kept, is_streamed } =
        match AddQuery::parse(&Query::parse(head.uri.query()), now()) {
            Ok(query) => query,
            Err(error) => return answer_error(error.status(), &error.to_string()),
        };
    let permit = match admit(uploads) {
        Ok(permit) => permit,
        Err(busy) => return *busy,
    };
    let pieces = pieces::pieces(body, form, BodyTimeout::of(&head.extensions).max(SILENCE_LIMIT), kept);
    let reports = match api
        .add(AddRequest { by: caller(&head), size: announced_size(&head.headers), ..request }, pieces)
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

/// Returns a permit to hold during an upload, or the response that refuses it.
pub(crate) fn admit(uploads: Uploads) -> Result<OwnedSemaphorePermit, Box<Reply>> {
    uploads.begin().ok_or_else(|| {
        let text = "too many uploads at once: try again when some have finished";
        let mut reply = answer_error(StatusCode::TOO_MANY_REQUESTS, text);
        reply.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("5"));
        Box::new(reply)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upload_above_the_limit_is_refused_until_another_ends() {
        let uploads = Uploads::default();
        let mut running = Vec::from_iter((0..1024).map(|_| admit(uploads.clone()).unwrap()));
        let busy = admit(uploads.clone()).unwrap_err();
        assert_eq!(
            (busy.status().as_u16(), &busy.headers()["retry-after"]),
            (429, &HeaderValue::from_static("5"))
        );
        running.pop();
        assert!(admit(uploads).is_ok());
    }
}
