//! The OpenAPI 3.1 description of the REST API. Operations come from the routes, and
//! their schemas from the types of `cluster-api-types`.
//!
//! To check a peer against it, run Schemathesis on one whose pins may be lost. It takes each expected 500 or 501 for a defect.
//! `st run http://127.0.0.1:9094/openapi.json --exclude-path /events`

use crate::route::Module;
use schemars::{Schema, generate::SchemaSettings, transform::RecursiveTransform};
use serde_json::{Value, json};

const DESCRIPTION: &str = "The REST API of a cluster peer. It is compatible with that of Go IPFS Cluster, and adds to it. x-scopes \
    lists the scopes of which a token needs one, unless it has all of x-scopes-together. x-tenants says whether a tenant's token \
    reaches only its own pins, gets the shared answer, or is refused. An answer with x-line-schema has one JSON object per line. Its trailer \
    X-Stream-Error reports errors; after one the list may be incomplete.";

const ERRORS: [(u16, &str); 14] = [
    (400, "The request is not valid."),
    (401, "Credentials are missing or wrong."),
    (
        403,
        "The token lacks a scope, its tenant is suspended or over its quota, or a browser sent the request for an origin that cors_allowed_origins does not list.",
    ),
    (404, "Not found."),
    (408, "The body did not arrive in time."),
    (410, "The changes after the cursor are no longer kept."),
    (412, "The precondition is not met."),
    (413, "The body is too large."),
    (422, "The idempotency key was already used for another request."),
    (
        429,
        "The peer is too busy, or the tenant sends too many requests: try again after Retry-After seconds.",
    ),
    (500, "A rule of the cluster forbids the request, or something failed. The message says what."),
    (501, "Not supported by this version or this consensus."),
    (503, "The peer is stopping."),
    (504, "The answer was not available in time."),
];

pub(crate) fn document(modules: Vec<Module>) -> Value {
    // Defaults only say how leniently the client crate reads.
    let without_defaults = RecursiveTransform(|schema: &mut Schema| _ = schema.remove("default"));
    let settings = SchemaSettings::draft2020_12().for_serialize().with_transform(without_defaults);
    let mut types =
        settings.with(|settings| settings.definitions_path = "/components/schemas".into()).into_generator();
    let mut paths = json!({});
    for Module { tag, routes, .. } in modules {
        for route in routes {
            let path = route.endpoint.path.replace("{*", "{");
            let method = route.endpoint.method.as_str().to_lowercase();
            paths[path][method] = route.describe(tag, &mut types);
        }
    }
    let error =
        json!({ "application/json": { "schema": types.subschema_for::<cluster_api_types::Error>() } });
    let errors =
        ERRORS.map(|(status, text)| (status.to_string(), json!({ "description": text, "content": error })));
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "IPFS Cluster REST API",
            "version": cluster_core::go_cluster_version!(),
            "description": DESCRIPTION,
            "license": { "name": "MIT OR Apache-2.0" },
        },
        "servers": [{ "url": "http://127.0.0.1:9094" }],
        "security": [{}, { "basic": [] }, { "bearer": [] }],
        "paths": paths,
        "components": {
            "schemas": types.take_definitions(true),
            "responses": Value::from_iter(errors),
            "securitySchemes": {
                "basic": { "type": "http", "scheme": "basic" },
                "bearer": { "type": "http", "scheme": "bearer" },
            },
        },
    })
}
