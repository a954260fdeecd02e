//! The operations of the REST API. `routes` names them by their IDs.
#![allow(clippy::wildcard_imports, reason = "this file names every parameter")]

use super::parameters::BLOCKS_ROOT;
use super::{
    operation::{Operation, body_of, lines_of, operation},
    parameters::*,
};
use cluster_api_types::{
    AddedOutput, Alert, AuditTrail, BackupPreview, BandwidthByProtocol, BulkChange, BulkOutcome,
    ConnectGraph, ContentHealth, ContentPresence, CrdtHealth, DayUsage, DomainStatus, Drain, Entries, Event,
    FilesRoot, FollowerHealth, FollowerInvitation, Followers, GlobalPinInfo, GlobalRepoGc, History, Id,
    Invitation, Metric, Name, PeerAddBody, Pin, PinEdit, RaftHealth, RebalancePlan, RemovedPin, Resolved,
    Session, StoredPin, Tenant, TenantEdit, Token, TokenInfo, Totals, Version,
};
use cluster_api_types::{Certificate, Disk, Endpoints, OwnedPin, Owners, Takedown};
use schemars::SchemaGenerator;
use serde_json::{Map, Value, json};

const ETAG: (&str, &str) = ("ETag", "Tag of the pin. It changes with every change of the pin.");
const NEXT_CURSOR: (&str, &str) = ("X-Next-Cursor", "The cursor of the next page. Missing on the last page.");

const PIN_OPTIONS: [Parameter; 16] = [
    REPORT_DROPPED,
    PIN_NAME,
    MODE,
    REPLICATION,
    REPLICATION_MIN,
    REPLICATION_MAX,
    SHARD_SIZE,
    USER_ALLOCATIONS,
    EXPIRE_AT,
    EXPIRE_IN,
    METADATA,
    PIN_UPDATE,
    ORIGINS,
    IF_MATCH,
    IF_NONE_MATCH,
    IDEMPOTENCY_KEY,
];
const SEARCH: [Parameter; 10] = [
    EXACT_NAME,
    NAME_PREFIX,
    NAME_PART,
    METADATA_FILTER,
    CREATED_FROM,
    CREATED_BEFORE,
    ORDER,
    LIMIT,
    PAGE_CURSOR,
    CONSISTENCY,
];

/// Lists all operations, each with its tag.
pub(super) fn all() -> impl Iterator<Item = (&'static str, Operation)> {
    let tagged = [
        ("peers", peers()),
        ("pins", pins()),
        ("ipfs", ipfs()),
        ("health", health()),
        ("copies", copies()),
        ("access", access()),
        ("tenants", tenants()),
        ("names", names()),
        ("files", files()),
    ];
    tagged
        .into_iter()
        .flat_map(|(tag, operations)| operations.into_iter().map(move |operation| (tag, operation)))
}

fn bytes() -> Value {
    json!({ "type": "string", "format": "binary" })
}

fn peers() -> Vec<Operation> {
    vec![
        operation("getId", "Get information about the peer").json::<Id>("The peer."),
        operation("getVersion", "Get the version").json::<Version>("The version."),
        operation("listPeers", "List the members").takes(&[ALL_PEERS]).lines::<Id>("The members."),
        operation("addPeer", "Add a member")
            .body("The peer.", body_of::<PeerAddBody>("application/json"))
            .json::<Id>("Information about the new member.")
            .fails(&[404, 412]),
        operation("removePeer", "Remove a peer")
            .takes(&[PEER, FORGET, FORCE])
            .nothing("Done.")
            .fails(&[404, 412]),
        operation("promotePeer", "Make a member a voter")
            .takes(&[PEER])
            .nothing("Done.")
            .fails(&[404, 412, 501]),
        operation("demotePeer", "Make a member a learner, which does not vote")
            .takes(&[PEER])
            .nothing("Done.")
            .fails(&[404, 412, 501]),
        operation("makeToken", "Get a bearer token").json::<Token>("The token."),
        operation("getOpenApi", "Get this document").json::<Map<String, Value>>("This document."),
    ]
}

