//! Collects the routes that the modules declare (reference/rest-api.md#endpoints).

use crate::{
    add, audit, backup, bulk, content, disks, editing, events, files, followers, health, history, hosting,
    names, openapi, peers, pins, placement,
    ports::State,
    removed, repairs,
    route::{Module, Operation, Own, Permission, Route, Shared, delete, get, post},
    settings, shards, statuses, tenants, tokens, trust, web_page,
};
use cluster_api_server::{reply::Reply, routes::Endpoint, upload::Uploads};
use serde_json::{Map, Value};

pub(crate) fn modules() -> Vec<Module> {
    let uploads = Uploads::default();
    let module = |section, tag, routes| Module { section, tag, routes };
    vec![
        module("Pins", "pins", pins::routes()),
        module("Pins", "pins", editing::routes()),
        module("Pins", "pins", bulk::routes()),
        module("Pins", "pins", add::routes(uploads.clone())),
        module("Pins", "pins", shards::routes()),
        module("Statuses", "pins", statuses::routes()),
        module("Peers", "peers", peers::routes()),
        module("Health", "health", health::routes()),
        module("Health", "pins", events::routes()),
        module("Copies", "copies", repairs::routes()),
        module("Copies", "copies", settings::routes()),
        module("Access", "access", tokens::routes()),
        module("Access", "access", audit::routes()),
        module("Access", "copies", removed::routes()),
        module("Access", "access", followers::routes()),
        module("Access", "access", trust::routes()),
        module("Tenants", "tenants", tenants::routes()),
        module("File systems", "files", files::routes()),
        module("Names", "names", names::routes(uploads)),
        module("Content", "copies", content::routes()),
        module("History", "health", history::routes()),
        module("Backups", "health", backup::routes()),
        module("Placement", "copies", placement::routes()),
        module("Disks", "copies", disks::routes()),
        module("Hosting", "access", hosting::routes()),
        module("Others", "peers", vec![openapi_route()]),
    ]
}

fn openapi_route() -> Route {
    let get_openapi = async || Reply::new(openapi::document(modules()).to_string().into());
    get("/openapi.json", Permission::READ, Shared, get_openapi)
        .operation("getOpenApi", "Get this document")
        .json::<Map<String, Value>>("This document.")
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_are_valid_ids_are_unique_and_placeholders_are_described() {
        let document = openapi::document(modules());
        let text = document.to_string();
        assert!(text.contains("#/components/schemas/PinInfoShort"));
        for rest in text.split("\"$ref\":\"#").skip(1) {
            let reference = rest.split('"').next().unwrap();
            assert!(document.pointer(reference).is_some(), "{reference}");
        }
        let mut ids = std::collections::BTreeSet::new();
        for (path, methods) in document["paths"].as_object().unwrap() {
            for (method, operation) in methods.as_object().unwrap() {
                assert!(ids.insert(operation["operationId"].as_str().unwrap()), "{method} {path}");
                let in_path =
                    operation["parameters"].as_array().unwrap().iter().filter(|it| it["in"] == "path");
                let names = Vec::from_iter(in_path.map(|parameter| parameter["name"].as_str().unwrap()));
                let placeholders = path.split(['{', '}']).skip(1).step_by(2);
                assert_eq!(names, Vec::from_iter(placeholders), "{method} {path}");
            }
        }
    }
}
