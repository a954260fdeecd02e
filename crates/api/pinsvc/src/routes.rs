//! The endpoints of the Pinning Service API (reference/pinning-service-api.md#endpoints).

use crate::{error, pins, service::Service};
use axum::extract::Request;
use cluster_api_server::{
    admission::{
        ForTenants::{Own, Shared},
        Permission, token,
    },
    reply::empty,
    request_body::BodyUse,
    routes::{Endpoint, delete, get, post},
};
use http::StatusCode;
use std::sync::Arc;

pub(crate) fn table() -> Vec<Endpoint<Arc<Service>>> {
    vec![
        get("/pins", Permission::READ, Own, pins::list_pins),
        post("/pins", Permission::PIN, Own, pins::post_pin).body(BodyUse::Whole),
        get("/pins/{requestid}", Permission::READ, Own, pins::get_pin),
        post("/pins/{requestid}", Permission::UNPIN, Own, pins::replace_pin).body(BodyUse::Whole),
        delete("/pins/{requestid}", Permission::UNPIN, Own, pins::delete_pin),
        get("/health", Permission::Open, Shared, async || empty(StatusCode::NO_CONTENT)),
        post("/token", Permission::LOGIN, Shared, async |request: Request| {
            token::post_token(&request, error::answer)
        }),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    const PAGE: &str = include_str!("../../../../docs/reference/pinning-service-api.md");

    #[test]
    fn the_security_page_classifies_every_route() {
        let routes = table().into_iter().map(|endpoint| endpoint.classify());
        cluster_testkit::generated_docs::check_classified(
            "Routes of the Pinning Service API",
            "| scope",
            routes,
        );
    }

    #[test]
    fn the_page_lists_exactly_the_served_endpoints() {
        let rows = PAGE.split("\n## ").find(|part| part.starts_with("Endpoints\n")).unwrap();
        let listed: BTreeSet<String> = rows
            .lines()
            .filter_map(|line| Some(line.strip_prefix("| `")?.split_once('`')?.0.to_owned()))
            .collect();
        let served = table().into_iter().map(|endpoint| format!("{} {}", endpoint.method, endpoint.path));
        assert_eq!(listed, served.collect());
    }
}