fn pins() -> Vec<Operation> {
    let files = json!({ "type": "object", "properties": { "file": { "type": "array", "items": bytes() } } });
    let events = |types: &mut SchemaGenerator| {
        let mut content = lines_of::<Event>(types);
        content["text/event-stream"] = json!({ "schema": { "type": "string" } });
        content
    };
    let pin = |id, summary, target| {
        let pin = operation(id, summary).takes(&[target]).takes(&PIN_OPTIONS);
        pin.json::<StoredPin>("The pin. It is stored durably.").header(ETAG).fails(&[404, 412, 422, 501])
    };
    let unpin = |id, summary, target| {
        let unpin = operation(id, summary).takes(&[target, FORCE_UNPIN, IF_MATCH, IDEMPOTENCY_KEY]);
        unpin.json::<Pin>("The removed pin.").fails(&[404, 412, 422, 501])
    };
    vec![
        operation("addContent", "Add files and folders, and pin them")
            .takes(&[
                ADD_FORMAT,
                ADD_LOCAL,
                WRAP_WITH_DIRECTORY,
                ONLY_HASH,
                NO_PIN,
                KEEP_PIN,
                UPLOAD_SIZE,
                ADD_PIN,
                STREAM_CHANNELS,
                ADD_PROGRESS,
                LAYOUT,
                CHUNKER,
                HASH_FUNCTION,
                CID_VERSION,
                RAW_LEAVES,
                PROFILE,
                INLINE,
                INLINE_LIMIT,
                MAX_FILE_LINKS,
                MAX_DIRECTORY_LINKS,
                MAX_HAMT_FANOUT,
                PRESERVE_MODE,
                PRESERVE_MTIME,
                PIN_NAME,
                REPLICATION,
                REPLICATION_MIN,
                REPLICATION_MAX,
                USER_ALLOCATIONS,
                EXPIRE_AT,
                EXPIRE_IN,
                METADATA,
                ORIGINS,
            ])
            .body(
                "One part for each file, with its path as the file name. The Content-Type of a folder is \
     application/x-directory, that of a symbolic link application/symlink.",
                json!({ "multipart/form-data": { "schema": files } }),
            )
            .lines::<AddedOutput>(
                "The entries as they are added, the root last: one JSON object per line, or one array with \
     stream-channels=false. After an error, the last line has the keys end, code and message, \
     and the trailer X-Stream-Error has the message too.",
            )
            .fails(&[501]),
        operation("listAllocations", "List the pinset")
            .takes(&[TYPE_FILTER, AT_ONCE, OWNERS])
            .takes(&SEARCH)
            .takes(&[SEARCH_TEXT, TENANT])
            .lines::<OwnedPin>("The pins; without limit and cursor, all of them.")
            .header(NEXT_CURSOR)
            .fails(&[501]),
        operation("getAllocation", "Get one entry of the pinset")
            .takes(&[CID, CONSISTENCY, OWN])
            .json::<Pin>("The pin.")
            .header(ETAG)
            .fails(&[404, 501]),
        operation("listStatuses", "List statuses of pins on the peers")
            .takes(&[LOCAL, STATUS_FILTER, CIDS, VERBOSE])
            .takes(&SEARCH)
            .takes(&[SEARCH_TEXT, TENANT])
            .lines::<GlobalPinInfo>("The statuses.")
            .header(NEXT_CURSOR)
            .fails(&[501]),
        operation("change", "Make many changes")
            .takes(&[EXPORT])
            .takes(&[REPORT_DROPPED])
            .body(
                "One JSON object per line. Read the answer while you send.",
                body_of::<BulkChange>("application/x-ndjson"),
            )
            .answers(
                "The outcome of each line, in the order of the lines, as soon as it is known. Changes of \
     the same CID are made in their order.",
                lines_of::<BulkOutcome>,
            ),
        operation("recoverAll", "Retry all failed pins")
            .takes(&[LOCAL])
            .lines::<GlobalPinInfo>("The pins that were queued again."),
        operation("getStatus", "Get the status of one CID")
            .takes(&[CID, LOCAL, CONSISTENCY, VERBOSE])
            .json::<GlobalPinInfo>("The status.")
            .fails(&[501]),
        operation("getProgress", "Get the status of one CID, without the options of its pin")
            .takes(&[CID, LOCAL])
            .json::<GlobalPinInfo>("The status."),
        operation("resolve", "Find the CID at the end of a path")
            .takes(&[WHOLE_PATH])
            .json::<Resolved>("The CID."),
        operation("editPin", "Change some options of a pin")
            .takes(&[CID, IF_MATCH])
            .body("The options to change.", body_of::<PinEdit>("application/json"))
            .json::<Pin>("The pin. It is stored durably.")
            .header(ETAG)
            .fails(&[404, 412]),
        pin("pin", "Pin a CID", CID),
        pin("pinIpfsPath", "Pin the content at a path under /ipfs", PATH),
        pin("pinIpnsPath", "Pin the content at a path under /ipns", PATH),
        pin("pinIpldPath", "Pin the content at a path under /ipld", PATH),
        unpin("unpin", "Remove a pin", CID),
        unpin("unpinIpfsPath", "Remove the pin of the content at a path under /ipfs", PATH),
        unpin("unpinIpnsPath", "Remove the pin of the content at a path under /ipns", PATH),
        unpin("unpinIpldPath", "Remove the pin of the content at a path under /ipld", PATH),
        operation("recover", "Retry one CID")
            .takes(&[CID, LOCAL])
            .json::<GlobalPinInfo>("The status of the CID.")
            .fails(&[404]),
        operation("getTotals", "Count pins without listing them")
            .takes(&[CONSISTENCY])
            .json::<Totals>("The numbers.")
            .fails(&[501]),
        operation("listEvents", "Stream changes")
            .takes(&[EVENT_CURSOR, FOLLOW, LAST_EVENT_ID, ACCEPT, CONSISTENCY])
            .answers("The changes.", events)
            .fails(&[410, 501]),
    ]
}

