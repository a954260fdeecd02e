//! The JSON schemas of the types that write themselves as text.

use crate::{AddrText, CidText, PeerText, Timestamp};
use cluster_core::{PinKind, PinMode, TrackerStatus};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use std::borrow::Cow;

macro_rules! schema {
    ($name:ident, $schema:tt) => {
        impl JsonSchema for $name {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!($schema)
            }
        }
    };
}

schema!(AddrText, { "type": "string" });
schema!(CidText, { "type": ["string", "null"] });
schema!(PeerText, { "type": "string" });
schema!(Timestamp, { "type": "string", "format": "date-time" });

fn one_of(names: &[&str]) -> Schema {
    json_schema!({ "type": "string", "enum": names })
}

pub(crate) fn kind(_: &mut SchemaGenerator) -> Schema {
    one_of(
        &[PinKind::Bad, PinKind::Data, PinKind::Meta, PinKind::ClusterDag, PinKind::Shard].map(PinKind::name),
    )
}

pub(crate) fn mode(_: &mut SchemaGenerator) -> Schema {
    one_of(&[PinMode::Recursive, PinMode::Direct].map(PinMode::name))
}

pub(crate) fn status(_: &mut SchemaGenerator) -> Schema {
    one_of(&Vec::from_iter(
        TrackerStatus::ALL.into_iter().chain([TrackerStatus::Undefined]).map(TrackerStatus::name),
    ))
}

pub(crate) fn scopes(_: &mut SchemaGenerator) -> Schema {
    json_schema!({ "type": "array", "items": { "type": "string", "pattern": "^(read|pin|unpin|admin|publish:.+)$" } })
}
