//! What the commands on names share: their flags, and the notes in their answers.

use crate::{failure::Failure, output::Output, pin_options::PolicyArg, session::Session};
use clap::{Args, builder::NonEmptyStringValueParser};
use cluster_client::{
    Client, NameSettings, Names,
    api_types::{Name, PinOptions},
    go_duration,
};
use std::time::Duration;

/// A name and its owner.
#[derive(Debug, Args)]
pub(crate) struct WhichName {
    /// The name, such as blog
    #[arg(value_name = "name", value_parser = NonEmptyStringValueParser::new())]
    pub(super) name: String,
    /// The tenant whose name it is
    // An unset variable in a script must not mean the operator.
    #[arg(long, value_name = "name", value_parser = NonEmptyStringValueParser::new())]
    pub(super) tenant: Option<String>,
}

/// The settings of a name. It remembers them.
#[derive(Debug, Args)]
pub(crate) struct SettingsArgs {
    /// How many versions stay pinned
    #[arg(long, value_name = "count")]
    keep: Option<u64>,
    /// For how long a record is valid, such as 48h or 30d; the cluster renews it
    #[arg(long, value_name = "duration", value_parser = go_duration::parse)]
    lifetime: Option<Duration>,
    /// For how long others may cache a record, such as 5m
    #[arg(long, value_name = "duration", value_parser = go_duration::parse)]
    ttl: Option<Duration>,
    /// Set both replication factors; -1 means every peer
    #[arg(short = 'r', long, value_name = "count", conflicts_with_all = ["replication_min", "replication_max"])]
    replication: Option<i32>,
    /// How many peers must hold a version at least
    #[arg(long, visible_alias = "rmin", value_name = "count")]
    replication_min: Option<i32>,
    /// How many peers should hold a version at most
    #[arg(long, visible_alias = "rmax", value_name = "count")]
    replication_max: Option<i32>,
    /// Name of the versions' pins
    #[arg(short = 'n', long = "name", value_name = "text")]
    pin_name: Option<String>,
    /// Metadata of the versions' pins as key=value; may be repeated
    #[arg(long, value_name = "key=value")]
    metadata: Vec<String>,
    #[command(flatten)]
    policy: PolicyArg,
}

pub(super) fn names_of(session: &Session, which: &WhichName) -> Names {
    session.client.names(which.tenant.as_deref())
}

pub(super) async fn settings_of(client: &Client, args: SettingsArgs) -> Result<NameSettings, Failure> {
    let pin = PinOptions {
        replication_factor_min: args.replication.or(args.replication_min).unwrap_or_default(),
        replication_factor_max: args.replication.or(args.replication_max).unwrap_or_default(),
        name: args.pin_name.unwrap_or_default(),
        metadata: args.policy.with_metadata(client, &args.metadata).await?,
        ..PinOptions::default()
    };
    Ok(NameSettings { keep: args.keep, lifetime: args.lifetime, ttl: args.ttl, every: None, pin })
}

pub(super) fn print_notes(output: &mut Output, name: &Name) {
    name.notes.iter().for_each(|note| output.note(&format!("note: {note}")));
}
