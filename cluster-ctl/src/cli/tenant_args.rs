//! Flags of `tenant` (reference/cluster-ctl.md#commands).

use clap::{Args, Subcommand};
use cluster_client::api_types::core::byte_size::ByteSize;

/// Commands about tenants.
#[derive(Debug, Subcommand)]
pub(crate) enum TenantCommand {
    /// Make a tenant
    ///
    /// Then give it a token: "token create --tenant <name>".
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
    Edit {
        /// The tenant
        #[arg(value_name = "name")]
        name: String,
        #[command(flatten)]
        limits: LimitArgs,
    },
    /// List the tenants with what they use now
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
    Suspend {
        /// The tenant
        #[arg(value_name = "name")]
        name: String,
    },
    /// Let the tokens of a suspended tenant work again
    Resume {
        /// The tenant
        #[arg(value_name = "name")]
        name: String,
    },
    /// Remove a tenant and its tokens
    Rm {
        /// The tenant
        #[arg(value_name = "name")]
        name: String,
        /// Also if it has pins; they are unpinned, and cannot be restored
        #[arg(long)]
        force: bool,
    },
}

/// The limits of a tenant.
#[derive(Debug, Args)]
pub(crate) struct LimitArgs {
    /// The most bytes without copies, such as 500GB or 2TiB
    #[arg(long, value_name = "size|none", value_parser = size)]
    pub(crate) max_bytes: Option<Limit>,
    /// The most pins
    #[arg(long, value_name = "count|none", value_parser = count)]
    pub(crate) max_pins: Option<Limit>,
    /// The most copies of a pin, which is also their default; with none, the peer's factors
    #[arg(short = 'r', long, value_name = "count|none", value_parser = count)]
    pub(crate) replication: Option<Limit>,
    /// The most requests a second to each peer
    #[arg(long, value_name = "count|none", value_parser = count)]
    pub(crate) max_requests: Option<Limit>,
}

/// `None` for no limit.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limit(pub(crate) Option<u64>);

fn limit(text: &str, number: Option<u64>, expected: &str) -> Result<Limit, String> {
    if number.is_some() || text == "none" {
        Ok(Limit(number))
    } else {
        Err(format!("give {expected}, or none"))
    }
}

fn size(text: &str) -> Result<Limit, String> {
    limit(
        text,
        ByteSize::parse(text).map(ByteSize::bytes),
        "a whole number with a unit, such as 1500MB or 2TiB",
    )
}

fn count(text: &str) -> Result<Limit, String> {
    limit(text, text.parse().ok(), "a number")
}
