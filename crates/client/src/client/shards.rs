//! Sharded roots (reference/shards.md).

use super::{Call, Client};
use crate::{Cid, ClientError, Lines};
use cluster_api_types::Shard;
use http::Method;

impl Client {
    /// Returns whether the peer can shard content.
    ///
    /// # Errors
    /// [`ClientError`], if it cannot be reached.
    pub async fn knows_shards(&self) -> Result<bool, ClientError> {
        match self.nothing(Call::new(Method::GET, "/shards/bafkqaaa")).await {
            Err(ClientError::Server(error)) => {
                Ok(error.code != 404 || error.message.contains("sharded root"))
            }
            answer => answer.map(|()| true),
        }
    }

    /// Lists the shards of a root (`GET /shards/{cid}`).
    ///
    /// # Errors
    /// [`ClientError`]; code 404 if it is no sharded root.
    pub async fn shards(&self, root: &Cid) -> Result<Lines<Shard>, ClientError> {
        self.stream(Call::new(Method::GET, &format!("/shards/{root}"))).await
    }
}
