//! Finds and stores IPNS records through the daemon's DHT and routers.

use std::time::Duration;

use bytes::Bytes;
use cluster_core::{
    PeerId,
    ports::{BoxFuture, RecordRouting, content::SourceError, ipfs_connector::IpfsError},
};
use data_encoding::BASE64;
use serde_json::Value;

use super::Kubo;
use crate::{
    release::Release,
    rpc::{Deadline, MAX_BODY},
};

/// A walk through the public DHT can take a minute.
const LIMIT: Duration = Duration::from_mins(2);

/// The type of the event that carries the record. Before Kubo 0.19, the events of the DHT walk come first.
const VALUE: u64 = 5;

impl Kubo {
    /// Returns the valid record that the daemon has stored, without asking its network. One that runs offline returns
    /// none, and so does one before Kubo 0.19.
    pub async fn stored_record(&self, key: PeerId) -> Option<Bytes> {
        if self.predates(Release::OFFLINE_RECORDS).await {
            return None;
        }
        self.get_record(&format!("routing/get?arg=/ipns/{key}&offline=true")).await
    }

    /// Returns the sequence number of [`Kubo::stored_record`].
    pub(super) async fn stored_sequence(&self, key: PeerId) -> Option<u64> {
        let record = self.stored_record(key).await?;
        let deadline = Deadline::within(self.request_timeout);
        let answer = self.rpc.upload("name/inspect", deadline, vec![record], || ()).await.ok()?;
        let body = answer.whole(deadline, MAX_BODY).await.ok()?;
        serde_json::from_slice::<Value>(&body).ok()?["Entry"]["Sequence"].as_u64()
    }

    async fn routing_path(&self, verb: &str, key: PeerId) -> String {
        let command = if self.predates(Release::ROUTING).await { "dht" } else { "routing" };
        format!("{command}/{verb}?arg=/ipns/{key}")
    }

    async fn get_record(&self, path: &str) -> Option<Bytes> {
        let deadline = Deadline::within(LIMIT);
        let mut answer = self.rpc.open(path, deadline).await.ok()?;
        let mut record = None;
        while let Some(line) = answer.next_line(deadline).await.ok()? {
            let event: Value = serde_json::from_slice(&line).ok()?;
            if event["Type"] == VALUE {
                record = BASE64.decode(event["Extra"].as_str()?.as_bytes()).ok();
            }
        }
        record.map(Bytes::from)
    }

    async fn put_record(&self, key: PeerId, record: Bytes) -> Result<(), IpfsError> {
        let path = self.routing_path("put", key).await;
        let deadline = Deadline::within(LIMIT);
        let mut answer = self.rpc.upload(&path, deadline, vec![record], || ()).await?;
        while answer.next_line(deadline).await?.is_some() {}
        Ok(())
    }
}

impl RecordRouting for Kubo {
    fn find(&self, key: PeerId) -> BoxFuture<'_, Option<Bytes>> {
        Box::pin(async move { self.get_record(&self.routing_path("get", key).await).await })
    }

    fn put(&self, key: PeerId, record: Bytes) -> BoxFuture<'_, Result<(), SourceError>> {
        Box::pin(
            async move { self.put_record(key, record).await.map_err(|error| SourceError(error.to_string())) },
        )
    }
}
