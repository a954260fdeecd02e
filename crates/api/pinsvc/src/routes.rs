//! The endpoints of the Pinning Service API (reference/pinning-service-api.md#endpoints).

use crate::{error, pins, service::Service};
use axum::extract::Request;
use cluster_api_server::{
    admission::{ForTenants, Permission, token},
    reply::empty,
    request_body::BodyUse,
    routes::{Endpoint, delete, for_tenants, get, post},
};
use http::StatusCode;
use std::sync::Arc;

pub(crate) fn table() -> Vec<Endpoint<Arc<Service>>> {
    let own = vec![
        get("/pins", Permission::READ, pins::list_pins),
        post("/pins", Permission::PIN, pins::post_pin).body(BodyUse::Whole),
        get("/pins/{requestid}", Permission::READ, pins::get_pin),
        post("/pins/{requestid}", Permission::UNPIN, pins::replace_pin).body(BodyUse::Whole),
        delete("/pins/{requestid}", Permission::UNPIN, pins::delete_pin),
    ];
    let shared = vec![
        get("/health", Permission::Open, async || empty(StatusCode::NO_CONTENT)),
        post("/token", Permission::LOGIN, async |request: Request| {
            token::post_token(&request, error::answer)
        }),
    ];
    for_tenants(ForTenants::Own, own).into_iter().chain(for_tenants(ForTenants::Shared, shared)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    const PAGE: &str = include_str!("../../../../docs/reference/pinning-service-api.md");

    #[test]
    fn the_page_lists_exactly_the_served_endpoints() {
        let rows = PAGE.split("\n## ").find(|part| part.starts_with("Endpoints\n")).unwrap();
        let listed: BTreeSet<String> = rows
            .lines()
            .filter_map(|line| Some(line.strip_prefix("| `")?.split_once('`')?.0.to_owned()))
            .collect();
        let served = table().into_iter().map(|endpoint| format!("{} {}", endpoint.method, endpoint.path));
        assert_eq!(listed, served.collect());
        assert!(
            table().iter().all(|endpoint| endpoint.tenants.is_some()),
            "say how each endpoint treats tenants"
        );
    }
}