fn ipfs() -> Vec<Operation> {
    vec![
        operation("collectGarbage", "Collect garbage on the IPFS daemons")
            .takes(&[LOCAL])
            .json::<GlobalRepoGc>("The removed blocks, by peer."),
    ]
}

fn health() -> Vec<Operation> {
    vec![
        operation("getHealth", "Check that the peer answers").nothing("The peer answers."),
        operation("getGraph", "Get the graph of connections").json::<ConnectGraph>("The graph."),
        operation("getCrdtHealth", "Get the state of the Merkle-CRDT")
            .json::<CrdtHealth>("The state.")
            .fails(&[501]),
        operation("getRaftHealth", "Get the state of Raft").json::<RaftHealth>("The state.").fails(&[501]),
        operation("listAlerts", "List alerts, newest first").json::<Vec<Alert>>("The alerts."),
        operation("getBandwidth", "Get traffic by protocol").json::<BandwidthByProtocol>(
            "Traffic by protocol: one entry for calls between peers, one for the exchange of blocks, \
     and libp2p for everything else.",
        ),
        operation("listMetricNames", "List names of metrics").json::<Vec<String>>("The names."),
        operation("listMetrics", "List the last metric of each peer")
            .takes(&[METRIC_NAME])
            .json::<Vec<Metric>>("The metrics."),
        operation("previewBackup", "Count what this peer would put into a backup")
            .json::<BackupPreview>("The counts."),
        operation("backUp", "Back up everything except content")
            .takes(&[RECIPIENTS, TO_CLUSTER_SECRET])
            .answers(
                "The file, encrypted with age.",
                |_| json!({ "application/octet-stream": { "schema": bytes() } }),
            )
            .header(("X-Backup-Complete", "false if the file's manifest names something that it lacks."))
            .fails(&[412]),
        operation("getHistory", "See what the history of the pinset costs, and what holds up its pruning")
            .json::<History>("The history.")
            .fails(&[412]),
        operation("pruneHistory", "Prune the history of the pinset on all peers")
            .takes(&[DRY_RUN, FORCE_PRUNE])
            .json::<History>("The pruning has begun. The history as it was before.")
            .fails(&[412]),
    ]
}

