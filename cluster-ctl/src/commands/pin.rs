//! The `pin` commands (reference/cluster-ctl.md#pins).

mod add;
mod edit;
mod listing;
mod many;
pub(super) mod pin_list;
mod restore;
mod rm;
mod selection;

use crate::{
    failure::Failure,
    parse::{parse_cid, parse_path},
    pin_options::{expire_at, lifetime, report_dropped},
    search::{self, SearchArgs},
    session::Session,
    settle::{WaitArgs, WaitOptions},
    shards,
    table::Row,
    text::{Text, cid},
};
use add::{PinAddArgs, add_options, follow};
use clap::{Args, Subcommand, builder::NonEmptyStringValueParser};
use cluster_client::{
    IpfsPath, PinMode, Search, TrackerStatus,
    api_types::{OwnedPin, PeerText, Pin, PinOptions, StoredPin, core::policy::POLICY_KEY},
};
use edit::PinEditArgs;
use futures_util::TryStreamExt;
use listing::{FIGURES, Listing};
use many::pin_many;
use rm::PinRmArgs;
use std::io::{self, Write};

/// Commands about pins.
#[derive(Debug, Subcommand)]
pub(crate) enum PinCommand {
    /// Pin content
    ///
    /// If it is pinned already, all its options are replaced; "pin edit" changes single ones.
    ///
    /// The command returns when the pin is stored. With --wait it returns when the peers have pinned the content.
    #[command(after_help = "pin add --name backup-1 --replication 2 --wait $CID\n\
        pin add --shard --replication 2 $CID\n\
        pin add --from cids.txt\n\
        pin add --follow /ipns/docs.example.org")]
    Add(PinAddArgs),
    /// Change some options of a pin, and keep the others
    ///
    /// With filters instead of a CID, it changes all pins that match, and asks first. --name, --metadata and --policy set
    /// values; the filters for these are --where-name, --where-metadata and --where-policy.
    #[command(after_help = "pin edit --replication 3 $CID\n\
        pin edit --name-prefix logs- --expire-in 30d --dry-run\n\
        pin edit --where-metadata tier=gold --replication 3")]
    Edit(PinEditArgs),
    /// Unpin content
    ///
    /// With filters instead of a CID, it unpins all pins that match, and asks first.
    #[command(after_help = "pin rm $CID\n\
        pin rm --name-prefix tmp- --dry-run\n\
        pin rm --metadata build=nightly --yes")]
    Rm(PinRmArgs),
    /// Pin content with the options and allocations of an existing pin
    ///
    /// The existing pin stays. The IPFS daemons fetch only the blocks that differ.
    #[command(after_help = "pin update --name site-2 $OLD_CID $NEW_CID")]
    Update(PinUpdateArgs),
    /// Bring back an unpinned pin with its name, options and holders
    ///
    /// This works for 7 days, also for the dropped versions of names. The content comes back as long as a peer has not collected it as garbage.
    #[command(after_help = "pin restore $CID\n\
        pin restore --since 10m")]
    Restore {
        /// The pin
        #[arg(value_name = "CID", required_unless_present = "since", conflicts_with = "since")]
        cid: Option<String>,
        /// Restore all that was unpinned since then: an age such as 10m, or a time such as 2026-01-31T12:00:00Z
        #[arg(long, value_name = "age|time")]
        since: Option<String>,
        /// Restore it for this tenant
        #[arg(long, value_name = "name", value_parser = NonEmptyStringValueParser::new())]
        tenant: Option<String>,
    },
    /// List the pinset
    #[command(after_help = "pin ls --name-prefix backup- --order newest\n\
        pin ls --health single-copy\n\
        --enc json pin ls | jq -r .cid")]
    Ls {
        /// Show only this CID
        #[arg(value_name = "CID")]
        cid: Option<String>,
        /// Comma-separated list of pin types: pin, meta-pin, clusterdag-pin, shard-pin, all
        #[arg(long, value_name = "types", default_value = "all")]
        filter: String,
        #[command(flatten)]
        search: SearchArgs,
        /// Only this tenant's pins. --name and --metadata then mean its own
        #[arg(long, value_name = "name", conflicts_with = "cid")]
        tenant: Option<String>,
        /// Only pins with this text in their name, in a tenant that keeps them, or in its name for them
        #[arg(long = "search", value_name = "text", conflicts_with_all = ["cid", "removed"])]
        text: Option<String>,
        /// Only the pins that this figure of "health content" counts
        #[arg(long, value_name = "figure", conflicts_with_all = ["cid", "removed", "tenant", "text", search::SEARCH], value_parser = FIGURES)]
        health: Option<String>,
        /// List the shards of this CID, and their holders
        #[arg(long, requires = "cid", conflicts_with_all = ["removed", "tenant", "text", "health"])]
        shards: bool,
        /// List the unpinned pins that "pin restore" can bring back
        #[arg(long, conflicts_with = "order")]
        removed: bool,
        /// With --removed: only those unpinned since then, such as 10m
        #[arg(long, value_name = "age|time", requires = "removed")]
        since: Option<String>,
    },
}

