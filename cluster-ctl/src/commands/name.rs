//! The `name` commands (reference/cluster-ctl.md#names).

mod keys;
mod options;
pub(super) mod publish;

use super::health::certificate_line;
use crate::{
    failure::Failure,
    output::Output,
    parse::parse_path,
    session::Session,
    table::{Row, Tone},
    text::{Text, si_size},
};
use clap::{Args, Subcommand, builder::NonEmptyStringValueParser};
use cluster_client::{
    IpfsPath, NameSettings,
    api_types::{DomainStatus, Name, NameVersion},
    go_duration,
};
use keys::KeyFormatArg;
use options::{SettingsArgs, WhichName, names_of, print_notes, settings_of};
use serde::Serialize;
use std::{
    io::{self, Write},
    path::PathBuf,
    time::Duration,
};

/// Commands about names.
#[derive(Debug, Subcommand)]
pub(crate) enum NameCommand {
    /// List the published and the followed names
    #[command(after_help = "name ls")]
    Ls {
        /// Only those of this tenant
        #[arg(long, value_name = "name", value_parser = NonEmptyStringValueParser::new())]
        tenant: Option<String>,
    },
    /// List the versions that are kept, the current one first
    ///
    /// A name that begins with /ipns/ is a followed one.
    #[command(after_help = "name history site")]
    History(WhichName),
    /// Publish an earlier version again
    #[command(after_help = "name rollback site\n\
        name rollback site 3")]
    Rollback {
        #[command(flatten)]
        which: WhichName,
        /// Its number in "name history" [default: the one before the current]
        #[arg(value_name = "version")]
        number: Option<u64>,
    },
    /// Change some settings of a name, and keep the others
    ///
    /// A name that begins with /ipns/ is a followed one.
    #[command(after_help = "name edit site --keep 10 --ttl 1m")]
    Edit {
        #[command(flatten)]
        which: WhichName,
        #[command(flatten)]
        settings: SettingsArgs,
        /// How often a followed name is looked up, such as 5m
        #[arg(long, value_name = "duration", value_parser = go_duration::parse)]
        every: Option<Duration>,
        /// Do not ask at a terminal before --keep drops versions
        #[arg(short = 'y', long)]
        yes: bool,
    },
    /// Remove a name, unpin its versions, and delete its key for good
    ///
    /// A name that begins with /ipns/ is a followed one. It has no key, and needs no confirmation.
    #[command(after_help = "name rm site")]
    Rm {
        #[command(flatten)]
        which: WhichName,
        /// Do not ask; needed if there is no terminal
        #[arg(long)]
        force: bool,
    },
    /// Write the private key of a name to a file
    ///
    /// Whoever has the file can publish under the name's address, for ever.
    #[command(after_help = "name export site --output site.key")]
    Export {
        #[command(flatten)]
        which: WhichName,
        /// The new file; - for standard output, unless that is a terminal
        #[arg(short = 'o', long, value_name = "file")]
        output: PathBuf,
        /// libp2p-protobuf-cleartext or pem-pkcs8-cleartext
        #[arg(short = 'f', long, value_name = "format", default_value = "libp2p-protobuf-cleartext")]
        format: KeyFormatArg,
    },
    /// Make a name with a key from "name export" or "ipfs key export"
    #[command(after_help = "name import site site.key")]
    Import {
        #[command(flatten)]
        which: WhichName,
        /// The key, in either format; - for standard input
        #[arg(value_name = "file")]
        file: PathBuf,
        /// The last sequence number that the key has signed, in case its record is not found
        #[arg(long, value_name = "number")]
        sequence: Option<u64>,
    },
    /// Add or remove the domains under which the gateways serve a name
    #[command(subcommand)]
    Domain(DomainCommand),
}

/// Commands about the domains of a name.
#[derive(Debug, Subcommand)]
pub(crate) enum DomainCommand {
    /// Serve a name under a domain, and show which DNS records are missing
    ///
    /// Run it again to check the records.
    #[command(after_help = "name domain add site www.example.org")]
    Add(DomainArgs),
    /// Stop serving a name under a domain
    #[command(after_help = "name domain rm site www.example.org")]
    Rm(DomainArgs),
}

/// Flags of `name domain add` and `name domain rm`.
#[derive(Debug, Args)]
pub(crate) struct DomainArgs {
    #[command(flatten)]
    which: WhichName,
    /// The domain, such as www.example.org
    #[arg(value_name = "domain", value_parser = NonEmptyStringValueParser::new())]
    domain: String,
}

