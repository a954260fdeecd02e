//! Responses to uploads: a stream with one line for each added entry, or one array at the end.

use crate::{
    rest::{
        errors::{answer, of_api},
        ndjson::{self, push_line},
    },
    server::{
        reply::{Reply, end_line},
        reverse_proxy::{Relayed, TOO_LONG},
    },
};
use axum::body::Body;
use cluster_api_types::{AddedOutput, CidText, PeerText};
use cluster_core::ports::{
    BoxStream,
    add_api::{AddReport, AddedEntry},
    cluster_api::ApiError,
};
use futures_util::{StreamExt, stream};
use http::{Extensions, HeaderName, HeaderValue, Response, StatusCode};
use tokio::sync::{OwnedSemaphorePermit, mpsc};

/// Maximum number of buffered `AddReport`s (a few hundred bytes each). When the buffer is full, the upload stalls until
/// the client reads. Many clients only read the response after sending the whole request, so for them this caps the
/// number of entries per upload.
const REPORTS_AHEAD: usize = 250_000;

/// Maximum number of `AddReport`s that wait for the end of an upload behind a reverse proxy. More fail the upload.
const REPORTS_HELD: usize = 500_000;

/// Maximum size in bytes of a non-streaming (JSON array) response. Exceeding it fails the upload.
pub(crate) const WHOLE_LIMIT: usize = 128 << 20;

/// Kubo's header that marks a response as a stream.
pub(crate) const CHUNKED_OUTPUT: HeaderName = HeaderName::from_static("x-chunked-output");

pub(crate) type Reports = BoxStream<'static, Result<AddReport, ApiError>>;

/// Lets the upload proceed even if the client is not reading the response. `request` are the request's extensions.
pub(crate) fn driven(reports: Reports, permit: OwnedSemaphorePermit, request: &Extensions) -> Reports {
    match request.get::<Relayed>() {
        Some(_) => stream::once(all_or_error(reports, permit)).flat_map(stream::iter).boxed(),
        None => read_ahead(reports, permit),
    }
}

/// Runs the upload to its end, so that an error becomes the HTTP status. No reverse proxy drops that.
async fn all_or_error(
    mut reports: Reports,
    _permit: OwnedSemaphorePermit,
) -> Vec<Result<AddReport, ApiError>> {
    let mut held = Vec::new();
    while let Some(report) = reports.next().await {
        match (&report, held.last()) {
            (Err(_), _) => return vec![report],
            (Ok(AddReport::Read { .. }), Some(Ok(AddReport::Read { .. }))) => _ = held.pop(),
            // The report with `copies` is the last, and its root is pinned.
            (Ok(AddReport::Added(AddedEntry { copies: Some(_), .. })), _) => {}
            _ if held.len() >= REPORTS_HELD => return vec![Err(ApiError::BadImport(TOO_LONG.to_owned()))],
            _ => {}
        }
        held.push(report);
    }
    held
}

/// Drives `reports` in a separate task and buffers them.
fn read_ahead(mut reports: Reports, permit: OwnedSemaphorePermit) -> Reports {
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
pub(super) async fn streamed(reports: Reports) -> Reply {
    let pages = reports.map(|report| report.map(|report| vec![report]));
    let mut reply = ndjson::answer(pages, |report, lines| push_line(&output(report), lines)).await;
    if reply.status().is_success() {
        reply.headers_mut().insert(CHUNKED_OUTPUT, HeaderValue::from_static("1"));
        reply.extensions_mut().insert(end_line::OnFailure);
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
            kept: entry.is_kept,
            dropped: entry.dropped.clone(),
        },
    }
}