fn copies() -> Vec<Operation> {
    vec![
        operation("getContentHealth", "Count the living copies of all pins")
            .json::<ContentHealth>("The counts, also if the content is not safe.")
            .fails(&[412]),
        operation("listCountedPins", "List the pins that a figure counts")
            .takes(&[FIGURE, LIMIT, PAGE_CURSOR, OWNERS]).lines::<OwnedPin>("The pins.")
            .header(NEXT_CURSOR)
            .fails(&[412]),
        operation("listDisks", "List the disks of the embedded nodes").takes(&[LOCAL]).json::<Vec<Disk>>("Those of the peers that answer."),
        operation("drainDisk", "Move the blocks of a disk to the peer's other disks").takes(&[DISK]).nothing("It has begun.").fails(&[412]),
        operation("undrainDisk", "Let a disk take blocks again").takes(&[DISK]).nothing("Done.").fails(&[412]),
        operation("replaceDisk", "Use the empty disk that is mounted at a known path").takes(&[DISK]).nothing("Done.").fails(&[412]),
        operation("getDrain", "See how far the drain of a peer is")
            .takes(&[PEER])
            .json::<Drain>("The progress.")
            .fails(&[404, 412]),
        operation("drainPeer", "Move all pins away from a peer")
            .takes(&[PEER])
            .nothing("Stored for the whole cluster.")
            .fails(&[404, 412]),
        operation("undrainPeer", "End the drain of a peer")
            .takes(&[PEER])
            .nothing("Stored for the whole cluster.")
            .fails(&[404, 412]),
        operation("planRebalance", "See what a rebalance would move")
            .json::<RebalancePlan>("The plan.")
            .fails(&[412]),
        operation("rebalance", "Even out the fill of the peers")
            .nothing("Stored for the whole cluster.")
            .fails(&[412]),
        operation("stopRebalance", "End a rebalance early")
            .nothing("Stored for the whole cluster.")
            .fails(&[412]),
        operation("pauseRepairs", "Let no further copy move")
            .nothing("Stored for the whole cluster.")
            .fails(&[412]),
        operation("resumeRepairs", "Let copies move again")
            .nothing("Stored for the whole cluster.")
            .fails(&[412]),
        operation("listRemoved", "List the pins that can be restored")
            .takes(&[SINCE])
            .lines::<RemovedPin>("The pins.")
            .fails(&[404, 412]),
        operation("listPresence", "Look whether the content of pins is still there")
            .takes(&[ROOTS])
            .lines::<ContentPresence>("One line for each CID, in their order."),
        operation("restore", "Restore a removed pin")
            .takes(&[CID])
            .json::<Pin>("The pin.")
            .fails(&[404, 412]),
        operation("listBlocks", "Read several blocks")
            .takes(&[ROOTS, BLOCKS_ROOT])
            .answers(
                "The first few blocks, unverified, each after its length in four bytes, big-endian.",
                |_| json!({ "application/octet-stream": { "schema": bytes() } }),
            )
            .fails(&[412]),
        operation("getEntries", "See what a CID stands for, and list a folder")
            .takes(&[CID, SKIP])
            .json::<Entries>("Its type and size, and some entries.")
            .fails(&[404]),
        operation("getFile", "Read a file from the cluster")
            .takes(&[CID, LENGTH])
            .answers(
                "Its bytes, as a download.",
                |_| json!({ "application/octet-stream": { "schema": bytes() } }),
            )
            .fails(&[404]),
        operation("getTree", "Stream the blocks of a file or folder").takes(&[CID, BLOCKS_ROOT])
.answers("The binary CID and the bytes of each block, depth first, both after their length in four bytes, big-endian.", |_| json!({ "application/octet-stream": { "schema": bytes() } })).fails(&[412]),
operation("getBlock", "Read a block from the cluster")
            .takes(&[CID])
            .answers("The block.", |_| json!({ "application/vnd.ipld.raw": { "schema": bytes() } }))
            .fails(&[404, 412]),
    ]
}

