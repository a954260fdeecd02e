//! Collaborative clusters. A Go peer answers these with code 404.

use super::{Call, Client};
use crate::ClientError;
use cluster_api_types::{FollowerHealth, FollowerInvitation, Followers};
use http::Method;

impl Client {
    /// Restricts trust for good, and returns what volunteers need (`POST /followers/open`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn open_to_followers(&self) -> Result<FollowerInvitation, ClientError> {
        self.object(Call::new(Method::POST, "/followers/open")).await
    }

    /// Lists the followers, and what they cover (`GET /followers`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn followers(&self) -> Result<Followers, ClientError> {
        self.object(Call::new(Method::GET, "/followers")).await
    }

    /// Asks a follower how it is doing (`GET /health/follower`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn follower_health(&self) -> Result<FollowerHealth, ClientError> {
        self.object(Call::new(Method::GET, "/health/follower")).await
    }
}
