//! The health of the content, drains, and rebalancing (reference/rest-api.md#copies).

use crate::{
    errors::{Answer, bad_request},
    owners::{Keys, OwnerLookup, pin_writer},
    pages,
    parameters::{
        Kind::{OneOf, Text},
        LIMIT, OWNERS, PAGE_CURSOR, PEER, in_path, in_query,
    },
    peers::peer_in,
    ports::Port,
    request::path,
    route::{NEXT_CURSOR, Operation, Permission, Refused, Route, delete, get, post},
};
use axum::extract::Request;
use cluster_api_server::{
    query::Query,
    reply::{empty, object},
};
use cluster_api_types::{ContentHealth, Drain, OwnedPin, RebalancePlan};
use cluster_core::{
    PinKey,
    ports::{
        RepairApi,
        cluster_api::ApiError,
        repair_api::{Figure, Order, Supposed},
    },
};
use http::{StatusCode, request::Parts};

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/peers/{peer}/drain", Permission::READ, Refused, get_drain)
            .operation("getDrain", "See how far the drain of a peer is")
            .details("It says what is left to move, and whether the peer is safe to switch off.")
            .takes(&[PEER])
            .json::<Drain>("The progress.")
            .fails(&[404, 412]),
        post("/peers/{peer}/drain", Permission::ADMIN, Refused, post_drain)
            .operation("drainPeer", "Move all pins away from a peer")
            .takes(&[PEER])
            .nothing("Stored for the whole cluster.")
            .fails(&[404, 412]),
        delete("/peers/{peer}/drain", Permission::ADMIN, Refused, delete_drain)
            .operation("undrainPeer", "End the drain of a peer")
            .takes(&[PEER])
            .nothing("Stored for the whole cluster.")
            .fails(&[404, 412]),
        get("/rebalance/plan", Permission::READ, Refused, get_rebalance_plan)
            .operation("planRebalance", "See what a rebalance would move")
            .json::<RebalancePlan>("The plan.")
            .fails(&[412]),
        post("/rebalance", Permission::ADMIN, Refused, post_rebalance)
            .operation("rebalance", "Even out the fill of the peers")
            .nothing("Stored for the whole cluster.")
            .fails(&[412]),
        delete("/rebalance", Permission::ADMIN, Refused, delete_rebalance)
            .operation("stopRebalance", "End a rebalance early")
            .nothing("Stored for the whole cluster.")
            .fails(&[412]),
        post("/repair/pause", Permission::ADMIN, Refused, post_pause)
            .operation("pauseRepairs", "Let no further copy move")
            .nothing("Stored for the whole cluster.")
            .fails(&[412]),
        post("/repair/resume", Permission::ADMIN, Refused, post_resume)
            .operation("resumeRepairs", "Let copies move again")
            .nothing("Stored for the whole cluster.")
            .fails(&[412]),
        get("/health/content", Permission::READ, Refused, get_content_health)
            .operation("getContentHealth", "Count the living copies of all pins")
            .details("The status is 200 even if the content is not safe.")
.takes(&[in_query("without", Text, "Peer IDs and tags such as `group=eu`, with commas between them: also say what their loss would cost.")])
            .json::<ContentHealth>("The counts, also if the content is not safe.").fails(&[404, 412]),
        get("/health/content/{figure}", Permission::READ, Refused, list_counted_pins)
            .operation("listCountedPins", "List the pins that a figure counts")
            .details(
                "The figures are `at_factor`, `below_factor`, `below_minimum`, `single_copy`, \
                 `no_copy`, `never_arrived`, `misplaced` and `against_policy`. `stuck` lists all pins that wait for the planner.",
            )
            .takes(&[
                in_path(
                    "figure",
                    OneOf(&[
                        "at_factor",
                        "below_factor",
                        "below_minimum",
                        "single_copy",
                        "no_copy",
                        "never_arrived", "misplaced", "against_policy", "stuck",
                    ]),
                    "A count of /health/content.",
                ),
                LIMIT,
                PAGE_CURSOR,
                OWNERS,
            ])
            .lines::<OwnedPin>("The pins.")
            .header(NEXT_CURSOR)
            .fails(&[412]),
    ]
}

