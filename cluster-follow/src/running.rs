//! Queries a running follower through its REST API.

use cluster_client::{
    Client, ClientError, Credentials, Host, HostError, Scope, TrackerStatus,
    api_types::{CrdtHealth, Totals},
};
use cluster_config::Environment;
use cluster_daemon::follow::{FollowError, Follower, SyncFigures, line};
use multiaddr::Protocol;
use std::{
    io::{self, Write},
    os::unix::net::UnixStream,
    path::Path,
    time::Duration,
};

/// Timeout for quick requests. A follower that does not respond in time is considered offline.
const ANSWER_LIMIT: Duration = Duration::from_secs(10);

/// Why a query to a running follower failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RunningError {
    /// The configuration, which has the address of the follower's API, cannot be read.
    #[error(transparent)]
    Follow(#[from] FollowError),
    /// The API address in the follower's configuration is not one that the client supports.
    #[error("CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS: {0}")]
    Host(#[from] HostError),
    #[error("{0}")]
    Client(#[from] cluster_client::BuildError),
    /// The follower does not answer, or answers with an error.
    #[error("cannot query the running peer: {0}")]
    Answer(#[from] ClientError),
    #[error("cannot write the list of pins: {0}")]
    Output(#[from] io::Error),
}

/// The REST API of a follower.
pub(crate) struct Api {
    host: Host,
    credentials: Option<Credentials>,
}

impl Api {
    /// Finds the API of a follower: the socket in its folder, unless an environment variable sets another address.
    pub(crate) fn of(follower: &Follower, environment: &Environment) -> Result<Self, RunningError> {
        let api = follower.api(environment)?;
        let address = api.as_ref().and_then(|api| api.http_listen_multiaddress.first());
        let host = match address.map(|address| (address.iter().next(), address)) {
            None => Host::Unix(follower.socket()),
            Some((Some(Protocol::Unix(path)), _)) => Host::Unix(Path::new("/").join(&*path)),
            Some((_, address)) => Host::parse(&address.to_string())?,
        };
        let users = api.and_then(|api| api.basic_auth_credentials).unwrap_or_default();
        let user = users.iter().next();
        let credentials = user.map(|(user, password)| Credentials::basic(user, password.expose()));
        Ok(Self { host, credentials })
    }

    /// Returns whether a process listens on the address of the API.
    pub(crate) fn is_listened_on(&self) -> bool {
        match &self.host {
            Host::Unix(path) => is_listened_on(path),
            Host::Tcp(address) => std::net::TcpStream::connect_timeout(address, ANSWER_LIMIT).is_ok(),
            // A DNS or libp2p host cannot be probed without sending a request, so assume it is listening.
            Host::Dns { .. } | Host::Libp2p { .. } => true,
        }
    }

    /// Returns whether a peer answers on the address of the API.
    pub(crate) async fn answers(&self) -> bool {
        let version = async { self.client(Some(ANSWER_LIMIT)).await.ok()?.version().await.ok() };
        version.await.is_some()
    }

    /// Returns how far the peer has synced. `None` if it does not answer, or is a Go peer, which cannot report this.
    pub(crate) async fn figures(&self) -> Option<SyncFigures> {
        let client = self.client(Some(ANSWER_LIMIT)).await.ok()?;
        let CrdtHealth { blocks_merged: merged, blocks_missing: missing, reconciling, .. } =
            client.crdt_health().await.ok()?;
        let Totals { pins, statuses, .. } = client.totals().await.ok()?;
        let statuses =
            TrackerStatus::ALL.into_iter().filter_map(|status| Some((status, *statuses.get(status.name())?)));
        let reconciling = reconciling.map(|progress| (progress.done, progress.total));
        Some(
            SyncFigures { merged, missing, pins, reconciling, ..SyncFigures::default() }
                .with_statuses(statuses),
        )
    }

    pub(crate) async fn health(&self) -> Option<cluster_client::api_types::FollowerHealth> {
        self.client(Some(ANSWER_LIMIT)).await.ok()?.follower_health().await.ok()
    }

    pub(crate) async fn disks(&self) -> Option<Vec<cluster_client::api_types::Disk>> {
        self.client(Some(ANSWER_LIMIT)).await.ok()?.disks(Scope::Local).await.ok()
    }

    /// Lists the pins with their statuses.
    pub(crate) async fn list(&self, out: &mut dyn Write) -> Result<(), RunningError> {
        let mut pins = self.client(None).await?.status_all("", Scope::Local).await?;
        while let Some(info) = pins.next().await {
            let info = info?;
            for (_, own) in info.peers() {
                let status = own.status.to_string();
                let cid = info.cid.to_string();
                out.write_all(line(&status, &cid, &info.name, &own.error).as_bytes())?;
            }
        }
        Ok(out.flush()?)
    }

    async fn client(&self, timeout: Option<Duration>) -> Result<Client, RunningError> {
        let mut builder = Client::builder(vec![self.host.clone()]);
        if let Some(credentials) = &self.credentials {
            builder = builder.credentials(credentials.clone());
        }
        if let Some(timeout) = timeout {
            builder = builder.timeout(timeout);
        }
        Ok(builder.build().await?)
    }
}

fn is_listened_on(socket: &Path) -> bool {
    match UnixStream::connect(socket) {
        Ok(_) => true,
        Err(error) => !matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused),
    }
}
