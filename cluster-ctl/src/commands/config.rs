//! The `config` commands (reference/configuration.md#settings-for-all-peers).

use crate::{failure::Failure, session::Session, table::Row, text::Text};
use clap::Subcommand;
use cluster_client::api_types::{Setting, Settings, core::cluster_settings::unknown_key};
use std::{
    collections::BTreeMap,
    io::{self, Write},
};

#[derive(Debug, Subcommand)]
pub(crate) enum ConfigCommand {
    /// Show the settings that can be changed for all peers, or print the value of one
    #[command(visible_alias = "ls")]
    #[command(after_help = "config get\n\
        config get repin_grace_period")]
    Get {
        /// replication_factor_min, replication_factor_max, default_policy or repin_grace_period
        key: Option<String>,
    },
    /// Change settings for all peers, without a restart
    ///
    /// They override each peer's file and variables. The factors and the policy apply to new pins; "pin edit" changes existing ones.
    #[command(after_help = "config set replication_factor_min=2 replication_factor_max=3\n\
        config set repin_grace_period=2h")]
    Set {
        /// The keys are replication_factor_min, replication_factor_max, default_policy and repin_grace_period
        #[arg(value_name = "KEY=VALUE", required = true, allow_negative_numbers = true)]
        changes: Vec<String>,
    },
    /// Let each peer use its own configuration again
    ///
    /// The two replication factors are unset together.
    #[command(after_help = "config unset repin_grace_period")]
    Unset {
        /// The keys
        #[arg(value_name = "KEY", required = true)]
        keys: Vec<String>,
    },
}

/// Reads `KEY=VALUE…`, or one `KEY VALUE`.
fn assignments(words: &[String]) -> Result<BTreeMap<String, Option<String>>, Failure> {
    let pairs = match words {
        [key, value] if !key.contains('=') => Some(vec![(key.as_str(), value.as_str())]),
        _ => words.iter().map(|word| word.split_once('=')).collect(),
    };
    let wrong =
        || Failure::client("reading the arguments", "expected KEY=VALUE, such as repin_grace_period=2h");
    Ok(pairs
        .ok_or_else(wrong)?
        .into_iter()
        .map(|(key, value)| (key.trim().into(), Some(value.into())))
        .collect())
}

pub(super) async fn config(
    Session { client, output }: &mut Session,
    command: ConfigCommand,
) -> Result<(), Failure> {
    let settings = match command {
        ConfigCommand::Get { key: None } => client.settings().await?,
        ConfigCommand::Get { key: Some(key) } => {
            let mut all = client.settings().await?.settings.into_iter();
            let found = all.find(|setting| setting.key == key.trim_start_matches("cluster."));
            let found = found.ok_or_else(|| Failure::client("reading the setting", unknown_key(&key)))?;
            return Ok(output.object(&found.value)?);
        }
        ConfigCommand::Set { changes } => client.edit_settings(&assignments(&changes)?).await?,
        ConfigCommand::Unset { keys } => {
            client.edit_settings(&keys.into_iter().map(|key| (key, None)).collect()).await?
        }
    };
    output.object(&settings)?;
    settings.warnings.iter().for_each(|warning| output.note(&format!("warning: {warning}")));
    Ok(())
}

fn scope(setting: &Setting) -> &'static str {
    if setting.source == "cluster" { "all peers" } else { "this peer" }
}

impl Text for Settings {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        self.settings
            .iter()
            .try_for_each(|one| writeln!(out, "{} = {}  # set for {}", one.key, one.value, scope(one)))
    }

    fn rows(&self) -> Vec<Row> {
        let row = |one: &Setting| {
            Row::default().whole("KEY", &one.key).whole("VALUE", &one.value).text("SET FOR", scope(one))
        };
        self.settings.iter().map(row).collect()
    }
}