pub(super) async fn name(session: &mut Session, command: NameCommand) -> Result<(), Failure> {
    match command {
        NameCommand::Ls { tenant } => {
            let names = session.client.names(tenant.as_deref()).list().await?;
            session.print_all(names).await?;
            note_certificates(session, None).await;
            Ok(())
        }
        NameCommand::History(which) => {
            let name = get(session, &which).await?;
            session.output.object(&Versions(&name))?;
            print_notes(&mut session.output, &name);
            Ok(())
        }
        NameCommand::Rollback { which, number } => publish::roll_back(session, which, number).await,
        NameCommand::Edit { which, settings, every, yes } => {
            let settings = NameSettings { every, ..settings_of(&session.client, settings).await? };
            if let Some(keep) = settings.keep.filter(|_| !yes && Output::can_ask()) {
                confirm_drop(session, &which, keep).await?;
            }
            edit(session, &which, &settings).await
        }
        NameCommand::Rm { which, force } => match followed(&which)? {
            Some(path) => Ok(names_of(session, &which).unfollow(&path).await?),
            None => keys::remove(session, &which, force).await,
        },
        NameCommand::Export { which, output, format } => keys::export(session, &which, &output, format).await,
        NameCommand::Import { which, file, sequence } => keys::import(session, &which, &file, sequence).await,
        NameCommand::Domain(DomainCommand::Add(DomainArgs { which, domain })) => {
            let status = names_of(session, &which).add_domain(&which.name, &domain).await?;
            session.output.object(&status)?;
            let gateway = session.client.session().await.unwrap_or_default().gateway_url;
            if gateway.split(['/', ':']).nth(3) == Some(&status.domain) {
                session.output.note(&"This is the gateway's own domain. /ipfs/ and /ipns/ stay with the gateway, so the site cannot have such folders, and shares its origin with all other content.");
            }
            note_certificates(session, Some(&status.domain)).await;
            Ok(())
        }
        NameCommand::Domain(DomainCommand::Rm(DomainArgs { which, domain })) => {
            Ok(names_of(session, &which).remove_domain(&which.name, &domain).await?)
        }
    }
}

/// The peer may refuse to list them, which is no failure of the command.
async fn note_certificates(session: &mut Session, only: Option<&str>) {
    let Ok(mut all) = session.client.certificates().await else { return };
    while let Some(Ok(one)) = all.next().await {
        if only.is_none_or(|name| name == one.name) {
            session.output.note(&format!("certificate: {}", certificate_line(&one)));
        }
    }
}

async fn get(session: &mut Session, which: &WhichName) -> Result<Name, Failure> {
    let names = names_of(session, which);
    Ok(match followed(which)? {
        Some(path) => names.followed(&path).await?,
        None => names.get(&which.name).await?,
    })
}

/// Asks before the versions beyond `keep` are dropped, if there are any.
async fn confirm_drop(session: &mut Session, which: &WhichName, keep: u64) -> Result<(), Failure> {
    let name = get(session, which).await?;
    let dropped = name.versions.iter().skip(usize::try_from(keep).unwrap_or(usize::MAX));
    let mut lines = Vec::from_iter(
        dropped.map(|it| format!("  {}  {}  {}", it.version, it.cid, it.time.date_and_time())),
    );
    let versions = match lines.len() {
        // The peer refuses to keep none.
        _ if keep == 0 => return Ok(()),
        0 => return Ok(()),
        1 => "1 version".to_owned(),
        count => format!("{count} versions"),
    };
    lines.push(format!("Really unpin {versions} of {}? [y/N]", which.name));
    match session.output.agrees(&Vec::from_iter(lines.iter().map(String::as_str))).await {
        true => Ok(()),
        false => Err(Failure::client("editing the name", "nothing was changed")),
    }
}

async fn edit(session: &mut Session, which: &WhichName, settings: &NameSettings) -> Result<(), Failure> {
    let names = names_of(session, which);
    let refuse = |why| Err(Failure::client("editing the name", why));
    let name = match followed(which)? {
        _ if *settings == NameSettings::default() => {
            return refuse("nothing to change: give a flag such as --keep");
        }
        Some(_) if settings.lifetime.or(settings.ttl).is_some() => {
            return refuse("only its publisher sets --lifetime and --ttl. A followed name takes --every");
        }
        None if settings.every.is_some() => return refuse("only a followed name takes --every"),
        Some(path) => {
            // An edit must not begin to follow.
            names.followed(&path).await?;
            names.follow(&path, settings).await?
        }
        None => names.edit(&which.name, settings).await?,
    };
    Ok(session.output.object(&name)?)
}

