//! The disks of embedded nodes (reference/rest-api.md#disks).

use crate::{
    cluster::Cluster,
    errors::{Answer, bad_request},
};
use cluster_api_server::{
    query::Query,
    reply::{empty, object},
};
use cluster_api_types::Disk;
use cluster_core::disk::DiskAction;
use http::{StatusCode, request::Parts};

pub(crate) async fn list(Cluster(api): Cluster, head: Parts) -> Answer {
    let is_local = Query::parse(head.uri.query()).switch("local") == Some("true");
    Ok(object(
        StatusCode::OK,
        &Vec::from_iter(api.operator()?.disks(is_local).await.into_iter().map(Disk::from)),
    ))
}

pub(crate) async fn change(action: DiskAction, Cluster(api): Cluster, head: Parts) -> Answer {
    let path = Query::parse(head.uri.query())
        .get("path")
        .map(str::to_owned)
        .ok_or_else(|| bad_request("give the path of the disk"))?;
    api.operator()?.change_disk(action, path).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}
