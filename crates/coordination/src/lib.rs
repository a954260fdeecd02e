//! What a peer does together with the others. [`Peer`] connects the services of these modules, and
//! docs/architecture.md describes each.

mod config;
mod delivery;
mod followers;
mod job_failures;
mod membership;
mod operator;
mod ownership;
mod peer;
mod pins;
mod pinset_reader;
mod publishing;
mod replication;
mod roster;
mod sharding;
mod status;
mod sync;
mod upload;

pub use config::{NameDeps, OperatorConfig, PeerConfig, PeerDeps, PeerSettings, PlaceOn, SyncConfig};
pub use followers::{ShareKeeper, SpotChecker, follower_config};
pub use membership::Membership;
pub use membership::inventory::LOST_STATE_REMEDY;
pub use membership::recovery::Recovery;
pub use membership::trust_watch::TrustWatch;
pub use operator::backup::BackupService;
pub use operator::disks::DISKS;
pub use operator::secrets::SecretService;
pub use operator::settings::SettingsService;
pub use ownership::claims::ClaimReconciler;
pub use ownership::mfs::MfsService;
pub use peer::Peer;
pub use pins::copy_confirmer::CopyConfirmer;
pub use pins::expiry::Expiry;
pub use pins::service::PinService;
pub use pins::size_collector::SizeCollector;
pub use pins::tracker_worker::{TrackerDeps, TrackerWorker, Witnesses};
pub use publishing::names::NameService;
pub use publishing::names::certificates::CERTIFICATE_STATES;
pub use replication::ipfs_peering::IpfsPeering;
pub use replication::lost_pins::LostPinDetector;
pub use replication::repair::{HealthWatch, RepairService};
pub use replication::scrubber::Scrubber;
pub use roster::Exclusion;
pub use roster::NOT_ACCEPTED;
pub use roster::duplicate_id::DuplicateIdDetector;
pub use roster::informers::{
    DiskInformer, Informers, InformersConfig, InformersDeps, InformersWorker, PinqueueInformer, TagsInformer,
};
pub use roster::ipfs_watch::IpfsWatch;
pub use roster::metrics_board::MetricsBoard;
pub use roster::metrics_board::raise_alerts;
pub use roster::peer_query::PeerQuery;
pub use roster::peer_states::PeerStates;
pub use roster::ping_value::{PeerReport, PingValue};
pub use roster::routes::ask_routes;
pub use roster::topic_rpc::{Topic, TopicRpc};
pub use sharding::Sharding;
pub use status::count;
pub use sync::go_repair::GoRepair;
pub use sync::history_pruner::HistoryPruner;
pub use sync::status::SyncStatus;
pub use sync::tables::Tables;
pub use upload::block_release::BlockRelease;
