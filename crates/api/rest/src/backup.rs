//! Backups of the cluster (reference/rest-api.md#backups).

use crate::{
    content::never_shown,
    errors::{Answer, bad_request},
    parameters::{
        Kind::{Flag, Text},
        in_query,
    },
    ports::Port,
    route::{Operation, Permission, Refused, Route, get, post},
};
use axum::body::Body;
use cluster_api_server::reply::object;
use cluster_api_types::BackupPreview;
use cluster_core::{backup::BackupKeys, ports::BackupApi};
use http::{HeaderValue, StatusCode, request::Parts};

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/backup", Permission::ADMIN, Refused, get_backup)
            .operation("previewBackup", "Count what this peer would put into a backup")
            .details(
                "It counts `pins`, `tenants`, `tokens`, `claims` and `names`. `lacks` lists what the \
                 peer has outside its store.",
            )
            .json::<BackupPreview>("The counts."),
        post("/backup", Permission::ADMIN, Refused, post_backup)
            .operation("backUp", "Back up everything except content")
            .details(
                "It streams the [encrypted file](../internals/state.md#cluster-backups), and says in \
                 `X-Backup-Complete` whether that is complete. `recipients` are public keys of age, \
                 separated by commas. `cluster-secret` says whether [the cluster's own \
                 keys](trust.md#the-keys-of-backups) decrypt it too; by default only without recipients. It gets 412 for an unusable key, from a follower, and from a \
                 peer that is behind and has no pins.",
            )
            .takes(&[
                in_query("recipients", Text, "Comma-separated list of public keys of age."),
                in_query(
                    "cluster-secret",
                    Flag,
                    "Let the identities of the writers decrypt it too, and the secret unless followers have it. The default without \
                 recipients.",
                ),
            ])
            .download("The file, encrypted with age.")
            .header(("X-Backup-Complete", "false if the file's manifest names something that it lacks."))
            .fails(&[412]),
    ]
}

async fn get_backup(Port(backups): Port<dyn BackupApi>) -> Answer {
    let (contents, lacks) = backups.preview().await?;
    Ok(object(StatusCode::OK, &BackupPreview::new(contents, lacks)))
}

async fn post_backup(Port(backups): Port<dyn BackupApi>, head: Parts) -> Answer {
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
    let backup = backups.backup(BackupKeys { recipients, cluster_secret }).await?;
    let mut reply = never_shown(Body::from_stream(backup.file), "application/octet-stream");
    let is_complete = HeaderValue::from_static(if backup.is_complete { "true" } else { "false" });
    reply.headers_mut().insert("x-backup-complete", is_complete);
    Ok(reply)
}
