//! Backups of the cluster (reference/rest-api.md#backups).

use crate::{
    cluster::Cluster,
    content::never_shown,
    errors::{Answer, bad_request},
};
use axum::body::Body;
use cluster_api_server::reply::object;
use cluster_api_types::BackupPreview;
use cluster_core::backup::BackupKeys;
use http::{HeaderValue, StatusCode, request::Parts};

pub(crate) async fn get_backup(Cluster(api): Cluster) -> Answer {
    let (contents, lacks) = api.operator()?.backup_preview().await?;
    Ok(object(StatusCode::OK, &BackupPreview::new(contents, lacks)))
}

pub(crate) async fn post_backup(Cluster(api): Cluster, head: Parts) -> Answer {
    let (mut recipients, mut cluster_secret) = (Vec::new(), None);
    for (name, value) in form_urlencoded::parse(head.uri.query().unwrap_or_default().as_bytes()) {
        match (&*name, &*value) {
            ("recipients", list) => recipients.extend(list.split(',').map(str::to_owned)),
            ("cluster-secret", "" | "true" | "false") => cluster_secret = Some(value != "false"),
            // A typo must not lead to a file that other keys open than the caller meant.
            _ => return Err(bad_request("the only parameters are recipients and cluster-secret=true")),
        }
    }
    let cluster_secret = cluster_secret.unwrap_or(recipients.is_empty());
    let backup = api.operator()?.backup(BackupKeys { recipients, cluster_secret }).await?;
    let mut reply = never_shown(Body::from_stream(backup.file), "application/octet-stream");
    let is_complete = HeaderValue::from_static(if backup.is_complete { "true" } else { "false" });
    reply.headers_mut().insert("x-backup-complete", is_complete);
    Ok(reply)
}
