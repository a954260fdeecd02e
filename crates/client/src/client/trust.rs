//! Who is trusted, and the cluster secret. A Go peer answers these with code 404.

use super::{Call, Client};
use crate::ClientError;
use cluster_api_types::{ExportedSecret, FollowerInvitation, Invitation, SecretStatus, TrustReport};
use http::Method;

impl Client {
    /// Says whom the peer trusts, and why (`GET /trust`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn trust(&self) -> Result<TrustReport, ClientError> {
        self.object(Call::new(Method::GET, "/trust")).await
    }

    /// Like [`Client::open_to_followers`], although a writer has not confirmed the restriction of trust.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn force_open_to_followers(&self) -> Result<FollowerInvitation, ClientError> {
        self.object(Call::new(Method::POST, "/followers/open").query([("force", "true")])).await
    }

    /// Like [`Client::invite`] for a follower, although a writer has not confirmed the restriction of trust.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn force_invite_follower(&self) -> Result<Invitation, ClientError> {
        self.object(Call::new(Method::POST, "/peers/invite").query([("follower", "true"), ("force", "true")]))
            .await
    }

    /// Rotates the secret without the volunteers (`POST /followers/close`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn close_to_followers(&self) -> Result<SecretStatus, ClientError> {
        self.object(Call::new(Method::POST, "/followers/close")).await
    }

    /// Says which peers have the newest secret (`GET /secret`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn secret_status(&self) -> Result<SecretStatus, ClientError> {
        self.object(Call::new(Method::GET, "/secret")).await
    }

    /// Replaces the secret (`POST /secret/rotate`). `with_followers` gives the new one to everybody with the old one.
    ///
    /// # Errors
    /// [`ClientError`]; without `force`, code 412 if a silent writer may go on trusting the old secret.
    pub async fn rotate_secret(
        &self,
        with_followers: bool,
        force: bool,
    ) -> Result<SecretStatus, ClientError> {
        let flags = [with_followers.then_some(("followers", "true")), force.then_some(("force", "true"))];
        self.object(Call::new(Method::POST, "/secret/rotate").query(flags.into_iter().flatten())).await
    }

    /// Has all peers stop accepting the replaced secrets (`POST /secret/retire`).
    ///
    /// # Errors
    /// [`ClientError`]; without `force`, code 412 while a recipient has not confirmed the new one.
    pub async fn retire_secret(&self, force: bool) -> Result<SecretStatus, ClientError> {
        self.object(Call::new(Method::POST, "/secret/retire").query(force.then_some(("force", "true")))).await
    }

    /// Returns the newest secret (`POST /secret/export`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn export_secret(&self) -> Result<ExportedSecret, ClientError> {
        self.object(Call::new(Method::POST, "/secret/export")).await
    }
}
