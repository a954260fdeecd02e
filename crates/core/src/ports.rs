//! All ports: object-safe traits through which one crate calls another.

pub mod add_api;
mod add_input_error;
pub(crate) mod api_error;
pub mod audit_api;
pub mod backup_api;
mod block_request;
pub mod cluster_api;
pub mod consensus;
pub mod content;
pub mod content_api;
pub mod datastore;
pub mod disk_api;
pub mod endpoint_api;
mod event_position;
pub mod files_api;
pub mod follower_api;
pub mod health_api;
pub mod history;
pub mod ipfs_connector;
mod ipfs_error;
mod ipfs_path;
pub mod kept_blocks;
pub mod kept_roots;
mod long_cid;
pub mod members;
pub mod membership_api;
pub mod name_api;
mod peer_info;
pub mod peer_set;
pub mod pin_api;
mod pin_request;
mod pin_status;
pub mod pinset_api;
mod public_swarm;
pub mod raft;
mod record_routing;
pub mod repair_api;
pub mod restore_api;
pub mod rpc;
mod scope;
pub mod status_api;
pub mod swarm;
pub mod takedown_api;
pub mod tenant_api;
pub mod token_api;

pub use add_api::AddApi;
pub use audit_api::AuditApi;
pub use backup_api::BackupApi;
pub use cluster_api::ClusterApi;
pub use consensus::Consensus;
pub use content::{ContentBlocks, ContentExchange, ContentSource};
pub use content_api::ContentApi;
pub use datastore::Datastore;
pub use disk_api::DiskApi;
pub use endpoint_api::EndpointApi;
pub use files_api::FilesApi;
pub use follower_api::FollowerApi;
pub use health_api::{HealthApi, PeerApi};
pub use history::{History, HistoryApi};
pub use ipfs_connector::IpfsConnector;
pub use kept_blocks::KeptBlocks;
pub use members::Members;
pub use membership_api::{InvitationApi, MembershipApi};
pub use name_api::NameApi;
pub use peer_set::PeerSet;
pub use pin_api::PinApi;
pub use pinset_api::{ConsistencyApi, PinsetApi};
pub use public_swarm::{Introduction, PublicConnection, PublicSwarm};
pub use raft::{RaftAnswers, RaftCalls};
pub use record_routing::RecordRouting;
pub use repair_api::RepairApi;
pub use restore_api::RestoreApi;
pub use rpc::{PeerCalls, Rpc};
pub use status_api::StatusApi;
pub use swarm::{BlockSource, Blocks, Broadcast, HeadsExchange, Network, SwarmListener};
pub use takedown_api::TakedownApi;
pub use tenant_api::{ClaimApi, TenantApi};
pub use token_api::TokenApi;

use std::{future::Future, pin::Pin};

/// A boxed future that may move between threads.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A boxed stream that may move between threads.
pub type BoxStream<'a, T> = Pin<Box<dyn futures_util::Stream<Item = T> + Send + 'a>>;
