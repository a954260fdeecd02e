//! Describes parameters, and declares those that the routes of several modules take.

use crate::errors::{RestError, bad_request};
use Kind::{Flag, Number, OneOf, Pairs, Text, Time};
use cluster_api_types::{NameCondition, Search};
use serde_json::{Value, json};

#[derive(Clone, Copy)]
pub(crate) struct Parameter {
    pub(crate) name: &'static str,
    pub(crate) place: &'static str,
    is_required: bool,
    kind: Kind,
    description: &'static str,
}

#[derive(Clone, Copy)]
pub(crate) enum Kind {
    Text,
    Flag,
    Time,
    /// With its least and its greatest value.
    Number(Option<u64>, Option<u64>),
    OneOf(&'static [&'static str]),
    /// One parameter `meta-<key>` for each pair.
    Pairs,
}

pub(crate) const fn in_query(name: &'static str, kind: Kind, description: &'static str) -> Parameter {
    Parameter { name, place: "query", is_required: false, kind, description }
}

pub(crate) const fn in_header(name: &'static str, kind: Kind, description: &'static str) -> Parameter {
    Parameter { place: "header", ..in_query(name, kind, description) }
}

pub(crate) const fn in_path(name: &'static str, kind: Kind, description: &'static str) -> Parameter {
    Parameter { place: "path", is_required: true, ..in_query(name, kind, description) }
}

impl Parameter {
    pub(crate) const fn required(self) -> Self {
        Self { is_required: true, ..self }
    }

    pub(crate) fn describe(&self) -> Value {
        let schema = match self.kind {
            Text => json!({ "type": "string" }),
            Flag => json!({ "type": "boolean" }),
            Time => json!({ "type": "string", "format": "date-time" }),
            Number(least, greatest) => {
                let limits = [("minimum", least), ("maximum", greatest)];
                let limits = limits.into_iter().filter_map(|(key, limit)| Some((key, limit?.into())));
                limits.chain([("type", json!("integer"))]).collect()
            }
            OneOf(names) => json!({ "type": "string", "enum": names }),
            Pairs => json!({
                "type": "object", "additionalProperties": { "type": "string" }, "propertyNames": { "pattern": "^meta-." },
            }),
        };
        json!({ "name": self.name, "in": self.place, "required": self.is_required, "description": self.description, "schema": schema })
    }
}

/// Parameters that the reference names together, by this Markdown.
pub(crate) type Group = (&'static str, &'static [Parameter]);

pub(crate) const PEER: Parameter = in_path("peer", Text, "A peer ID.");
pub(crate) const LIMIT: Parameter = in_query(
    "limit",
    Number(Some(1), Some(1000)),
    "How many entries a page has at most. It may have fewer, even none, although another page follows.",
);
pub(crate) const PAGE_CURSOR: Parameter =
    in_query("cursor", Text, "Where the page begins: the value of X-Next-Cursor of the previous page.");
pub(crate) const CID: Parameter = in_path("hash", Text, "A CID.");
pub(crate) const LOCAL: Parameter =
    in_query("local", Text, "With the exact value \"true\", only the contacted peer is asked.");
pub(crate) const PIN_NAME: Parameter = in_query("name", Text, "Display name.");
pub(crate) const REPLICATION: Parameter =
    in_query("replication", Number(None, None), "Sets both replication-min and replication-max.");
pub(crate) const REPLICATION_MIN: Parameter =
    in_query("replication-min", Number(None, None), "How many peers must hold the pin. -1 means every peer.");
pub(crate) const REPLICATION_MAX: Parameter = in_query(
    "replication-max",
    Number(None, None),
    "How many peers should hold the pin. -1 means every peer.",
);
pub(crate) const USER_ALLOCATIONS: Parameter = in_query(
    "user-allocations",
    Text,
    "Comma-separated list of peer IDs that are preferred for the allocation.",
);
pub(crate) const EXPIRE_AT: Parameter =
    in_query("expire-at", Time, "When the pin expires. Takes precedence over expire-in.");
pub(crate) const EXPIRE_IN: Parameter = in_query("expire-in", Text, "How long the pin lives, such as 24h.");
pub(crate) const METADATA: Parameter =
    in_query("metadata", Pairs, "Metadata: one parameter meta-<key>=<value> for each entry.");
