//! Names that the cluster publishes or follows (reference/rest-api.md#names).

use super::{Answer, Call, Client};
use crate::{AddFormat, AddPiece, ClientError, IpfsPath, Lines, go_duration, lines::read_whole};
use bytes::Bytes;
use cluster_api_types::{DomainStatus, Error, Name, PinOptions, Resolved};
use futures_core::Stream;
use http::Method;
use serde::de::DeserializeOwned;
use std::{io, time::Duration};

/// Changes to the settings of a name. What is not set stays as it is.
#[derive(Debug, Clone, Default, PartialEq)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct NameSettings {
    /// How many versions stay pinned.
    pub keep: Option<u64>,
    /// For how long a record of a published name is valid.
    pub lifetime: Option<Duration>,
    /// For how long a record of a published name may be cached.
    pub ttl: Option<Duration>,
    /// How often a followed name is looked up.
    pub every: Option<Duration>,
    /// The replication factors, name and metadata of the versions' pins.
    pub pin: PinOptions,
}

/// The formats of `ipfs key export`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub enum KeyFormat {
    /// `libp2p-protobuf-cleartext`
    #[default]
    Protobuf,
    /// `pem-pkcs8-cleartext`
    Pem,
}

/// The calls about the names of one owner.
///
/// Code 404 means that there is no such name. If the peer knows no names at all, every call fails with code 501.
#[derive(Clone)]
pub struct Names {
    client: Client,
    tenant: Option<String>,
}

impl Client {
    /// Returns the calls about the caller's names. The operator can name a `tenant` to act for.
    pub fn names(&self, tenant: Option<&str>) -> Names {
        Names { client: self.clone(), tenant: tenant.map(str::to_owned) }
    }
}

