//! Policies, tags and sizes (reference/rest-api.md#placement).

use crate::{
    errors::{Answer, bad_request},
    hosting::lines,
    parameters::{Kind::Text, Parameter, in_path},
    ports::Port,
    request::path,
    route::{Operation, Permission, Refused, Route, Whole, body_of, delete, get, post},
};
use axum::body::Bytes;
use cluster_api_server::reply::{empty, object};
use cluster_api_types::{ByteTotals, PeerTags, Policy, PolicyChange, PolicyRules, json};
use cluster_core::ports::PlacementApi;
use http::{StatusCode, request::Parts};

const NAME: Parameter = in_path("name", Text, "The name of a policy.");

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/policies", Permission::READ, Refused, list_policies)
            .operation("listPolicies", "List the policies")
            .details("Each [policy](policies.md) has `name`, `rules`, `default`, `pins` and `peers`.")
            .lines::<Policy>("By name."),
        post("/policies/{name}", Permission::ADMIN, Refused, post_policy)
            .body(Whole)
            .operation("setPolicy", "Make or replace a policy")
            .details("The rules are `replication_factor_min`, `replication_factor_max`, and the lists `only`, `not` and `spread`. Its pins then move.")
            .takes(&[NAME])
            .request_body("The rules.", body_of::<PolicyRules>("application/json"))
            .json::<PolicyChange>("What moves.")
            .fails(&[412]),
        post("/policies/{name}/plan", Permission::ADMIN, Refused, post_plan)
            .body(Whole)
            .operation("planPolicy", "See what these rules would move")
            .takes(&[NAME])
            .request_body("The rules.", body_of::<PolicyRules>("application/json"))
            .json::<PolicyChange>("What would move.")
            .fails(&[412]),
        delete("/policies/{name}", Permission::ADMIN, Refused, delete_policy)
            .operation("removePolicy", "Remove a policy that is not in use")
            .takes(&[NAME])
            .nothing("Done.")
            .fails(&[404, 412]),
        get("/tags", Permission::READ, Refused, list_tags)
            .operation("listTags", "List the tags of the peers, also of silent ones")
            .lines::<PeerTags>("By peer ID."),
        get("/totals/bytes", Permission::READ, Refused, get_byte_totals)
            .operation("getByteTotals", "Count the logical and the stored bytes")
            .details("Each peer reads all its pins for [these figures](policies.md#bytes).")
            .json::<ByteTotals>("The bytes.")
            .fails(&[412]),
    ]
}

async fn list_policies(Port(placement): Port<dyn PlacementApi>) -> Answer {
    lines(placement.policies().await?.into_iter().map(Policy::from).collect()).await
}

async fn post_policy(Port(placement): Port<dyn PlacementApi>, head: Parts, body: Bytes) -> Answer {
    set_policy(&*placement, &head, &body, false).await
}

async fn post_plan(Port(placement): Port<dyn PlacementApi>, head: Parts, body: Bytes) -> Answer {
    set_policy(&*placement, &head, &body, true).await
}

async fn set_policy(placement: &dyn PlacementApi, head: &Parts, body: &[u8], is_dry_run: bool) -> Answer {
    // Whoever guesses a parameter for a dry run must not set terabytes in motion.
    if head.uri.query().is_some_and(|query| !query.is_empty()) {
        return Err(bad_request(
            "give the rules as JSON in the body. A dry run is POST /policies/{name}/plan",
        ));
    }
    let name = path::segment(&head.uri, 1)?.to_string();
    let rules: PolicyRules =
        json::from_slice(body).map_err(|error| bad_request(format!("error decoding the rules: {error}")))?;
    let change = placement.set_policy(name, rules.try_into().map_err(bad_request)?, is_dry_run).await?;
    Ok(object(StatusCode::OK, &PolicyChange::from(change)))
}

async fn delete_policy(Port(placement): Port<dyn PlacementApi>, head: Parts) -> Answer {
    placement.remove_policy(path::segment(&head.uri, 1)?.to_string()).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

async fn list_tags(Port(placement): Port<dyn PlacementApi>) -> Answer {
    lines(placement.tags().into_iter().map(PeerTags::from).collect()).await
}

async fn get_byte_totals(Port(placement): Port<dyn PlacementApi>) -> Answer {
    Ok(object(StatusCode::OK, &ByteTotals::from(placement.byte_totals().await?)))
}
