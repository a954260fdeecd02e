//! The settings for all peers. A Go peer answers these with code 404.

use super::{Call, Client};
use crate::ClientError;
use cluster_api_types::Settings;
use http::Method;
use std::collections::BTreeMap;

impl Client {
    /// Returns the settings that can be changed for all peers (`GET /settings`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn settings(&self) -> Result<Settings, ClientError> {
        self.object(Call::new(Method::GET, "/settings")).await
    }

    /// Sets each key to its value for all peers, or unsets it for `None` (`PATCH /settings`).
    ///
    /// # Errors
    /// [`ClientError`]; code 412 if the result would be invalid, or a writer runs an older release.
    pub async fn edit_settings(
        &self,
        changes: &BTreeMap<String, Option<String>>,
    ) -> Result<Settings, ClientError> {
        self.object(Call::new(Method::PATCH, "/settings").json(changes)).await
    }
}
