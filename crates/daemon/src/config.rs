//! The configuration of a peer: `service.toml` or Go IPFS Cluster's `service.json`, overridden by environment
//! variables. All mistakes are reported at once (reference/configuration.md).
//!
//! How to add a key; `enable_port_mapping` is an example:
//! 1. Add a field to the struct of its section, in a file below `config/`. Its doc comment is what people read in their
//!    file and in the manual. Its attributes are listed below.
//! 2. Add a field to the configuration struct of the part that needs the value (third column below).
//! 3. Copy the value there (second column), and test that it arrives.
//! 4. Use it in that part.
//!
//! | the value is for | copy it in | its struct, below `crates/` |
//! |---|---|---|
//! | network | `daemon/settings.rs` | `SwarmConfig`, `swarm/src/host/config.rs` |
//! | IPFS daemon | `content.rs` | `KuboConfig`, `ipfs/src/config.rs` |
//! | embedded node | `content.rs` | `NodeConfig`, `node/src/config.rs` |
//! | public network | `daemon/public.rs` | `PublicConfig`, `public/src/config.rs` |
//! | peer, allocation | `daemon/settings.rs` | `PeerConfig`, `peer/src/peer.rs` |
//! | informers | `daemon/settings.rs` | `InformersConfig`, `peer/src/informers.rs` |
//! | tracker | `daemon/settings.rs` | `TrackerConfig`, `core/src/tracker/config.rs` |
//! | Merkle-CRDT | `daemon/settings.rs` | `EngineConfig`, `consensus/src/crdt/engine/config.rs` |
//! | Raft | `daemon/settings.rs` | `RaftConfig`, `consensus/src/raft/config.rs` |
//! | HTTP APIs | `daemon/listen.rs` | `ServerConfig` or `ConnectionLimits`, `api/src/server/config.rs` |
//! | IPFS proxy | `daemon/listen.rs` | `ProxyConfig`, `api/src/proxy.rs` |
//! | background jobs | `daemon/background_jobs.rs` | the job's own, below `peer/src/` |
//! | pinset's writer | `state/opened.rs` | `WriterConfig`, `core/src/pinset/writer.rs` |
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
//! Then regenerate the manual: `cargo test -p cluster-daemon --lib -- --ignored write_the_keys`. Some keys need a
//! sample value in `config/tests.rs`; if yours does, a test fails and names it.
//!
//! A file is read in three steps: `syntax` parses it, `document` merges it with the environment variables into one value
//! per key, and `validation` has serde turn these values into the structs. `table` lists the keys from the structs' JSON
//! Schema, for reading and writing files, for `config check` and for the manual. Missing keys get their
//! defaults. Without `trusted_peers`, a peer trusts only itself, so that nobody is trusted by accident. `init` writes
//! `"*"`, which trusts everyone.

mod address;
mod byte_size;
mod cluster;
mod consensus;
mod convert;
mod datastore;
mod document;
mod embedded;
mod environment;
mod error;
mod file;
mod format;
mod gateway;
mod go_stores;
mod http_api;
mod informers;
mod initial;
mod ipfs_http;
mod json_writer;
mod kind;
mod loading;
mod mistake;
mod notation;
mod observations;
mod open_api;
mod peer_id;
mod proxy;
mod random_ports;
mod report;
mod rewrite;
mod rules;
mod secret_file;
mod secret_text;
mod sections;
mod source;
mod suggestion;
mod syntax;
mod table;
mod toml_writer;
mod tracker;
mod validation;
mod variable;
mod without_effect;

pub use byte_size::ByteSize;
pub use cluster::{ClusterConfig, ConnectionManagerConfig, PubsubConfig, ResourceManagerConfig};
pub use consensus::{BatchingConfig, ConsensusConfig, ConsensusKind, CrdtConfig, RaftConfig, TrustedPeers};
pub use convert::{Conversion, ConvertError, Converted};
pub use datastore::DatastoreConfig;
pub(crate) use embedded::ALL_IS_PUBLIC;
pub use embedded::{EmbeddedConfig, IpfsKind};
pub use environment::{Environment, NoHome, program_folder};
pub use error::ConfigError;
pub use file::ConfigFiles;
pub use format::ConfigFormat;
pub use gateway::GatewayConfig;
pub use http_api::{HttpApiConfig, HttpLimits};
pub use informers::{DiskConfig, InformersConfig, PinqueueConfig, TagsConfig};
pub use ipfs_http::IpfsHttpConfig;
pub(crate) use loading::FOLLOWER_NODE;
pub use mistake::{Mistake, Origin, SyntaxMistake};
pub use observations::{MetricsConfig, TracingConfig};
pub use open_api::OpenApiError;
pub use proxy::ProxyConfig;
pub use report::Report;
pub use rewrite::RewriteError;
pub use secret_text::SecretText;
pub use sections::Config;
pub use source::{FetchError, SourceError, SourceUrl, SourceUrlError, Sourced};
pub use tracker::{AllocatorConfig, MonitorConfig, TrackerConfig};

pub(crate) use go_stores::GO_STORES;
pub(crate) use peer_id::peer_id;
pub(crate) use source::{Lookup, to_text as source_text};

#[cfg(test)]
mod tests;
