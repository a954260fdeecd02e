//! Backups of the cluster. A Go peer answers with code 404.

use super::{Answer, Call, Client};
use crate::{BackupKeys, ClientError};
use bytes::Bytes;
use cluster_api_types::BackupPreview;
use http::Method;

/// An encrypted key has about 300 bytes.
const MAX_KEY_BYTES: usize = 4096;

/// The encrypted file of a backup, as it arrives.
pub struct BackupDownload(Answer);

impl BackupDownload {
    /// Returns the next bytes; `None` at the end.
    ///
    /// # Errors
    /// The download has broken off.
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, ClientError> {
        let Answer { host, body, .. } = &mut self.0;
        let frame = std::future::poll_fn(|cx| body.as_mut().poll_next(cx)).await.transpose();
        let frame = frame.map_err(|source| ClientError::Transport { host: host.clone(), source })?;
        Ok(frame.and_then(|frame| frame.into_data().ok()))
    }
}

impl Client {
    /// Backs up everything except content (`POST /backup`). The manifest in the file names what it lacks.
    ///
    /// # Errors
    /// [`ClientError`]; code 412 if a key cannot be used.
    pub async fn backup(&self, keys: &BackupKeys) -> Result<BackupDownload, ClientError> {
        let recipients = keys.recipients.iter().map(|recipient| ("recipients", recipient.as_str()));
        let query =
            recipients.chain([("cluster-secret", if keys.cluster_secret { "true" } else { "false" })]);
        self.send(Call::new(Method::POST, "/backup").query(query)).await?.if_ok().map(BackupDownload)
    }

    /// Has the peer encrypt the key of the backup that begins with `header` to `recipient` (`POST /backup/key`).
    ///
    /// # Errors
    /// [`ClientError`]; code 412 if no key of the peer decrypts that backup.
    pub async fn backup_key(&self, header: Bytes, recipient: &str) -> Result<Vec<u8>, ClientError> {
        let call = Call::new(Method::POST, "/backup/key").query([("recipient", recipient)]);
        let call = Call { body: header, body_type: "application/octet-stream", ..call };
        let mut download = BackupDownload(self.send(call).await?.if_ok()?);
        let mut key = Vec::new();
        while key.len() < MAX_KEY_BYTES
            && let Some(chunk) = download.chunk().await?
        {
            key.extend_from_slice(&chunk);
        }
        Ok(key)
    }

    /// Counts what the peer would put into a backup (`GET /backup`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn backup_preview(&self) -> Result<BackupPreview, ClientError> {
        self.object(Call::new(Method::GET, "/backup")).await
    }
}