fn access() -> Vec<Operation> {
    vec![
        operation("getSession", "See who you are, and what you may do")
            .json::<Session>("The session.")
            .fails(&[404, 412]),
        operation("listTokens", "List the tokens").lines::<TokenInfo>("The tokens.").fails(&[404, 412]),
        operation("createToken", "Make a token with scopes")
            .takes(&[TOKEN_NAME, SCOPE, EXPIRES])
            .json::<Token>("The token.")
            .fails(&[404, 412]),
        operation("revokeToken", "Revoke a token").takes(&[TOKEN_NAME]).nothing("Done.").fails(&[404, 412]),
        operation("invite", "Invite a peer")
            .takes(&[FOLLOWER])
            .json::<Invitation>("The invitation.")
            .fails(&[404, 412]),
        operation("listCertificates", "List the certificates for HTTPS")
            .lines::<Certificate>("For a tenant, those of its domains."),
        operation("retryCertificates", "Order the failing certificates at once")
            .lines::<Certificate>("Their state before that."),
        operation("getEndpoints", "Get the public URLs of the APIs").json::<Endpoints>("The URLs."),
        operation("listDenied", "List what is taken down").lines::<Takedown>("The oldest first."),
        operation("deny", "Take a CID down on all peers")
            .takes(&[CID, REASON])
            .json::<Takedown>("The takedown.")
            .fails(&[412]),
        operation("allow", "Undo a takedown").takes(&[CID]).nothing("Done.").fails(&[404, 412]),
        operation("listOwners", "List the tenants that keep some CIDs")
            .takes(&[ROOTS])
            .lines::<Owners>("One line for each CID, in their order."),
        operation("openToFollowers", "Open the cluster to volunteers")
            .json::<FollowerInvitation>("What they need.")
            .fails(&[404, 412]),
        operation("getFollowers", "See what the followers hold")
            .json::<Followers>("The followers.")
            .fails(&[404, 412]),
        operation("getFollowerHealth", "See how this follower is doing")
            .json::<FollowerHealth>("Its figures.")
            .fails(&[404]),
        operation("getAudit", "See who has changed what")
            .takes(&[AUDIT_CID, AUDIT_NAME, TENANT, SINCE, UNTIL, AUDIT_LIMIT])
            .json::<AuditTrail>("The entries.")
            .fails(&[404, 412]),
    ]
}

fn tenants() -> Vec<Operation> {
    let settings = || body_of::<TenantEdit>("application/json");
    vec![
        operation("listTenants", "List the tenants, with what they use now")
            .takes(&[TABLE_FORMAT, ORPHANS])
            .lines::<Tenant>("The tenants. A tenant gets itself."),
        operation("getTenant", "See a tenant")
            .takes(&[TENANT_NAME])
            .json::<Tenant>("The tenant.")
            .fails(&[404]),
        operation("createTenant", "Make a tenant")
            .takes(&[TENANT_NAME])
            .body("Its limits.", settings())
            .json::<Tenant>("The tenant.")
            .fails(&[412]),
        operation("editTenant", "Change, suspend or resume a tenant")
            .takes(&[TENANT_NAME])
            .body("What to change.", settings())
            .json::<Tenant>("The tenant.")
            .fails(&[404, 412]),
        operation("removeTenant", "Remove a tenant and its tokens")
            .takes(&[TENANT_NAME, FORCE_REMOVAL])
            .nothing("Done.")
            .fails(&[404, 412]),
        operation("listTenantTokens", "List the tokens of a tenant")
            .takes(&[TENANT_NAME])
            .lines::<TokenInfo>("The tokens."),
        operation("createTenantToken", "Make a token of a tenant")
            .takes(&[TENANT_NAME, TENANT_TOKEN, SCOPE, EXPIRES])
            .json::<Token>("The token.")
            .fails(&[404, 412]),
        operation("revokeTenantToken", "Revoke a token of a tenant")
            .takes(&[TENANT_NAME, TENANT_TOKEN])
            .nothing("Done.")
            .fails(&[404, 412]),
        operation("listUsage", "List the highest usage of each day")
            .takes(&[TENANT, FROM_DAY, TO_DAY, TABLE_FORMAT])
            .lines::<DayUsage>("One line for each tenant and day.")
            .fails(&[404]),
    ]
}