impl Names {
    /// Lists the published and the followed names (`GET /names`). The operator gets those of all tenants too.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn list(&self) -> Result<Lines<Name>, ClientError> {
        self.client.stream(self.call(Method::GET, &[])).await.map_err(explained)
    }

    /// Returns a published name with its versions (`GET /names/{name}`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn get(&self, name: &str) -> Result<Name, ClientError> {
        self.object(self.call(Method::GET, &[name])).await
    }

    /// Changes the settings of a published name (`PATCH /names/{name}`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn edit(&self, name: &str, settings: &NameSettings) -> Result<Name, ClientError> {
        self.object(self.call(Method::PATCH, &[name]).settings(settings)).await
    }

    /// Removes a name with its versions and domains, and deletes its key for good (`DELETE /names/{name}`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn remove_with_key(&self, name: &str) -> Result<(), ClientError> {
        self.send(self.call(Method::DELETE, &[name]).query([("force", "true")])).await.map(drop)
    }

    /// Lists the blocks that a CAR file for [`Names::upload`] can leave out (`GET /names/{name}/blocks`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn blocks(&self, name: &str) -> Result<Lines<Resolved>, ClientError> {
        self.client.stream(self.call(Method::GET, &[name, "blocks"])).await.map_err(explained)
    }

    /// Publishes what `path` leads to, once it has its copies (`POST /names/{name}/publish`). The first use makes the key.
    ///
    /// # Errors
    /// [`ClientError`]; code 412 if the copies cannot be made.
    pub async fn publish(
        &self,
        name: &str,
        path: &IpfsPath,
        settings: &NameSettings,
    ) -> Result<Name, ClientError> {
        let call = self.call(Method::POST, &[name, "publish"]).query([("path", path.as_str())]);
        self.object(call.settings(settings)).await
    }

    /// Like [`Names::publish`], for content that is sent as by [`Client::add`] (`POST /names/{name}/upload`).
    /// A CAR file that names no root must end with it.
    ///
    /// # Errors
    /// [`ClientError`]. If `pieces` yields an error, the upload is aborted and nothing is published.
    pub async fn upload(
        &self,
        name: &str,
        settings: &NameSettings,
        format: AddFormat,
        size: Option<u64>,
        pieces: impl Stream<Item = io::Result<AddPiece>> + Send + 'static,
    ) -> Result<Name, ClientError> {
        let format = (format == AddFormat::Car).then_some(("format", "car"));
        let call = self.call(Method::POST, &[name, "upload"]).query(format).settings(settings);
        self.client.upload(call, size, pieces).await.map_err(explained)?.into_object().await
    }

    /// Like [`Names::upload`], for content that is sent as by [`Client::add_incremental`].
    ///
    /// # Errors
    /// As [`Client::add_incremental`].
    pub async fn upload_incremental(
        &self,
        name: &str,
        settings: &NameSettings,
        upload: u64,
        size: Option<u64>,
        pieces: impl Stream<Item = io::Result<AddPiece>> + Send + 'static,
    ) -> Result<Name, ClientError> {
        let call = self.call(Method::POST, &[name, "upload"]).query([("format", "car")]).settings(settings);
        self.client
            .upload_after_offers(call, upload, size, pieces)
            .await
            .map_err(explained)?
            .into_object()
            .await
    }

    /// Publishes an earlier version again, by default the one before the current (`POST /names/{name}/rollback`).
    /// Only one host gets the request, because a second one would roll back once more.
    ///
    /// # Errors
    /// [`ClientError`]; code 404 if that version is not kept.
    pub async fn roll_back(&self, name: &str, version: Option<u64>) -> Result<Name, ClientError> {
        let call = self.call(Method::POST, &[name, "rollback"]).optional("version", version);
        self.client.only(self.client.answering_host().await?).object(call).await.map_err(explained)
    }

    /// Returns the private key of a name, unencrypted (`POST /names/{name}/export`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn export_key(&self, name: &str, format: KeyFormat) -> Result<Bytes, ClientError> {
        let format = (format == KeyFormat::Pem).then_some(("format", "pem-pkcs8-cleartext"));
        let answer = self.send(self.call(Method::POST, &[name, "export"]).query(format)).await?;
        // A proxy's redirect must not be saved as the only copy of a key.
        let Answer { host, request, body, .. } = answer.if_ok()?;
        read_whole(body, &host, &request).await
    }

    /// Makes a name with a key in either [`KeyFormat`] (`POST /names/{name}/import`). `sequence` is the last number that
    /// the key has signed, for the case that its record is not found.
    ///
    /// # Errors
    /// [`ClientError`]; code 412 if the name has another key, or the key another name.
    pub async fn import_key(
        &self,
        name: &str,
        key: Bytes,
        sequence: Option<u64>,
    ) -> Result<Name, ClientError> {
        let call = self.call(Method::POST, &[name, "import"]).optional("sequence", sequence);
        self.object(Call { body: key, body_type: "application/octet-stream", ..call }).await
    }

    /// Has the gateways serve a name under a domain (`POST /names/{name}/domains/{domain}`).
    ///
    /// # Errors
    /// [`ClientError`]; code 412 if another name has the domain, or a tenant has not proven it.
    pub async fn add_domain(&self, name: &str, domain: &str) -> Result<DomainStatus, ClientError> {
        self.object(self.call(Method::POST, &[name, "domains", domain])).await
    }

    /// Takes a domain from a name (`DELETE /names/{name}/domains/{domain}`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn remove_domain(&self, name: &str, domain: &str) -> Result<(), ClientError> {
        self.send(self.call(Method::DELETE, &[name, "domains", domain])).await.map(drop)
    }

    /// Keeps whatever a path below `/ipns/` leads to, or changes the settings for that (`POST /follows`).
    ///
    /// # Errors
    /// [`ClientError`], also if the path leads nowhere now.
    pub async fn follow(&self, path: &IpfsPath, settings: &NameSettings) -> Result<Name, ClientError> {
        self.object(self.of_followed(Method::POST, path).settings(settings)).await
    }

    /// Returns a followed name with its versions (`GET /follows`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn followed(&self, path: &IpfsPath) -> Result<Name, ClientError> {
        self.object(self.of_followed(Method::GET, path)).await
    }

    /// Stops following a name, and unpins its versions (`DELETE /follows`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn unfollow(&self, path: &IpfsPath) -> Result<(), ClientError> {
        self.send(self.of_followed(Method::DELETE, path)).await.map(drop)
    }

    fn call(&self, method: Method, segments: &[&str]) -> Call {
        let call = segments.iter().copied().fold(Call::new(method, "/names"), Call::segment);
        call.optional("tenant", self.tenant.as_ref())
    }

    fn of_followed(&self, method: Method, path: &IpfsPath) -> Call {
        Call::new(method, "/follows")
            .query([("path", path.as_str())])
            .optional("tenant", self.tenant.as_ref())
    }

    async fn send(&self, call: Call) -> Result<Answer, ClientError> {
        self.client.send(call).await.map_err(explained)
    }

    async fn object<T: DeserializeOwned>(&self, call: Call) -> Result<T, ClientError> {
        self.send(call).await?.into_object().await
    }
}

impl Call {
    pub(super) fn optional(self, key: &str, value: Option<impl ToString>) -> Self {
        self.query(value.map(|value| value.to_string()).as_deref().map(|value| (key, value)))
    }

    fn settings(self, NameSettings { keep, lifetime, ttl, every, pin }: &NameSettings) -> Self {
        self.optional("keep", *keep)
            .optional("lifetime", lifetime.map(go_duration::print))
            .optional("ttl", ttl.map(go_duration::print))
            .optional("every", every.map(go_duration::print))
            .query(pin.to_query().iter().map(|(key, value)| (key.as_str(), value.as_str())))
    }
}

/// Tells an unknown endpoint from an unknown name.
fn explained(error: ClientError) -> ClientError {
    match error {
        ClientError::Server(Error { code, message, .. })
            if code == 405 || (code == 404 && message == "not found") =>
        {
            let message =
                "this peer cannot publish or follow names: it runs Go IPFS Cluster, or an earlier release";
            Error::new(501, message.to_owned()).into()
        }
        other => other,
    }
}
