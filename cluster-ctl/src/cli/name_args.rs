//! Flags of `publish` and `name` (reference/cluster-ctl.md#names).

use clap::{Args, Subcommand, ValueEnum, builder::NonEmptyStringValueParser};
use cluster_client::go_duration;
use std::{path::PathBuf, time::Duration};

/// Flags of `publish`.
#[derive(Debug, Args)]
pub(crate) struct PublishArgs {
    #[command(flatten)]
    pub(crate) which: WhichName,
    /// What to publish: a folder, a file, or /ipfs/<CID>[/path]
    #[arg(value_name = "path")]
    pub(crate) path: PathBuf,
    #[command(flatten)]
    pub(crate) settings: SettingsArgs,
}

/// A name and its owner.
#[derive(Debug, Args)]
pub(crate) struct WhichName {
    /// The name, such as blog
    #[arg(value_name = "name", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) name: String,
    /// The tenant whose name it is
    // An unset variable in a script must not mean the operator.
    #[arg(long, value_name = "name", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) tenant: Option<String>,
}

/// The settings of a name. It remembers them.
#[derive(Debug, Args)]
pub(crate) struct SettingsArgs {
    /// How many versions stay pinned
    #[arg(long, value_name = "count")]
    pub(crate) keep: Option<u64>,
    /// For how long a record is valid, such as 48h or 30d; the cluster renews it
    #[arg(long, value_name = "duration", value_parser = go_duration::parse)]
    pub(crate) lifetime: Option<Duration>,
    /// For how long others may cache a record, such as 5m
    #[arg(long, value_name = "duration", value_parser = go_duration::parse)]
    pub(crate) ttl: Option<Duration>,
    /// Set both replication factors; -1 means every peer
    #[arg(short = 'r', long, value_name = "count", conflicts_with_all = ["replication_min", "replication_max"])]
    pub(crate) replication: Option<i32>,
    /// How many peers must hold a version at least
    #[arg(long, visible_alias = "rmin", value_name = "count")]
    pub(crate) replication_min: Option<i32>,
    /// How many peers should hold a version at most
    #[arg(long, visible_alias = "rmax", value_name = "count")]
    pub(crate) replication_max: Option<i32>,
    /// Name of the versions' pins
    #[arg(short = 'n', long = "name", value_name = "text")]
    pub(crate) pin_name: Option<String>,
    /// Metadata of the versions' pins as key=value; may be repeated
    #[arg(long, value_name = "key=value")]
    pub(crate) metadata: Vec<String>,
}

/// Commands about names.
#[derive(Debug, Subcommand)]
pub(crate) enum NameCommand {
    /// List the published and the followed names
    Ls {
        /// Only those of this tenant
        #[arg(long, value_name = "name", value_parser = NonEmptyStringValueParser::new())]
        tenant: Option<String>,
    },
    /// List the versions that are kept, the current one first
    ///
    /// A name that begins with /ipns/ is a followed one.
    History(WhichName),
    /// Publish an earlier version again
    Rollback {
        #[command(flatten)]
        which: WhichName,
        /// Its number in "name history" [default: the one before the current]
        #[arg(value_name = "version")]
        number: Option<u64>,
    },
    /// Change some settings of a name, and keep the others
    ///
    /// A name that begins with /ipns/ is a followed one.
    Edit {
        #[command(flatten)]
        which: WhichName,
        #[command(flatten)]
        settings: SettingsArgs,
        /// How often a followed name is looked up, such as 5m
        #[arg(long, value_name = "duration", value_parser = go_duration::parse)]
        every: Option<Duration>,
    },
    /// Remove a name, unpin its versions, and delete its key for good
    ///
    /// A name that begins with /ipns/ is a followed one. It has no key, and needs no confirmation.
    Rm {
        #[command(flatten)]
        which: WhichName,
        /// Do not ask; needed if there is no terminal
        #[arg(long)]
        force: bool,
    },
    /// Write the private key of a name to a file
    ///
    /// Whoever has the file can publish under the name's address, for ever.
    Export {
        #[command(flatten)]
        which: WhichName,
        /// The new file; - for standard output, unless that is a terminal
        #[arg(short = 'o', long, value_name = "file")]
        output: PathBuf,
        /// libp2p-protobuf-cleartext or pem-pkcs8-cleartext
        #[arg(short = 'f', long, value_name = "format", default_value = "libp2p-protobuf-cleartext")]
        format: KeyFormatArg,
    },
    /// Make a name with a key from "name export" or "ipfs key export"
    Import {
        #[command(flatten)]
        which: WhichName,
        /// The key, in either format; - for standard input
        #[arg(value_name = "file")]
        file: PathBuf,
        /// The last sequence number that the key has signed, in case its record is not found
        #[arg(long, value_name = "number")]
        sequence: Option<u64>,
    },
    /// Add or remove the domains under which the gateways serve a name
    #[command(subcommand)]
    Domain(DomainCommand),
}

/// The formats of `ipfs key export`.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum KeyFormatArg {
    Libp2pProtobufCleartext,
    PemPkcs8Cleartext,
}

/// Commands about the domains of a name.
#[derive(Debug, Subcommand)]
pub(crate) enum DomainCommand {
    /// Serve a name under a domain, and show which DNS records are missing
    ///
    /// Run it again to check the records.
    Add(DomainArgs),
    /// Stop serving a name under a domain
    Rm(DomainArgs),
}

/// Flags of `name domain add` and `name domain rm`.
#[derive(Debug, Args)]
pub(crate) struct DomainArgs {
    #[command(flatten)]
    pub(crate) which: WhichName,
    /// The domain, such as www.example.org
    #[arg(value_name = "domain", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) domain: String,
}
