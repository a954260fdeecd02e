//! Copies the revoked tokens and the takedowns to a file that outlasts the store (reference/trust.md#files).

use cluster_config::RevocationsFile;
use cluster_coordination::Tables;
use cluster_core::tables::Rows;
use std::{io, sync::Arc, time::Duration};

const AFTER_FAILURE: Duration = Duration::from_mins(1);

pub(super) async fn keep_up(file: RevocationsFile, tables: Arc<Tables>) {
    let mut saved = Rows::default();
    let mut rows = tables.next_rows().await;
    loop {
        let wanted = RevocationsFile::select(&rows);
        if wanted != saved {
            let file = file.clone();
            let write = cluster_runtime::blocking(move || file.add(&wanted).map(|()| wanted));
            match write.await.map_err(io::Error::other).flatten() {
                Ok(written) => saved = written,
                Err(error) => {
                    tracing::warn!(target: "service", %error, "cannot write revocations.json");
                    tokio::time::sleep(AFTER_FAILURE).await;
                    continue;
                }
            }
        }
        rows = tables.next_rows().await;
    }
}
