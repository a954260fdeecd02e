//! Responses to uploads: a stream with one line for each added entry, or one array at the end.

use crate::{
    errors::{answer, of_upload, upload_error},
    ndjson,
};
use axum::body::Body;
use cluster_api_server::{
    error_status,
    reply::{Reply, end_line, push_line},
    upload::reports::{CHUNKED_OUTPUT, Reports, WHOLE_LIMIT},
};
use cluster_api_types::{AddedOutput, CidText, PeerText};
use cluster_core::ports::{add_api::AddReport, cluster_api::ApiError};
use futures_util::{StreamExt, TryStreamExt};
use http::{HeaderValue, Response, StatusCode};
use tokio::sync::OwnedSemaphorePermit;

/// Streams one line per report. An error before the first report determines the HTTP status. An incremental upload
/// gets its first report at once, so its last line has that status.
pub(super) async fn streamed(reports: Reports, is_incremental: bool) -> Reply {
    let failure = end_line::KnownFailure::default();
    let noted = failure.clone();
    let note = move |error: &ApiError| {
        let status =
            if is_incremental { error_status::status(error) } else { StatusCode::INTERNAL_SERVER_ERROR };
        noted.0.get_or_init(|| upload_error(status, error));
    };
    let pages = reports.inspect_err(note).map_ok(|report| vec![report]);
    let mut reply =
        ndjson::answer_or(pages, |report, lines| push_line(&output(report), lines), of_upload).await;
    if reply.status().is_success() {
        reply.headers_mut().insert(CHUNKED_OUTPUT, HeaderValue::from_static("1"));
        reply.extensions_mut().insert(end_line::OnFailure);
        reply.extensions_mut().insert(failure);
    }
    reply
}

/// Responds with one array when everything is added, or with the error.
pub(super) async fn whole(mut reports: Reports, _permit: OwnedSemaphorePermit) -> Reply {
    let mut array = Vec::new();
    while let Some(report) = reports.next().await {
        let report = match report {
            Ok(report) => report,
            Err(error) => return of_upload(&error),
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
            kept_options: entry.kept_options.clone(),
        },
    }
}
