//! The table of all endpoints of the REST API (reference/rest-api.md#endpoints).

use crate::{
    add, backup, bulk, cluster::Cluster, content, disks, editing, errors, events, files, followers, health,
    history, hosting, names, openapi, operator, peers, pins, repairs, statuses, tenants, web_page,
};
use axum::extract::Request;
use cluster_api_server::{
    admission::{ForTenants, Permission, token},
    reply::Reply,
    request_body::BodyUse::{Streamed, Whole},
    routes::{Endpoint, delete, for_tenants, get, patch, post},
    upload::Uploads,
};
use cluster_core::disk::DiskAction;
use cluster_core::{access::Scopes, ports::ClusterApi};
use std::sync::Arc;

/// Returns the table of endpoints. A change of a pin is checked once more where it is made.
pub(crate) fn table() -> Vec<Endpoint<Arc<dyn ClusterApi>>> {
    let uploads = Uploads::default();
    let post_upload = {
        let uploads = uploads.clone();
        move |cluster: Cluster, request: Request| names::post_upload(cluster, uploads.clone(), request)
    };
    let [publish, read_or_publish] =
        [Scopes::PIN, Scopes::READ].map(|scope| Permission::AnyOf(scope | Scopes::PUBLISH));
    let post_add = move |cluster: Cluster, request: Request| add::post_add(cluster, uploads.clone(), request);
    let post_token = async |request: Request| token::post_token(&request, errors::answer);
    let get_openapi = async || Reply::new(openapi::document(&table()).to_string().into());
    let mut own = vec![
        post("/add", Permission::PIN, post_add).operation("addContent").body(Streamed),
        get("/allocations", Permission::READ, pins::list_allocations).operation("listAllocations"),
        get("/allocations/{hash}", Permission::READ, pins::get_allocation).operation("getAllocation"),
        get("/pins", Permission::READ, statuses::list_statuses).operation("listStatuses"),
        post("/pins", Permission::AnyOf(Scopes::PIN | Scopes::UNPIN), bulk::post_changes)
            .operation("change")
            .body(Streamed),
        get("/pins/{hash}", Permission::READ, statuses::get_status).operation("getStatus"),
        post("/pins/{hash}", Permission::PIN, pins::post_pin).operation("pin"),
        patch("/pins/{hash}", Permission::PIN, editing::patch_pin).operation("editPin").body(Whole),
        delete("/pins/{hash}", Permission::UNPIN, pins::delete_pin).operation("unpin"),
        post("/pins/{hash}/recover", Permission::PIN, statuses::recover_pin).operation("recover"),
        get("/progress/{hash}", Permission::LOGIN, statuses::get_progress).operation("getProgress"),
        post("/pins/recover", Permission::PIN, statuses::recover_all).operation("recoverAll"),
        post("/pins/ipfs/{*path}", Permission::PIN, pins::post_path).operation("pinIpfsPath"),
        post("/pins/ipns/{*path}", Permission::PIN, pins::post_path).operation("pinIpnsPath"),
        post("/pins/ipld/{*path}", Permission::PIN, pins::post_path).operation("pinIpldPath"),
        delete("/pins/ipfs/{*path}", Permission::UNPIN, pins::delete_path).operation("unpinIpfsPath"),
        delete("/pins/ipns/{*path}", Permission::UNPIN, pins::delete_path).operation("unpinIpnsPath"),
        delete("/pins/ipld/{*path}", Permission::UNPIN, pins::delete_path).operation("unpinIpldPath"),
        get("/totals", Permission::READ, health::get_totals).operation("getTotals"),
        get("/events", Permission::READ, events::list_events).operation("listEvents"),
        get("/certificates", Permission::READ, hosting::list_certificates).operation("listCertificates"),
        get("/endpoints", Permission::LOGIN, hosting::get_endpoints).operation("getEndpoints"),
        get("/session", Permission::AnyOf(Scopes::ALL | Scopes::PUBLISH), operator::get_session)
            .operation("getSession"),
        get("/tokens", Permission::ADMIN, operator::list_tokens).operation("listTokens"),
        post("/tokens/{name}", Permission::ADMIN, operator::post_token).operation("createToken"),
        delete("/tokens/{name}", Permission::ADMIN, operator::delete_token).operation("revokeToken"),
        get("/audit", Permission::READ, operator::get_audit).operation("getAudit"),
        get("/removed", Permission::READ, operator::list_removed).operation("listRemoved"),
        post("/removed/{hash}/restore", Permission::PIN, operator::restore_pin).operation("restore"),
        get("/tenants", Permission::READ, tenants::list_tenants).operation("listTenants"),
        get("/tenants/{name}", Permission::READ, tenants::get_tenant).operation("getTenant"),
        get("/tenants/{name}/tokens", Permission::ADMIN, operator::list_tokens).operation("listTenantTokens"),
        post("/tenants/{name}/tokens/{token}", Permission::ADMIN, operator::post_token)
            .operation("createTenantToken"),
        delete("/tenants/{name}/tokens/{token}", Permission::ADMIN, operator::delete_token)
            .operation("revokeTenantToken"),
        get("/usage", Permission::READ, tenants::list_usage).operation("listUsage"),
        get("/files", Permission::READ, files::list_files).operation("listFiles"),
        post("/files", Permission::ADMIN, files::post_files).operation("takeFiles"),
        delete("/files/{peer}", Permission::ADMIN, files::delete_files).operation("removeFiles"),
        get("/names", Permission::READ, names::list_names).operation("listNames"),
        get("/names/{name}", read_or_publish, names::get_name).operation("getName"),
        patch("/names/{name}", Permission::UNPIN, names::patch_name).operation("editName"),
        delete("/names/{name}", Permission::ADMIN, names::delete_name).operation("removeName"),
        get("/names/{name}/blocks", publish, names::list_blocks).operation("listNameBlocks"),
        post("/names/{name}/publish", publish, names::post_version).operation("publish"),
        post("/names/{name}/upload", publish, post_upload).operation("publishUpload").body(Streamed),
        post("/names/{name}/rollback", publish, names::post_rollback).operation("rollBack"),
        post("/names/{name}/export", Permission::ADMIN, names::post_export).operation("exportKey"),
        post("/names/{name}/import", Permission::ADMIN, names::post_import)
            .operation("importKey")
            .body(Whole),
        post("/names/{name}/domains/{domain}", Permission::ADMIN, names::post_domain).operation("addDomain"),
        delete("/names/{name}/domains/{domain}", Permission::ADMIN, names::delete_domain)
            .operation("removeDomain"),
        get("/follows", Permission::READ, names::get_name).operation("getFollowed"),
        post("/follows", Permission::PIN, names::post_follow).operation("follow"),
        delete("/follows", Permission::UNPIN, names::delete_follow).operation("unfollow"),
    ];
    let mut shared = vec![
        get("/id", Permission::READ, peers::get_id).operation("getId"),
        get("/version", Permission::READ, peers::get_version).operation("getVersion"),
        get("/peers", Permission::READ, peers::list_peers).operation("listPeers"),
        get("/health", Permission::Open, health::get_health).operation("getHealth"),
        get("/openapi.json", Permission::READ, get_openapi).operation("getOpenApi"),
        post("/token", Permission::LOGIN, post_token).operation("makeToken"),
        get("/presence", Permission::AnyOf(Scopes::READ | Scopes::PIN), operator::list_presence)
            .operation("listPresence"),
        get("/resolve", Permission::READ, pins::get_resolved).operation("resolve"),
        get("/blocks", Permission::READ, content::list_blocks).operation("listBlocks"),
        get("/blocks/{hash}", Permission::READ, content::get_block).operation("getBlock"),
        get("/blocks/{hash}/tree", Permission::READ, content::get_tree).operation("getTree"),
        get("/entries/{hash}", Permission::READ, content::get_entries).operation("getEntries"),
        get("/content/{hash}", Permission::READ, content::get_file).operation("getFile"),
    ];
    let refused = vec![
        post("/peers", Permission::ADMIN, peers::post_peer).operation("addPeer").body(Whole),
        delete("/peers/{peer}", Permission::ADMIN, peers::delete_peer).operation("removePeer"),
        post("/peers/{peer}/promote", Permission::ADMIN, peers::promote_peer).operation("promotePeer"),
        post("/peers/{peer}/demote", Permission::ADMIN, peers::demote_peer).operation("demotePeer"),
        get("/peers/{peer}/drain", Permission::READ, repairs::get_drain).operation("getDrain"),
        post("/peers/{peer}/drain", Permission::ADMIN, repairs::post_drain).operation("drainPeer"),
        delete("/peers/{peer}/drain", Permission::ADMIN, repairs::delete_drain).operation("undrainPeer"),
        get("/rebalance/plan", Permission::READ, repairs::get_rebalance_plan).operation("planRebalance"),
        post("/rebalance", Permission::ADMIN, repairs::post_rebalance).operation("rebalance"),
        delete("/rebalance", Permission::ADMIN, repairs::delete_rebalance).operation("stopRebalance"),
        post("/repair/pause", Permission::ADMIN, repairs::post_pause).operation("pauseRepairs"),
        post("/repair/resume", Permission::ADMIN, repairs::post_resume).operation("resumeRepairs"),
        get("/backup", Permission::ADMIN, backup::get_backup).operation("previewBackup"),
        post("/backup", Permission::ADMIN, backup::post_backup).operation("backUp"),
        post("/certificates/retry", Permission::ADMIN, hosting::list_certificates)
            .operation("retryCertificates"),
        get("/disks", Permission::READ, disks::list).operation("listDisks"),
        post("/disks/drain", Permission::ADMIN, |api, head| disks::change(DiskAction::Drain, api, head))
            .operation("drainDisk"),
        delete("/disks/drain", Permission::ADMIN, |api, head| disks::change(DiskAction::Undrain, api, head))
            .operation("undrainDisk"),
        post("/disks/replace", Permission::ADMIN, |api, head| disks::change(DiskAction::Replace, api, head))
            .operation("replaceDisk"),
        get("/denied", Permission::READ, hosting::list_denied).operation("listDenied"),
        post("/denied/{hash}", Permission::ADMIN, hosting::post_denied).operation("deny"),
        delete("/denied/{hash}", Permission::ADMIN, hosting::delete_denied).operation("allow"),
        get("/owners", Permission::READ, hosting::list_owners).operation("listOwners"),
        get("/followers", Permission::READ, followers::get_followers).operation("getFollowers"),
        post("/followers/open", Permission::ADMIN, followers::post_open).operation("openToFollowers"),
        get("/health/follower", Permission::READ, followers::get_health).operation("getFollowerHealth"),
        get("/history", Permission::READ, history::get_history).operation("getHistory"),
        post("/history/prune", Permission::ADMIN, history::post_prune).operation("pruneHistory"),
        post("/ipfs/gc", Permission::ADMIN, health::collect_garbage).operation("collectGarbage"),
        get("/health/content", Permission::READ, repairs::get_content_health).operation("getContentHealth"),
        get("/health/content/{figure}", Permission::READ, repairs::list_counted_pins)
            .operation("listCountedPins"),
        get("/health/graph", Permission::READ, health::get_graph).operation("getGraph"),
        get("/health/crdt", Permission::READ, health::get_crdt).operation("getCrdtHealth"),
        get("/health/raft", Permission::READ, health::get_raft).operation("getRaftHealth"),
        get("/health/alerts", Permission::READ, health::list_alerts).operation("listAlerts"),
        get("/health/bandwidth", Permission::READ, health::get_bandwidth).operation("getBandwidth"),
        get("/monitor/metrics", Permission::READ, health::list_metric_names).operation("listMetricNames"),
        get("/monitor/metrics/{name}", Permission::READ, health::list_metrics).operation("listMetrics"),
        post("/peers/invite", Permission::ADMIN, operator::post_invitation).operation("invite"),
        post("/tenants/{name}", Permission::ADMIN, tenants::post_tenant)
            .operation("createTenant")
            .body(Whole),
        patch("/tenants/{name}", Permission::ADMIN, tenants::patch_tenant)
            .operation("editTenant")
            .body(Whole),
        delete("/tenants/{name}", Permission::ADMIN, tenants::delete_tenant).operation("removeTenant"),
    ];
    shared.extend(["/ui", "/ui/", "/ui/{*file}"].map(|path| get(path, Permission::Open, web_page::get_file)));
    // When two routes match a request, Go IPFS Cluster picks the first, whereas axum picks the more specific one. So
    // these specific routes repeat the handlers that Go picks, which take `recover` or `ipfs` for a CID or a path.
    own.extend([
        get("/pins/recover", Permission::READ, statuses::get_status),
        delete("/pins/recover", Permission::UNPIN, pins::delete_pin),
    ]);
    for path in ["/pins/ipfs/recover", "/pins/ipns/recover", "/pins/ipld/recover"] {
        own.extend([
            post(path, Permission::PIN, statuses::recover_pin),
            delete(path, Permission::UNPIN, pins::delete_path),
        ]);
    }
    let groups = [(ForTenants::Own, own), (ForTenants::Shared, shared), (ForTenants::Refused, refused)];
    groups.into_iter().flat_map(|(treatment, endpoints)| for_tenants(treatment, endpoints)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    const PAGE: &str = include_str!("../../../../docs/reference/rest-api.md");

    /// Replaces each `{name}` with `{}`, since the docs and the router name path parameters differently.
    fn nameless(method: &str, path: &str) -> String {
        let parts = path.split('/').map(|part| if part.starts_with('{') { "{}" } else { part });
        format!("{method} {}", parts.collect::<Vec<_>>().join("/"))
    }

    #[test]
    fn every_endpoint_says_how_it_treats_tenants() {
        let undeclared = table().into_iter().filter(|endpoint| endpoint.tenants.is_none());
        assert_eq!(Vec::from_iter(undeclared.map(|endpoint| endpoint.path)), [""; 0]);
    }

    #[test]
    fn the_page_lists_exactly_the_served_endpoints() {
        let tables = PAGE.split("\n## ").find(|part| part.starts_with("Endpoints\n")).unwrap();
        let mut listed = BTreeSet::new();
        for row in tables.lines().filter_map(|line| line.strip_prefix("| `")) {
            let mut method = "";
            // A table row may list several paths, giving the HTTP method only for the first.
            for request in row.split(" |").next().unwrap().split('`').step_by(2) {
                let (first, path) = request.split_once(' ').unwrap_or((method, request));
                method = first;
                listed.insert(nameless(method, path));
            }
        }
        let documented = table().into_iter().filter(|endpoint| endpoint.operation.is_some());
        let served = documented.map(|endpoint| nameless(endpoint.method.as_str(), endpoint.path));
        assert_eq!(listed, served.collect::<BTreeSet<_>>());
    }
}
