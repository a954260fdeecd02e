//! Collaborative clusters (reference/followers.md#the-api).

use crate::{
    errors::Answer,
    parameters::FORCE_RESTRICTION,
    ports::Port,
    route::{Operation, Permission, Refused, Route, get, post},
    tokens::secret,
};
use cluster_api_server::{query::Query, reply::object};
use cluster_api_types::{FollowerHealth, FollowerInvitation, Followers, SecretStatus};
use cluster_core::ports::FollowerApi;
use http::{StatusCode, request::Parts};

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/followers", Permission::READ, Refused, get_followers)
            .operation("getFollowers", "See what the followers hold")
            .json::<Followers>("The followers.")
            .fails(&[404, 412]),
        post("/followers/open", Permission::ADMIN, Refused, post_open)
            .operation("openToFollowers", "Open the cluster to volunteers")
            .details("See [followers](followers.md#the-api).")
            .takes(&[FORCE_RESTRICTION])
            .json::<FollowerInvitation>("What they need.")
            .fails(&[404, 412]),
        post("/followers/close", Permission::ADMIN, Refused, post_close)
            .operation("closeToFollowers", "Rotate the secret without the volunteers")
            .json::<SecretStatus>("The new rotation.")
            .fails(&[404, 412]),
        get("/health/follower", Permission::READ, Refused, get_health)
            .operation("getFollowerHealth", "See how this follower is doing")
            .details("It returns the connections and the share of this peer.")
            .json::<FollowerHealth>("Its figures.")
            .fails(&[404]),
    ]
}

async fn post_open(Port(followers): Port<dyn FollowerApi>, head: Parts) -> Answer {
    let force = Query::parse(head.uri.query()).get("force") == Some("true");
    Ok(secret(&FollowerInvitation::from(followers.open(force).await?)))
}

async fn post_close(Port(followers): Port<dyn FollowerApi>) -> Answer {
    Ok(object(StatusCode::OK, &SecretStatus::from(followers.close().await?)))
}

async fn get_followers(Port(followers): Port<dyn FollowerApi>) -> Answer {
    Ok(object(StatusCode::OK, &Followers::from(followers.report().await?)))
}

async fn get_health(Port(followers): Port<dyn FollowerApi>) -> Answer {
    Ok(object(StatusCode::OK, &FollowerHealth::from(followers.health().await?)))
}
