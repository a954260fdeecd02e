//! Backups of the cluster (reference/rest-api.md#backups).

use crate::{
    content::never_shown,
    errors::{Answer, bad_request},
    parameters::{
        Kind::{Flag, Text},
        in_query,
    },
    ports::Port,
    route::{Operation, Permission, Refused, Route, Whole, get, octet_stream, post},
};
use axum::body::Body;
use bytes::Bytes;
use cluster_api_server::{query::Query, reply::object};
use cluster_api_types::BackupPreview;
use cluster_core::{backup::BackupKeys, ports::BackupApi};
use http::{HeaderValue, StatusCode, request::Parts};

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/backup", Permission::ADMIN, Refused, get_backup)
            .operation("previewBackup", "Count what this peer would put into a backup")
            .details(
                "It counts `pins`, their `shards` if there are any, `tenants`, `tokens`, `claims` and `names`. `lacks` lists what the \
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
        post("/backup/key", Permission::ADMIN, Refused, post_key)
            .body(Whole)
            .operation("getBackupKey", "Get the key of one backup")
            .details(
                "If the identity or the secret of this peer decrypts the backup, the answer is its \
                 file key of 16 bytes, encrypted with age to `recipient`. Otherwise it gets 412.",
            )
            .takes(&[in_query("recipient", Text, "A public key of age.").required()])
            .request_body("The header of the backup, and the 16 bytes after it.", octet_stream())
            .download("The key, encrypted with age.")
            .fails(&[412]),
    ]
}

async fn get_backup(Port(backups): Port<dyn BackupApi>) -> Answer {
    let (contents, lacks) = backups.preview().await?;
    Ok(object(StatusCode::OK, &BackupPreview::new(contents, lacks)))
}

async fn post_key(Port(backups): Port<dyn BackupApi>, head: Parts, header: Bytes) -> Answer {
    let query = Query::parse(head.uri.query());
    let recipient =
        query.get("recipient").ok_or_else(|| bad_request("the parameter recipient is missing"))?;
    let key = backups.file_key(header.to_vec(), recipient.to_owned()).await?;
    Ok(never_shown(Body::from(key), "application/octet-stream"))
}

async fn post_backup(Port(backups): Port<dyn BackupApi>, head: Parts) -> Answer {
    let mut recipients = Vec::new();
    let mut cluster_secret = None;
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
