//! Owners of pins, takedowns and certificates.

use super::{Call, Client};
use crate::Cid;
use crate::{ClientError, Lines};
use cluster_api_types::{Certificate, Endpoints, OwnedPin, Owners, PinOwner, Takedown};
use http::Method;

impl Client {
    /// Lists the pins that a figure of the content's health counts, such as `below_minimum`.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn counted_pins(&self, figure: &str) -> Result<Lines<OwnedPin>, ClientError> {
        self.stream(Call::new(Method::GET, "/health/content/").segment(figure).query([("owners", "true")]))
            .await
    }

    /// Returns the tenants that keep a CID.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn owners(&self, cid: &Cid) -> Result<Vec<PinOwner>, ClientError> {
        let mut lines: Lines<Owners> =
            self.stream(Call::new(Method::GET, "/owners").query([("cids", &*cid.to_string())])).await?;
        Ok(lines.next().await.transpose()?.map(|line| line.owners).unwrap_or_default())
    }

    /// Takes a CID down on all peers.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn deny(&self, cid: &Cid, reason: &str) -> Result<Takedown, ClientError> {
        self.object(Call::new(Method::POST, &format!("/denied/{cid}")).query([("reason", reason)])).await
    }

    /// Undoes a takedown.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn allow(&self, cid: &Cid) -> Result<(), ClientError> {
        self.nothing(Call::new(Method::DELETE, &format!("/denied/{cid}"))).await
    }

    /// Returns the public URLs of the APIs.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn endpoints(&self) -> Result<Endpoints, ClientError> {
        self.object(Call::new(Method::GET, "/endpoints")).await
    }

    /// Lists the takedowns.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn denied(&self) -> Result<Lines<Takedown>, ClientError> {
        self.stream(Call::new(Method::GET, "/denied")).await
    }

    /// Lists the certificates for HTTPS.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn certificates(&self) -> Result<Lines<Certificate>, ClientError> {
        self.stream(Call::new(Method::GET, "/certificates")).await
    }

    /// Orders the failing certificates at once, and lists all.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn retry_certificates(&self) -> Result<Lines<Certificate>, ClientError> {
        self.stream(Call::new(Method::POST, "/certificates/retry")).await
    }
}
