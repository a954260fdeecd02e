//! The history of the pinset, and its pruning (reference/rest-api.md#history).

use crate::{
    cluster::Cluster,
    errors::{Answer, bad_request},
};
use cluster_api_server::reply::object;
use cluster_api_types::History;
use cluster_core::ports::history::PruneOptions;
use http::{StatusCode, request::Parts};

pub(crate) async fn get_history(Cluster(api): Cluster) -> Answer {
    Ok(object(StatusCode::OK, &History::from(api.operator()?.history().await?)))
}

pub(crate) async fn post_prune(Cluster(api): Cluster, head: Parts) -> Answer {
    let mut options = PruneOptions::default();
    // Pruning cannot be undone, so a misspelt dry run must not start one.
    for parameter in head.uri.query().unwrap_or_default().split('&') {
        match parameter {
            "dry-run" | "dry-run=true" => options.is_dry_run = true,
            "force" | "force=true" => options.is_forced = true,
            "" | "dry-run=false" | "force=false" => {}
            _ => return Err(bad_request("the only parameters are dry-run=true and force=true")),
        }
    }
    Ok(object(StatusCode::OK, &History::from(api.operator()?.prune(options).await?)))
}
