//! Builds a `Search` from the filter and sort flags, such as `--name` and `--order`.

use super::pin_options::parse_metadata;
use crate::{
    cli::{OrderArg, SearchArgs},
    failure::Failure,
};
use cluster_client::{Order, Search};

/// Builds a `Search` from the flags. Returns `None` if none is set, so that the caller sends the same request as the Go
/// client.
pub(super) fn parse(args: &SearchArgs, filter: &str) -> Result<Option<Search>, Failure> {
    let SearchArgs { name, name_prefix, metadata, order } = args;
    if name.is_none() && name_prefix.is_none() && metadata.is_empty() && order.is_none() {
        return Ok(None);
    }
    Ok(Some(Search {
        filter: (!filter.is_empty()).then(|| filter.to_owned()),
        name: name.clone(),
        name_prefix: name_prefix.clone(),
        metadata: parse_metadata(metadata)?.unwrap_or_default().into_iter().collect(),
        order: order.map(|order| match order {
            OrderArg::Newest => Order::Newest,
            OrderArg::Oldest => Order::Oldest,
        }),
        ..Search::default()
    }))
}