pub(crate) const ORIGINS: Parameter = in_query(
    "origins",
    Text,
    "Comma-separated list of multiaddresses (with /p2p/) of IPFS nodes that have the content.",
);
pub(crate) const SHARD_SIZE: Parameter = in_query(
    "shard-size",
    Number(Some(0), None),
    "With shard=true: the size of a shard in bytes. 0 and 104857600 let the peer choose.",
);
pub(crate) const IF_MATCH: Parameter =
    in_header("If-Match", Text, "Make the change only if the pin has this ETag.");
pub(crate) const CONSISTENCY: Parameter = in_query(
    "consistency",
    OneOf(&["local", "strong"]),
    "local answers with the state of this peer. strong includes every change that was acknowledged \
     before, and needs Raft.",
);
pub(crate) const ADD_FORMAT: Parameter =
    in_query("format", OneOf(&["unixfs", "car"]), "What the body has: files and folders, or one CAR file.");
pub(crate) const WRAP_WITH_DIRECTORY: Parameter =
    in_query("wrap-with-directory", Flag, "Wrap everything in a folder without a name.");
pub(crate) const SINCE: Parameter = in_query("since", Text, "An age such as 10m, or a time.");
pub(crate) const UPLOAD_ID: Parameter = in_query(
    "upload",
    Number(Some(0), None),
    "A random number below 2^53 that the offers and the request of one incremental upload share.",
);
pub(crate) const UPLOAD_SIZE: Parameter = in_header(
    "X-Upload-Size",
    Number(Some(0), None),
    "About how many bytes the upload has, if it has no Content-Length.",
);
pub(crate) const LIFETIME: Parameter =
    in_header("X-Expire-In", Text, "How long the pin lives, such as 24h. Takes precedence over expire_at.");
pub(crate) const REPORT_DROPPED: Parameter = in_header(
    "X-Report-Dropped",
    Text,
    "With any value, the answer names the options that a replaced pin has lost.",
);
pub(crate) const ROOTS: Parameter = in_query("cids", Text, "Comma-separated list of CIDs.").required();
pub(crate) const WHOLE_PATH: Parameter =
    in_query("path", Text, "A path that begins with /ipfs/, /ipns/ or /ipld/.").required();
pub(crate) const TENANT_NAME: Parameter = in_path("name", Text, "The name of a tenant.");
pub(crate) const TENANT: Parameter =
    in_query("tenant", Text, "The name of a tenant. A tenant's token can name only its own.");
pub(crate) const OWNERS: Parameter =
    in_query("owners", Text, "With \"true\", each pin names the tenants that keep it.");

pub(crate) const SEARCH: Group = ("[pages and searches](#pages-and-searches), `consistency`", &{
    let [name, name_prefix, name_contains] = Search::NAME_CONDITIONS;
    [
        name_condition(name),
        name_condition(name_prefix),
        name_condition(name_contains),
        in_query(
            "metadata",
            Pairs,
            "Only pins with this metadata: one parameter meta-<key>=<value> for each entry.",
        ),
        in_query("created-from", Time, "Only pins created at this time or later."),
        in_query("created-before", Time, "Only pins created before this time."),
        in_query(
            "order",
            OneOf(&["newest", "oldest", "name", "largest"]),
            "Sort by the time of creation. A tenant can also sort by name or size.",
        ),
        LIMIT,
        PAGE_CURSOR,
        CONSISTENCY,
        in_query(
            "search",
            Text,
            "A part of the pin's name, of a tenant that keeps it, or of that tenant's name for it.",
        ),
        TENANT,
    ]
});

const fn name_condition(condition: NameCondition) -> Parameter {
    in_query(condition.parameter, Text, condition.description)
}

/// Reads a query that may have only these flags. A typo is an error, because it could give somebody more trust than was meant.
pub(crate) fn flags<const N: usize>(uri: &http::Uri, names: [&str; N]) -> Result<[bool; N], RestError> {
    let mut values = [false; N];
    for (name, value) in form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()) {
        match (names.iter().position(|known| *known == name), &*value) {
            (Some(place), "" | "true" | "false") => values[place] = value != "false",
            _ => {
                return Err(bad_request(format!(
                    "the only parameters are {}=true",
                    names.join("=true and ")
                )));
            }
        }
    }
    Ok(values)
}

pub(crate) const FORCE_RESTRICTION: Parameter = in_query(
    "force",
    Kind::Flag,
    "Give followers the secret although a writer has not confirmed the restriction of trust.",
);
