//! Finds and stores IPNS records through the daemon's DHT and routers.

use std::time::Duration;

use bytes::Bytes;
use cluster_core::{
    PeerId,
    ports::{BoxFuture, RecordRouting, content::SourceError},
};
use data_encoding::BASE64;
use serde::Deserialize;

use super::Kubo;
use crate::rpc::{Deadline, MAX_BODY};

/// A walk through the public DHT can take a minute.
const LIMIT: Duration = Duration::from_mins(2);

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Value {
    extra: String,
}

impl Kubo {
    /// Returns the valid record that the daemon has stored, without asking its network. One that runs offline returns none.
    pub async fn stored_record(&self, key: PeerId) -> Option<Bytes> {
        self.get_record(key, "&offline=true").await
    }

    async fn get_record(&self, key: PeerId, options: &str) -> Option<Bytes> {
        let (path, deadline) = (format!("routing/get?arg=/ipns/{key}{options}"), Deadline::within(LIMIT));
        let body = self.rpc.open(&path, deadline).await.ok()?.whole(deadline, MAX_BODY).await.ok()?;
        Some(BASE64.decode(serde_json::from_slice::<Value>(&body).ok()?.extra.as_bytes()).ok()?.into())
    }
}

impl RecordRouting for Kubo {
    fn find(&self, key: PeerId) -> BoxFuture<'_, Option<Bytes>> {
        Box::pin(self.get_record(key, ""))
    }

    fn put(&self, key: PeerId, record: Bytes) -> BoxFuture<'_, Result<(), SourceError>> {
        Box::pin(async move {
            let (path, deadline) = (format!("routing/put?arg=/ipns/{key}"), Deadline::within(LIMIT));
            let put = async {
                self.rpc.upload(&path, deadline, vec![record], || ()).await?.whole(deadline, MAX_BODY).await
            };
            put.await.map(drop).map_err(|error| SourceError(error.to_string()))
        })
    }
}
