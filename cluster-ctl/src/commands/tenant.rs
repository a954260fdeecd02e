//! The `tenant` commands (reference/tenants.md).

use crate::{
    failure::Failure,
    session::Session,
    table::{Row, Tone},
    text::{Text, si_size},
};
use clap::{Args, Subcommand};
use cluster_client::{
    UsageFilter,
    api_types::{DayUsage, Tenant, TenantEdit, core::byte_size::ByteSize},
};
use std::io::{self, Write};

/// Commands about tenants.
#[derive(Debug, Subcommand)]
pub(crate) enum TenantCommand {
    /// Make a tenant
    ///
    /// Then give it a token: "token create --tenant <name>".
    #[command(after_help = "tenant create acme --max-bytes 500GB --replication 2")]
    Create {
        /// Up to 64 letters, digits and the signs - _ . @; or the ID of an orphan, whose data it gets
        #[arg(value_name = "name")]
        name: String,
        #[command(flatten)]
        limits: LimitArgs,
    },
    /// Change some limits of a tenant, and keep the others
    ///
    /// A new --replication applies to its existing pins too. A lower quota removes nothing.
    #[command(after_help = "tenant edit acme --max-bytes 2TB\n\
        tenant edit acme --max-pins none")]
    Edit {
        /// The tenant
        #[arg(value_name = "name")]
        name: String,
        #[command(flatten)]
        limits: LimitArgs,
    },
    /// List the tenants with what they use now
    #[command(after_help = "tenant ls")]
    Ls {
        /// Show only this tenant
        #[arg(value_name = "name")]
        name: Option<String>,
        /// Print a table for a spreadsheet
        #[arg(long, conflicts_with = "name")]
        csv: bool,
        /// List the unknown owners of data instead, as after a lost store. "tenant create" and "tenant rm" take their IDs
        #[arg(long, conflicts_with_all = ["name", "csv"])]
        orphans: bool,
    },
    /// Show the highest usage of each day
    #[command(after_help = "tenant usage acme --from 2027-01-01 --csv")]
    Usage {
        /// Show only this tenant
        #[arg(value_name = "name")]
        name: Option<String>,
        /// The first day, such as 2026-01-01 [default: for 30 days]
        #[arg(long, value_name = "day")]
        from: Option<String>,
        /// The last day [default: today]
        #[arg(long, value_name = "day")]
        to: Option<String>,
        /// Print a table for a spreadsheet
        #[arg(long)]
        csv: bool,
    },
    /// Refuse all tokens of a tenant; its pins stay
    #[command(after_help = "tenant suspend acme")]
    Suspend {
        /// The tenant
        #[arg(value_name = "name")]
        name: String,
    },
    /// Let the tokens of a suspended tenant work again
    #[command(after_help = "tenant resume acme")]
    Resume {
        /// The tenant
        #[arg(value_name = "name")]
        name: String,
    },
    /// Remove a tenant and its tokens
    #[command(after_help = "tenant rm acme")]
    Rm {
        /// The tenant
        #[arg(value_name = "name")]
        name: String,
        /// Also if it has pins; they are unpinned. "tenant restore" undoes that for 7 days
        #[arg(long)]
        force: bool,
    },
    /// Bring back a removed tenant with its pins, files and published names
    ///
    /// This works for 7 days. The content comes back as long as a peer has not collected it as garbage.
    #[command(after_help = "tenant restore acme")]
    Restore {
        /// The tenant
        #[arg(value_name = "name")]
        name: String,
    },
}

/// The limits of a tenant.
#[derive(Debug, Args)]
pub(crate) struct LimitArgs {
    /// The most bytes without copies, such as 500GB or 2TiB
    #[arg(long, value_name = "size|none", value_parser = size)]
    max_bytes: Option<Limit>,
    /// The most pins
    #[arg(long, value_name = "count|none", value_parser = count)]
    max_pins: Option<Limit>,
    /// The most copies of a pin, which is also their default; with none, the peer's factors
    #[arg(short = 'r', long, value_name = "count|none", value_parser = count)]
    replication: Option<Limit>,
    /// The most requests a second to each peer
    #[arg(long, value_name = "count|none", value_parser = count)]
    max_requests: Option<Limit>,
}

/// `None` for no limit.
#[derive(Debug, Clone, Copy)]
struct Limit(Option<u64>);

fn limit(text: &str, number: Result<u64, impl std::fmt::Display>) -> Result<Limit, String> {
    match number {
        _ if text == "none" => Ok(Limit(None)),
        Ok(number) => Ok(Limit(Some(number))),
        Err(expected) => Err(format!("give {expected}, or none")),
    }
}

fn size(text: &str) -> Result<Limit, String> {
    limit(text, text.parse().map(ByteSize::bytes))
}

fn count(text: &str) -> Result<Limit, String> {
    limit(text, text.parse().or(Err("a number")))
}

