//! The shards of a root (reference/shards.md#the-api).

use crate::{
    errors::Answer,
    ndjson,
    parameters::CID,
    ports::Readable,
    request::path,
    route::{Operation, Permission, Refused, Route, get},
};
use cluster_api_server::reply::push_line;
use cluster_api_types::{Shard, TextCache};
use cluster_core::ports::ShardApi;
use http::Uri;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/shards/{hash}", Permission::READ, Refused, list_shards)
            .operation("listShards", "List the shards of a root, and their holders")
            .details("See [shards](shards.md#the-api).")
            .takes(&[CID])
            .lines::<Shard>("The shards, the oldest first.")
            .fails(&[404]),
    ]
}

async fn list_shards(Readable(shards): Readable<dyn ShardApi>, uri: Uri) -> Answer {
    let pages = shards.parts(path::pin_key(&uri)?).await?;
    let mut cache = TextCache::default();
    Ok(ndjson::answer(pages, move |part, lines| push_line(&Shard::from_core(part, &mut cache), lines)).await)
}
