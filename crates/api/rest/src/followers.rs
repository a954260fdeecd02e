//! Collaborative clusters (reference/followers.md#the-api).

use crate::{cluster::Cluster, errors::Answer, operator::secret};
use cluster_api_server::reply::object;
use cluster_api_types::{FollowerHealth, FollowerInvitation, Followers};
use http::StatusCode;

pub(crate) async fn post_open(Cluster(api): Cluster) -> Answer {
    Ok(secret(&FollowerInvitation::from(api.operator()?.open_to_followers().await?)))
}

pub(crate) async fn get_followers(Cluster(api): Cluster) -> Answer {
    Ok(object(StatusCode::OK, &Followers::from(api.operator()?.followers().await?)))
}

pub(crate) async fn get_health(Cluster(api): Cluster) -> Answer {
    Ok(object(StatusCode::OK, &FollowerHealth::from(api.operator()?.follower_health().await?)))
}
