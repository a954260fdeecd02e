//! The history of the pinset, and its pruning (reference/rest-api.md#history).

use crate::{
    errors::{Answer, bad_request},
    parameters::{Kind::Flag, in_query},
    ports::Port,
    route::{Operation, Permission, Refused, Route, get, post},
};
use cluster_api_server::reply::object;
use cluster_api_types::History;
use cluster_core::ports::{HistoryApi, history::PruneOptions};
use http::{StatusCode, request::Parts};

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/history", Permission::READ, Refused, get_history)
            .operation(
                "getHistory",
                "See what the history of the pinset costs, and what holds up its pruning",
            )
            .json::<History>("The history.")
            .fails(&[412]),
        post("/history/prune", Permission::ADMIN, Refused, post_prune)
            .operation("pruneHistory", "Prune the history of the pinset on all peers")
            .details("It returns the history from before, as soon as the pruning has begun.")
            .takes(&[
                in_query("dry-run", Flag, "Only find out whether it would be refused."),
                in_query("force", Flag, "Do not wait for trusted peers that are away or behind."),
            ])
            .json::<History>("The pruning has begun. The history as it was before.")
            .fails(&[412]),
    ]
}

async fn get_history(Port(history): Port<dyn HistoryApi>) -> Answer {
    Ok(object(StatusCode::OK, &History::from(history.report().await?)))
}

async fn post_prune(Port(history): Port<dyn HistoryApi>, head: Parts) -> Answer {
    let mut options = PruneOptions::default();
    // Pruning cannot be undone, so a misspelt dry run must not start one.
    for parameter in head.uri.query().unwrap_or_default().split('&') {
        match parameter {
            "dry-run" | "dry-run=true" => options.is_dry_run = true,
            "force" | "force=true" => options.is_forced = true,
            "" | "dry-run=false" | "force=false" => {}
            _ => return Err(bad_request("the only parameters are dry-run=true and force=true")),
        }
    }
    Ok(object(StatusCode::OK, &History::from(history.prune(options).await?)))
}