fn files() -> Vec<Operation> {
    vec![
        operation("listFiles", "List the roots of the file systems of all peers")
            .takes(&[TENANT])
            .json::<Vec<FilesRoot>>("The roots. The operator gets those of all tenants too."),
        operation("takeFiles", "Copy another file system into that of this peer")
            .takes(&[FILES_FROM, FILES_ROOT, FILES_SINCE, TENANT])
            .fails(&[404, 412])
            .json::<Resolved>("The new root."),
        operation("removeFiles", "Unpin the file system of a peer that is gone")
            .takes(&[PEER, TENANT])
            .fails(&[404, 412])
            .nothing("Done."),
    ]
}

fn names() -> Vec<Operation> {
    fn key() -> Value {
        json!({ "application/octet-stream": { "schema": { "type": "string", "format": "binary" } } })
    }
    let of_name = |id, summary| operation(id, summary).takes(&[NAME, TENANT]).fails(&[404, 412]);
    let of_followed = |id, summary| operation(id, summary).takes(&[FOLLOWED, TENANT]).fails(&[404, 412]);
    let of_versions = [KEEP, REPLICATION, REPLICATION_MIN, REPLICATION_MAX, PIN_NAME, METADATA];
    let with_settings = |id, summary| {
        of_name(id, summary).takes(&[LIFETIME, TTL]).takes(&of_versions).json::<Name>("The name.")
    };
    vec![
        operation("listNames", "List the published and the followed names")
            .takes(&[TENANT])
            .lines::<Name>("The names. The operator gets those of all tenants too."),
        of_name("getName", "See a name with its versions").json::<Name>("The name."),
        with_settings("editName", "Change the settings of a name"),
        of_name("removeName", "Remove a name with its key, versions and domains")
            .takes(&[DELETE_KEY])
            .nothing("Done."),
        of_name("listNameBlocks", "List the blocks that an upload can leave out")
            .lines::<Resolved>("The blocks of the current version."),
        with_settings("publish", "Publish what a path leads to, once it has its copies").takes(&[WHOLE_PATH]),
        with_settings("publishUpload", "Upload a file or folder, and publish it once it has its copies")
            .takes(&[ADD_FORMAT, WRAP_WITH_DIRECTORY, UPLOAD_SIZE])
            .body(
                "As for POST /add. A CAR file that names no root must end with it.",
                json!({ "multipart/form-data": { "schema": { "type": "object" } } }),
            ),
        of_name("rollBack", "Publish an earlier version again").takes(&[VERSION]).json::<Name>("The name."),
        of_name("exportKey", "Export the private key of a name")
            .takes(&[KEY_FORMAT])
            .answers("The key.", |_| key()),
        of_name("importKey", "Make a name with a given key")
            .takes(&[SEQUENCE])
            .body("The key, in either format of Kubo.", key())
            .json::<Name>("The name."),
        of_name("addDomain", "Serve a name under a domain")
            .takes(&[DOMAIN])
            .json::<DomainStatus>("What DNS says of the domain."),
        of_name("removeDomain", "Stop serving a name under a domain").takes(&[DOMAIN]).nothing("Done."),
        of_followed("getFollowed", "See a followed name").json::<Name>("The name."),
        of_followed("follow", "Keep whatever a name leads to")
            .takes(&[EVERY])
            .takes(&of_versions)
            .json::<Name>("The name, just looked up."),
        of_followed("unfollow", "Stop following a name, and unpin its versions").nothing("Done."),
    ]
}
