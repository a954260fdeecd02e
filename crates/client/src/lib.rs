//! Typed client of the REST API, with failover over several hosts and streams in constant memory.
//!
//! ```no_run
//! use cluster_client::{Client, Host, Scope, StatusFilter};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let hosts = vec![Host::parse("/ip4/127.0.0.1/tcp/9094")?, Host::parse("/unix/run/cluster.sock")?];
//! let client = Client::builder(hosts).build().await?;
//! println!("{}", client.id().await?.id);
//!
//! let mut statuses = client.status_all("pinned,error", Scope::Cluster).await?;
//! while let Some(info) = statuses.next().await {
//!     println!("{}", info?.cid);
//! }
//! # Ok(())
//! # }
//! ```

#![allow(clippy::field_reassign_with_default, reason = "only the feature `exhaustive` allows literals")]

mod add_form;
mod builder;
mod client;
mod connector;
mod contact_problem;
mod credentials;
mod error;
mod host;
mod idle_timeout;
mod lines;
mod percent;
mod reqwest_connector;
mod tls_problem;
mod wait;

pub use builder::{BuildError, ClientBuilder};
pub use client::{
    AddOptions, AuditFilter, BackupDownload, BlockStream, Client, KeyFormat, NameSettings, Names, Page,
    PruneOptions, UsageFilter,
};
pub use cluster_api_types as api_types;
pub use cluster_api_types::{
    PeerAddress, PeerAddressError, Search,
    core::{
        Cid, Multiaddr, PeerId, PinKindFilter, PinMode, StatusFilter, TrackerStatus,
        backup::BackupKeys,
        go_duration, parse_cid,
        pinset::search::SearchOrder as Order,
        ports::{
            add_api::{AddFormat, AddPiece, EntryAttributes, ImportChoices},
            cluster_api::{IpfsPath, Scope},
            files_api::FilesSource,
        },
    },
    parse_peer_id,
};
pub use connector::{BodyFrames, BoxFuture, Connector, TransportError, UploadBody};
pub use contact_problem::ContactProblem;
pub use credentials::Credentials;
pub use error::{AnswerProblem, ClientError};
pub use host::{Family, Host, HostError};
pub use lines::Lines;
pub use reqwest_connector::ReqwestConnector;
pub use tls_problem::{CertificateCheck, TlsProblem};
pub use wait::{WaitError, WaitFor, WaitProgress};
