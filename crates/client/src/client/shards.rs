//! Sharded roots (reference/shards.md). They need peers of release 0.6.0.

use super::{Call, Client};
use crate::{Cid, ClientError, Lines};
use cluster_api_types::Shard;
use http::Method;

impl Client {
    /// Returns a client whose pins and uploads are cut into shards of `PinOptions::shard_size` bytes, or else are whole. A pin
    /// in the other form is converted. Other peers ignore this, or understand something else: see [`Client::knows_shards`].
    #[must_use]
    pub fn sharding(&self, is_sharded: bool) -> Self {
        Self { is_sharded: Some(is_sharded), ..self.clone() }
    }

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