/// Flags of `pin update`.
#[derive(Debug, Args)]
pub(crate) struct PinUpdateArgs {
    /// The existing pin
    #[arg(value_name = "existing CID")]
    from: String,
    /// What to pin
    #[arg(value_name = "new CID|Path")]
    to: String,
    /// Name of the new pin
    #[arg(short = 'n', long, value_name = "text", default_value = "", hide_default_value = true)]
    name: String,
    /// Unpin after this duration, such as 1h30m
    #[arg(long, value_name = "duration", default_value = "", hide_default_value = true)]
    expire_in: String,
    #[command(flatten)]
    wait: WaitArgs,
}

pub(super) async fn pin(session: &mut Session, command: PinCommand) -> Result<(), Failure> {
    match command {
        PinCommand::Add(args) => {
            if let Some(from) = &args.from {
                return pin_many(session, from, &args).await;
            }
            let path = parse_path(args.path.as_deref().unwrap_or_default())?;
            if args.follow {
                return follow(session, &path, &args).await;
            }
            let waiting = WaitOptions::parse(&args.wait, TrackerStatus::Pinned)?;
            let options = PinOptions { shard: args.shard, ..add_options(&session.client, &args).await? };
            if args.shard == Some(true) {
                shards::require_support(session).await?;
            }
            let pin = replace(session, &path, &options).await?;
            if args.shard == Some(true) {
                shards::check_factor(session, pin.options.replication_factor_min);
            }
            waiting.finish(session, &pin).await
        }
        PinCommand::Edit(args) => edit::edit(session, args).await,
        PinCommand::Rm(args) => rm::rm(session, args).await,
        PinCommand::Update(args) => {
            let path = parse_path(&args.to)?;
            let waiting = WaitOptions::parse(&args.wait, TrackerStatus::Pinned)?;
            let pin = replace(session, &path, &update_options(&args)?).await?;
            waiting.finish(session, &pin).await
        }
        PinCommand::Restore { since: Some(since), tenant, .. } => {
            restore::since(session, tenant.as_deref(), &since).await
        }
        PinCommand::Restore { cid, since: None, tenant } => {
            restore::one(session, tenant.as_deref(), &cid.unwrap_or_default()).await
        }
        PinCommand::Ls { removed: true, cid, since, search, tenant, .. } => {
            restore::list(session, tenant.as_deref(), cid.as_deref(), since.as_deref(), &search).await
        }
        PinCommand::Ls { cid: Some(_), search, .. } if search::parse(&search, "")?.is_some() => {
            Err(search::beside_cids())
        }
        PinCommand::Ls { cid: Some(cid), shards: true, .. } => {
            let shards = session.client.shards(&parse_cid(&cid)?).await?;
            session.print_all(shards).await
        }
        PinCommand::Ls { cid: Some(cid), .. } => {
            let cid = parse_cid(&cid)?;
            let pin = session.client.allocation(&cid).await?;
            // A tenant may not ask, and a Go peer cannot tell.
            let owners = session.client.owners(&cid).await.unwrap_or_default();
            Ok(session.output.object(&OwnedPin { pin, owners })?)
        }
        PinCommand::Ls { cid: None, filter, search, tenant, text, health, .. } => {
            let search = Search {
                filter: Some(filter),
                tenant,
                text,
                with_owners: true,
                ..search::parse(&search, "")?.unwrap_or_default()
            };
            let listing = Listing { search, health };
            let mut pins = listing.pins(&session.client).await?;
            while let Some(found) = pins.try_next().await? {
                session.output.object(&found)?;
            }
            Ok(())
        }
    }
}

