//! The flags that filter and sort a list of pins, such as `--name` and `--order`.

use crate::{failure::Failure, pin_options::parse_metadata};
use clap::{Args, ValueEnum};
use cluster_client::{Order, Search};

/// Flags that filter and sort a list of pins. Go peers ignore them and return all pins, so this program filters the
/// answers once more.
#[derive(Debug, Args)]
pub(crate) struct SearchArgs {
    /// Only pins with exactly this name
    #[arg(long, value_name = "name")]
    name: Option<String>,
    /// Only pins whose name begins with this text
    #[arg(long, value_name = "text")]
    name_prefix: Option<String>,
    /// Only pins with this metadata; may be repeated
    #[arg(long = "metadata", value_name = "key=value")]
    metadata: Vec<String>,
    /// Sort by the time of creation
    #[arg(long, value_name = "order")]
    order: Option<OrderArg>,
}

/// The order of a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum OrderArg {
    /// Newest first
    Newest,
    /// Oldest first
    Oldest,
}

/// Builds a `Search` from the flags. Returns `None` if none is set, so that the caller sends the same request as the Go
/// client.
pub(crate) fn parse(args: &SearchArgs, filter: &str) -> Result<Option<Search>, Failure> {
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