fn followed(which: &WhichName) -> Result<Option<IpfsPath>, Failure> {
    which.name.starts_with("/ipns/").then(|| parse_path(&which.name)).transpose()
}

/// A name, of which the text has only the address.
#[derive(Serialize)]
struct Address<'a>(&'a Name);

/// A name, of which the text has only the versions.
#[derive(Serialize)]
struct Versions<'a>(&'a Name);

impl Text for Address<'_> {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        self.0.address.write_text(out)
    }
}

impl Text for Name {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let [lifetime, ttl] =
            [self.lifetime_seconds, self.ttl_seconds].map(Duration::from_secs).map(go_duration::print_short);
        let (address, times) = match self.followed {
            true => ("FOLLOWED", format!("Every: {ttl}")),
            false => (self.address.as_str(), format!("Lifetime: {lifetime} | TTL: {ttl}")),
        };
        let current = self.versions.first().map_or("No version yet".to_owned(), |current| {
            format!("Version {}: {}{}", current.version, current.cid, withdrawn(current))
        });
        let more = [
            field("Fetching", self.fetching.as_ref().map(|found| &found.cid)),
            field("Domains", Some(self.domains.join(","))),
            field("Tenant", Some(&self.tenant)),
        ];
        writeln!(
            out,
            "{} | {address} | {current} | Keep: {} | {times}{}",
            self.name,
            self.keep,
            more.concat()
        )?;
        self.notes.iter().try_for_each(|note| writeln!(out, "  > {note}"))
    }

    fn rows(&self) -> Vec<Row> {
        let current = self.versions.first();
        let fetching = self.fetching.as_ref().map(|found| format!("fetching {}", found.cid));
        vec![
            Row::default()
                .whole("NAME", &self.name)
                .optional(
                    "VERSION",
                    current
                        .map(|it| format!("{}{}", it.version, if it.withdrawn { ", withdrawn" } else { "" })),
                )
                .text("TENANT", &self.tenant)
                .time("CHANGED", current.map(|it| it.time))
                .text("DOMAINS", self.domains.join(", "))
                .identifier("ADDRESS", if self.followed { "" } else { &self.address })
                .identifier("CID", current.map_or("", |it| &it.cid))
                .notes(fetching)
                .notes(&self.notes),
        ]
    }
}

impl Text for Versions<'_> {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let fetching = self.0.fetching.iter().map(|found| (found, " | FETCHING"));
        let kept = self
            .0
            .versions
            .iter()
            .enumerate()
            .map(|(at, kept)| (kept, if at == 0 { " | CURRENT" } else { "" }));
        fetching.chain(kept).try_for_each(|(it, state)| {
            let more = [
                field("Size", it.size.map(si_size)),
                field("By", Some(&it.by)),
                field("Restores", it.restores),
            ];
            let time = it.time.date_and_time();
            writeln!(out, "{} | {} | {time}{}{state}{}", it.version, it.cid, more.concat(), withdrawn(it))
        })
    }

    fn rows(&self) -> Vec<Row> {
        let fetching = self.0.fetching.iter().map(|found| (found, ("fetching", Tone::Warning)));
        let kept = self.0.versions.iter().enumerate().map(|(at, kept)| match at {
            _ if kept.withdrawn => (kept, ("withdrawn", Tone::Bad)),
            0 => (kept, ("current", Tone::Good)),
            _ => (kept, ("kept", Tone::Neutral)),
        });
        Vec::from_iter(fetching.chain(kept).map(|(it, state)| {
            Row::default()
                .whole("VERSION", it.version)
                .state("STATE", state)
                .time("TIME", it.time)
                .size("SIZE", it.size)
                .identifier("CID", &it.cid)
                .text("BY", &it.by)
                .optional("RESTORES", it.restores)
        }))
    }
}

impl Text for DomainStatus {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        match self.addresses.join(", ").as_str() {
            "" => writeln!(out, "{} leads nowhere yet", self.domain)?,
            all => writeln!(out, "{} leads to {all}; a peer's gateway must answer there", self.domain)?,
        }
        if self.missing.is_empty() {
            return writeln!(out, "no DNS record is missing");
        }
        writeln!(out, "missing DNS records:")?;
        self.missing.iter().try_for_each(|record| writeln!(out, "  {record}"))
    }
}

/// Formats a column that is left out if it is empty.
fn field(title: &str, value: Option<impl ToString>) -> String {
    let text = value.map(|value| value.to_string()).unwrap_or_default();
    if text.is_empty() { text } else { format!(" | {title}: {text}") }
}

fn withdrawn(version: &NameVersion) -> &'static str {
    if version.withdrawn { " | WITHDRAWN" } else { "" }
}
