//! `repo/stat` and `repo/gc`, for the IPFS daemons of all members.

use crate::{
    answer::{line, streamed},
    arguments::Arguments,
    service::Service,
};
use axum::body::{Body, to_bytes};
use bytes::Bytes;
use cluster_api_server::{admission::auth::caller, reply::Reply};
use cluster_api_types::{
    CidText, json,
    kubo::{Garbage, Link, RepoStat},
};
use cluster_core::{
    ErrorChain,
    ports::{HealthApi, StatusApi, cluster_api::Scope, ipfs_connector::GcItem},
};
use futures_util::{FutureExt, StreamExt, stream};
use http::{HeaderMap, Response, header::AUTHORIZATION, request::Parts, uri::PathAndQuery};
use std::{sync::Arc, time::Duration};

/// Timeout for the local daemon's `repo/stat`, which counts all blocks. On timeout, only the sizes are returned.
const COUNT_LIMIT: Duration = Duration::from_secs(60);

/// Longest response to `repo/stat` that is accepted from the daemon, in bytes.
const STAT_LIMIT: usize = 64 << 10;

/// Responds with the repo sizes summed over all members. The other fields come from the local daemon. A
/// tenant gets its usage and its quota instead.
pub(crate) async fn stat(service: &Service, statuses: &dyn StatusApi, head: &Parts) -> Reply {
    let wants_sizes = Arguments::of(&head.uri).switch(&["size-only", "s"]) == Some(true);
    let own = async {
        match wants_sizes || caller(head).tenant.is_some() {
            true => RepoStat::default(),
            false => own_stat(service, &head.headers).await.unwrap_or_default(),
        }
    };
    let (sizes, mut stat) = futures_util::future::join(statuses.repo_stats(), own).await;
    stat.repo_size = sizes.iter().fold(0, |sum, stat| stat.repo_size.saturating_add(sum));
    stat.storage_max = sizes.iter().fold(0, |sum, stat| stat.storage_max.saturating_add(sum));
    Response::new(Body::from(line(&stat)))
}

async fn own_stat(service: &Service, client: &HeaderMap) -> Option<RepoStat> {
    if let Some(node) = &service.node {
        return Some(node.repo_stat());
    }
    let client = client.get(AUTHORIZATION).map(|value| (AUTHORIZATION, value.clone()));
    let stat = async {
        let path = PathAndQuery::from_static("/api/v0/repo/stat");
        let reply = service.daemon.call(path, client.into_iter().collect()).await.ok()?;
        json::from_slice(&to_bytes(reply.into_body(), STAT_LIMIT).await.ok()?).ok()
    };
    tokio::time::timeout(COUNT_LIMIT, stat).await.ok()?
}

/// Collects garbage on the daemons of all members, one after another.
pub(crate) async fn collect_garbage(health: Arc<dyn HealthApi>, head: &Parts) -> Reply {
    let arguments = Arguments::of(&head.uri);
    let streams_errors = arguments.switch(&["stream-errors"]) == Some(true);
    let is_silent = arguments.switch(&["silent"]) == Some(true);
    let collected = async move {
        let outcomes = match health.collect_garbage(Scope::Cluster).await {
            Ok(outcomes) => outcomes,
            Err(error) => return vec![Err(ErrorChain(&error).to_string())],
        };
        let mut lines = Vec::new();
        let mut errors = Vec::new();
        for outcome in outcomes {
            for item in outcome.keys {
                match item {
                    GcItem::Removed(cid) => {
                        let key = Some(Link { cid: CidText::from(cid.to_string()) });
                        lines.extend_from_slice(&line(&Garbage { key, error: String::new() }));
                    }
                    GcItem::Error(text) => errors.push(text),
                }
            }
            if !outcome.error.is_empty() {
                errors.push(format!("{}: {}", outcome.peername, outcome.error));
            }
        }
        if is_silent {
            lines.clear();
        }
        let end = match (errors.is_empty(), streams_errors) {
            (true, _) => None,
            (false, false) => Some(errors.iter().map(|error| format!("{error}; ")).collect()),
            (false, true) => {
                for error in errors {
                    lines.extend_from_slice(&line(&Garbage { key: None, error }));
                }
                Some("encountered errors during gc run".to_owned())
            }
        };
        [Ok(Bytes::from(lines))].into_iter().chain(end.map(Err)).collect()
    };
    streamed(collected.into_stream().flat_map(stream::iter).boxed()).await
}
