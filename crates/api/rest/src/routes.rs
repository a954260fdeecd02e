//! Collects the routes that the modules declare (reference/rest-api.md#endpoints).

use crate::{
    add, audit, backup, bulk, content, disks, editing, events, files, followers, health, history, hosting,
    names, openapi, peers, pins,
    ports::State,
    removed, repairs,
    route::{Own, Permission, Route, Shared, delete, get, post},
    statuses, tenants, tokens, web_page,
};
use cluster_api_server::{routes::Endpoint, upload::Uploads};

pub(crate) struct Module {
    /// The heading in the reference under which its routes are listed.
    #[cfg_attr(not(test), expect(dead_code, reason = "a test generates the reference"))]
    pub(crate) section: &'static str,
    /// Their tag in the OpenAPI document.
    pub(crate) tag: &'static str,
    pub(crate) routes: Vec<Route>,
}

pub(crate) fn modules() -> Vec<Module> {
    let (uploads, module) = (Uploads::default(), |section, tag, routes| Module { section, tag, routes });
    vec![
        module("Pins", "pins", pins::routes()),
        module("Pins", "pins", editing::routes()),
        module("Pins", "pins", bulk::routes()),
        module("Pins", "pins", add::routes(uploads.clone())),
        module("Statuses", "pins", statuses::routes()),
        module("Peers", "peers", peers::routes()),
        module("Health", "health", health::routes()),
        module("Health", "pins", events::routes()),
        module("Copies", "copies", repairs::routes()),
        module("Access", "access", tokens::routes()),
        module("Access", "access", audit::routes()),
        module("Access", "copies", removed::routes()),
        module("Access", "access", followers::routes()),
        module("Tenants", "tenants", tenants::routes()),
        module("File systems", "files", files::routes()),
        module("Names", "names", names::routes(uploads)),
        module("Content", "copies", content::routes()),
        module("History", "health", history::routes()),
        module("Backups", "health", backup::routes()),
        module("Disks", "copies", disks::routes()),
        module("Hosting", "access", hosting::routes()),
        module("Others", "peers", openapi::routes()),
    ]
}

/// Returns all endpoints. A change of a pin is checked once more where it is made.
pub(crate) fn table() -> Vec<Endpoint<State>> {
    let mut table =
        Vec::from_iter(modules().into_iter().flat_map(|module| module.routes).map(|route| route.endpoint));
    table.extend(
        ["/ui", "/ui/", "/ui/{*file}"].map(|path| get(path, Permission::Open, Shared, web_page::get_file)),
    );
    // When two routes match a request, Go IPFS Cluster picks the first, whereas axum picks the more specific one. So
    // these specific routes repeat the handlers that Go picks, which take `recover` or `ipfs` for a CID or a path.
    table.extend([
        get("/pins/recover", Permission::READ, Own, statuses::get_status),
        delete("/pins/recover", Permission::UNPIN, Own, pins::delete_pin),
    ]);
    for path in ["/pins/ipfs/recover", "/pins/ipns/recover", "/pins/ipld/recover"] {
        table.extend([
            post(path, Permission::PIN, Own, statuses::recover_pin),
            delete(path, Permission::UNPIN, Own, pins::delete_path),
        ]);
    }
    table
}
