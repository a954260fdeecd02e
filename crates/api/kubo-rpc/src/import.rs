//! `dag/import`: the IPFS daemon imports CAR files, and the cluster pins their roots.

use crate::{
    answer::{line, streamed},
    error::ProxyError,
    lines::Lines,
    pins::{self},
    service::Service,
};
use axum::body::Body;
use bytes::Bytes;
use cluster_api_server::{
    reply::Reply,
    request_body::BodyTimeout,
    upload::{
        SILENCE_LIMIT,
        multipart::Multipart,
        pieces::{KeptAttributes, pieces},
    },
};
use cluster_api_types::{
    json,
    kubo::{Imported, ImportedRoot, Link},
};
use cluster_core::{
    ErrorChain,
    ports::{
        add_api::{AddFormat, AddReport, AddRequest},
        cluster_api::PinRequest,
    },
};
use futures_util::{StreamExt, TryStreamExt, stream};
use http::{Request, StatusCode, request::Parts};
use std::sync::Arc;

/// Forwards the import to the daemon and pins the roots that it lists.
///
/// The daemon is left to pin the roots too, which is harmless. Otherwise it would omit them from its response, and
/// could garbage-collect the blocks before the cluster pins them.
pub(crate) async fn import(service: Arc<Service>, head: Parts, body: Body) -> Result<Reply, ProxyError> {
    let template = service.local_template(&head)?;
    let reply = service.daemon.forward(Request::from_parts(head, body)).await?;
    if reply.status() != StatusCode::OK {
        return Ok(reply);
    }
    let lines = stream::unfold(Some(Lines::new(reply.into_body())), move |lines| {
        let service = service.clone();
        let template = template.clone();
        async move {
            let mut lines = lines?;
            match lines.next().await {
                Ok(line) => Some((Ok(pinned(&service, &template, line?).await), Some(lines))),
                Err(text) => Some((Err(text), None)),
            }
        }
    });
    Ok(streamed(lines.boxed()).await)
}

/// If a line of the daemon's response names a root, pins that root in the cluster. Returns the line, with any pinning
/// error filled in.
async fn pinned(service: &Service, template: &PinRequest, answered: Bytes) -> Bytes {
    let Ok(mut imported) = json::from_slice::<Imported>(&answered) else { return answered };
    if !imported.root.pin_error_msg.is_empty() {
        return answered;
    }
    let pinned = async {
        let cid = service.cluster.pins.resolve(crate::pins::path(&imported.root.cid.cid)?).await?;
        service.cluster.pins.pin_uploaded(pins::of(template, cid)).await?;
        service.cluster.pins.send_batch().await;
        Ok::<_, ProxyError>(())
    };
    match pinned.await {
        Ok(()) => answered,
        Err(error) => {
            imported.root.pin_error_msg = ErrorChain(&error).to_string();
            line(&imported)
        }
    }
}

/// Imports a tenant's CAR file as the cluster adds one. The daemon would pin the roots itself, whatever the quota says.
pub(crate) async fn add_car(service: &Service, head: &Parts, body: Body) -> Result<Reply, ProxyError> {
    let PinRequest { pin, expires_in, by, .. } = pins::template(head)?;
    let request =
        AddRequest { format: AddFormat::Car, pin: pin.options, expires_in, by, ..AddRequest::default() };
    let _permit = service.uploads.clone().begin().ok_or(ProxyError::Busy)?;
    let silence = BodyTimeout::of(&head.extensions).max(SILENCE_LIMIT);
    let pieces = pieces(body, Multipart::of(&head.headers)?, silence, KeptAttributes::default());
    let Some(AddReport::Added(root)) =
        service.cluster.uploads.add(request, pieces)?.try_collect::<Vec<_>>().await?.pop()
    else {
        return Err(ProxyError::NothingToAdd);
    };
    let root = ImportedRoot { cid: Link { cid: root.cid.into() }, pin_error_msg: String::new() };
    Ok(streamed(stream::iter([Ok(line(&Imported { root }))])).await)
}
