//! Responses to uploads: a stream with one line for each added entry, or one array at the end.

use crate::{
    rest::{
        errors::{answer, of_api},
        ndjson::{self, push_line},
    },
    server::reply::Reply,
};
use axum::body::Body;
use cluster_api_types::{AddedOutput, CidText, PeerText};
use cluster_core::ports::{BoxStream, add_api::AddReport, cluster_api::ApiError};
use futures_util::{StreamExt, stream};
use http::{HeaderName, HeaderValue, Response, StatusCode};
use tokio::sync::{OwnedSemaphorePermit, mpsc};

/// Maximum number of buffered `AddReport`s (a few hundred bytes each). When the buffer is full, the upload stalls until
/// the client reads. Many clients only read the response after sending the whole request, so for them this caps the
/// number of entries per upload.
const REPORTS_AHEAD: usize = 250_000;

/// Maximum size in bytes of a non-streaming (JSON array) response. Exceeding it fails the upload.
pub(crate) const WHOLE_LIMIT: usize = 128 << 20;

/// Kubo's header that marks a response as a stream.
pub(crate) const CHUNKED_OUTPUT: HeaderName = HeaderName::from_static("x-chunked-output");

pub(crate) type Reports = BoxStream<'static, Result<AddReport, ApiError>>;

/// Drives `reports` in a separate task and buffers them, so that the upload proceeds even if the client is not reading
/// the response.
pub(crate) fn read_ahead(mut reports: Reports, permit: OwnedSemaphorePermit) -> Reports {
    let (sender, mut ahead) = mpsc::channel(REPORTS_AHEAD);
    tokio::spawn(async move {
        let _permit = permit;
        loop {
            let report = tokio::select! {
                // The client has disconnected, so stop adding.
                () = sender.closed() => return,
                report = reports.next() => report,
            };
            let Some(report) = report else { return };
            if sender.send(report).await.is_err() {
                return;
            }
        }
    });
    stream::poll_fn(move |context| ahead.poll_recv(context)).boxed()
}

/// Streams one line per report. An error before the first report determines the HTTP status.
pub(super) async fn streamed(reports: Reports, permit: OwnedSemaphorePermit) -> Reply {
    let pages = read_ahead(reports, permit).map(|report| report.map(|report| vec![report]));
    let mut reply = ndjson::answer(pages, |report, lines| push_line(&output(report), lines)).await;
    if reply.status().is_success() {
        reply.headers_mut().insert(CHUNKED_OUTPUT, HeaderValue::from_static("1"));
    }
    reply
}

/// Responds with one array when everything is added, or with the error.
pub(super) async fn whole(mut reports: Reports, _permit: OwnedSemaphorePermit) -> Reply {
    let mut array = Vec::new();
    while let Some(report) = reports.next().await {
        let report = match report {
            Ok(report) => report,
            Err(error) => return of_api(&error),
        };
        array.push(if array.is_empty() { b'[' } else { b',' });
        push_line(&output(&report), &mut array);
        // Remove the line ending.
        array.pop();
        if array.len() > WHOLE_LIMIT {
            let text = "the upload has too many entries to list in a non-streamed response: remove \
             stream-channels=false, or add the files in several requests";
            return answer(StatusCode::BAD_REQUEST, text);
        }
    }
    array.extend_from_slice(if array.is_empty() { b"null\n" } else { b"]\n" });
    Response::new(Body::from(array))
}

fn output(report: &AddReport) -> AddedOutput {
    let name = |path: &[u8]| String::from_utf8_lossy(path).into_owned();
    match report {
        AddReport::Read { path, bytes } => {
            AddedOutput { name: name(path), bytes: *bytes, ..AddedOutput::default() }
        }
        AddReport::Added(entry) => AddedOutput {
            name: name(&entry.path),
            cid: CidText::from(entry.cid.as_str()),
            bytes: entry.bytes,
            size: entry.size,
            allocations: Some(entry.allocations.iter().map(PeerText::from).collect()),
            copies: entry.copies,
        },
    }
}