async fn get_content_health(Port(repairs): Port<dyn RepairApi>, head: Parts) -> Answer {
    let supposed = |text: &str| match text.contains('=') {
        true => text.parse().map(Supposed::Tagged),
        false => text
            .parse()
            .map(Supposed::Peer)
            .map_err(|_| format!("{text:?} is neither a peer ID nor a tag such as group=eu")),
    };
    let query = Query::parse(head.uri.query());
    let without = query
        .all("without")
        .flat_map(|list| list.split(','))
        .map(supposed)
        .collect::<Result<_, _>>()
        .map_err(bad_request)?;
    Ok(object(StatusCode::OK, &ContentHealth::from(repairs.content_health(without).await?)))
}

async fn list_counted_pins(Port(repairs): Port<dyn RepairApi>, owners: OwnerLookup, head: Parts) -> Answer {
    let figure = match &*path::segment(&head.uri, 2)? {
        "at_factor" => Figure::AtFactor,
        "below_factor" => Figure::BelowFactor,
        "below_minimum" => Figure::BelowMinimum,
        "single_copy" => Figure::SingleCopy,
        "no_copy" => Figure::NoCopy,
        "never_arrived" => Figure::NeverArrived,
        "misplaced" => Figure::Misplaced,
        "against_policy" => Figure::AgainstPolicy,
        "stuck" => Figure::Stuck,
        _ => {
            return Err(bad_request(
                "expected at_factor, below_factor, below_minimum, single_copy, no_copy, never_arrived, misplaced, against_policy or stuck",
            ));
        }
    };
    let read = move |after: Option<Vec<u8>>, limit| {
        let repairs = repairs.clone();
        let owners = owners.clone();
        async move {
            let after =
                after.as_deref().map(PinKey::from_bytes).transpose().or(Err(ApiError::BadPosition))?;
            let found = repairs.counted_pins(figure, after, limit).await?;
            Ok((owners.add_to(found.pins).await?, found.next))
        }
    };
    pages::answer(&Query::parse(head.uri.query()), [figure as u8; 8], read, pin_writer(Keys::All)).await
}

async fn get_drain(Port(repairs): Port<dyn RepairApi>, request: Request) -> Answer {
    let peer = peer_in(&request)?;
    Ok(object(StatusCode::OK, &Drain::from(repairs.drain(peer).await?)))
}

async fn post_drain(repairs: Port<dyn RepairApi>, request: Request) -> Answer {
    let peer = peer_in(&request)?;
    give(repairs, Order::Drain(peer)).await
}

async fn delete_drain(repairs: Port<dyn RepairApi>, request: Request) -> Answer {
    let peer = peer_in(&request)?;
    give(repairs, Order::Undrain(peer)).await
}

async fn get_rebalance_plan(Port(repairs): Port<dyn RepairApi>) -> Answer {
    Ok(object(StatusCode::OK, &RebalancePlan::from(repairs.plan_rebalance().await?)))
}

async fn post_rebalance(repairs: Port<dyn RepairApi>, request: Request) -> Answer {
    // Whoever guesses this parameter must not set terabytes in motion.
    if Query::parse(request.uri().query()).get("dry-run").is_some() {
        return Err(bad_request("a dry run is GET /rebalance/plan"));
    }
    give(repairs, Order::Rebalance).await
}

async fn delete_rebalance(repairs: Port<dyn RepairApi>) -> Answer {
    give(repairs, Order::StopRebalance).await
}

async fn post_pause(repairs: Port<dyn RepairApi>) -> Answer {
    give(repairs, Order::Pause).await
}

async fn post_resume(repairs: Port<dyn RepairApi>) -> Answer {
    give(repairs, Order::Resume).await
}

async fn give(Port(repairs): Port<dyn RepairApi>, order: Order) -> Answer {
    repairs.order(order).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}
