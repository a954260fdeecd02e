//! The filters with which `pin edit` and `pin rm` change many pins (reference/cluster-ctl.md#many-pins-at-once).

use super::{
    listing::{FIGURES, Listing},
    shown_name,
};
use crate::{
    failure::Failure,
    output::Output,
    parse::parse_cid,
    pin_options::{parse_metadata, policy_entry},
    search::{NameArgs, NameFlagStyle},
    session::Session,
    text::pins,
};
use clap::{Arg, ArgGroup, Args, builder::NonEmptyStringValueParser};
use cluster_client::{Cid, Client, Search, api_types::NameCondition};
use futures_util::TryStreamExt;

/// How many pins are named above the question.
const PREVIEW: usize = 5;

/// The ID of the group of all filters.
pub(super) const FILTERS: &str = "filters";

/// The flags that make sense only for one pin. The command gives its argument the ID `target`.
const FOR_ONE_PIN: [&str; 2] = ["target", "WaitArgs"];

// No filter takes an empty text, because an unset variable in a script must not select every pin.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new(FILTERS).multiple(true).conflicts_with("WaitArgs"))]
pub(super) struct SelectionArgs {
    #[command(flatten)]
    names: NameArgs<ForSelecting>,
    /// Select the pins with this metadata; may be repeated
    #[arg(long, value_name = "key=value", group = FILTERS, conflicts_with = "target", value_parser = NonEmptyStringValueParser::new())]
    where_metadata: Vec<String>,
    /// Select the pins with this policy
    #[arg(long, value_name = "name", group = FILTERS, conflicts_with = "target", value_parser = NonEmptyStringValueParser::new())]
    where_policy: Option<String>,
    /// Select the pins of these types, with commas between them; "all" selects the whole pinset
    #[arg(long, value_name = "types", group = FILTERS, conflicts_with = "target", value_delimiter = ',')]
    #[arg(value_parser = ["pin", "meta-pin", "clusterdag-pin", "shard-pin", "all"])]
    filter: Vec<String>,
    /// Select the pins with this text in their name, in a tenant that keeps them, or in its name for them
    #[arg(long = "search", value_name = "text", group = FILTERS, conflicts_with = "target", value_parser = NonEmptyStringValueParser::new())]
    text: Option<String>,
    /// Select this tenant's pins
    #[arg(long, value_name = "name", group = FILTERS, value_parser = NonEmptyStringValueParser::new())]
    pub(super) tenant: Option<String>,
    /// Select the pins that this figure of "health content" counts
    #[arg(long, value_name = "figure", group = FILTERS, value_parser = FIGURES)]
    #[arg(conflicts_with_all = ["target", "where_metadata", "where_policy", "filter", "text", "tenant"])]
    health: Option<String>,
    /// Only list the selected pins
    #[arg(long, conflicts_with_all = FOR_ONE_PIN)]
    dry_run: bool,
    /// Do not ask before changing the selected pins; needed if there is no terminal
    #[arg(short = 'y', long, conflicts_with_all = FOR_ONE_PIN)]
    yes: bool,
}

/// The flags about names as `pin edit` and `pin rm` have them.
#[derive(Debug)]
struct ForSelecting;

impl NameFlagStyle for ForSelecting {
    fn long(condition: &NameCondition) -> &'static str {
        // In `pin edit`, `--name` sets the name.
        if condition.parameter == "name" { "where-name" } else { condition.parameter }
    }

    fn adapt(flag: Arg, condition: &NameCondition) -> Arg {
        let help = condition.description.trim_end_matches('.').replace("Only pins", "Select the pins");
        flag.help(help)
            .group(FILTERS)
            .conflicts_with_all(["target", "health"])
            .value_parser(NonEmptyStringValueParser::new())
    }
}

/// Returns the IDs of the flags about names.
pub(super) fn name_flags() -> impl Iterator<Item = &'static str> {
    Search::NAME_CONDITIONS.iter().map(ForSelecting::long)
}

impl SelectionArgs {
    /// Refuses `--tenant` beside a CID. clap cannot, because `pin rm --follow` takes both.
    pub(super) fn check_unused(&self) -> Result<(), Failure> {
        match self.tenant {
            Some(_) => {
                Err(Failure::client("selecting pins", "--tenant is a filter: give either it or a CID"))
            }
            None => Ok(()),
        }
    }

    /// Returns the selected pins once the user has confirmed their number, or `None` after a dry run. `action` describes what
    /// is done to a number of pins, as in "unpin 3 pins".
    pub(super) async fn confirm(
        &self,
        session: &mut Session,
        action: impl Fn(String) -> String,
    ) -> Result<Option<Vec<Cid>>, Failure> {
        let Session { client, output } = session;
        let listing = self.listing()?;
        let mut matches = listing.pins(client).await?;
        let mut cids = Vec::new();
        let mut preview = Vec::new();
        while let Some(found) = matches.try_next().await? {
            if self.dry_run {
                output.object(&found)?;
            } else if preview.len() < PREVIEW {
                preview.push(format!("  {}  {}", found.pin.cid, shown_name(&found)));
            }
            cids.push(parse_cid(&found.pin.cid)?);
        }
        let action = action(pins(cids.len() as u64));
        if self.dry_run {
            output.note(&format!("would {action}"));
            return Ok(None);
        } else if self.yes || cids.is_empty() {
            return Ok(Some(cids));
        } else if !Output::can_ask() {
            let problem = format!("this would {action}; add --yes to do so, or --dry-run to list them");
            return Err(Failure::client("selecting pins", problem));
        }
        preview.extend((cids.len() > PREVIEW).then(|| format!("  and {} more", cids.len() - PREVIEW)));
        preview.push(format!("Really {action}? [y/N]"));
        match output.agrees(&Vec::from_iter(preview.iter().map(String::as_str))).await {
            true => Ok(Some(cids)),
            false => Err(Failure::client("selecting pins", "nothing was changed")),
        }
    }

    /// Refuses to select by health while a peer is down, because its copies then look lost.
    pub(super) async fn check_health_is_known(&self, client: &Client) -> Result<(), Failure> {
        if self.health.is_some()
            && let Some(down) = client.content_health().await?.peers.iter().find(|peer| !peer.up)
        {
            let problem = format!(
                "the peer {} {} is down, and may have copies of these pins: start it, or remove it with `peers rm`",
                down.peer, down.peername
            );
            return Err(Failure::client("selecting pins", problem));
        }
        Ok(())
    }

    fn listing(&self) -> Result<Listing, Failure> {
        let metadata = parse_metadata(&self.where_metadata)?.unwrap_or_default();
        if metadata.contains_key("") || metadata.len() < self.where_metadata.len() {
            return Err(Failure::client(
                "parsing metadata",
                "each filter needs a key, and no key may be given twice",
            ));
        }
        let search = Search {
            filter: Some(if self.filter.is_empty() { "all".to_owned() } else { self.filter.join(",") }),
            tenant: self.tenant.clone(),
            text: self.text.clone(),
            with_owners: true,
            metadata: metadata.into_iter().chain(self.where_policy.iter().map(policy_entry)).collect(),
            ..*self.names.search.clone()
        };
        Ok(Listing { search, health: self.health.clone() })
    }
}
