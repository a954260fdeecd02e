//! `add`: sends the content to the allocated peers and pins it in the cluster.

use super::{
    answer::{line, streamed},
    arguments::Arguments,
    error::ProxyError,
    service::Service,
};
use crate::{
    rest::{
        add::{
            SILENCE_LIMIT,
            answer::{Reports, WHOLE_LIMIT, read_ahead},
            multipart::Multipart,
            pieces::pieces,
            query::AddQuery,
        },
        request::query::Query,
    },
    server::{reply::Reply, request_body::BodyTimeout},
};
use axum::body::Body;
use bytes::Bytes;
use cluster_api_types::kubo::AddEvent;
use cluster_core::{ErrorChain, ports::add_api::AddReport};
use cluster_runtime::now;
use futures_util::{Stream, StreamExt, stream};
use http::{HeaderValue, Response, header::CONNECTION, request::Parts};
use std::future::ready;
use tokio::sync::OwnedSemaphorePermit;

pub(super) async fn add(service: &Service, head: &Parts, body: Body) -> Result<Reply, ProxyError> {
    let form = Multipart::of(&head.headers)?;
    let AddQuery { mut wish, kept, is_streamed } = AddQuery::parse(&Query::parse(head.uri.query()), now())?;
    let arguments = Arguments::of(&head.uri);
    if let Some(name) = arguments.text(&["pin-name"]) {
        name.clone_into(&mut wish.pin.name);
    }
    let is_silent = arguments.switch(&["silent"]) == Some(true);
    let permit = service.uploads.clone().begin().map_err(|_| ProxyError::Busy)?;
    let silence = BodyTimeout::of(&head.extensions);
    let reports = service.cluster.add(wish, pieces(body, form, silence.max(SILENCE_LIMIT), kept))?;
    let mut reply = match is_streamed {
        true => streamed(lines(read_ahead(reports, permit), is_silent)).await,
        false => whole(reports, permit).await?,
    };
    // Close the connection, so that the rest of a failed upload is not read as the next request.
    reply.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    Ok(reply)
}

fn lines(
    reports: Reports,
    is_silent: bool,
) -> impl Stream<Item = Result<Bytes, String>> + Unpin + Send + 'static {
    let mut is_empty = true;
    reports.map(Some).chain(stream::iter([None])).filter_map(move |report| {
        let nothing_came = std::mem::take(&mut is_empty);
        ready(match report {
            Some(Ok(_)) if is_silent => None,
            Some(Ok(report)) => Some(Ok(line(&event(report)))),
            Some(Err(error)) => Some(Err(ErrorChain(&error).to_string())),
            None => nothing_came.then(|| Err(ProxyError::NothingToAdd.to_string())),
        })
    })
}

/// Responds with one array when everything is added, as Go IPFS Cluster does for clients that cannot read streams.
async fn whole(mut reports: Reports, _permit: OwnedSemaphorePermit) -> Result<Reply, ProxyError> {
    let mut array = b"[".to_vec();
    while let Some(report) = reports.next().await {
        if array.len() > 1 {
            array.push(b',');
        }
        array.extend_from_slice(line(&event(report?)).trim_ascii_end());
        if array.len() > WHOLE_LIMIT {
            return Err(ProxyError::LongAnswer);
        }
    }
    if array.len() == 1 {
        return Err(ProxyError::NothingToAdd);
    }
    array.extend_from_slice(b"]\n");
    Ok(Response::new(Body::from(array)))
}

fn event(report: AddReport) -> AddEvent {
    let name = |path: Vec<u8>| String::from_utf8_lossy(&path).into_owned();
    match report {
        AddReport::Read { path, bytes } => AddEvent { name: name(path), bytes, ..AddEvent::default() },
        AddReport::Added(entry) => {
            AddEvent { name: name(entry.path), hash: entry.cid, bytes: 0, size: entry.size.to_string() }
        }
    }
}
