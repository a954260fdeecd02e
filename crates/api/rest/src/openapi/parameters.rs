//! The parameters of the REST API's operations.

use Kind::{Flag, Number, OneOf, Pairs, Text, Time};
use serde_json::{Value, json};

#[derive(Clone, Copy)]
pub(super) struct Parameter {
    name: &'static str,
    place: &'static str,
    is_required: bool,
    kind: Kind,
    description: &'static str,
}

#[derive(Clone, Copy)]
enum Kind {
    Text,
    Flag,
    Time,
    /// With its least and its greatest value.
    Number(Option<u64>, Option<u64>),
    OneOf(&'static [&'static str]),
    /// One parameter `meta-<key>` for each pair.
    Pairs,
}

const fn query(name: &'static str, kind: Kind, description: &'static str) -> Parameter {
    Parameter { name, place: "query", is_required: false, kind, description }
}

const fn header(name: &'static str, kind: Kind, description: &'static str) -> Parameter {
    Parameter { place: "header", ..query(name, kind, description) }
}

const fn path(name: &'static str, kind: Kind, description: &'static str) -> Parameter {
    Parameter { place: "path", is_required: true, ..query(name, kind, description) }
}

impl Parameter {
    pub(super) fn describe(&self) -> Value {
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

pub(super) const PEER: Parameter = path("peer", Text, "A peer ID.");
pub(super) const FORCE: Parameter = query(
    "force",
    Text,
    "With the exact value \"true\", a running peer is removed even if it has copies that pins need. \
     Otherwise these are first made on other peers, or the request fails with 412.",
);
pub(super) const FORGET: Parameter = query(
    "forget",
    Text,
    "With the exact value \"true\", the peer is no longer trusted, and its connections are refused until \
     it is added again.",
);
pub(super) const TYPE_FILTER: Parameter = query(
    "filter",
    Text,
    "Comma-separated list of pin types: pin, meta-pin, clusterdag-pin, shard-pin, all.",
);
pub(super) const AT_ONCE: Parameter = query(
    "at-once",
    Text,
    "With the exact value \"true\", the answer is an export: a consistent snapshot of the pinset, in which derived pins are marked.",
);
pub(super) const OWN: Parameter = query(
    "own",
    Text,
    "With \"true\", the pin as the caller has requested it, without what other claims add.",
);
pub(super) const EXPORT: Parameter = query(
    "export",
    Text,
    "With \"true\", lines that were derived from claims are skipped, with the code 204.",
);
pub(super) const ORPHANS: Parameter =
    query("orphans", Text, "With \"true\", the owners that have data, but are not known as tenants.");
pub(super) const EXACT_NAME: Parameter = query("name", Text, "Only pins with exactly this name.");
pub(super) const NAME_PREFIX: Parameter =
    query("name-prefix", Text, "Only pins whose name begins with this text.");
pub(super) const METADATA_FILTER: Parameter = query(
    "metadata",
    Pairs,
    "Only pins with this metadata: one parameter meta-<key>=<value> for each entry.",
);
pub(super) const CREATED_FROM: Parameter =
    query("created-from", Time, "Only pins created at this time or later.");
pub(super) const CREATED_BEFORE: Parameter =
    query("created-before", Time, "Only pins created before this time.");
pub(super) const ORDER: Parameter = query(
    "order",
    OneOf(&["newest", "oldest", "name", "largest"]),
    "Sort by the time of creation. A tenant can also sort by name or size.",
);
pub(super) const LIMIT: Parameter = query(
    "limit",
    Number(Some(1), Some(1000)),
    "How many entries a page has at most. It may have fewer, even none, although another page follows.",
);
pub(super) const PAGE_CURSOR: Parameter =
    query("cursor", Text, "Where the page begins: the value of X-Next-Cursor of the previous page.");
pub(super) const CID: Parameter = path("hash", Text, "A CID.");
pub(super) const LOCAL: Parameter =
    query("local", Text, "With the exact value \"true\", only the contacted peer is asked.");
pub(super) const STATUS_FILTER: Parameter = query(
    "filter",
    Text,
    "Comma-separated list of statuses. error and queued stand for all statuses of that kind.",
);
pub(super) const CIDS: Parameter =
    query("cids", Text, "Comma-separated list of CIDs. All other parameters except local are then ignored.");
pub(super) const PIN_NAME: Parameter = query("name", Text, "Display name.");
pub(super) const MODE: Parameter = query("mode", Text, "Unknown values mean recursive.");
pub(super) const REPLICATION: Parameter =
    query("replication", Number(None, None), "Sets both replication-min and replication-max.");
pub(super) const REPLICATION_MIN: Parameter =
    query("replication-min", Number(None, None), "How many peers must hold the pin. -1 means every peer.");
pub(super) const REPLICATION_MAX: Parameter =
    query("replication-max", Number(None, None), "How many peers should hold the pin. -1 means every peer.");
pub(super) const SHARD_SIZE: Parameter =
    query("shard-size", Number(Some(0), None), "Size of a shard in bytes.");
pub(super) const USER_ALLOCATIONS: Parameter = query(
    "user-allocations",
    Text,
    "Comma-separated list of peer IDs that are preferred for the allocation.",
);
pub(super) const EXPIRE_AT: Parameter =
    query("expire-at", Time, "When the pin expires. Takes precedence over expire-in.");
pub(super) const EXPIRE_IN: Parameter = query("expire-in", Text, "How long the pin lives, such as 24h.");
pub(super) const METADATA: Parameter =
    query("metadata", Pairs, "Metadata: one parameter meta-<key>=<value> for each entry.");
pub(super) const PIN_UPDATE: Parameter =
    query("pin-update", Text, "An existing pin whose options and allocations are copied.");
pub(super) const ORIGINS: Parameter = query(
    "origins",
    Text,
    "Comma-separated list of multiaddresses (with /p2p/) of IPFS nodes that have the content.",
);
pub(super) const IF_MATCH: Parameter =
    header("If-Match", Text, "Make the change only if the pin has this ETag.");
pub(super) const IF_NONE_MATCH: Parameter =
    header("If-None-Match", Text, "With the value *, make the change only if the CID is not pinned.");
pub(super) const IDEMPOTENCY_KEY: Parameter = header(
    "Idempotency-Key",
    Text,
    "1 to 255 ASCII characters. A repeated request with the same key takes effect only once.",
);
pub(super) const PATH: Parameter = path("path", Text, "A CID or name, and a path below it.");
pub(super) const METRIC_NAME: Parameter = path("name", Text, "Name of a metric.");
pub(super) const EVENT_CURSOR: Parameter =
    query("cursor", Text, "Where to start: the cursor of an event of this peer, oldest, or now.");
pub(super) const FOLLOW: Parameter =
    query("follow", Text, "With the exact value \"false\", the stream ends after the latest change.");
pub(super) const LAST_EVENT_ID: Parameter = header(
    "Last-Event-ID",
    Text,
    "The last cursor that the client received. Takes precedence over the parameter cursor.",
);
pub(super) const ACCEPT: Parameter =
    header("Accept", Text, "With text/event-stream the answer has the form of Server-Sent Events.");
pub(super) const CONSISTENCY: Parameter = query(
    "consistency",
    OneOf(&["local", "strong"]),
    "local answers with the state of this peer. strong includes every change that was acknowledged \
     before, and needs Raft.",
);
pub(super) const ADD_FORMAT: Parameter =
    query("format", OneOf(&["unixfs", "car"]), "What the body has: files and folders, or one CAR file.");
pub(super) const ADD_LOCAL: Parameter =
    query("local", Flag, "Send the blocks only to the IPFS daemon of this peer.");
pub(super) const WRAP_WITH_DIRECTORY: Parameter =
    query("wrap-with-directory", Flag, "Wrap everything in a folder without a name.");
pub(super) const ONLY_HASH: Parameter =
    query("only-hash", Flag, "Only compute the CIDs. Nothing is stored or pinned.");
pub(super) const NO_PIN: Parameter = query("no-pin", Flag, "Add the blocks without pinning them.");
pub(super) const ADD_PIN: Parameter = query("pin", Flag, "The value false means the same as no-pin=true.");
pub(super) const STREAM_CHANNELS: Parameter = query(
    "stream-channels",
    Flag,
    "With the value false, the answer is one array after everything is added.",
);
pub(super) const ADD_PROGRESS: Parameter =
    query("progress", Flag, "Also report how much of each file was read.");
pub(super) const LAYOUT: Parameter =
    query("layout", OneOf(&["balanced", "trickle"]), "How the blocks of a file are arranged.");
pub(super) const CHUNKER: Parameter = query(
    "chunker",
    Text,
    "How files are split into blocks: size-<bytes>, rabin, rabin-<average>, rabin-<min>-<average>-<max> \
     or buzhash.",
);
pub(super) const HASH_FUNCTION: Parameter = query("hash", Text, "Name of the hash function.");
pub(super) const CID_VERSION: Parameter =
    query("cid-version", Number(Some(0), Some(1)), "Version of the CIDs.");
pub(super) const RAW_LEAVES: Parameter =
    query("raw-leaves", Flag, "Whether the leaves of a file are raw blocks.");
pub(super) const PROFILE: Parameter =
    query("profile", Text, "A named set of defaults for the parameters about blocks.");
pub(super) const INLINE: Parameter = query("inline", Flag, "Store small content in the CID itself.");
pub(super) const INLINE_LIMIT: Parameter =
    query("inline-limit", Number(Some(0), None), "The size limit for inline, in bytes.");
pub(super) const MAX_FILE_LINKS: Parameter =
    query("max-file-links", Number(Some(1), None), "How many links a block of a file has at most.");
pub(super) const MAX_DIRECTORY_LINKS: Parameter =
    query("max-directory-links", Number(Some(0), None), "How many links the block of a folder has at most.");
pub(super) const MAX_HAMT_FANOUT: Parameter = query(
    "max-hamt-fanout",
    Number(Some(1), None),
    "How many links a block of a large (HAMT) folder has at most.",
);
pub(super) const PRESERVE_MODE: Parameter =
    query("preserve-mode", Flag, "Store permissions with the content.");
pub(super) const PRESERVE_MTIME: Parameter =
    query("preserve-mtime", Flag, "Store modification times with the content.");
pub(super) const VERBOSE: Parameter =
    query("verbose", Flag, "Also return the size of each copy, and when it was last verified.");
pub(super) const TOKEN_NAME: Parameter = path("name", Text, "The name of the token.");
pub(super) const SCOPE: Parameter = Parameter {
    is_required: true,
    ..query("scope", Text, "Comma-separated scopes: read, pin, unpin, admin, publish:NAME.")
};
pub(super) const EXPIRES: Parameter = query("expires", Text, "How long the token works, such as 90d.");
pub(super) const FOLLOWER: Parameter = query("follower", Flag, "Invite somebody who may only follow.");
pub(super) const AUDIT_CID: Parameter =
    query("cid", Text, "Only changes of this pin. Without it, the scope admin is needed.");
pub(super) const AUDIT_NAME: Parameter =
    query("name", Text, "Only changes by this user or token, or of pins with this name.");
pub(super) const SINCE: Parameter = query("since", Text, "An age such as 10m, or a time.");
pub(super) const UNTIL: Parameter = query("until", Text, "An age such as 10m, or a time.");
pub(super) const AUDIT_LIMIT: Parameter =
    query("limit", Number(Some(1), Some(1000)), "How many of the newest entries. The default is 100.");
pub(super) const RECIPIENTS: Parameter =
    query("recipients", Text, "Comma-separated list of public keys of age.");
pub(super) const TO_CLUSTER_SECRET: Parameter =
    query("cluster-secret", Flag, "Let the cluster secret decrypt it too. The default without recipients.");
pub(super) const DRY_RUN: Parameter = query("dry-run", Flag, "Only find out whether it would be refused.");
pub(super) const FORCE_PRUNE: Parameter =
    query("force", Flag, "Do not wait for trusted peers that are away or behind.");
pub(super) const ALL_PEERS: Parameter =
    query("all", Text, "With the exact value \"true\", peers that have fallen silent are listed too.");
pub(super) const KEEP_PIN: Parameter =
    query("keep-pin", Flag, "A root that is pinned already keeps its options.");
pub(super) const UPLOAD_SIZE: Parameter = header(
    "X-Upload-Size",
    Number(Some(0), None),
    "About how many bytes the upload has, if it has no Content-Length.",
);
pub(super) const REPORT_DROPPED: Parameter = header(
    "X-Report-Dropped",
    Text,
    "With any value, the answer names the options that a replaced pin has lost.",
);
pub(super) const FIGURE: Parameter = path(
    "figure",
    OneOf(&[
        "at_factor",
        "below_factor",
        "below_minimum",
        "single_copy",
        "no_copy",
        "never_arrived",
        "stuck",
    ]),
    "A count of /health/content.",
);
pub(super) const ROOTS: Parameter =
    Parameter { is_required: true, ..query("cids", Text, "Comma-separated list of CIDs.") };
pub(super) const BLOCKS_ROOT: Parameter =
    query("root", Text, "A CID that the blocks are below. With it, the other peers are asked too.");
pub(super) const WHOLE_PATH: Parameter = Parameter {
    is_required: true,
    ..query("path", Text, "A path that begins with /ipfs/, /ipns/ or /ipld/.")
};
pub(super) const NAME_PART: Parameter =
    query("name-contains", Text, "Only pins whose name has this text in it, whatever its case.");
pub(super) const FORCE_UNPIN: Parameter = query(
    "force",
    Text,
    "With the exact value \"true\" and the scope admin, the pins of tenants on this CID end too.",
);
pub(super) const TENANT_NAME: Parameter = path("name", Text, "The name of a tenant.");
pub(super) const TENANT: Parameter =
    query("tenant", Text, "The name of a tenant. A tenant's token can name only its own.");
pub(super) const FORCE_REMOVAL: Parameter =
    query("force", Text, "With the exact value \"true\", its pins are unpinned.");
pub(super) const FROM_DAY: Parameter =
    query("from", Text, "The first day, such as 2026-01-01. The default gives 30 days.");
pub(super) const TO_DAY: Parameter = query("to", Text, "The last day. The default is today.");
pub(super) const TABLE_FORMAT: Parameter =
    query("format", OneOf(&["json", "csv"]), "With csv, the answer is a table for a spreadsheet.");
pub(super) const SKIP: Parameter = query("skip", Number(Some(0), None), "How many entries to leave out.");
pub(super) const LENGTH: Parameter = query("length", Number(Some(0), None), "Only the first so many bytes.");
pub(super) const TENANT_TOKEN: Parameter = path("token", Text, "The name of the token.");
pub(super) const NAME: Parameter = path("name", Text, "What its owner calls the name.");
pub(super) const FOLLOWED: Parameter = Parameter {
    is_required: true,
    ..query("path", Text, "A key or a domain below /ipns/, perhaps with a path.")
};
pub(super) const FILES_FROM: Parameter = query("from", Text, "The ID of the peer whose files are taken.");
pub(super) const FILES_ROOT: Parameter = query("root", Text, "The CID of a folder to take instead.");
pub(super) const FILES_SINCE: Parameter =
    query("since", Text, "An earlier `root`. Only what is new or changed since then is taken.");
pub(super) const DOMAIN: Parameter = path("domain", Text, "Such as www.example.org.");
pub(super) const KEEP: Parameter = query(
    "keep",
    Number(Some(1), Some(100)),
    "How many versions stay pinned: at first 10, or 1 of a followed name.",
);
pub(super) const LIFETIME: Parameter =
    query("lifetime", Text, "For how long a record is valid: at first 48h.");
pub(super) const TTL: Parameter = query("ttl", Text, "For how long a record may be cached: at first 1m.");
pub(super) const EVERY: Parameter = query("every", Text, "How often the name is looked up: at first 5m.");
pub(super) const VERSION: Parameter =
    query("version", Number(Some(0), None), "A kept version. The default is the one before the current.");
pub(super) const SEQUENCE: Parameter =
    query("sequence", Number(Some(0), None), "The last sequence number that the key has signed.");
pub(super) const KEY_FORMAT: Parameter = query(
    "format",
    OneOf(&["libp2p-protobuf-cleartext", "pem-pkcs8-cleartext"]),
    "The first is the default.",
);
pub(super) const DELETE_KEY: Parameter =
    query("force", Text, "Must be \"true\": the key is deleted for good.");
pub(super) const REASON: Parameter = query("reason", Text, "Why, for the list and the audit log.");
pub(super) const OWNERS: Parameter =
    query("owners", Text, "With \"true\", each pin names the tenants that keep it.");
pub(super) const SEARCH_TEXT: Parameter = query(
    "search",
    Text,
    "A part of the pin's name, of a tenant that keeps it, or of that tenant's name for it.",
);
pub(super) const DISK: Parameter = query("path", Text, "A disk of this peer, as /disks lists it.");