async fn replace(session: &mut Session, path: &IpfsPath, options: &PinOptions) -> Result<Pin, Failure> {
    let StoredPin { pin, dropped } = session.client.replace_pin(path, options).await?;
    report_dropped(&mut session.output, &pin.cid, &dropped);
    Ok(pin)
}

fn update_options(args: &PinUpdateArgs) -> Result<PinOptions, Failure> {
    Ok(PinOptions {
        name: args.name.clone(),
        expire_at: expire_at(&args.expire_in)?,
        expire_in: lifetime(&args.expire_in),
        pin_update: Some((&parse_cid(&args.from)?).into()),
        ..PinOptions::default()
    })
}

impl Text for Pin {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let options = &self.options;
        let direct = if options.mode == PinMode::Direct { "-DIRECT" } else { "" };
        write!(
            out,
            "{} | {} | {}{direct} | ",
            cid(&self.cid),
            options.name,
            self.kind.name().to_uppercase()
        )?;
        let min = options.replication_factor_min;
        let max = options.replication_factor_max;
        if (min, max) == (-1, -1) {
            write!(out, "Repl. Factor: -1 | Allocations: [everywhere]")?;
        } else {
            let mut peers: Vec<&PeerText> = self.allocations.iter().flatten().collect();
            peers.sort();
            let peers: Vec<&str> = peers.into_iter().map(PeerText::as_str).collect();
            write!(out, "Repl. Factor: {min}--{max} | Allocations: [{}]", peers.join(" "))?;
        }
        match self.max_depth {
            0 => write!(out, " | Direct")?,
            depth if depth < 0 => write!(out, " | Recursive")?,
            depth => write!(out, " | Recursive-{depth}")?,
        }
        let metadata = options.metadata.as_ref().is_some_and(|m| !m.is_empty());
        write!(out, " | Metadata: {}", if metadata { "yes" } else { "no" })?;
        let date = |time: cluster_client::api_types::Timestamp, none: &str| {
            if time.is_zero() { none.to_owned() } else { time.date_and_time() }
        };
        writeln!(
            out,
            " | Exp: {} | Added: {}",
            date(options.expire_at, "∞"),
            date(self.first_pinned(), "unknown")
        )
    }
}

/// A pin that only tenants keep has no name but theirs.
fn shown_name(OwnedPin { pin, owners }: &OwnedPin) -> &str {
    owners.first().filter(|_| pin.options.name.is_empty()).map_or(&pin.options.name, |owner| &owner.name)
}

impl Text for OwnedPin {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        if self.owners.is_empty() {
            return self.pin.write_text(out);
        }
        // At the end, so that scripts find the other fields where they are.
        let mut line = Vec::new();
        self.pin.write_text(&mut line)?;
        let owners =
            Vec::from_iter(self.owners.iter().map(|owner| format!("{} {:?}", owner.tenant, owner.name)));
        writeln!(out, "{} | Owners: {}", String::from_utf8_lossy(line.trim_ascii_end()), owners.join(", "))
    }

    fn rows(&self) -> Vec<Row> {
        let Pin { options, allocations, .. } = &self.pin;
        let copies = match (options.replication_factor_min, options.replication_factor_max) {
            (-1, -1) => "all".to_owned(),
            (min, max) if min == max => min.to_string(),
            (min, max) => format!("{min}-{max}"),
        };
        let owners = Vec::from_iter(self.owners.iter().map(|owner| owner.tenant.as_str()));
        let kind = match self.pin.kind.name() {
            "pin" => (options.mode == PinMode::Direct).then_some("direct"),
            other => Some(other),
        };
        vec![
            Row::default()
                .identifier("CID", cid(&self.pin.cid))
                .text("NAME", shown_name(self))
                .whole("COPIES", copies)
                .peers("HOLDERS", allocations.iter().flatten().map(PeerText::as_str))
                .text("TENANTS", owners.join(", "))
                .optional("POLICY", options.metadata.as_ref().and_then(|metadata| metadata.get(POLICY_KEY)))
                .time("EXPIRES", options.expire_at)
                .optional("TYPE", kind)
                .time("ADDED", self.pin.first_pinned()),
        ]
    }
}
