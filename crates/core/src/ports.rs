//! All ports: object-safe traits through which one crate calls another.

pub mod add_api;
mod add_input_error;
pub(crate) mod api_error;
mod block_request;
pub mod browse_api;
pub mod cluster_api;
pub mod consensus;
pub mod content;
pub mod datastore;
mod event_position;
pub mod files_api;
pub mod follower_api;
pub mod history;
pub mod ipfs_connector;
mod ipfs_error;
mod ipfs_path;
pub mod kept_blocks;
pub mod kept_roots;
mod long_cid;
pub mod members;
pub mod name_api;
pub mod operator_api;
mod peer_info;
pub mod peer_set;
mod pin_request;
mod pin_status;
mod public_swarm;
pub mod raft;
mod record_routing;
pub mod repair_api;
pub mod rpc;
mod scope;
pub mod swarm;
pub mod tenant_api;

pub use add_api::AddApi;
pub use browse_api::BrowseApi;
pub use cluster_api::{ClusterApi, MembershipApi};
pub use consensus::Consensus;
pub use content::{ContentBlocks, ContentExchange, ContentSource};
pub use datastore::Datastore;
pub use history::History;
pub use ipfs_connector::IpfsConnector;
pub use kept_blocks::KeptBlocks;
pub use members::Members;
pub use name_api::NameApi;
pub use operator_api::OperatorApi;
pub use peer_set::PeerSet;
pub use public_swarm::{Introduction, PublicConnection, PublicSwarm};
pub use raft::{RaftAnswers, RaftCalls};
pub use record_routing::RecordRouting;
pub use repair_api::RepairApi;
pub use rpc::{PeerCalls, Rpc};
pub use swarm::{BlockSource, Blocks, Broadcast, HeadsExchange, Network, SwarmListener};
pub use tenant_api::{ClaimApi, TenantApi};

use std::{future::Future, pin::Pin};

/// A boxed future that may move between threads.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A boxed stream that may move between threads.
pub type BoxStream<'a, T> = Pin<Box<dyn futures_util::Stream<Item = T> + Send + 'a>>;
