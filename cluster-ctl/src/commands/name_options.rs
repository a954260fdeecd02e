//! What the commands on names share: their flags, and the notes in their answers.

use super::pin_options::parse_metadata;
use crate::{
    cli::{SettingsArgs, WhichName},
    failure::Failure,
    output::Output,
    session::Session,
};
use cluster_client::{
    NameSettings, Names,
    api_types::{Name, PinOptions},
};

pub(super) fn names_of(session: &Session, which: &WhichName) -> Names {
    session.client.names(which.tenant.as_deref())
}

pub(super) fn settings_of(args: SettingsArgs) -> Result<NameSettings, Failure> {
    let pin = PinOptions {
        replication_factor_min: args.replication.or(args.replication_min).unwrap_or_default(),
        replication_factor_max: args.replication.or(args.replication_max).unwrap_or_default(),
        name: args.pin_name.unwrap_or_default(),
        metadata: parse_metadata(&args.metadata)?,
        ..PinOptions::default()
    };
    Ok(NameSettings { keep: args.keep, lifetime: args.lifetime, ttl: args.ttl, every: None, pin })
}

pub(super) fn print_notes(output: &mut Output, name: &Name) {
    name.notes.iter().for_each(|note| output.note(&format!("note: {note}")));
}
