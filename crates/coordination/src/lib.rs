//! The operations of a cluster peer: pin, unpin, status and recover. This crate also runs the tracker, which pins this
//! peer's share of the pinset on the IPFS daemon, runs the planner, which moves copies, broadcasts this peer's metrics, and raises alerts when other peers'
//! metrics expire.

mod adding;
mod alerts;
mod any_block;
mod audit_log;
mod block_release;
mod claim_upkeep;
mod confirming;
mod contact;
mod counterparts;
mod expiry;
mod gather;
mod go_repair;
mod health;
mod informers;
mod inventory;
mod ipfs_swarms;
mod ipfs_watch;
mod lost_pins;
mod measuring;
mod membership;
mod metrics_board;
mod operator;
mod own_pins;
mod pages;
mod parts;
mod peer;
mod ping_value;
mod pinning;
mod pinset_reader;
mod pruning;
mod question;
mod repairs;
mod roster;
mod scrub;
mod sorted_pages;
mod status;
mod tables;
mod tenancy;
mod tracker_worker;
mod trust_watch;
mod turns;
mod twins;

pub use alerts::raise_alerts;
pub use block_release::BlockRelease;
pub use claim_upkeep::ClaimUpkeep;
pub use confirming::Confirming;
pub use contact::Contact;
pub use counterparts::{Counterparts, Topic};
pub use expiry::Expiry;
pub use go_repair::GoRepair;
pub use informers::{
    DiskInformer, Informers, InformersConfig, InformersParts, InformersWorker, PinqueueInformer, TagsInformer,
};
pub use ipfs_swarms::IpfsSwarms;
pub use ipfs_watch::IpfsWatch;
pub use lost_pins::LostPins;
pub use measuring::Measuring;
pub use membership::Membership;
pub use metrics_board::MetricsBoard;
pub use parts::{ContactConfig, OperatorConfig, PeerConfig, PeerParts, PeerSettings, PlaceOn};
pub use peer::Peer;
pub use ping_value::{PeerReport, PingValue};
pub use pinning::Pinning;
pub use pruning::Pruning;
pub use question::Question;
pub use repairs::Repairs;
pub use scrub::Scrub;
pub use status::count;
pub use tables::Tables;
pub use tracker_worker::{TrackerParts, TrackerWorker, Witnesses};
pub use trust_watch::TrustWatch;
pub use twins::Twins;
