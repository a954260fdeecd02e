//! The `policy` commands (reference/policies.md).

use crate::{
    failure::Failure,
    output::Output,
    session::Session,
    table::Row,
    text::{Text, amount, pins},
};
use clap::{Args, Subcommand};
use cluster_client::api_types::{PeerText, Policy, PolicyChange, PolicyRules};
use indicatif::BinaryBytes;
use std::io::{self, Write};

#[derive(Debug, Subcommand)]
pub(crate) enum PolicyCommand {
    /// Make a policy, or replace all its rules
    ///
    /// If that moves pins, it says how many, and asks first.
    ///
    /// A policy is no access control: every peer can still read the content.
    #[command(after_help = "policy set eu-only --replication 2 --only group=eu\n\
        policy set archive --replication 3 --spread group=2 --spread rack --not role=gateway")]
    Set(SetArgs),
    /// List the policies, with their pins and the peers that they allow
    #[command(after_help = "policy ls")]
    Ls,
    /// Remove a policy that is not in use
    #[command(after_help = "policy rm archive")]
    Rm {
        /// The policy
        name: String,
    },
}

#[derive(Debug, Args)]
pub(crate) struct SetArgs {
    /// The policy, such as eu-only
    name: String,
    /// Both replication factors of its pins [default: each pin has its own]
    #[arg(short = 'r', long, value_name = "count", conflicts_with_all = ["replication_min", "replication_max"])]
    replication: Option<i32>,
    /// How many peers must hold its pins at least
    #[arg(long, visible_alias = "rmin", value_name = "count", requires = "replication_max")]
    replication_min: Option<i32>,
    /// How many peers should hold its pins at most
    #[arg(long, visible_alias = "rmax", value_name = "count", requires = "replication_min")]
    replication_max: Option<i32>,
    /// Only peers with this tag may hold them; may be repeated, and values of one key are alternatives
    #[arg(long, value_name = "key=value")]
    only: Vec<String>,
    /// No peer with this tag may hold them; may be repeated
    #[arg(long, value_name = "key=value")]
    not: Vec<String>,
    /// Spread the copies over the values of this tag, and with a count over at least so many; may be repeated, the most
    /// important first
    #[arg(long, value_name = "key[=count]")]
    spread: Vec<String>,
    /// Only say what would move
    #[arg(long)]
    dry_run: bool,
    /// Do not ask before pins move; needed for that if there is no terminal
    #[arg(short = 'y', long)]
    yes: bool,
}

pub(super) async fn policy(session: &mut Session, command: PolicyCommand) -> Result<(), Failure> {
    match command {
        PolicyCommand::Set(args) => set(session, args).await,
        PolicyCommand::Ls => session.print_all(session.client.policies().await?).await,
        PolicyCommand::Rm { name } => Ok(session.client.remove_policy(&name).await?),
    }
}

async fn set(Session { client, output }: &mut Session, args: SetArgs) -> Result<(), Failure> {
    let rules = PolicyRules {
        replication_factor_min: args.replication.or(args.replication_min).unwrap_or_default(),
        replication_factor_max: args.replication.or(args.replication_max).unwrap_or_default(),
        only: args.only,
        not: args.not,
        spread: args.spread,
    };

    let plan = client.plan_policy(&args.name, &rules).await?;
    plan.warnings.iter().for_each(|warning| output.note(&format!("warning: {warning}")));
    if args.dry_run {
        return Ok(output.object(&plan)?);
    }
    if plan.pins > 0 && !args.yes {
        confirm(output, &plan).await?;
    }
    Ok(output.object(&client.set_policy(&args.name, &rules).await?)?)
}

async fn confirm(output: &mut Output, plan: &PolicyChange) -> Result<(), Failure> {
    let moves = moves_of(plan);
    let problem = if !Output::can_ask() {
        format!("this would move {moves}; add --yes to do so")
    } else if output.agrees(&[&format!("Really move {moves}? [y/N]")]).await {
        return Ok(());
    } else {
        "nothing was changed".to_owned()
    };
    Err(Failure::client("changing the policy", problem))
}

fn moves_of(change: &PolicyChange) -> String {
    let bytes =
        change.bytes.filter(|_| change.pins > 0).map(|bytes| format!(", about {}", BinaryBytes(bytes)));
    pins(change.pins) + &bytes.unwrap_or_default()
}

impl Text for PolicyChange {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "to move: {}", moves_of(self))
    }
}

/// Writes the rules as the flags that set them.
fn flags_of(rules: &PolicyRules) -> String {
    let replication = match (rules.replication_factor_min, rules.replication_factor_max) {
        (0, 0) => None,
        (min, max) if min == max => Some(format!("--replication {min}")),
        (min, max) => Some(format!("--rmin {min} --rmax {max}")),
    };
    let lists = [("only", &rules.only), ("not", &rules.not), ("spread", &rules.spread)];
    let listed = lists
        .into_iter()
        .flat_map(|(flag, values)| values.iter().map(move |value| format!("--{flag} {value}")));
    Vec::from_iter(replication.into_iter().chain(listed)).join(" ")
}

impl Text for Policy {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let allowed = amount(self.peers.len() as u64, ("peer", "peers"));
        let default = if self.default { " | DEFAULT" } else { "" };
        writeln!(
            out,
            "{} | {} | {} | allows {allowed}{default}",
            self.name,
            flags_of(&self.rules),
            pins(self.pins)
        )
    }

    fn rows(&self) -> Vec<Row> {
        vec![
            Row::default()
                .whole("NAME", &self.name)
                .whole("RULES", flags_of(&self.rules))
                .whole("PINS", self.pins)
                .optional("DEFAULT", self.default.then_some("yes"))
                .peers("ALLOWS", self.peers.iter().map(PeerText::as_str)),
        ]
    }
}
