//! The JSON types of the REST API (reference/objects.md). They serialize byte for byte as in Go IPFS Cluster, including
//! field order, `null` versus `[]`, timestamp format and HTML escaping.
//!
//! Decoding is as lenient as in Go IPFS Cluster: unknown keys are ignored, missing ones take zero values, `null` is
//! accepted for lists and maps. [`json`] writes and reads JSON, [`convert`] converts from and to the types of `core`,
//! [`pinsvc`] has the structs of the Pinning Service API, and [`kubo`] those of the IPFS proxy.

pub mod convert;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
pub mod json;
pub mod kubo;
pub mod pinsvc;

mod activity;
mod added;
mod backup;
mod bandwidth;
mod bulk;
mod crdt_health;
mod disk;
mod entries;
mod error;
mod event;
mod files_root;
mod followers;
mod graph;
mod history;
mod hosting;
mod id;
mod left_out;
mod metric;
mod name;
mod names;
mod network_health;
mod operator;
mod peer_address;
mod peer_id;
mod pin;
mod pin_edit;
mod pin_options;
mod placement;
mod query;
mod raft_health;
mod repair;
mod repo;
mod schemas;
mod search;
mod settings;
mod shards;
mod status;
mod status_lines;
mod stream_end;
mod tenant;
mod text;
mod text_cache;
mod timestamp;
mod token;
mod totals;
mod trust;
mod unclaimed;
mod version;

pub use activity::{FetchProgress, PinActivity, VerbosePinInfo};
pub use added::{AddedOutput, Offer, OfferAnswer};
pub use backup::BackupPreview;
pub use bandwidth::{Bandwidth, BandwidthByProtocol};
pub use bulk::{BulkAction, BulkChange, BulkLineError, BulkOutcome};
pub use cluster_core as core;
pub use convert::{ConvertError, ConvertProblem};
pub use crdt_health::CrdtHealth;
pub use disk::Disk;
pub use entries::{Entries, Entry, EntryKind};
pub use error::Error;
pub use event::Event;
pub use files_root::FilesRoot;
pub use followers::{FollowerHealth, FollowerInfo, FollowerInvitation, FollowerShare, Followers};
pub use graph::ConnectGraph;
pub use history::{History, HistoryPeer, Reconciling};
pub use hosting::{Certificate, Endpoints, OwnedPin, Owners, PinOwner, Takedown};
pub use id::{Id, IpfsId};
pub use metric::{Alert, Metric};
pub use name::{DomainStatus, Name, NameVersion};
pub use network_health::{NetworkHealth, NetworkLink, NetworkPeer};
pub use operator::{
    AuditEntry, AuditTrail, ContentPresence, Invitation, Presence, RemovedPin, Resolved, Session, TokenInfo,
};
pub use peer_address::{PeerAddress, PeerAddressError};
pub use peer_id::{NotAPeerId, parse_peer_id};
pub use pin::Pin;
pub use pin_edit::{PinEdit, StoredPin};
pub use pin_options::PinOptions;
pub use placement::{ByteTotals, PeerTags, Policy, PolicyChange, PolicyRules, Size};
pub use raft_health::{RaftHealth, RaftMember};
pub use repair::{ContentHealth, Drain, Loss, PeerContent, Problem, RebalancePlan};
pub use repo::{GlobalRepoGc, IpfsRepoGc, RepoGc};
pub use search::{NameCondition, Search, SearchError};
pub use settings::{Setting, Settings};
pub use shards::{RootCoverage, Shard, ShardSummary};
pub use status::{GlobalPinInfo, PinInfoShort};
pub use status_lines::StatusLines;
pub use stream_end::StreamEnd;
pub use tenant::{DayUsage, Tenant, TenantEdit};
pub use text::{AddrText, CidText, PeerText};
pub use text_cache::TextCache;
pub use timestamp::{Timestamp, TimestampError};
pub use token::{PeerAddBody, Token};
pub use totals::Totals;
pub use trust::{ExportedSecret, PeerTrust, SecretRecipient, SecretStatus, TrustReport};
pub use unclaimed::Discarded;
pub use version::Version;
