//! Policies, tags and sizes. A Go peer answers all of these with code 404.

use super::{Call, Client};
use crate::{ClientError, Lines, percent};
use cluster_api_types::{ByteTotals, ContentHealth, PeerTags, Policy, PolicyChange, PolicyRules};
use http::Method;

fn path_of(name: &str) -> String {
    let mut path = "/policies".to_owned();
    percent::push_segment(&mut path, name);
    path
}

impl Client {
    /// Lists the policies (`GET /policies`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn policies(&self) -> Result<Lines<Policy>, ClientError> {
        self.stream(Call::new(Method::GET, "/policies")).await
    }

    /// Makes or replaces a policy (`POST /policies/{name}`). Its pins then move.
    ///
    /// # Errors
    /// [`ClientError`]; code 412 if the peers cannot meet it.
    pub async fn set_policy(&self, name: &str, rules: &PolicyRules) -> Result<PolicyChange, ClientError> {
        self.object(Call::new(Method::POST, &path_of(name)).json(rules)).await
    }

    /// Returns what [`Client::set_policy`] would move (`POST /policies/{name}/plan`).
    ///
    /// # Errors
    /// As for that.
    pub async fn plan_policy(&self, name: &str, rules: &PolicyRules) -> Result<PolicyChange, ClientError> {
        self.object(Call::new(Method::POST, &(path_of(name) + "/plan")).json(rules)).await
    }

    /// Removes a policy (`DELETE /policies/{name}`).
    ///
    /// # Errors
    /// [`ClientError`]; code 412 while it is in use.
    pub async fn remove_policy(&self, name: &str) -> Result<(), ClientError> {
        self.nothing(Call::new(Method::DELETE, &path_of(name))).await
    }

    /// Lists the tags of the peers, also of silent ones (`GET /tags`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn tags(&self) -> Result<Lines<PeerTags>, ClientError> {
        self.stream(Call::new(Method::GET, "/tags")).await
    }

    /// Counts the logical and the stored bytes (`GET /totals/bytes`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn byte_totals(&self) -> Result<ByteTotals, ClientError> {
        self.object(Call::new(Method::GET, "/totals/bytes")).await
    }

    /// Like [`Client::content_health`], with what the loss of some peers would cost. Each of `lost` is a peer ID, or a tag such as
    /// `group=eu`. A peer of 0.6.0 leaves [`ContentHealth::without`] empty.
    ///
    /// # Errors
    /// [`ClientError`]; code 404 if one of them names no peer.
    pub async fn content_health_without(&self, lost: &[String]) -> Result<ContentHealth, ClientError> {
        self.object(Call::new(Method::GET, "/health/content").query([("without", &*lost.join(","))])).await
    }
}
