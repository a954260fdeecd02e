//! The file systems of peers with an embedded node (reference/files.md#taking-over). The operator can name a `tenant` to act for.

use super::{Call, Client};
use crate::{ClientError, FilesSource, PeerId};
use cluster_api_types::{FilesRoot, Resolved};
use http::Method;

impl Client {
    /// Lists the roots of file systems that the cluster keeps (`GET /files`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn files(&self, tenant: Option<&str>) -> Result<Vec<FilesRoot>, ClientError> {
        self.object(Call::new(Method::GET, "/files").optional("tenant", tenant)).await
    }

    /// Puts the entries of a folder into the caller's file system on this peer, and returns its new root (`POST /files`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn take_files(&self, source: FilesSource) -> Result<Resolved, ClientError> {
        self.take_files_of(None, source).await
    }

    /// Like [`Client::take_files`], for a tenant.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn take_files_of(
        &self,
        tenant: Option<&str>,
        source: FilesSource,
    ) -> Result<Resolved, ClientError> {
        let (from, root, since) = match source {
            FilesSource::Peer(peer) => (Some(peer), None, None),
            FilesSource::Root(root) => (None, Some(root), None),
            FilesSource::Changes { root, since } => (None, Some(root), Some(since)),
        };
        let call = Call::new(Method::POST, "/files").optional("tenant", tenant);
        self.object(call.optional("from", from).optional("root", root).optional("since", since)).await
    }

    /// Unpins the file system of a peer that is gone, if its files were taken (`DELETE /files/{peer}`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn remove_files(&self, tenant: Option<&str>, peer: &PeerId) -> Result<(), ClientError> {
        self.nothing(removal(tenant, peer)).await
    }

    /// Like [`Client::remove_files`], but gives up the files that were not taken.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn force_remove_files(&self, tenant: Option<&str>, peer: &PeerId) -> Result<(), ClientError> {
        self.nothing(removal(tenant, peer).query([("force", "true")])).await
    }
}

fn removal(tenant: Option<&str>, peer: &PeerId) -> Call {
    Call::new(Method::DELETE, "/files").segment(&peer.to_string()).optional("tenant", tenant)
}
