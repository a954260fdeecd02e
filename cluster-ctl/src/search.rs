//! The flags that filter and sort a list of pins, such as `--name` and `--order`.

use crate::{
    failure::Failure,
    pin_options::{parse_metadata, policy_entry},
};
use clap::{
    Arg, ArgGroup, ArgMatches, Args, Command, FromArgMatches, ValueEnum, builder::NonEmptyStringValueParser,
};
use cluster_client::{Order, Search, api_types::NameCondition};

use std::marker::PhantomData;

/// The ID of the group of all these flags.
pub(crate) const SEARCH: &str = "search-flags";

/// Flags that filter and sort a list of pins. Go peers ignore them and return all pins, so this program filters the
/// answers once more.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new(SEARCH).multiple(true))]
pub(crate) struct SearchArgs {
    #[command(flatten)]
    names: NameArgs,
    /// Only pins with this metadata; may be repeated
    #[arg(long = "metadata", value_name = "key=value", group = SEARCH)]
    metadata: Vec<String>,
    /// Only pins with this policy
    #[arg(long, value_name = "name", group = SEARCH, value_parser = NonEmptyStringValueParser::new())]
    policy: Option<String>,
    /// Sort by the time of creation
    #[arg(long, value_name = "order", group = SEARCH)]
    order: Option<OrderArg>,
}

/// A flag for each of [`Search::NAME_CONDITIONS`], such as `--name-prefix`.  `S` is how a command presents them.
#[derive(Debug)]
pub(crate) struct NameArgs<S: NameFlagStyle = ForListing> {
    pub(crate) search: Box<Search>,
    style: PhantomData<S>,
}

/// How a command presents the flags about names.
pub(crate) trait NameFlagStyle {
    /// Returns the name of a flag, which is also its ID.
    fn long(condition: &NameCondition) -> &'static str {
        condition.parameter
    }

    fn adapt(flag: Arg, condition: &NameCondition) -> Arg;
}

/// The flags as `pin ls` and `status` have them.
#[derive(Debug)]
pub(crate) struct ForListing;

impl NameFlagStyle for ForListing {
    fn adapt(flag: Arg, _: &NameCondition) -> Arg {
        flag.group(SEARCH)
    }
}

impl<S: NameFlagStyle> Args for NameArgs<S> {
    fn augment_args(command: Command) -> Command {
        command.args(Search::NAME_CONDITIONS.iter().map(|condition| {
            let value_name = if condition.parameter == "name" { "name" } else { "text" };
            let help = condition.description.trim_end_matches('.');
            S::adapt(
                Arg::new(S::long(condition)).long(S::long(condition)).value_name(value_name).help(help),
                condition,
            )
        }))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<S: NameFlagStyle> FromArgMatches for NameArgs<S> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut search = Search::default();
        for condition in &Search::NAME_CONDITIONS {
            *(condition.field)(&mut search) = matches.get_one(S::long(condition)).cloned();
        }
        Ok(Self { search: search.into(), style: PhantomData })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|parsed| *self = parsed)
    }
}

/// The order of a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum OrderArg {
    /// Newest first
    Newest,
    /// Oldest first
    Oldest,
}

/// Refuses these flags beside CIDs, where they would have no effect.
pub(crate) fn beside_cids() -> Failure {
    Failure::client(
        "reading flags",
        "CIDs cannot be combined with --name, --name-prefix, --name-contains, --metadata, --policy or --order",
    )
}

/// Builds a `Search` from the flags. Returns `None` if none is set, so that the caller sends the same request as the Go
/// client.
pub(crate) fn parse(args: &SearchArgs, filter: &str) -> Result<Option<Search>, Failure> {
    let SearchArgs { names, metadata, policy, order } = args;
    if *names.search == Search::default() && metadata.is_empty() && policy.is_none() && order.is_none() {
        return Ok(None);
    }
    Ok(Some(Search {
        filter: (!filter.is_empty()).then(|| filter.to_owned()),
        metadata: parse_metadata(metadata)?
            .into_iter()
            .flatten()
            .chain(policy.iter().map(policy_entry))
            .collect(),
        order: order.map(|order| match order {
            OrderArg::Newest => Order::Newest,
            OrderArg::Oldest => Order::Oldest,
        }),
        ..*names.search.clone()
    }))
}
