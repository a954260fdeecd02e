//! The configuration of a peer: `service.toml` or Go IPFS Cluster's `service.json`, overridden by environment
//! variables. All mistakes are reported at once (reference/configuration.md). The identity and the lock of its folder are
//! here too.
//!
//! How to add a key; `enable_port_mapping` is an example:
//! 1. Add a field to the struct of its section, in a file of this crate. Its doc comment is what people read in their
//!    file and in the manual. Its attributes are listed below.
//! 2. Add a field to the configuration struct of the part that needs the value (third column below).
//! 3. Copy the value there (second column), and test that it arrives.
//! 4. Use it in that part.
//!
//! | the value is for | copy it in, below `crates/` | its struct |
//! |---|---|---|
//! | network | `daemon/src/daemon/settings.rs` | `SwarmConfig`, `net/swarm/src/host/config.rs` |
//! | IPFS daemon | `admin/src/content.rs` | `KuboConfig`, `ipfs/kubo/src/config.rs` |
//! | embedded node | `admin/src/content.rs` | `NodeConfig`, `ipfs/blockstore/src/config.rs` |
//! | public network | `daemon/src/daemon/public.rs` | `PublicConfig`, `net/public/src/config.rs` |
//! | peer, allocation | `daemon/src/daemon/settings.rs` | `PeerConfig`, `coordination/src/config.rs` |
//! | informers | `daemon/src/daemon/settings.rs` | `InformersConfig`, `coordination/src/roster/informers.rs` |
//! | tracker | `daemon/src/daemon/settings.rs` | `TrackerConfig`, `core/src/tracker/config.rs` |
//! | Merkle-CRDT | `daemon/src/daemon/settings.rs` | `EngineConfig`, `consensus/src/crdt/engine/config.rs` |
//! | Raft | `daemon/src/daemon/settings.rs` | `RaftConfig`, `consensus/src/raft/config.rs` |
//! | HTTP APIs | `daemon/src/daemon/listen.rs` | `ServerConfig` or `ConnectionLimits`, `api/server/src/config.rs` |
//! | IPFS proxy | `daemon/src/daemon/listen.rs` | `ProxyConfig`, `api/kubo-rpc/src/lib.rs` |
//! | background jobs | `daemon/src/daemon/background_jobs.rs` | the job's own, below `coordination/src/` |
//! | pinset's writer | `admin/src/opened.rs` | `WriterConfig`, `core/src/pinset/writer.rs` |
//!
//! | attribute of the field | meaning |
//! |---|---|
//! | `#[default(…)]` | the default, unless it is that of the type |
//! | `#[serde(with = "…")]` | a notation from `notation.rs`; whole numbers, durations, addresses and secrets need one |
//! | `#[schemars(extend("ours" = true))]` | Go IPFS Cluster does not know the key |
//! | `#[schemars(extend("hidden" = true))]` | the key is written to files only if it is changed |
//! | `#[schemars(extend("missing_in_json" = …))]` | what Go IPFS Cluster assumes without the key |
//!
//! If the comment starts with "Without effect: ", the rest of it is logged when somebody changes the key. A rule that
//! involves several keys belongs in `rules.rs`.
//!
//! Then regenerate the manual: `cargo test -p cluster-config --lib -- --ignored write_the_keys`. Some keys need a
//! sample value in `tests.rs`; if yours does, a test fails and names it.
//!
//! A file is read in three steps: `syntax` parses it, `document` merges it with the environment variables into one value
//! per key, and `validation` has serde turn these values into the structs. `table` lists the keys from the structs' JSON
//! Schema, for reading and writing files, for `config check` and for the manual. Missing keys get their
//! defaults. Without `trusted_peers`, a peer trusts only itself, so that nobody is trusted by accident. `init` writes
//! `"*"`, which trusts everyone.

mod address;
mod certificate_name;
mod cluster;
mod cluster_settings;
mod consensus;
mod convert;
mod datastore;
mod disk_list;
mod document;
mod edit;
mod embedded;
mod environment;
mod error;
mod file;
mod format;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod gateway;
mod go_stores;
mod http_api;
mod https;
mod identity;
mod informers;
mod initial;
mod ipfs_http;
mod json_writer;
mod key_change;
mod keyring_file;
mod kind;
mod loading;
mod lock;
mod mistake;
mod notation;
mod observations;
mod open_api;
mod password_change;
mod passwords;
mod peer_id;
mod prepared;
mod proxy;
mod public_urls;
mod random_ports;
mod report;
mod revocations_file;
mod rewrite;
mod rules;
mod secret_file;
mod secret_text;
mod sections;
mod side_file;
mod source;
mod source_url;
mod suggestion;
mod syntax;
mod table;
mod toml_writer;
mod tracker;
mod trust_files;
mod validation;
mod variable;
mod without_effect;

pub use address::is_local;
pub use certificate_name::certificate_name;
pub use cluster::{ClusterConfig, ConnectionManagerConfig, PubsubConfig, ResourceManagerConfig};
pub use cluster_core::{
    byte_size::{BadSize, ByteSize},
    disk::NodeDisk,
};
pub use cluster_settings::save_cluster_settings;
pub use consensus::{BatchingConfig, ConsensusConfig, ConsensusKind, CrdtConfig, RaftConfig};
pub use convert::{Conversion, ConvertError, Converted};
pub use datastore::DatastoreConfig;
pub use disk_list::DiskList;
pub use embedded::ALL_IS_PUBLIC;
pub use embedded::{EmbeddedConfig, IpfsKind};
pub use environment::{Environment, NoHome, program_folder};
pub use error::ConfigError;
pub use file::ConfigFiles;
pub use format::ConfigFormat;
pub use gateway::GatewayConfig;
pub use http_api::{HttpApiConfig, HttpLimits};
pub use https::{DOMAINS_VARIABLE, HttpsConfig};
pub use informers::{DiskConfig, InformersConfig, PinqueueConfig, TagsConfig, site_name};
pub use ipfs_http::IpfsHttpConfig;
pub use key_change::{KeyChange, KeyError, is_secret_key};
pub use keyring_file::KeyringFile;
pub use loading::{FOLLOWER_NODE, FOLLOWER_SETTINGS};
pub use mistake::{Mistake, Origin, SyntaxMistake};
pub use notation::TrustedPeers;
pub use observations::{MetricsConfig, TracingConfig};
pub use open_api::OpenApiError;
pub use password_change::{PasswordChange, PasswordError};
pub use proxy::ProxyConfig;
pub use report::Report;
pub use revocations_file::RevocationsFile;
pub use rewrite::RewriteError;
pub use secret_text::SecretText;
pub use sections::Config;
pub use side_file::SideFileError;
pub use source::{FetchError, SourceError};
pub use source_url::{SourceUrl, SourceUrlError, Sourced};
pub use tracker::{AllocatorConfig, MonitorConfig, TrackerConfig};
pub use trust_files::TrustFiles;

pub use go_stores::GO_STORES;
pub use identity::{Identity, IdentityError};
pub use lock::{ExecutionLock, LockCause, LockError};
pub use peer_id::peer_id;
pub use prepared::Prepared;
pub use source::{Lookup, PublicFile, ReadPublicFile, to_text as source_text};

#[cfg(test)]
mod tests;
