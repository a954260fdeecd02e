//! The disks of embedded nodes.

use super::{Call, Client};
use crate::{ClientError, Scope};
use cluster_api_types::{Disk, core::disk::DiskAction};
use http::Method;

impl Client {
    /// Lists the disks of the contacted peer, or of all trusted peers that answer.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn disks(&self, scope: Scope) -> Result<Vec<Disk>, ClientError> {
        self.object(
            Call::new(Method::GET, "/disks").query((scope == Scope::Local).then_some(("local", "true"))),
        )
        .await
    }

    /// Changes a disk of the contacted peer.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn change_disk(&self, action: DiskAction, path: &str) -> Result<(), ClientError> {
        let call = match action {
            DiskAction::Drain => Call::new(Method::POST, "/disks/drain"),
            DiskAction::Undrain => Call::new(Method::DELETE, "/disks/drain"),
            DiskAction::Replace => Call::new(Method::POST, "/disks/replace"),
        };
        self.nothing(call.query([("path", path)])).await
    }
}
