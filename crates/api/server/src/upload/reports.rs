//! Buffers the reports of an upload, so that it does not wait for the client to read them.

use crate::reverse_proxy::{Relayed, TOO_LONG};
use cluster_core::ports::{
    BoxStream,
    add_api::{AddReport, AddedEntry},
    cluster_api::ApiError,
};
use futures_util::{StreamExt, stream};
use http::{Extensions, HeaderName};
use tokio::sync::{OwnedSemaphorePermit, mpsc};

/// Maximum number of buffered `AddReport`s (a few hundred bytes each). When the buffer is full, the upload stalls until
/// the client reads. Many clients only read the response after sending the whole request, so for them this caps the
/// number of entries per upload.
const REPORTS_AHEAD: usize = 250_000;

/// Maximum number of `AddReport`s that wait for the end of an upload behind a reverse proxy. More fail the upload.
const REPORTS_HELD: usize = 500_000;

/// Maximum size in bytes of a non-streaming (JSON array) response. Exceeding it fails the upload.
pub const WHOLE_LIMIT: usize = 128 << 20;

/// Kubo's header that marks a response as a stream.
pub const CHUNKED_OUTPUT: HeaderName = HeaderName::from_static("x-chunked-output");

/// The progress and the results of an upload.
pub type Reports = BoxStream<'static, Result<AddReport, ApiError>>;

/// Lets the upload proceed even if the client is not reading the response. `request` are the request's extensions.
pub fn driven(reports: Reports, permit: OwnedSemaphorePermit, request: &Extensions) -> Reports {
    match request.get::<Relayed>() {
        Some(_) => stream::once(all_or_error(reports, permit)).flat_map(stream::iter).boxed(),
        None => read_ahead(reports, permit),
    }
}

/// Like [`driven`], for an incremental upload. Its second report comes after the request's body, and from then on a reverse
/// proxy must see lines, or it gives up on a long check of the copies.
pub fn driven_incremental(
    mut reports: Reports,
    permit: OwnedSemaphorePermit,
    request: &Extensions,
) -> Reports {
    if request.get::<Relayed>().is_none() {
        return read_ahead(reports, permit);
    }
    let held = async move {
        let mut first = reports.by_ref().take(2).collect::<Vec<_>>().await;
        // So that it becomes the HTTP status.
        if first.iter().any(Result::is_err) {
            first.retain(Result::is_err);
        }
        stream::iter(first).chain(reports)
    };
    read_ahead(stream::once(held).flatten().boxed(), permit)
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