pub(super) async fn tenant(session: &mut Session, command: TenantCommand) -> Result<(), Failure> {
    let client = session.client.clone();
    let suspended = |is_so| TenantEdit { suspended: Some(is_so), ..TenantEdit::default() };
    let tenant = match command {
        TenantCommand::Create { name, limits } => {
            let tenant = client.create_tenant(&name, &edit_of(&limits)).await?;
            note_orphans(session, &name).await;
            tenant
        }
        TenantCommand::Ls { orphans: true, .. } => return session.print_all(client.orphans().await?).await,
        TenantCommand::Edit { name, limits } => client.edit_tenant(&name, &edit_of(&limits)).await?,
        TenantCommand::Suspend { name } => client.edit_tenant(&name, &suspended(true)).await?,
        TenantCommand::Resume { name } => client.edit_tenant(&name, &suspended(false)).await?,
        TenantCommand::Ls { name: Some(name), .. } => client.tenant(&name).await?,
        TenantCommand::Ls { csv: true, .. } => {
            return Ok(session.output.bytes(&client.tenants_csv().await?)?);
        }
        TenantCommand::Ls { .. } => return session.print_all(client.tenants().await?).await,
        TenantCommand::Rm { name, force } => return Ok(client.remove_tenant(&name, force).await?),
        TenantCommand::Restore { name } => {
            let tenant = client.restore_tenant(&name).await?;
            session.output.note(&"its tokens, domains and followed names do not come back: make them again");
            tenant
        }
        TenantCommand::Usage { name, from, to, csv } => {
            let [tenant, from, to] = [name, from, to].map(Option::unwrap_or_default);
            let filter = UsageFilter { tenant, from, to };
            return match csv {
                true => Ok(session.output.bytes(&client.usage_csv(&filter).await?)?),
                false => session.print_all(client.usage(&filter).await?).await,
            };
        }
    };
    Ok(session.output.object(&tenant)?)
}

/// Whoever creates a tenant again after a lost store expects its files.
async fn note_orphans(session: &mut Session, name: &str) -> Option<()> {
    let mut orphans = session.client.orphans().await.ok()?;
    loop {
        let id = orphans.next().await?.ok()?.name;
        if id.starts_with(&format!("{name}@@")) {
            session.output.note(&format!("the files of an earlier {name} are kept as the orphan {id}. `files ls --tenant {id}` shows their roots, and `files take --tenant {name} --root <CID>` gives them to this tenant"));
        }
    }
}

fn edit_of(limits: &LimitArgs) -> TenantEdit {
    let given = [limits.max_pins, limits.max_bytes, limits.replication, limits.max_requests];
    let [max_pins, max_bytes, replication, max_requests] = given.map(|limit| limit.map(|limit| limit.0));
    TenantEdit { max_pins, max_bytes, replication, max_requests, suspended: None }
}

impl Text for Tenant {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let of = |limit: Option<String>| limit.map(|limit| format!(" of {limit}")).unwrap_or_default();
        let or = |limit: Option<u64>, otherwise: &str| {
            limit.map_or(otherwise.to_owned(), |limit| limit.to_string())
        };
        writeln!(
            out,
            "{} | Pins: {}{} | Size: {}{} | With copies: {} | Replication: {} | Requests a second: {}{}",
            self.name,
            self.pins,
            of(self.max_pins.map(|pins| pins.to_string())),
            si_size(self.bytes),
            of(self.max_bytes.map(si_size)),
            si_size(self.bytes_with_copies),
            or(self.replication, "default"),
            or(self.max_requests, "any"),
            if self.suspended { " | SUSPENDED" } else { "" },
        )
    }

    fn rows(&self) -> Vec<Row> {
        let state = if self.suspended { ("suspended", Tone::Bad) } else { ("active", Tone::Good) };
        vec![
            Row::default()
                .whole("NAME", &self.name)
                .state("STATE", state)
                .whole("PINS", self.pins)
                .optional("MAX PINS", self.max_pins)
                .size("SIZE", self.bytes)
                .size("MAX SIZE", self.max_bytes)
                .size("WITH COPIES", self.bytes_with_copies)
                .optional("COPIES", self.replication)
                .optional("REQUESTS/S", self.max_requests),
        ]
    }
}

impl Text for DayUsage {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let Self { tenant, day, pins, .. } = self;
        let size = si_size(self.bytes);
        let all = si_size(self.bytes_with_copies);
        writeln!(out, "{tenant} | {day} | Pins: {pins} | Size: {size} | With copies: {all}")
    }

    fn rows(&self) -> Vec<Row> {
        vec![
            Row::default()
                .whole("TENANT", &self.tenant)
                .whole("DAY", &self.day)
                .whole("PINS", self.pins)
                .size("SIZE", self.bytes)
                .size("WITH COPIES", self.bytes_with_copies),
        ]
    }
}
