//! The gateway (reference/gateway.md): serves the cluster's content to browsers and to clients that verify it.
//!
//! `request` reads what is asked for, and `answer` follows the path and chooses the form of the response: a `file`, a
//! `listing` or a `car`. All get their `blocks` from this peer, or else from the other peers.

mod answer;
mod blocks;
mod car;
mod content_type;
mod error;
mod file;
mod headers;
mod listing;
mod range;
mod request;
mod target;

use crate::server::{
    HttpServer,
    api_name::ApiName,
    bind_error::BindError,
    config::ServerConfig,
    reply::{ErrorForm, Reply, empty},
    request_body::{self, BodyUse},
};
use axum::{body::Body, extract::State, handler::Handler, middleware::from_fn_with_state};
use blocks::Blocks;
use cluster_core::ports::{ContentBlocks, ContentSource};
use error::GatewayError;
use http::{Method, StatusCode, request::Parts};
use http_body_util::BodyExt;
use request::GatewayRequest;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// How many responses are sent at once. Each holds about two blocks in memory. Further requests get status 429.
const MAX_RESPONSES: usize = 256;

struct Gateway {
    local: Arc<dyn ContentBlocks>,
    others: Arc<dyn ContentSource>,
    turns: Arc<Semaphore>,
}

impl HttpServer {
    /// Binds the ports and sockets of the gateway. `others` supplies verified blocks that are not among the
    /// `local` ones.
    ///
    /// # Errors
    /// When an address is not valid or in use, or the access log cannot be used.
    pub async fn bind_gateway(
        config: ServerConfig,
        local: Arc<dyn ContentBlocks>,
        others: Arc<dyn ContentSource>,
    ) -> Result<Self, BindError> {
        let gateway = Arc::new(Gateway { local, others, turns: Arc::new(Semaphore::new(MAX_RESPONSES)) });
        let limit = from_fn_with_state((BodyUse::Ignored, error::plain as ErrorForm), request_body::limit);
        Self::bind(ApiName::Gateway, respond.layer(limit).with_state(gateway), config).await
    }
}

impl Gateway {
    async fn get(&self, head: &Parts) -> Result<Reply, GatewayError> {
        let request = GatewayRequest::read(head)?;
        let turn = self.turns.clone().try_acquire_owned().map_err(|_| GatewayError::Busy)?;
        let blocks = Blocks::new(self.local.clone(), (!request.only_if_cached).then(|| self.others.clone()));
        let reply = Box::pin(answer::answer(&request, blocks)).await.map_err(|error| match error {
            GatewayError::NotHeld(cid) if request.only_if_cached => GatewayError::NotCached(cid),
            other => other,
        })?;
        // The body keeps the turn until it is sent.
        Ok(reply.map(|body| Body::new(body.map_frame(move |frame| (frame, &turn).0))))
    }
}

async fn respond(State(gateway): State<Arc<Gateway>>, head: Parts) -> Reply {
    let mut reply = match head.method {
        Method::GET | Method::HEAD => gateway.get(&head).await.unwrap_or_else(|error| error.reply()),
        Method::OPTIONS => empty(StatusCode::OK),
        _ => GatewayError::Method.reply(),
    };
    if head.method == Method::HEAD {
        *reply.body_mut() = Body::empty();
    }
    headers::allow_all_origins(reply.headers_mut());
    reply
}

/// Reads a line as a request's target, and the rest as the value of its headers. Also reads all as a file.
#[cfg(feature = "fuzzing")]
pub(crate) fn fuzz_request(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let (target, value) = text.split_once('\n').unwrap_or((&text, ""));
    let _ = content_type::by_content(bytes);
    for size in [0, 10, u64::MAX] {
        assert!(
            range::requested(value, size)
                .ok()
                .flatten()
                .is_none_or(|part| part.start < part.end && part.end <= size)
        );
    }
    let Ok(request) = http::Request::get(target).header(http::header::ACCEPT, value).body(()) else { return };
    if let Ok(GatewayRequest { format: request::Format::Car(options), .. }) =
        GatewayRequest::read(&request.into_parts().0)
    {
        let _ = options.bytes_of(10);
    }
}
